//! JSON bodies of the change feed.

use hearth_service::feed::{ChangeEvent, ChangesLostEvent, FeedEvent, Gap, PositionExpired};
use schemars::JsonSchema;
use serde::Serialize;

use crate::error::ErrorKind::Gone;

/// Consecutive events of the change feed.
#[derive(Serialize, JsonSchema)]
pub(crate) struct ChangeBatch {
    /// The events, oldest first.
    #[schemars(with = "Vec<ChangeEvent>")]
    pub events: Vec<FeedEvent>,
    /// The position to pass as `after` in the next request.
    pub next: String,
}

/// The error for a position whose changes are no longer kept.
#[derive(Serialize, JsonSchema)]
pub(crate) struct ChangesLostError {
    /// `GoneException`
    pub exception: &'static str,
    /// What went wrong.
    pub message: &'static str,
    #[serde(flatten)]
    pub gap: Gap,
}

impl ChangesLostError {
    /// `requested` is the position that the client asked for.
    pub(crate) fn new(expired: &PositionExpired, requested: &str) -> Self {
        Self {
            exception: Gone.exception(),
            message: Gone.default_message(),
            gap: Gap::new(expired, requested),
        }
    }
}

/// The data of the server-sent events `position` and `heartbeat`.
#[derive(Serialize, JsonSchema)]
pub(crate) struct StreamPosition {
    /// The current position in the feed.
    pub position: String,
}

/// The data of a server-sent event.
#[derive(Serialize, JsonSchema)]
#[serde(untagged)]
pub(crate) enum StreamData {
    #[expect(dead_code, reason = "the variant only contributes its schema")]
    Change(ChangeEvent),
    Lost(ChangesLostEvent),
    Position(StreamPosition),
}
