//! `hearth cluster silence`, `silences` and `unsilence`.

use clap::ArgMatches;
use hearth_rest::bodies::silences::Silence;
use hearth_rest::handlers as api;

use crate::cli::output::{sanitize, text};
use crate::cli::shell::CommandContext;
use crate::cli::verb::{Verb, verb};
use crate::cli::{Failure, request};

pub(super) static ADD: Verb = verb(
    "silence",
    "Mute the notifications about a health check, a node or both for a period",
    &api::silences::ADD,
)
.node("/node")
.overrides(&[("/period", |arg| arg.long("for").value_name("DURATION"))])
.quiet("id")
.run(add);

pub(super) static LIST: Verb = verb("silences", "List the active silences", &api::silences::LIST)
    .columns(&[
        ("ID", "id"),
        ("SILENCED", "summary"),
        ("UNTIL", "endDate"),
        ("COMMENT", "comment"),
    ]);

pub(super) static END: Verb =
    verb("unsilence", "End silences early", &api::silences::END).for_each();

fn add(shell: &CommandContext, verb: &Verb, matches: &ArgMatches) -> Result<(), Failure> {
    let line = |silence: &Silence| format!("silenced {}", describe(silence));
    request::report(shell, verb, matches, line).map(drop)
}

/// A silence of the API in one line.
pub(super) fn describe(silence: &Silence) -> String {
    let Silence { summary, id, .. } = silence;
    let end = text("endDate", &silence.end_date.into());
    sanitize(&match &silence.comment {
        None => format!("{summary} until {end} (id {id})"),
        Some(comment) => format!("{summary} until {end} (id {id}): {comment}"),
    })
}
