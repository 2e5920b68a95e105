//! `hearth cluster silence`, `silences` and `unsilence`.

use clap::{Arg, ArgMatches};
use serde_json::Value;

use crate::cli::Failure;
use crate::cli::output::text;
use crate::cli::request::{send_json, string_fields};
use crate::cli::shell::CommandContext;
use crate::cli::verb::{Verb, delete, get, post, verb};

pub(super) const ADD: Verb = verb(
    "silence",
    "Mute the notifications about a health check, a node or both for a period",
    post("/cluster/silences").own(),
)
.more(arguments)
.run(add);

pub(super) const LIST: Verb = verb(
    "silences",
    "List the active silences",
    get("/cluster/silences").own(),
)
.columns(&[
    ("ID", "id"),
    ("SILENCED", "summary"),
    ("UNTIL", "endDate"),
    ("COMMENT", "comment"),
]);

pub(super) const END: Verb = verb(
    "unsilence",
    "End silences early",
    delete("/cluster/silences/{silence}").own(),
)
.for_each();

fn arguments() -> Vec<Arg> {
    vec![
        Arg::new("check")
            .long("check")
            .value_name("CHECK")
            .help("The health check, such as disk_space [default: all checks of the node]"),
        Arg::new("node")
            .long("node")
            .value_name("NODE")
            .help("The name or the id of the node [default: all nodes]"),
        Arg::new("period")
            .long("for")
            .value_name("DURATION")
            .help("How long, such as 45m or 2d; at most 30d [default: 1h]"),
        Arg::new("comment")
            .long("comment")
            .value_name("TEXT")
            .help("The reason, which the status and the audit log show"),
    ]
}

fn add(shell: &CommandContext, verb: &Verb, matches: &ArgMatches) -> Result<(), Failure> {
    let body = string_fields(matches, &["check", "node", "period", "comment"]);
    let response = send_json(shell, verb, matches, body)?;
    if !shell.output.is_human_readable() {
        return shell.output.record_or_field(response.reader(), "id");
    }
    let line = format!("silenced {}", describe(&response.json()?));
    shell.output.copy(line.as_bytes())
}

/// A silence of the API in one line.
pub(super) fn describe(silence: &Value) -> String {
    let [summary, end, id, comment] =
        ["summary", "endDate", "id", "comment"].map(|field| text(field, &silence[field]));
    match silence["comment"].is_null() {
        true => format!("{summary} until {end} (id {id})"),
        false => format!("{summary} until {end} (id {id}): {comment}"),
    }
}
