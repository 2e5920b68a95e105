//! The JSON API for managing webhooks: `/hearth/v1/webhooks`.

use std::time::Duration;

use actix_web::http::StatusCode;
use hearth_base::clock::Timestamp;
use hearth_base::scopes::Area;
use hearth_service::webhooks::{StatedReach, WebhookStatus};
use hearth_service::{Invalid, Service, ServiceError};
use hearth_state::webhooks::{Authorization, Settings, Webhook};
use hearth_state::{Refusal, State};

use super::chat::chat_error;
use super::feed::{kinds, position};
use super::users::unknown_user;
use crate::bodies::DateTime;
use crate::bodies::keys::SecretRotation;
use crate::bodies::webhooks as body;
use crate::bodies::webhooks::{
    WebhookRequest, WebhookSecret, WebhookState, WebhookTakeover, Webhooks,
};
use crate::request::error::{ApiError, Result, map};
use crate::request::{Call, DONE, Response};

/// `GET /hearth/v1/webhooks`
pub(crate) async fn list(call: Call) -> Result<Response> {
    let state = call.state().await?;
    let own = state.webhooks.iter();
    let own = own.filter(|(_, webhook)| webhook.is_managed_by(&call.caller.authority));
    let own = own.map(|(id, webhook)| entity(&call.service, &state, id, webhook));
    let webhooks = own.collect();
    Ok(Response::json_list(Webhooks { webhooks }))
}

/// `GET /hearth/v1/webhooks/{webhook}`
pub(crate) async fn get(call: Call) -> Result<Response> {
    let (id, state) = (id(&call)?, call.state().await?);
    let webhook = state.webhooks.get(id);
    let webhook = webhook.filter(|webhook| webhook.is_managed_by(&call.caller.authority));
    let webhook = webhook.ok_or_else(|| not_found(&call))?;
    let entity = entity(&call.service, &state, id, webhook);
    Ok(Response::json(StatusCode::OK, &entity))
}

/// `POST /hearth/v1/webhooks`
pub(crate) async fn create(call: Call) -> Result<Response> {
    let body: WebhookRequest = call.read_json()?;
    let (settings, after) = (settings(&call, &body).await?, position(&body.after)?);
    let created = call
        .service
        .webhooks
        .create_webhook(&call.caller, settings, after);
    let (id, secret) = created.await.map_err(|error| map_error(error, &call))?;
    let response = WebhookSecret {
        id,
        secret: secret.expose().to_owned(),
    };
    Ok(Response::json(StatusCode::CREATED, &response))
}

/// `PUT /hearth/v1/webhooks/{webhook}`
pub(crate) async fn update(call: Call) -> Result<Response> {
    let (id, body): (_, WebhookRequest) = (id(&call)?, call.read_json()?);
    let (settings, after) = (settings(&call, &body).await?, position(&body.after)?);
    let updated = call
        .service
        .webhooks
        .update_webhook(&call.caller, id, settings, after);
    updated.await.map_err(|error| map_error(error, &call))?;
    Ok(DONE)
}

/// `DELETE /hearth/v1/webhooks/{webhook}`
pub(crate) async fn delete(call: Call) -> Result<Response> {
    let deleted = call
        .service
        .webhooks
        .delete_webhook(&call.caller, id(&call)?)
        .await;
    deleted.map_err(|error| map_error(error, &call))?;
    Ok(DONE)
}

/// `POST /hearth/v1/webhooks/{webhook}/takeover`
pub(crate) async fn take_over(call: Call) -> Result<Response> {
    let WebhookTakeover {
        account,
        scopes,
        unlimited,
    } = match call.body.is_empty() {
        true => WebhookTakeover::default(),
        false => call.read_json()?,
    };
    let stated = StatedReach {
        account,
        scopes,
        unlimited,
    };
    let taken = call
        .service
        .webhooks
        .take_over_webhook(&call.caller, id(&call)?, stated)
        .await;
    taken.map_err(|error| map_error(error, &call))?;
    Ok(DONE)
}

/// `POST /hearth/v1/webhooks/{webhook}/rotate`
pub(crate) async fn rotate(call: Call) -> Result<Response> {
    let (id, SecretRotation { overlap }) = (id(&call)?, call.read_json()?);
    let overlap = Duration::from_secs(overlap);
    let rotated = call
        .service
        .webhooks
        .rotate_webhook(&call.caller, id, overlap)
        .await;
    let secret = rotated.map_err(|error| map_error(error, &call))?;
    let response = WebhookSecret {
        id,
        secret: secret.expose().to_owned(),
    };
    Ok(Response::json(StatusCode::OK, &response))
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
            // The errors of a filter reveal which users and rooms exist.
            if !call.caller.has_scope(Area::Archive.read()) {
                return Err(ServiceError::from(Refusal::LacksScope(Area::Archive.read())).into());
            }
            let (state, feed) = (call.state().await?, &call.service.feed);
            Some(
                feed.message_filter(&state, &call.caller, requested, false)
                    .map_err(chat_error)?,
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

fn id(call: &Call) -> Result<u64> {
    call.param(0).parse().map_err(|_| not_found(call))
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

fn not_found(call: &Call) -> ApiError {
    let message = "There is no such webhook";
    ApiError::not_found("WebhookNotFoundException", message, call.param(0))
}

fn map_error(error: ServiceError, call: &Call) -> ApiError {
    map(error, |error| match error {
        ServiceError::Refused(Refusal::WebhookNotFound(_)) => Some(not_found(call)),
        ServiceError::Refused(refusal @ Refusal::TooMany(_)) => {
            let message = refusal.to_string();
            Some(ApiError::conflict("TooManyException", message, "webhooks"))
        }
        ServiceError::Refused(Refusal::UserNotFound(user)) => Some(unknown_user(user)),
        ServiceError::Invalid(Invalid::Webhook(reason)) => Some(ApiError::illegal(*reason, "")),
        _ => None,
    })
}
