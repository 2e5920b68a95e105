//! `hearth cluster status`: the result of the health checks, in one line and in detail.

use clap::{Arg, ArgAction, ArgMatches};
use hearth_cluster::checksums::{Comparison, compare};
use hearth_cluster::health_report::{self, MemberView, NodeLocation, Verdict};
use serde_json::Value;

use super::cluster::node_name;
use super::{node_table, silences, status_watch};
use crate::cli::arguments::query_id;
use crate::cli::output::{Column, text};
use crate::cli::request::{build_request, path};
use crate::cli::shell::CommandContext;
use crate::cli::verb::Verb;
use crate::cli::{Failure, Status, refusal};

const WATCH: &str = "watch";
/// The column at which the text of a finding begins.
pub(super) const INDENT: usize = 11;

pub(crate) fn arguments() -> Vec<Arg> {
    let watch = Arg::new(WATCH)
        .long("watch")
        .short('w')
        .action(ArgAction::SetTrue)
        .conflicts_with(query_id("checksum"))
        .help("Show a live view, refreshed every 2 seconds, without comparing checksums");
    vec![watch]
}

pub(crate) fn run(
    shell: &CommandContext,
    verb: &Verb,
    matches: &ArgMatches,
) -> Result<(), Failure> {
    let request = build_request(verb.target, &path(verb.target, |_| None)?)?;
    if matches.get_flag(WATCH) {
        return status_watch::run(shell, &request);
    }
    let response = shell.client.execute(&request.with("checksum=true"))?;
    let response = response.text()?;
    let overview = serde_json::from_str(&response)?;
    let (is_healthy, summary) = health(&overview);
    let shown = match shell.output.is_human_readable() {
        true => show(shell, verb, &overview, &summary),
        false => shell.output.record(response.as_bytes()),
    };
    // A closed pipe must not hide the exit code.
    match is_healthy {
        true => shown,
        // The summary line already explains the failure.
        false => Err(refusal(Status::Unhealthy, "")),
    }
}

pub(crate) const WORKER_COLUMNS: &[Column] = &[
    ("NAME", "name"),
    ("NODE", "nodeName"),
    ("LEADER ONLY", "leaderOnly"),
    ("LAST RUN", "lastRunDate"),
    ("FAILING SINCE", "failingSinceDate"),
    ("LAST FAILURE", "lastErrorDate"),
    ("LAST ERROR", "lastError"),
];

/// `hearth cluster workers`
pub(crate) fn workers(shell: &CommandContext, verb: &Verb, _: &ArgMatches) -> Result<(), Failure> {
    let path = path(verb.target, |_| None)?;
    let response = shell.client.execute(&build_request(verb.target, &path)?)?;
    let mut overview: Value = serde_json::from_str(&response.text()?)?;
    let Some(workers) = overview.get_mut("workers") else {
        return Err("this node runs an older release that does not report its workers".into());
    };
    for worker in workers
        .as_array_mut()
        .into_iter()
        .flatten()
        .filter_map(Value::as_object_mut)
    {
        let id = worker.get("node").cloned().unwrap_or_default();
        worker.entry("nodeName").or_insert(id);
    }
    shell
        .output
        .list(workers.to_string().as_bytes(), verb.columns)
}

/// Whether the cluster is healthy, and the headline with each finding and its remedy.
pub(super) fn health(overview: &Value) -> (bool, String) {
    let Some(health) = overview.get("health") else {
        let verdict = verdict_for_older_release(overview);
        return (verdict.is_healthy(), verdict.headline());
    };
    let findings = health["findings"].as_array().into_iter().flatten();
    let findings = findings.map(|finding| {
        let [severity, check, message] =
            ["severity", "check", "message"].map(|field| text("", &finding[field]));
        let remedy = match text("", &finding["remedy"]) {
            remedy if remedy.is_empty() => remedy,
            remedy => format!("\n{:INDENT$}{remedy}", ""),
        };
        format!("\n{severity:<INDENT$}[{check}] {message}{remedy}")
    });
    let muted = overview["silences"].as_array().into_iter().flatten();
    let muted = muted.map(|one| format!("\n{:INDENT$}{}", "silenced", silences::describe(one)));
    let summary = text("", &health["summary"]) + &findings.chain(muted).collect::<String>();
    (health["healthy"] == true, summary)
}

