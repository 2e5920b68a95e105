//! The table of nodes in `hearth cluster status` and `hearth cluster nodes`.
//!
//! A terminal gets a compact one. A pipe gets all columns, in the order that scripts rely on.

use std::io::{self, IsTerminal};

use clap::ArgMatches;
use serde_json::Value;

use super::cluster::node_name;
use crate::cli::output::{aligned_lines, text};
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
    if !shell.output.is_human_readable() || !io::stdout().is_terminal() {
        return shell.output.list(nodes.as_bytes(), verb.columns);
    }
    let table = lines(&serde_json::from_str(nodes)?, MAX_WIDTH).join("\n");
    shell.output.copy(table.as_bytes())
}

/// The compact table.
pub(super) fn lines(nodes: &Value, width: usize) -> Vec<String> {
    let mut rows = vec![HEAD.map(str::to_owned)];
    rows.extend(nodes.as_array().into_iter().flatten().map(row));
    let has_values = |at: &usize| rows.iter().skip(1).any(|row| !row[*at].is_empty());
    let mut columns: Vec<usize> = (0..HEAD.len()).filter(has_values).collect();
    loop {
        let cells = rows
            .iter()
            .map(|row| columns.iter().map(|at| row[*at].clone()).collect());
        let lines = aligned_lines(&cells.collect::<Vec<_>>());
        if columns.len() <= 1 || lines.iter().all(|line| line.chars().count() <= width) {
            return lines;
        }
        columns.pop();
    }
}

fn row(node: &Value) -> [String; HEAD.len()] {
    let is = |name: &str| node[name] == true;
    let field = |name: &str| text("", &node[name]);
    let state = match is("reachable") {
        false if node["maintenance"].is_object() => "maintenance",
        false => "unreachable",
        true if is("draining") => "drained",
        true if is("up") => "up",
        true => "joining",
    };
    let role = match (is("leader") && is("reachable"), is("voter")) {
        (true, _) => "leader",
        (false, true) => "voter",
        (false, false) => "learner",
    };
    [
        text("", &node_name(node, "id").into()),
        field("id"),
        state.to_owned(),
        role.to_owned(),
        field("lag"),
        field("version"),
        field("zone"),
        field("address"),
    ]
}
