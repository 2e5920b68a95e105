//! The JSON API for managing webhooks: `/hearth/v1/webhooks`.

use std::time::Duration;

use hearth_base::clock::Timestamp;
use hearth_service::Service;
use hearth_service::patch::WebhookDocument;
use hearth_service::webhooks::{StatedReach, WebhookStatus};
use hearth_state::State;
use hearth_state::webhooks::{Authorization, Settings, Webhook};

use crate::bodies::DateTime;
use crate::bodies::keys::SecretRotation;
use crate::bodies::webhooks as body;
use crate::bodies::webhooks::{
    WebhookRequest, WebhookSecret, WebhookState, WebhookTakeover, Webhooks,
};
use crate::handlers::automation::feed::{kinds, position};
use crate::handlers::prelude::*;
use crate::handlers::representation::PatchBody;

struct WebhookId(u64);

impl Segment for WebhookId {
    const PARAMETER: Parameter =
        Parameter::text("webhook", "The `id` of a webhook").example("1048640");

    fn parse(text: &str, _: &Call) -> Result<Self> {
        text.parse()
            .map(Self)
            .map_err(|_| WebhookNotFound.about(text))
    }
}

fn item(Path(WebhookId(id)): Path<WebhookId>) -> Item {
    Item::Webhook(id)
}

/// List webhooks.
///
/// `state` is `active`, `off` after a 410 response, `resting` while its `owner` lacks the permissions, or `restored`
/// after a backup was restored. `at` is the position up to which all events have been delivered. `hasAuthorization`
/// says whether deliveries carry an `Authorization` header. `issuedBy` is null if the webhook's creator is not
/// recorded.
#[endpoint(GET "/hearth/v1/webhooks", WEBHOOKS, key("id"))]
async fn list(call: &Call) -> Result<JsonListing<Webhooks>> {
    let state = call.state().await?;
    let own = state.webhooks.iter();
    let own = own.filter(|(_, webhook)| webhook.is_managed_by(&call.caller.authority));
    let own = own.map(|(id, webhook)| entity(&call.service, &state, id, webhook));
    let webhooks = own.collect();
    Ok(JsonListing(Webhooks { webhooks }))
}

/// Read a webhook.
///
/// # Errors
/// - `WebhookNotFound`
#[endpoint(GET "/hearth/v1/webhooks/{webhook}", WEBHOOKS, version(item))]
async fn get(call: &Call, Path(WebhookId(id)): Path<WebhookId>) -> Result<Json<body::Webhook>> {
    let state = call.state().await?;
    let webhook = state.webhooks.get(id);
    let webhook = webhook.filter(|webhook| webhook.is_managed_by(&call.caller.authority));
    let webhook = webhook.ok_or(Refusal::WebhookNotFound(id))?;
    Ok(Json(entity(&call.service, &state, id, webhook)))
}

/// Create a webhook.
///
/// Returns `id` and the signing `secret`, which is shown only once. `types` are those of `GET /changes` and default to
/// all that you can read. `after` is the position to start from. `authorization` is sent as the `Authorization` header
/// of each delivery and is never returned. It has at most 4,096 printable ASCII characters.
///
/// ```json
/// {"url": "https://portal.example/changes", "types": ["users", "groups"]}
/// ```
///
/// # Errors
/// - `Forbidden`: the caller cannot read one of the `types`.
/// - `UserNotFound`: `messages` names an unknown user.
/// - `RoomNotFound`: `messages` names an unknown room.
/// - `TooMany`: there are 100 webhooks already.
#[endpoint(POST "/hearth/v1/webhooks", WEBHOOKS)]
async fn create(
    call: &Call,
    Json(body): Json<WebhookRequest>,
) -> Result<Created<Json<WebhookSecret>>> {
    let (settings, after) = (settings(call, &body).await?, position(&body.after)?);
    let (webhooks, caller) = (&call.service.webhooks, &call.caller);
    let (id, secret) = webhooks.create_webhook(caller, settings, after).await?;
    let secret = secret.expose().to_owned();
    Ok(Created(Json(WebhookSecret { id, secret })))
}

/// Update a webhook and re-enable it.
///
/// Replaces `url` and `types`, and re-enables the webhook. `after` moves its position, to replay or skip events. Omit
/// `authorization` to keep the header, or send an empty string to remove it. If the webhook has that header and `url`
/// changes, you must set or remove it.
///
/// ```json
/// {"url": "https://portal.example/changes", "types": [], "after": "k3f9x2-1048612"}
/// ```
///
/// # Errors
/// - `Forbidden`: the caller cannot read one of the `types`.
/// - `UserNotFound`: `messages` names an unknown user.
/// - `RoomNotFound`: `messages` names an unknown room.
/// - `WebhookNotFound`
#[endpoint(PUT "/hearth/v1/webhooks/{webhook}", WEBHOOKS, version(item))]
async fn update(
    call: &Call,
    Path(WebhookId(id)): Path<WebhookId>,
    Json(body): Json<WebhookRequest>,
) -> Result<Done> {
    let (settings, after) = (settings(call, &body).await?, position(&body.after)?);
    let (webhooks, caller) = (&call.service.webhooks, &call.caller);
    webhooks.update_webhook(caller, id, settings, after).await?;
    Ok(Done)
}

