//! JSON bodies of `/hearth/v1/webhooks`.

use hearth_service::feed::RequestedMessages;
use hearth_state::reach::Reach;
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

/// What a webhook may receive after a takeover. Set one field, or none to keep its reach.
#[derive(Default, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct WebhookTakeover {
    /// Only the messages of this account and its rooms.
    pub account: Option<String>,
    /// Only the changes that these scopes can read, such as `groups:read`.
    pub scopes: Option<Vec<String>>,
    /// Everything that the webhook's filter selects.
    #[serde(default)]
    pub unlimited: bool,
}

/// What a webhook may receive.
#[derive(Serialize, JsonSchema)]
#[schemars(inline)] // OpenAPI 3.0 has no nullable reference
pub(crate) struct WebhookReach {
    /// Whether it may receive everything that an administrator can read.
    pub unlimited: bool,
    /// The scopes that it is limited to; empty if it is unlimited.
    pub scopes: Vec<String>,
    /// The account whose messages it is limited to, if any.
    pub account: Option<String>,
}

impl From<Reach> for WebhookReach {
    fn from(reach: Reach) -> Self {
        let permissions = reach.to_permissions().unwrap_or_default();
        Self {
            unlimited: reach == Reach::Unlimited,
            scopes: permissions.scopes.iter().map(ToString::to_string).collect(),
            account: reach.account().map(ToString::to_string),
        }
    }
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
    /// What it may receive, also after a takeover; null if that was not recorded.
    pub reach: Option<WebhookReach>,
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
