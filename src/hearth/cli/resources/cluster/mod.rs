//! `hearth cluster`: cluster status and node operations.

mod capacity_table;
mod drain;
mod history;
mod integrity;
mod next;
mod node_table;
mod remove_node;
mod report;
mod silences;
mod status;
mod status_watch;

use clap::ArgMatches;
use hearth_rest::bodies::cluster::{Compaction, LeadershipTransfer, NotificationTest};
use hearth_rest::handlers as api;
use hearth_service::retention::Deletions;

use crate::cli::arguments::{SINCE, UNTIL, YES};
use crate::cli::confirmation::confirm;
use crate::cli::output::{Column, sanitize};
use crate::cli::request::{self, fetch, parse, print_rows};
use crate::cli::resources::Resource;
use crate::cli::shell::CommandContext;
use crate::cli::verb::{ConfirmPolicy, Override, Verb, verb};
use crate::cli::{Failure, Status, refusal};

pub(crate) static CLUSTER: Resource = Resource {
    name: "cluster",
    about: "Inspect and manage a running cluster",
    verbs: VERBS,
};

static VERBS: &[Verb] = &[
    verb(
        "status",
        "Run the health checks and show each node; the exit status is 7 for anything worse than a warning",
        &api::cluster::OVERVIEW,
    )
    .overrides(&[CHECKSUM])
    .ignored(&["?checksum"])
    .also(&[&api::nodes::STATUS])
    .columns(NODES)
    .more(status::arguments)
    .run(status::run),
    verb(
        "workers",
        "List the background tasks of all nodes, with their last run and last error",
        &api::cluster::OVERVIEW,
    )
    .overrides(&[CHECKSUM])
    .ignored(&["?checksum"])
    .columns(status::WORKER_COLUMNS)
    .run(status::workers),
    history::VERB,
    verb(
        "incidents",
        "List current and past incidents, oldest first",
        &api::incidents::LIST,
    )
    .overrides(&[SINCE, UNTIL])
    .columns(&[
        ("ID", "id"),
        ("SEVERITY", "severity"),
        ("START", "startDate"),
        ("END", "endDate"),
        ("FINDING", "message"),
    ]),
    verb(
        "nodes",
        "Show the members in order of seniority",
        &api::cluster::NODES,
    )
    .overrides(&[CHECKSUM])
    .also(&[&api::nodes::LIST, &api::nodes::GET])
    .columns(NODES)
    .run(node_table::run),
    verb(
        "next",
        "Show which node can be restarted next without downtime",
        &api::cluster::OVERVIEW,
    )
    .overrides(&[CHECKSUM])
    .columns(next::COLUMNS)
    .more(next::arguments)
    .run(next::run),
    verb(
        "report",
        "Collect status, configuration, metrics and warnings from all nodes into an archive for a bug report; secrets are masked",
        &api::diagnostics::READ,
    )
    .more(report::arguments)
    .run(report::run),
    verb("test-notification", "Send a test notification to the recipients that the node has in its configuration", &api::cluster::TEST_NOTIFICATIONS)
    .columns(&[("RECIPIENT", "recipient"), ("ERROR", "error")])
    .run(test_notification),
    silences::ADD,
    silences::LIST,
    silences::END,
    verb(
        "transfer",
        "Transfer leadership to another voter, which keeps it until it fails, restarts or is drained",
        &api::cluster::TRANSFER,
    )
    .node("?to")
    .run(transfer),
    drain::DRAIN,
    drain::UNDRAIN,
    verb("compact", "Remove expired, deleted and erased data from the disks of all nodes now", &api::cluster::COMPACT).run(compact),
    integrity::SCRUB,
    integrity::LOSSES,
    integrity::ACCEPT_LOSS,
    verb(
        "retention",
        "Show the limits of the message archive, and what shorter limits that await confirmation would delete",
        &api::cluster::RETENTION,
    ),
    verb(
        "discard-unarchived",
        "Delete the unarchived messages that releases before 0.5 have kept",
        &api::cluster::DISCARD_UNARCHIVED,
    )
    .care(ConfirmPolicy::Ask),
    verb(
        "confirm-retention",
        "Apply a shorter retention now, and delete the messages, files and audit entries beyond it",
        &api::cluster::CONFIRM_RETENTION,
    )
    .care(ConfirmPolicy::Ask)
    .run(confirm_retention),
    verb(
        "confirm-time",
        "Confirm that the time is right after a jump, and delete what is beyond its retention",
        &api::cluster::CONFIRM_TIME,
    )
    .care(ConfirmPolicy::Ask),
    verb(
        "remove",
        "Remove a node from the cluster permanently; move its data directory away afterwards",
        &api::cluster::REMOVE,
    )
    .node("{id}")
    .care(ConfirmPolicy::AskOnTerminal)
    .run(remove_node::run),
    verb(
        "accept-tolerance",
        "Accept that the cluster tolerates fewer failures than it once did",
        &api::cluster::ACCEPT_TOLERANCE,
    ),
];

