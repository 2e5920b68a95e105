//! Patches of webhooks.

use hearth_state::changes::Kind;
use hearth_state::webhooks::{Authorization, Settings};
use hearth_state::{Item, Refusal, State};
use schemars::{JsonSchema, Schema, SchemaGenerator};
use serde::{Deserialize, Serialize};

use super::schema::list_of;
use super::{Document, Patch, PatchManager};
use crate::automation::feed::RequestedMessages;
use crate::{Caller, Invalid, ServiceError};

/// The settings of a webhook.
#[derive(Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct WebhookDocument {
    /// Where events are posted.
    url: String,
    /// The kinds of items to report; all that the owner may read if it is empty. It replaces the whole list.
    #[schemars(schema_with = "types_schema")]
    types: Vec<String>,
    /// The filter of a webhook that delivers the message feed; null for one that delivers changes.
    messages: Option<RequestedMessages>,
    /// The `Authorization` header of deliveries.
    #[schemars(extend("format" = "password"))]
    authorization: Option<String>,
    /// Moves the webhook to this feed position, to replay or skip events.
    after: String,
}

fn types_schema(_: &mut SchemaGenerator) -> Schema {
    list_of(Kind::ALL.map(|(_, name, _)| name))
}

impl Document for WebhookDocument {
    const PATCH_NAME: &'static str = "WebhookPatch";
}

impl WebhookDocument {
    /// Without the `Authorization` header, which an update keeps only for the same URL.
    fn of(settings: &Settings) -> Self {
        Self {
            url: settings.url.clone(),
            types: settings
                .kinds
                .iter()
                .map(|kind| kind.name().to_owned())
                .collect(),
            messages: settings.messages.as_ref().map(Into::into),
            ..Self::default()
        }
    }
}

impl PatchManager {
    /// Also re-enables the webhook.
    ///
    /// # Errors
    /// Those of `PATCH /hearth/v1/webhooks/{webhook}`.
    pub async fn patch_webhook(
        &self,
        caller: &Caller,
        id: u64,
        patch: &Patch<WebhookDocument>,
    ) -> Result<(), ServiceError> {
        let attempt = async |caller: &Caller, state: &State| {
            let webhook = state
                .webhooks
                .get(id)
                .filter(|webhook| webhook.is_managed_by(&caller.authority));
            let webhook = webhook.ok_or(Refusal::WebhookNotFound(id))?;
            let new = patch.apply("", &WebhookDocument::of(&webhook.settings))?;

            let after = Some(new.after.as_str()).filter(|after| !after.is_empty());
            let after = after.map(str::parse).transpose();
            let after =
                after.map_err(|_| Invalid::field(["after"], "is not a position of the feed"))?;

            let filter = new.messages.as_ref();
            let removal = patch.removes("authorization").then(String::new);
            let settings = Settings {
                url: new.url,
                kinds: new
                    .types
                    .iter()
                    .filter_map(|name| Kind::from_name(name))
                    .collect(),
                authorization: new.authorization.or(removal).map(Authorization),
                messages: filter
                    .map(|filter| self.webhooks.message_filter(state, caller, filter))
                    .transpose()?,
            };
            self.webhooks
                .update_webhook(caller, id, settings, after)
                .await
        };

        self.retrier
            .until_no_conflict(caller, Item::Webhook(id), attempt)
            .await
    }
}
