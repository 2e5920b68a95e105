//! JSON bodies of the change feed and of webhook deliveries.

use schemars::JsonSchema;
use serde::Serialize;

use super::DateTime;

/// Consecutive events of the change feed.
#[derive(Serialize, JsonSchema)]
pub struct ChangeBatch {
    /// The events, oldest first.
    pub events: Vec<ChangeEvent>,
    /// The position to pass as `after` in the next request.
    pub next: String,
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
    /// The current position. Read your lists again, then continue from here.
    pub now: String,
}

/// The error for a position whose changes are no longer kept.
#[derive(Serialize, JsonSchema)]
pub struct ChangesLostError {
    /// `GoneException`
    pub exception: &'static str,
    /// What went wrong.
    pub message: &'static str,
    #[serde(flatten)]
    pub gap: Gap,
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

/// The data of the server-sent events `position` and `heartbeat`.
#[derive(Serialize, JsonSchema)]
pub struct StreamPosition {
    /// The current position in the feed.
    pub position: String,
}

/// The data of a server-sent event.
#[derive(Serialize, JsonSchema)]
#[serde(untagged)]
pub enum StreamData {
    Change(ChangeEvent),
    Lost(ChangesLostEvent),
    Position(StreamPosition),
}

/// The body of a webhook delivery.
#[derive(Serialize, JsonSchema)]
pub struct WebhookDelivery {
    /// The events, oldest first.
    pub events: Vec<WebhookEvent>,
    /// The position after the last event.
    pub next: String,
}

/// An event in a webhook delivery.
#[derive(Serialize, JsonSchema)]
#[serde(untagged)]
pub enum WebhookEvent {
    Change(ChangeEvent),
    Lost(ChangesLostEvent),
}
