//! JSON bodies of `/hearth/v1/webhooks`.

use hearth_service::feed::RequestedMessages;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::DateTime;

/// The settings of a webhook.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct WebhookRequest {
    /// Where events are posted.
    pub url: String,
    /// The kinds of items to report, such as `users`; all that the caller may read if it is empty.
    #[serde(default)]
    pub types: Vec<String>,
    /// The feed position after which deliveries start.
    #[serde(default)]
    pub after: String,
    /// The `Authorization` header of deliveries. Omit it to keep the current one, or send an empty
    /// string to remove it.
    pub authorization: Option<String>,
    /// Makes the webhook deliver the message feed instead of changes.
    pub messages: Option<RequestedMessages>,
}

/// The webhooks that the caller may see.
#[derive(Serialize, JsonSchema)]
pub(crate) struct Webhooks {
    pub webhooks: Vec<Webhook>,
}

/// A webhook and the progress of its deliveries.
#[derive(Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Webhook {
    /// The id of the webhook.
    pub id: u64,
    /// Where events are posted.
    pub url: String,
    /// The kinds of items that are reported; all that the owner may read if it is empty.
    pub types: Vec<&'static str>,
    /// Present if the webhook delivers the message feed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub messages: Option<RequestedMessages>,
    /// Whether deliveries carry an `Authorization` header.
    pub has_authorization: bool,
    /// Whose permissions decide which events are delivered.
    pub owner: String,
    /// Who created the webhook or took it over; null if that was not recorded.
    pub issued_by: Option<String>,
    /// When the webhook was created.
    pub created: DateTime,
    pub state: WebhookState,
    /// The feed position up to which everything has been delivered.
    pub at: String,
    /// How far deliveries lag behind the feed.
    pub behind_seconds: u64,
    /// Why the last delivery failed; null if it succeeded.
    pub last_error: Option<String>,
    /// When the failed delivery is retried.
    pub next_try: Option<DateTime>,
}

/// Only an `active` webhook gets deliveries. It is `off` after a 410 response, `restored` after a
/// backup was restored, and `resting` while its owner lacks the permissions.
#[derive(Serialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub(crate) enum WebhookState {
    Active,
    Off,
    Restored,
    Resting,
}

/// The signing secret of a webhook. It is shown only once.
#[derive(Serialize, JsonSchema)]
pub(crate) struct WebhookSecret {
    /// The id of the webhook.
    pub id: u64,
    /// The secret in the form of Standard Webhooks: `whsec_…`.
    pub secret: String,
}