/// Change some settings of a webhook and re-enable it.
///
/// Takes a JSON Merge Patch. If the webhook has an `Authorization` header and `url` changes, you must set or remove
/// that too.
///
/// ```json
/// {"types": ["users", "rooms"]}
/// ```
///
/// # Errors
/// - `Forbidden`: the caller cannot read one of the `types`.
/// - `UserNotFound`: `messages` names an unknown user.
/// - `RoomNotFound`: `messages` names an unknown room.
/// - `WebhookNotFound`
#[endpoint(PATCH "/hearth/v1/webhooks/{webhook}", WEBHOOKS, version(item), merge_patch)]
async fn patch(
    call: &Call,
    Path(WebhookId(id)): Path<WebhookId>,
    body: PatchBody<WebhookDocument>,
) -> Result<Done> {
    let body = body.resolve(call, &[], |state| {
        let webhook = state
            .webhooks
            .get(id)
            .filter(|webhook| webhook.is_managed_by(&call.caller.authority))?;
        Some(serde_json::json!(entity(&call.service, state, id, webhook)))
    });
    let body = body.await?;

    call.service
        .patches
        .patch_webhook(&call.caller, id, &body)
        .await?;
    Ok(Done)
}

/// Delete a webhook.
///
/// # Errors
/// - `WebhookNotFound`
#[endpoint(DELETE "/hearth/v1/webhooks/{webhook}", WEBHOOKS, version(item))]
async fn delete(call: &Call, Path(WebhookId(id)): Path<WebhookId>) -> Result<Done> {
    let webhooks = &call.service.webhooks;
    webhooks.delete_webhook(&call.caller, id).await?;
    Ok(Done)
}

/// Take over a webhook as an administrator.
///
/// Makes the calling administrator the owner. A suspended webhook resumes where it stopped. API keys and delegated
/// administrators get 403.
///
/// Without a body, the webhook keeps its `reach`: the scopes and the account of its former owner. To replace the reach,
/// send one of `account`, `scopes` and `unlimited`. You must do so if `reach` is null or no longer covers the webhook's
/// events.
///
/// ```json
/// {"account": "helpdesk"}
/// ```
///
/// # Errors
/// - `UserNotFound`: the `account` does not exist.
/// - `WebhookNotFound`
#[endpoint(POST "/hearth/v1/webhooks/{webhook}/takeover", WEBHOOKS, version(item))]
async fn take_over(
    call: &Call,
    Path(WebhookId(id)): Path<WebhookId>,
    OptionalJson(body): OptionalJson<WebhookTakeover>,
) -> Result<Done> {
    let (webhooks, body) = (&call.service.webhooks, body.unwrap_or_default());
    let stated = StatedReach {
        account: body.account,
        scopes: body.scopes,
        unlimited: body.unlimited,
    };
    let taken = webhooks.take_over_webhook(&call.caller, id, stated).await;
    taken.reword(|error| match error {
        ServiceError::Refused(Refusal::UserNotFound(user)) => Some(UserNotFound.about(user)),
        _ => None,
    })?;
    Ok(Done)
}

/// Rotate the signing secret of a webhook.
///
/// Returns the new `secret`. For `overlap` seconds, at most 30 days, deliveries are signed with both secrets.
///
/// ```json
/// {"overlap": 86400}
/// ```
///
/// # Errors
/// - `WebhookNotFound`
#[endpoint(POST "/hearth/v1/webhooks/{webhook}/rotate", WEBHOOKS, version(item))]
async fn rotate(
    call: &Call,
    Path(WebhookId(id)): Path<WebhookId>,
    Json(body): Json<SecretRotation>,
) -> Result<Json<WebhookSecret>> {
    let (webhooks, overlap) = (&call.service.webhooks, Duration::from_secs(body.overlap));
    let secret = webhooks.rotate_webhook(&call.caller, id, overlap).await?;
    let secret = secret.expose().to_owned();
    Ok(Json(WebhookSecret { id, secret }))
}

async fn settings(call: &Call, body: &WebhookRequest) -> Result<Settings> {
    let kinds = match body.types.is_empty() {
        true => Vec::new(),
        false => kinds(&body.types.join(","))?,
    };
    let url = body.url.clone();
    let authorization = body.authorization.clone().map(Authorization);
    let messages = match &body.messages {
        Some(requested) => {
            let state = call.state().await?;
            Some(
                call.service
                    .webhooks
                    .message_filter(&state, &call.caller, requested)?,
            )
        }
        None => None,
    };
    Ok(Settings {
        messages,
        url,
        kinds,
        authorization,
    })
}

fn entity(service: &Service, state: &State, id: u64, webhook: &Webhook) -> body::Webhook {
    let (settings, status) = (&webhook.settings, &webhook.status);
    let types = settings.kinds.iter().map(|kind| kind.name());
    let activity = match service.webhooks.status(webhook, state) {
        WebhookStatus::Active => WebhookState::Active,
        WebhookStatus::Disabled => WebhookState::Off,
        WebhookStatus::StaleEpoch => WebhookState::Restored,
        WebhookStatus::Suspended => WebhookState::Resting,
    };
    let failure = status.failure.as_ref();
    body::Webhook {
        id,
        url: settings.url.clone(),
        types: types.collect(),
        messages: settings.messages.as_ref().map(Into::into),
        has_authorization: settings.authorization.is_some(),
        owner: webhook.owner.issuer.name.clone(),
        issued_by: webhook.owner.recorded().map(|issuer| issuer.name.clone()),
        reach: webhook.reach(state, service.domain()).map(Into::into),
        created: DateTime(webhook.created),
        state: activity,
        at: status.position.to_string(),
        behind_seconds: status.lag_seconds(Timestamp::now()),
        last_error: failure.map(|failure| failure.reason.clone()),
        next_try: failure.map(|failure| DateTime(failure.retry_at)),
    }
}
