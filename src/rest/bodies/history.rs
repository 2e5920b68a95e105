//! The JSON body of `/hearth/v1/cluster/history`.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The metrics and events that the nodes have recorded in a period.
#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ClusterHistory {
    /// When the first point begins, in Unix milliseconds.
    pub start_date: i64,
    /// When the last point ends, in Unix milliseconds.
    pub end_date: i64,
    /// The length of one point.
    pub step_seconds: u32,
    pub nodes: Vec<MemberHistory>,
}

/// The history of one node.
#[derive(Serialize, Deserialize, JsonSchema)]
pub struct MemberHistory {
    /// The id of the node.
    pub id: u64,
    /// Its name.
    #[serde(default)]
    pub name: String,
    /// Its host name, while it is up.
    pub host: Option<String>,
    /// Why its history is missing, if it is.
    pub error: Option<String>,
    pub series: Vec<HistorySeries>,
    /// Oldest first.
    pub events: Vec<HistoryEvent>,
}

/// The values of one metric.
#[derive(Serialize, Deserialize, JsonSchema)]
pub struct HistorySeries {
    /// Such as `request_latency`.
    pub name: String,
    /// `count`, `per_second`, `seconds`, `bytes` or `cores`.
    pub unit: String,
    /// The mean of each point, or null where nothing was recorded.
    pub mean: Vec<Option<f64>>,
    /// The highest sample of each point, or null where nothing was recorded.
    pub max: Vec<Option<f64>>,
}

/// Something that happened to a node.
#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct HistoryEvent {
    /// When the node recorded it, in Unix milliseconds.
    pub event_date: i64,
    /// `election`, `quorum`, `finding`, `cleared`, `restart`, `upgrade`, `repair`, `backup`, `rewind` or `damage`. Later releases may add kinds.
    pub kind: String,
    /// A description for people.
    pub text: String,
}
