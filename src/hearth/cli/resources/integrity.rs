//! `hearth cluster scrub`, `losses` and `accept-loss`.

use clap::ArgMatches;
use serde_json::Value;

use super::cluster::node_name;
use crate::cli::confirmation::confirm;
use crate::cli::output::Column;
use crate::cli::progress::Ticker;
use crate::cli::shell::CommandContext;
use crate::cli::verb::{ConfirmPolicy, Verb, get, post, verb};
use crate::cli::{Failure, Status, refusal, request};

pub(super) const SCRUB: Verb = verb(
    "scrub",
    "Verify and repair the stored data of all nodes now; the exit status is 7 if damage remains",
    post("/cluster/scrub").own(),
)
.columns(&[
    ("NAME", "name"),
    ("REPAIRS", "repairs"),
    ("PROBLEM", "problem"),
])
.run(scrub);

pub(super) const LOSSES: Verb = verb(
    "losses",
    "List the records that no node has",
    get("/cluster/losses").own(),
)
.columns(LOSS_COLUMNS)
.run(losses);

pub(super) const ACCEPT_LOSS: Verb = verb(
    "accept-loss",
    "Give up the records that no node has",
    post("/cluster/losses").own(),
)
.columns(LOSS_COLUMNS)
.care(ConfirmPolicy::Ask)
.run(accept);

const LOSS_COLUMNS: &[Column] = &[
    ("TABLE", "table"),
    ("FIRST", "first"),
    ("LAST", "last"),
    ("ACCEPTED", "accepted"),
];

fn show(shell: &CommandContext, verb: &Verb, response: &Value, list: &str) -> Result<(), Failure> {
    match shell.output.is_human_readable() {
        true => shell
            .output
            .list(response[list].to_string().as_bytes(), verb.columns),
        false => shell.output.record(response.to_string().as_bytes()),
    }
}

fn scrub(shell: &CommandContext, verb: &Verb, matches: &ArgMatches) -> Result<(), Failure> {
    let mut ticker = Ticker::new();
    let mut response: Value = request::fetch(shell, verb, matches)?.json()?;
    while response["finished"] == false {
        let nodes = response["nodes"].as_array().into_iter().flatten();
        let progress =
            nodes.map(|node| format!("{} {} %", node_name(node, "node"), node["percent"]));
        ticker.show(|| format!("scrubbing: {}", Vec::from_iter(progress).join(", ")))?;
        response =
            request::fetch_with_query(shell, verb, &format!("?index={}", response["index"]))?
                .json()?;
    }
    drop(ticker);
    let shown = show(shell, verb, &response, "nodes");
    match response["intact"] == true {
        true => shown,
        false => Err(refusal(
            Status::Unhealthy,
            "a node is damaged, or was not checked",
        )),
    }
}

fn losses(shell: &CommandContext, verb: &Verb, matches: &ArgMatches) -> Result<(), Failure> {
    show(
        shell,
        verb,
        &request::fetch(shell, verb, matches)?.json()?,
        "losses",
    )
}

fn accept(shell: &CommandContext, verb: &Verb, matches: &ArgMatches) -> Result<(), Failure> {
    let known: Value = request::fetch_with_query(shell, &LOSSES, "")?.json()?;
    let open = known["losses"]
        .as_array()
        .into_iter()
        .flatten()
        .filter(|loss| loss["accepted"] == false);
    let name = |loss: &Value| {
        format!(
            "{} {} to {}",
            loss["table"].as_str().unwrap_or_default(),
            loss["first"],
            loss["last"]
        )
    };
    let names = Vec::from_iter(open.map(name));
    if names.is_empty() && shell.output.is_human_readable() {
        return shell.output.copy(&b"there is no loss to accept"[..]);
    }
    confirm(shell, verb, matches, &names)?;
    losses(shell, verb, matches)
}
