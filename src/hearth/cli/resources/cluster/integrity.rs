//! `hearth cluster scrub`, `losses` and `accept-loss`.

use clap::ArgMatches;
use hearth_rest::bodies::integrity::{Loss, Losses, Scrub};
use hearth_rest::handlers as api;

use crate::cli::confirmation::confirm;
use crate::cli::output::Column;
use crate::cli::progress::Ticker;
use crate::cli::request::{self, fetch, parse, print_rows};
use crate::cli::shell::CommandContext;
use crate::cli::verb::{ConfirmPolicy, Verb, verb};
use crate::cli::{Failure, Status, refusal};

pub(super) static SCRUB: Verb = verb(
    "scrub",
    "Verify and repair the stored data of all nodes now; the exit status is 7 if damage remains",
    &api::integrity::SCRUB,
)
.columns(&[
    ("NAME", "name"),
    ("REPAIRS", "repairs"),
    ("PROBLEM", "problem"),
])
.run(scrub);

pub(super) static LOSSES: Verb = verb(
    "losses",
    "List the records that no node has",
    &api::integrity::LOSSES,
)
.columns(LOSS_COLUMNS)
.run(losses);

pub(super) static ACCEPT_LOSS: Verb = verb(
    "accept-loss",
    "Give up the records that no node has",
    &api::integrity::ACCEPT,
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

fn scrub(shell: &CommandContext, verb: &Verb, matches: &ArgMatches) -> Result<(), Failure> {
    let mut ticker = Ticker::new();
    let (mut scrub, mut json): (Scrub, _) = parse(fetch(shell, verb, matches)?)?;
    while !scrub.finished {
        let progress = scrub
            .nodes
            .iter()
            .map(|node| format!("{} {} %", node.name, node.percent));
        ticker.show(|| format!("scrubbing: {}", Vec::from_iter(progress).join(", ")))?;
        let request = request::to(verb.endpoint).with(&format!("index={}", scrub.index));
        (scrub, json) = parse(shell.client.execute(&request)?)?;
    }
    drop(ticker);
    let shown = print_rows(shell, verb, &json, &scrub.nodes);
    match scrub.intact {
        true => shown,
        false => Err(refusal(
            Status::Unhealthy,
            "a node is damaged, or was not checked",
        )),
    }
}

fn losses(shell: &CommandContext, verb: &Verb, matches: &ArgMatches) -> Result<(), Failure> {
    let (Losses { losses }, json) = parse(fetch(shell, verb, matches)?)?;
    print_rows(shell, verb, &json, &losses)
}

fn accept(shell: &CommandContext, verb: &Verb, matches: &ArgMatches) -> Result<(), Failure> {
    let known: Losses = fetch(shell, &LOSSES, matches)?.json()?;
    let open = known.losses.iter().filter(|loss| !loss.accepted);
    let name = |loss: &Loss| format!("{} {} to {}", loss.table, loss.first, loss.last);
    let names = Vec::from_iter(open.map(name));
    if names.is_empty() && shell.output.is_human_readable() {
        return shell.output.copy(&b"there is no loss to accept"[..]);
    }
    confirm(shell, verb, matches, &names)?;
    losses(shell, verb, matches)
}
