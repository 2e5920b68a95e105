//! JSON bodies of `/hearth/v1/cluster/silences`.

use hearth_service::cluster::silences::SilenceStatus;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// A silence to add. It needs a check, a node or both.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct NewSilence {
    /// The name of a health check; the default is all checks.
    pub check: Option<String>,
    /// The name or the id of a node; the default is all nodes.
    pub node: Option<String>,
    /// How long it lasts, such as `45m` or `2d`. The default is `1h`, and the maximum `30d`.
    pub period: Option<String>,
    /// The reason, in one line of at most 200 characters.
    pub comment: Option<String>,
}

/// The active silences.
#[derive(Serialize, JsonSchema)]
pub(crate) struct Silences {
    pub silences: Vec<Silence>,
}

/// A period in which no alarms are sent about a check, a node or both.
#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Silence {
    /// The id of the silence.
    pub id: u64,
    /// The name of the check; null for all checks.
    pub check: Option<String>,
    /// The name of the node, or its UUID after its removal; null for all nodes.
    pub node_name: Option<String>,
    /// What it mutes, in words.
    pub summary: String,
    /// The reason that was given.
    pub comment: Option<String>,
    /// When it was added, in milliseconds since 1970.
    pub start_date: i64,
    /// When it expires, in milliseconds since 1970.
    pub end_date: i64,
}

impl From<SilenceStatus> for Silence {
    fn from(status: SilenceStatus) -> Self {
        let silence = status.silence;
        Self {
            id: silence.id,
            check: silence.matcher.check,
            node_name: status.node,
            summary: status.summary,
            comment: silence.comment,
            start_date: silence.start.millis(),
            end_date: silence.end.millis(),
        }
    }
}
