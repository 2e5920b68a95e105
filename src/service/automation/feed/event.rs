//! Change events in the CloudEvents 1.0 format. They name the changed item and never include its
//! content.
//!
//! The names and doc comments of these types appear in the OpenAPI document.

use hearth_base::position::Epoch;
use schemars::JsonSchema;
use serde::Serialize;

use super::{MessageEvent, PositionExpired};
use crate::DateTime;

pub(super) const CLOUDEVENTS_VERSION: &str = "1.0";

/// The `source` attribute of the events of an epoch.
pub(super) fn source(epoch: Epoch) -> String {
    format!("/hearth/{epoch}")
}

/// An event of the change feed or of the message feed.
#[derive(Serialize)]
#[serde(untagged)]
pub enum FeedEvent {
    Change(Box<ChangeEvent>),
    Message(Box<MessageEvent>),
}

impl FeedEvent {
    /// Its position in its feed.
    pub fn id(&self) -> &str {
        match self {
            Self::Change(event) => &event.id,
            Self::Message(event) => &event.id,
        }
    }
}

/// A change, as a CloudEvent. It names the changed item and never includes its content.
#[derive(Serialize, JsonSchema)]
pub struct ChangeEvent {
    /// The CloudEvents version, `1.0`.
    pub specversion: &'static str,
    /// The position of the event in the feed.
    pub id: String,
    /// Identifies the cluster. It changes when a backup is restored.
    pub source: String,
    /// The kind of item and of change, such as `users.created`.
    #[serde(rename = "type")]
    pub kind: String,
    /// The kind and the name of the item, such as `users/mira`. An event of a type that ends in
    /// `.invalidated` concerns all items of the kind, and has the kind alone.
    pub subject: String,
    /// When the change was made.
    pub time: DateTime,
    /// Who made the change, if it was audited and the caller may know.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub by: Option<String>,
    /// The number of the audit log entry. It is present together with `by`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub audit: Option<u64>,
    /// The former subject of a renamed user or group, in its `.created` event.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub from: Option<String>,
    /// The new subject of a renamed user or group, in its `.deleted` event.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub to: Option<String>,
}

/// The positions around changes that are no longer kept.
#[derive(Serialize, JsonSchema)]
pub struct Gap {
    /// The position that was requested.
    pub resource: String,
    /// The oldest position that is still available.
    pub oldest: String,
    /// The position to continue from. For changes it is the current one, so read your lists again first.
    pub now: String,
}

impl Gap {
    /// `requested` is the position that the reader asked for.
    pub fn new(lost: &PositionExpired, requested: &str) -> Self {
        Self {
            resource: requested.to_owned(),
            oldest: lost.oldest.to_string(),
            now: lost.now.to_string(),
        }
    }
}

/// Reports that changes were skipped because they are no longer kept.
#[derive(Serialize, JsonSchema)]
pub struct ChangesLostEvent {
    /// The CloudEvents version, `1.0`.
    pub specversion: &'static str,
    /// The position at which the feed continues.
    pub id: String,
    /// Identifies the cluster. It changes when a backup is restored.
    pub source: String,
    /// `changes.lost`
    #[serde(rename = "type")]
    pub kind: &'static str,
    #[serde(flatten)]
    pub gap: Gap,
}

impl ChangesLostEvent {
    /// The event after which a reader that asked for `requested` continues from the current
    /// position.
    pub fn new(lost: &PositionExpired, requested: &str) -> Self {
        Self {
            specversion: CLOUDEVENTS_VERSION,
            id: lost.now.to_string(),
            source: source(lost.now.epoch),
            kind: "changes.lost",
            gap: Gap::new(lost, requested),
        }
    }
}