/// A node of an older release runs no health checks, but some can be derived from its response.
fn verdict_for_older_release(overview: &Value) -> Verdict {
    let nodes = overview["nodes"].as_array();
    let nodes = nodes.map(Vec::as_slice).unwrap_or_default();
    let names = health_report::display_names(&nodes.iter().map(location).collect::<Vec<_>>());
    let members = nodes.iter().zip(names).map(|(node, name)| MemberView {
        id: node["id"].as_u64().unwrap_or_default(),
        obstacle: None,
        waiting: None,
        in_maintenance: false,
        name,
        voter: node["voter"] == true,
        reachable: node["reachable"] == true,
        lag: node["lag"].as_u64().unwrap_or_default(),
        checksum: node["checksum"]["value"].as_str().map(Into::into),
    });
    Verdict::of_replication(&members.collect::<Vec<_>>(), true)
}

fn location(node: &Value) -> NodeLocation<'_> {
    let id = node["id"].as_u64().unwrap_or_default();
    (node["host"].as_str(), node["address"].as_str(), id)
}

fn show(
    shell: &CommandContext,
    verb: &Verb,
    overview: &Value,
    summary: &str,
) -> Result<(), Failure> {
    let field = |name: &str| text("", &overview[name]);
    let names = |ids: &Value| {
        let ids = ids
            .as_array()
            .map_or(std::slice::from_ref(ids), Vec::as_slice);
        ids.iter()
            .filter_map(|id| name_of(overview, id))
            .collect::<Vec<_>>()
            .join(", ")
    };
    let leader = name_of(overview, &overview["leader"]).unwrap_or_else(|| "none".to_owned());
    let leader = format!("{leader} in term {}", field("term"));
    let lines = [
        ("cluster", field("clusterId")),
        ("leader", leader),
        ("voters", names(&overview["voters"])),
        ("learners", names(&overview["learners"])),
        ("committed", field("committed")),
        ("format", format_line(overview)),
        ("state", compare_checksums(&overview["nodes"])),
    ];
    let lines =
        lines.map(|(name, value)| format!("{name:<10} {value}").trim_end().to_owned() + "\n");
    let output_text = format!("{summary}\n{}{}", lines.concat(), zone_lines(overview));
    shell.output.copy(output_text.as_bytes())?;
    node_table::print(shell, verb, &overview["nodes"].to_string())
}

/// Whether a zone may fail, and the nodes of each zone. Empty in a cluster without zones.
fn zone_lines(overview: &Value) -> String {
    let Some(summary) = overview["zoneSummary"].as_str() else {
        return String::new();
    };
    let list = |field: &str| overview[field].as_array().into_iter().flatten();
    let mut lines = vec![format!("zones      {summary}\n")];
    for zone in list("zones").map(|zone| &zone["name"]) {
        let nodes = list("nodes").filter(|node| node["zone"] == *zone);
        let nodes = nodes.map(|node| {
            node_name(node, "id")
                + if node["voter"] == true {
                    ""
                } else {
                    " (learner)"
                }
        });
        let role = if overview["leaderZone"] == *zone {
            " (leader zone)"
        } else {
            ""
        };
        let (zone, nodes) = (text("", zone), Vec::from_iter(nodes).join(", "));
        lines.push(format!("           {zone}{role}: {nodes}\n"));
    }
    lines.concat()
}

fn name_of(overview: &Value, id: &Value) -> Option<String> {
    let node = overview["nodes"]
        .as_array()?
        .iter()
        .find(|node| node["id"] == *id)?;
    Some(node_name(node, "id"))
}

/// The current storage format, and what blocks the upgrade to the next.
fn format_line(overview: &Value) -> String {
    let (current, next) = (text("", &overview["format"]), &overview["nextFormat"]);
    let Some(format) = next["format"].as_u64() else {
        return current;
    };
    let waits_for = next["waitsFor"].as_array().into_iter().flatten();
    let nodes: Vec<String> = waits_for
        .map(|node| {
            format!(
                "{} ({})",
                name_of(overview, &node["id"]).unwrap_or_default(),
                text("", &node["why"])
            )
        })
        .collect();
    match nodes.is_empty() {
        true => format!("{current}; the upgrade to {format} is about to start"),
        false => format!("{current}; {format} waits for {}", nodes.join(", ")),
    }
}

/// Compares the checksums of the nodes that responded.
fn compare_checksums(nodes: &Value) -> String {
    let nodes = nodes.as_array().map(Vec::as_slice).unwrap_or_default();
    let sums = nodes.iter().map(|node| node["checksum"]["value"].as_str());
    let (all, sum) = (nodes.len(), sums.clone().flatten().next());
    match compare(sums) {
        Comparison::Unknown => "not compared".to_owned(),
        Comparison::Equal(compared) => format!(
            "{compared} of {all} nodes compared, equal: {}",
            sum.unwrap_or_default()
        ),
        Comparison::Different(compared) => format!("DIFFERENT on the {compared} nodes compared"),
    }
}
