//! `hearth log`: lists the Raft log entries of a stopped node.

use std::path::PathBuf;

use clap::Args;
use hearth_base::clock::Timestamp;
use hearth_raft::{EntryInfo, StoppedNode};
use serde_json::{Value, json};

use super::recover::{close, open};
use crate::cli::Failure;
use crate::cli::output::{Column, Output};

const COLUMNS: &[Column] = &[
    ("INDEX", "index"),
    ("TERM", "term"),
    ("STATUS", "status"),
    ("PROPOSED", "proposedDate"),
    ("FORMAT", "format"),
    ("BYTES", "bytes"),
    ("COMMAND", "command"),
    ("AUTHOR", "author"),
];

#[derive(Args, Debug)]
pub(crate) struct Log {
    /// Data directory of the stopped node.
    #[arg(long, value_name = "DIR", default_value = "./data")]
    data_dir: PathBuf,
    /// Index of the first entry to list [default: list the end of the log].
    #[arg(long, value_name = "INDEX")]
    from: Option<u64>,
    /// How many entries to list.
    #[arg(long, value_name = "N", default_value_t = 20)]
    #[arg(value_parser = clap::value_parser!(u64).range(1..=100_000))]
    limit: u64,
    #[command(flatten)]
    output: Output,
}

impl Log {
    pub(crate) fn run(self) -> Result<(), Failure> {
        let node = open(&self.data_dir)?;
        let entries = self.entries(&node);
        close(node)?;
        let document = json!({ "entries": entries? }).to_string();
        self.output.list(document.as_bytes(), COLUMNS)
    }

    fn entries(&self, node: &StoppedNode) -> Result<Vec<Value>, Failure> {
        let kept = node.log_indexes();
        let first = match self.from {
            None => kept.end.saturating_sub(self.limit),
            Some(from) if kept.contains(&from) => from,
            Some(from) if kept.is_empty() => {
                return Err(format!("entry {from} is not in the log, which is empty").into());
            }
            Some(from) => {
                let (first, last) = (kept.start, kept.end - 1);
                let text =
                    format!("entry {from} is not in the log, which has entries {first} to {last}");
                return Err(text.into());
            }
        };
        let (committed, crash) = (node.committed(), node.last_crash());
        let status = |index: u64| match &crash {
            Some(crash) if crash.entries.contains(&index) => "crashed",
            _ if committed >= Some(index) => "committed",
            _ => "pending",
        };
        let row = |entry: EntryInfo| {
            json!({
                "index": entry.index,
                "term": entry.term,
                "status": status(entry.index),
                "proposedDate": entry.proposed.map(Timestamp::millis),
                "format": entry.format,
                "bytes": entry.bytes,
                "command": entry.command,
                "author": entry.author,
            })
        };
        let entries = node.describe(first..first.saturating_add(self.limit))?;
        Ok(entries.into_iter().map(row).collect())
    }
}
