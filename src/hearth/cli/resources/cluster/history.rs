//! `hearth cluster history`: summarises the metrics history of the nodes, or lists their events.

use clap::{Arg, ArgAction, ArgMatches};
use hearth_rest::bodies::history::ClusterHistory;
use hearth_rest::handlers as api;
use serde::Serialize;

use crate::cli::arguments::{SINCE, UNTIL};
use crate::cli::output::{Column, sanitize};
use crate::cli::request::{self, parse};
use crate::cli::shell::CommandContext;
use crate::cli::verb::{Verb, verb};
use crate::cli::{Failure, Status, refusal};

pub(super) static VERB: Verb = verb(
    "history",
    "Summarise the metrics that each node has recorded in the last 30 days; --json prints every point",
    &api::history::GET,
)
.node("?node").overrides(&[SINCE, UNTIL]).more(arguments)
.run(run);

const SERIES_COLUMNS: &[Column] = &[
    ("SERIES", "series"),
    ("NODE", "nodeName"),
    ("LAST", "last"),
    ("MEAN", "mean"),
    ("MAX", "max"),
    ("MAX AT", "maxDate"),
];

const EVENT_COLUMNS: &[Column] = &[
    ("TIME", "eventDate"),
    ("NODE", "nodeName"),
    ("KIND", "kind"),
    ("EVENT", "text"),
];

fn arguments() -> Vec<Arg> {
    let events = Arg::new("events").long("events").action(ArgAction::SetTrue);
    vec![
        events.help(
            "List the findings, elections, losses of the quorum, restarts and upgrades instead",
        ),
    ]
}

fn run(shell: &CommandContext, verb: &Verb, matches: &ArgMatches) -> Result<(), Failure> {
    let response = request::fetch(shell, verb, matches)?;
    let (history, json): (ClusterHistory, _) = parse(response)?;
    let nodes = &history.nodes;
    let errors = nodes.iter().filter_map(|node| node.error.as_deref());
    let errors: Vec<String> = errors.map(sanitize).collect();
    if !errors.is_empty() && errors.len() == nodes.len() {
        return Err(refusal(Status::Unavailable, errors.join("; ")));
    }
    for error in errors {
        eprintln!("hearth: {error}");
    }

    if matches.get_flag("events") {
        return print(shell, &events(&history), EVENT_COLUMNS);
    }
    if !shell.output.is_human_readable() && !shell.output.is_quiet() {
        return shell.output.record(json.as_bytes());
    }

    let mut rows = summaries(&history);
    if shell.output.is_quiet() {
        // `--quiet` prints only the series, which every node has.
        rows.dedup_by_key(|row| row.series);
    }
    print(shell, &rows, SERIES_COLUMNS)
}

fn print(
    shell: &CommandContext,
    rows: &[impl Serialize],
    columns: &[Column],
) -> Result<(), Failure> {
    let rows = serde_json::to_vec(rows)?;
    shell.output.list(rows.as_slice(), columns)
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct EventRow<'h> {
    event_date: i64,
    kind: &'h str,
    node: u64,
    node_name: String,
    text: &'h str,
}

/// The events of all nodes, oldest first.
fn events(history: &ClusterHistory) -> Vec<EventRow<'_>> {
    let mut rows = Vec::new();
    for node in &history.nodes {
        rows.extend(node.events.iter().map(|event| EventRow {
            event_date: event.event_date,
            kind: &event.kind,
            node: node.id,
            node_name: sanitize(&node.name),
            text: &event.text,
        }));
    }

    rows.sort_by_key(|row| row.event_date);
    rows
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct SeriesRow<'h> {
    series: &'h str,
    node: u64,
    node_name: String,
    last: Option<String>,
    mean: Option<String>,
    max: Option<String>,
    max_date: Option<i64>,
}

/// One row for each series of each node.
fn summaries(history: &ClusterHistory) -> Vec<SeriesRow<'_>> {
    let start = history.start_date;
    let step = i64::from(history.step_seconds) * 1000;

    let mut rows = Vec::new();
    for node in &history.nodes {
        for series in &node.series {
            let means: Vec<f64> = series.mean.iter().flatten().copied().collect();
            let mean = (!means.is_empty()).then(|| means.iter().sum::<f64>() / means.len() as f64);
            let peak = (0_i64..)
                .zip(&series.max)
                .filter_map(|(index, max)| Some((start + index * step, (*max)?)))
                .max_by(|(_, one), (_, other)| one.total_cmp(other));

            let unit = &series.unit;
            rows.push(SeriesRow {
                series: &series.name,
                node: node.id,
                node_name: sanitize(&node.name),
                last: means.last().map(|last| quantity(*last, unit)),
                mean: mean.map(|mean| quantity(mean, unit)),
                max: peak.map(|(_, max)| quantity(max, unit)),
                max_date: peak.map(|(time, _)| time),
            });
        }
    }

    rows.sort_by_key(|row| row.series);
    rows
}

fn quantity(value: f64, unit: &str) -> String {
    match unit {
        "bytes" => format!("{:.0} MiB", value / 1_048_576.0),
        "seconds" => format!("{:.2} ms", value * 1000.0),
        "per_second" => format!("{value:.1}/s"),
        "count" => format!("{value:.0}"),
        other => format!("{value:.2} {other}"),
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_summary_skips_gaps_and_says_when_the_peak_was() {
        let series = json!({
            "name": "fsync_time",
            "unit": "seconds",
            "mean": [0.001, 0.003, null],
            "max": [0.002, 0.5, null],
        });
        let nodes = json!([{ "id": 2, "name": "chat-2", "series": [series], "events": [] }]);
        let history =
            json!({ "startDate": 60_000, "endDate": 75_000, "stepSeconds": 5, "nodes": nodes });
        let row = json!({
            "series": "fsync_time",
            "node": 2,
            "nodeName": "chat-2",
            "last": "3.00 ms",
            "mean": "2.00 ms",
            "max": "500.00 ms",
            "maxDate": 65_000,
        });
        let history = serde_json::from_value(history).unwrap();
        assert_eq!(json!(summaries(&history)), json!([row]));
    }
}
