//! `hearth cluster status`: the result of the health checks, in one line and in detail.

use clap::{Arg, ArgAction, ArgMatches};
use hearth_base::clock::Timestamp;
use hearth_cluster::checksums::{Comparison, compare};
use hearth_rest::bodies::cluster::{ClusterMember, ClusterStatus, FormatUpgrade};

use super::{capacity_table, node_table, silences, status_watch};
use crate::cli::output::{Column, sanitize};
use crate::cli::request::{self, parse};
use crate::cli::responses::ClusterWorkers;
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
        .conflicts_with("?checksum")
        .help("Show a live view, refreshed every 2 seconds, without comparing checksums");
    vec![watch]
}

pub(crate) fn run(
    shell: &CommandContext,
    verb: &Verb,
    matches: &ArgMatches,
) -> Result<(), Failure> {
    let request = request::to(verb.endpoint);
    if matches.get_flag(WATCH) {
        return status_watch::run(shell, &request);
    }
    let response = shell.client.execute(&request.with("checksum=true"))?;
    let (overview, response) = parse(response)?;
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
    let overview: ClusterWorkers = shell.client.execute(&request::to(verb.endpoint))?.json()?;
    let rows = serde_json::to_vec(&overview.workers)?;
    shell.output.list(rows.as_slice(), verb.columns)
}

/// Whether the cluster is healthy, and the headline with each finding and its remedy.
pub(super) fn health(overview: &ClusterStatus) -> (bool, String) {
    let health = &overview.health;
    let mut lines = vec![health.summary.clone()];
    for one in &health.findings {
        lines.push(format!(
            "{:<INDENT$}[{}] {}",
            one.severity, one.check, one.message
        ));
        lines.extend(
            one.remedy
                .iter()
                .filter(|remedy| !remedy.is_empty())
                .map(|remedy| " ".repeat(INDENT) + remedy),
        );
    }
    lines.extend(overview.nodes.0.iter().filter_map(absence_line));

    let mut lines = Vec::from_iter(lines.iter().map(|line| sanitize(line)));
    let muted = overview.silences.iter().map(silences::describe);
    lines.extend(muted.map(|one| format!("{:INDENT$}{one}", "silenced")));
    (health.healthy, lines.join("\n"))
}

fn absence_line(node: &ClusterMember) -> Option<String> {
    let absence = node.absence.as_ref()?;
    let since = Timestamp(absence.since_time).to_stamp();
    Some(format!(
        "{:INDENT$}{} since {since}: {}",
        "absent", node.name, absence.message
    ))
}

fn checksum(node: &ClusterMember) -> Option<&str> {
    Some(&node.checksum.as_ref()?.value)
}

fn show(
    shell: &CommandContext,
    verb: &Verb,
    overview: &ClusterStatus,
    summary: &str,
) -> Result<(), Failure> {
    let names =
        |ids: &[u64]| Vec::from_iter(ids.iter().filter_map(|id| name_of(overview, *id))).join(", ");
    let leader = overview.leader.and_then(|id| name_of(overview, id));
    let leader = format!(
        "{} in term {}",
        leader.as_deref().unwrap_or("none"),
        overview.term
    );
    let lines = [
        ("cluster", sanitize(&overview.cluster_id)),
        ("leader", leader),
        ("voters", names(&overview.voters)),
        ("learners", names(&overview.learners)),
        ("committed", overview.committed.to_string()),
        ("format", format_line(overview)),
        ("state", compare_checksums(&overview.nodes.0)),
    ];
    let lines =
        lines.map(|(name, value)| format!("{name:<10} {value}").trim_end().to_owned() + "\n");
    let output_text = format!("{summary}\n{}{}", lines.concat(), zone_lines(overview));
    shell.output.copy(output_text.as_bytes())?;

    // The table of nodes stays last, where scripts look for it.
    let capacity = capacity_table::lines(&overview.nodes).join("\n") + "\n";
    shell.output.copy(capacity.as_bytes())?;
    node_table::print(shell, verb, &serde_json::to_string(&overview.nodes)?)
}

/// Whether a zone may fail, and the nodes of each zone. Empty in a cluster without zones.
fn zone_lines(overview: &ClusterStatus) -> String {
    let Some(summary) = &overview.zone_summary else {
        return String::new();
    };
    let mut lines = format!("zones      {summary}\n");
    for zone in overview.zones.iter().map(|zone| &zone.name) {
        let nodes = overview
            .nodes
            .0
            .iter()
            .filter(|node| node.zone.as_ref() == Some(zone));
        let nodes =
            nodes.map(|node| sanitize(&node.name) + if node.voter { "" } else { " (learner)" });
        let leads = overview.leader_zone.as_ref() == Some(zone);
        let role = if leads { " (leader zone)" } else { "" };
        let (zone, nodes) = (sanitize(zone), Vec::from_iter(nodes).join(", "));
        lines += &format!("           {zone}{role}: {nodes}\n");
    }
    lines
}

fn name_of(overview: &ClusterStatus, id: u64) -> Option<String> {
    Some(sanitize(&overview.node(id)?.name))
}

/// The current storage format, and what blocks the upgrade to the next.
fn format_line(overview: &ClusterStatus) -> String {
    let current = overview.format;
    let Some(FormatUpgrade { format, waits_for }) = &overview.next_format else {
        return current.to_string();
    };
    let nodes = Vec::from_iter(waits_for.iter().map(|node| {
        let name = name_of(overview, node.id).unwrap_or_default();
        format!("{name} ({})", sanitize(&node.why))
    }));
    match nodes.is_empty() {
        true => format!("{current}; the upgrade to {format} is about to start"),
        false => format!("{current}; {format} waits for {}", nodes.join(", ")),
    }
}

/// Compares the checksums of the nodes that responded.
fn compare_checksums(nodes: &[ClusterMember]) -> String {
    let sums = nodes.iter().map(checksum);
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
