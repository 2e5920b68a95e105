//! JSON bodies of `/hearth/v1/backup/followers`.

use hearth_service::backup::followers::FollowerStatus;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// What a backup follower reports.
#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct FollowerPosition {
    /// The id of the cluster that it follows.
    pub cluster: String,
    /// Where its archive is, in one line of at most 300 characters.
    pub target: String,
    /// The log index up to which the archive can restore every write; null while it waits for a base backup.
    pub archived_index: Option<u64>,
    /// What is failing at the moment, in one line of at most 600 characters.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
}

/// The backup followers that have not been retired.
#[derive(Serialize, JsonSchema)]
pub(crate) struct BackupFollowers {
    pub followers: Vec<BackupFollower>,
}

/// An archive that `hearth backup follow` keeps.
#[derive(Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct BackupFollower {
    /// The id of the archive.
    pub id: String,
    /// Where the archive is.
    pub target: String,
    /// The log index up to which it can restore every write; null until it has a base backup of this cluster.
    pub archived_index: Option<u64>,
    /// When the follower last reported, in milliseconds since 1970.
    pub reported_date: i64,
    /// The age of the oldest write that the archive lacks, or 0.
    pub lag_seconds: u64,
    /// What was failing at its last report, or null.
    pub error: Option<String>,
}

impl From<FollowerStatus> for BackupFollower {
    fn from(FollowerStatus { follower, lag }: FollowerStatus) -> Self {
        Self {
            id: follower.id,
            target: follower.target,
            archived_index: follower.archived,
            reported_date: follower.reported.millis(),
            lag_seconds: lag.as_secs(),
            error: follower.error.map(|error| error.text),
        }
    }
}