const CHECKSUM: Override = ("?checksum", |arg| arg.help("Compare state checksums"));

const NODES: &[Column] = &[
    ("ID", "id"),
    ("SENIORITY", "place"),
    ("VOTER", "voter"),
    ("LEADER", "leader"),
    ("UP", "up"),
    ("REACHABLE", "reachable"),
    ("DRAINING", "draining"),
    ("APPLIED", "applied"),
    ("LAG", "lag"),
    ("VERSION", "version"),
    ("ADDRESS", "address"),
    ("UUID", "uuid"),
    ("NAME", "name"),
];

fn test_notification(
    shell: &CommandContext,
    verb: &Verb,
    matches: &ArgMatches,
) -> Result<(), Failure> {
    let (test, json): (NotificationTest, _) = parse(fetch(shell, verb, matches)?)?;
    print_rows(shell, verb, &json, &test.recipients)?;
    match test.delivered {
        true => Ok(()),
        false => Err(refusal(
            Status::Unhealthy,
            "the notification was not delivered to every recipient",
        )),
    }
}

/// Shows what a confirmation deletes before it asks for one.
fn confirm_retention(
    shell: &CommandContext,
    verb: &Verb,
    matches: &ArgMatches,
) -> Result<(), Failure> {
    if !matches.get_flag(YES) && !shell.client.is_dry_run() {
        let status = shell
            .client
            .execute(&request::to(&api::cluster::RETENTION))?;
        let (status, _) = parse::<serde_json::Value>(status)?;
        let count = |kind: &str| status["deletes"][kind].as_u64();

        // A node of release 0.7 does not count them.
        if let [Some(messages), Some(files), Some(audit_entries)] =
            ["messages", "files", "auditEntries"].map(count)
        {
            eprintln!(
                "This deletes {}.",
                Deletions {
                    messages,
                    files,
                    audit_entries
                }
            );
        }
    }

    confirm(shell, verb, matches, &[])?;
    shell.output.record(fetch(shell, verb, matches)?.reader())
}

fn transfer(shell: &CommandContext, verb: &Verb, matches: &ArgMatches) -> Result<(), Failure> {
    let describe = |new: &LeadershipTransfer| format!("{} is the leader", sanitize(&new.name));
    request::report(shell, verb, matches, describe).map(drop)
}

fn compact(shell: &CommandContext, verb: &Verb, matches: &ArgMatches) -> Result<(), Failure> {
    let (mut progress, mut json): (Compaction, _) = parse(fetch(shell, verb, matches)?)?;
    while !progress.finished {
        let request = request::to(verb.endpoint).with(&format!("index={}", progress.index));
        (progress, json) = parse(shell.client.execute(&request)?)?;
    }
    let mut lines = vec!["all nodes are compacted".to_owned()];
    for one in progress.set_aside {
        let (node, path) = (sanitize(&one.name), sanitize(&one.path));
        lines.push(format!(
            "{node} has set aside {path}, which may still hold deleted data"
        ));
    }
    request::print(shell, verb, &json, &lines.join("\n"))
}
