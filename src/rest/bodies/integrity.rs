//! The progress of a scrub, and lost records.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The progress of a scrub.
#[derive(Serialize, Deserialize, JsonSchema)]
pub struct Scrub {
    /// Whether all nodes are done. Otherwise repeat the request with `index`.
    pub finished: bool,
    /// Whether all nodes are done, and none has a problem.
    pub intact: bool,
    /// The nodes began after this log entry.
    pub index: u64,
    /// All members of the cluster.
    pub nodes: Vec<ScrubbedNode>,
}

/// The progress of one node.
#[derive(Serialize, Deserialize, JsonSchema)]
pub struct ScrubbedNode {
    /// The id of the node.
    pub node: u64,
    /// Its name.
    pub name: String,
    /// How much of its data it has read.
    pub percent: u32,
    /// How many repairs it has made, once it is done.
    pub repairs: u64,
    /// The damage that remains, or why the node was not checked; null if there is none.
    pub problem: Option<String>,
}

/// Records that no node has.
#[derive(Serialize, Deserialize, JsonSchema)]
pub struct Losses {
    /// One item for each range of records.
    pub losses: Vec<Loss>,
}

/// A range of lost records.
#[derive(Serialize, Deserialize, JsonSchema)]
pub struct Loss {
    /// `archive`, `audit`, `payloads` or `changes`.
    pub table: String,
    /// The number of the first record.
    pub first: u64,
    /// The number of the last record.
    pub last: u64,
    /// Whether an operator has accepted the loss.
    pub accepted: bool,
}
