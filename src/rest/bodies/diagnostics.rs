//! JSON bodies of `/hearth/v1/cluster/diagnostics`.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// What a bug report needs from the cluster, with secrets masked.
#[derive(Serialize, Deserialize, JsonSchema)]
pub struct ClusterDiagnostics {
    /// All members, in order of their ids.
    pub nodes: Vec<NodeDiagnostics>,
    /// The effective system properties in the local state of the responding node.
    pub properties: BTreeMap<String, String>,
}

/// The diagnostics of one node. If `error` is set, the fields after it are null.
#[derive(Default, Serialize, Deserialize, JsonSchema)]
pub struct NodeDiagnostics {
    /// The id of the node.
    pub id: u64,
    /// Why its diagnostics are missing.
    pub error: Option<String>,
    /// Its effective configuration in TOML, including command-line options.
    pub configuration: Option<String>,
    /// Its metrics in the Prometheus text format.
    pub metrics: Option<String>,
    /// Its recent warnings and errors as log lines, oldest first.
    pub warnings: Option<Vec<String>>,
    /// Facts about its machine and its process. Their names may change in any release.
    pub system: Option<BTreeMap<String, String>>,
}
