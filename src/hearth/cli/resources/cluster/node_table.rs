//! The table of nodes in `hearth cluster status` and `hearth cluster nodes`.
//!
//! A terminal gets a compact one. A pipe gets all columns, in the order that scripts rely on.

use clap::ArgMatches;
use hearth_rest::bodies::cluster::{ClusterMember, ClusterMembers};
use unicode_width::UnicodeWidthStr;

use crate::cli::output::{aligned_lines, sanitize};
use crate::cli::shell::CommandContext;
use crate::cli::verb::Verb;
use crate::cli::{Failure, request};

/// The most characters in a line.
pub(super) const MAX_WIDTH: usize = 100;
/// The least important columns come last, and are left out if they do not fit.
const HEAD: [&str; 8] = [
    "NAME", "ID", "STATE", "ROLE", "LAG", "VERSION", "ZONE", "ADDRESS",
];

/// `hearth cluster nodes`
pub(super) fn run(
    shell: &CommandContext,
    verb: &Verb,
    matches: &ArgMatches,
) -> Result<(), Failure> {
    print(shell, verb, &request::fetch(shell, verb, matches)?.text()?)
}

/// Prints a JSON array of nodes.
pub(super) fn print(shell: &CommandContext, verb: &Verb, nodes: &str) -> Result<(), Failure> {
    if !shell.output.is_for_terminal() {
        return shell.output.list(nodes.as_bytes(), verb.columns);
    }
    let table = lines(&serde_json::from_str(nodes)?, MAX_WIDTH).join("\n");
    shell.output.copy(table.as_bytes())
}

/// The compact table.
pub(super) fn lines(nodes: &ClusterMembers, width: usize) -> Vec<String> {
    let mut rows = vec![HEAD.map(str::to_owned)];
    rows.extend(nodes.0.iter().map(row));
    let has_values = |at: &usize| rows.iter().skip(1).any(|row| !row[*at].is_empty());
    let mut columns: Vec<usize> = (0..HEAD.len()).filter(has_values).collect();
    loop {
        let cells = rows
            .iter()
            .map(|row| columns.iter().map(|at| row[*at].clone()).collect());
        let lines = aligned_lines(&cells.collect::<Vec<_>>());
        if columns.len() <= 1 || lines.iter().all(|line| line.width() <= width) {
            return lines;
        }
        columns.pop();
    }
}

fn row(node: &ClusterMember) -> [String; HEAD.len()] {
    let cell = |text: &Option<String>| sanitize(text.as_deref().unwrap_or_default());
    let state = match node.reachable {
        false if node.maintenance.is_some() => "maintenance",
        false => "unreachable",
        true if node.draining == Some(true) => "drained",
        true if node.up => "up",
        true => "joining",
    };
    let role = match (node.leader && node.reachable, node.voter) {
        (true, _) => "leader",
        (false, true) => "voter",
        (false, false) => "learner",
    };
    [
        sanitize(&node.name),
        node.id.to_string(),
        state.to_owned(),
        role.to_owned(),
        node.lag.map(|lag| lag.to_string()).unwrap_or_default(),
        cell(&node.version),
        cell(&node.zone),
        cell(&node.address),
    ]
}
