//! `hearth cluster`: cluster status and node operations.

use clap::ArgMatches;
use serde_json::Value;

use super::{Resource, drain, integrity, next, node_table, report, status};
use crate::cli::output::{Column, text};
use crate::cli::request;
use crate::cli::shell::CommandContext;
use crate::cli::verb::{ConfirmPolicy, Target, Verb, delete, get, post, verb};
use crate::cli::{Failure, Status, refusal};

pub(crate) static CLUSTER: Resource = Resource {
    name: "cluster",
    aliases: &[],
    about: "Inspect and manage a running cluster",
    verbs: VERBS,
};

pub(crate) const OVERVIEW: Target = get("/cluster").own();

static VERBS: &[Verb] = &[
    verb(
        "status",
        "Run the health checks and show each node; the exit status is 7 for anything worse than a warning",
        OVERVIEW,
    )
    .also(&[get("/clustering/status")])
    .columns(NODES)
    .more(status::arguments)
    .run(status::run),
    verb(
        "workers",
        "List the background tasks of all nodes, with their last run and last error",
        OVERVIEW,
    )
    .columns(status::WORKER_COLUMNS)
    .run(status::workers),
    super::history::VERB,
    verb(
        "incidents",
        "List current and past incidents, oldest first",
        get("/cluster/incidents").own(),
    )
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
        get("/cluster/nodes").own(),
    )
    .also(&[get("/clustering/nodes"), get("/clustering/nodes/{nodeId}")])
    .columns(NODES)
    .run(node_table::run),
    verb(
        "next",
        "Show which node can be restarted next without downtime",
        OVERVIEW,
    )
    .columns(next::COLUMNS)
    .more(next::arguments)
    .run(next::run),
    verb(
        "report",
        "Collect status, configuration, metrics and warnings from all nodes into an archive for a bug report; secrets are masked",
        report::DIAGNOSTICS,
    )
    .more(report::arguments)
    .run(report::run),
    verb("test-notification", "Send a test notification to the recipients that the node has in its configuration", post("/cluster/notifications/test").own())
    .columns(&[("RECIPIENT", "recipient"), ("ERROR", "error")])
    .run(test_notification),
    super::silences::ADD,
    super::silences::LIST,
    super::silences::END,
    verb(
        "transfer",
        "Transfer leadership to another voter, which keeps it until it fails, restarts or is drained",
        post("/cluster/transfer").own(),
    )
    .run(transfer),
    drain::DRAIN,
    drain::UNDRAIN,
    verb("compact", "Remove expired, deleted and erased data from the disks of all nodes now", post("/cluster/compact").own()).run(compact),
    integrity::SCRUB,
    integrity::LOSSES,
    integrity::ACCEPT_LOSS,
    verb(
        "retention",
        "Show the limits of the message archive, and any that await confirmation",
        get("/cluster/retention").own(),
    ),
    verb(
        "discard-unarchived",
        "Delete the unarchived messages that releases before 0.5 have kept",
        post("/cluster/retention/discard").own(),
    )
    .care(ConfirmPolicy::Ask),
    verb(
        "confirm-retention",
        "Apply shorter archive limits after a restore or a recovery, and delete the messages beyond them",
        post("/cluster/retention/confirmation").own(),
    )
    .care(ConfirmPolicy::Ask),
    verb(
        "remove",
        "Remove a node from the cluster permanently; move its data directory away afterwards",
        delete("/cluster/nodes/{id}").own(),
    )
    .care(ConfirmPolicy::AskOnTerminal),
];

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

/// The name in an object about a node. An older release sends only the id, in the field `id`.
pub(super) fn node_name(node: &Value, id: &str) -> String {
    node["name"]
        .as_str()
        .map_or_else(|| format!("node {}", node[id]), str::to_owned)
}

fn test_notification(
    shell: &CommandContext,
    verb: &Verb,
    matches: &ArgMatches,
) -> Result<(), Failure> {
    let response: Value = request::fetch(shell, verb, matches)?.json()?;
    match shell.output.is_human_readable() {
        true => shell
            .output
            .list(response["recipients"].to_string().as_bytes(), verb.columns)?,
        false => shell.output.record(response.to_string().as_bytes())?,
    }
    match response["delivered"] == true {
        true => Ok(()),
        false => Err(refusal(
            Status::Unhealthy,
            "the notification was not delivered to every recipient",
        )),
    }
}

fn transfer(shell: &CommandContext, verb: &Verb, matches: &ArgMatches) -> Result<(), Failure> {
    let response = request::fetch(shell, verb, matches)?;
    if !shell.output.is_human_readable() {
        return shell.output.record(response.reader());
    }
    let response: Value = response.json()?;
    let message = format!("{} is the leader", node_name(&response, "leader"));
    shell.output.copy(message.as_bytes())
}

fn compact(shell: &CommandContext, verb: &Verb, matches: &ArgMatches) -> Result<(), Failure> {
    let mut response: Value = request::fetch(shell, verb, matches)?.json()?;
    while response["finished"] == false {
        let query = format!("?index={}", response["index"]);
        response = request::fetch_with_query(shell, verb, &query)?.json()?;
    }
    if !shell.output.is_human_readable() {
        return shell.output.record(response.to_string().as_bytes());
    }
    let mut lines = vec!["all nodes are compacted".to_owned()];
    for one in response["setAside"].as_array().into_iter().flatten() {
        let (node, path) = (node_name(one, "node"), text("", &one["path"]));
        lines.push(format!(
            "{node} has set aside {path}, which may still hold deleted data"
        ));
    }
    shell.output.copy(lines.join("\n").as_bytes())
}
