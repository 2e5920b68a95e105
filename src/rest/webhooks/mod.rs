//! Webhooks, in JSON: `/hearth/v1/webhooks`.

mod delivery;
mod health;
mod post;

use std::time::Duration;

use actix_web::http::StatusCode;
use serde::Deserialize;
use serde_json::{Value, json};

use super::changes::{kinds, position};
use super::keys::read;
use super::request::error::{ApiError, Result, map};
use super::request::{Answer, Call, DONE};
use crate::actions::webhooks::Activity;
use crate::actions::{Invalid, Service, ServiceError};
use crate::base::clock::Timestamp;
use crate::state::webhooks::{Authorization, Settings, Webhook};
use crate::state::{Refusal, State};

pub use delivery::start_delivery;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Body {
    url: String,
    /// All that the caller may read, if there are none.
    #[serde(default)]
    types: Vec<String>,
    /// The position after which it is told what changes.
    #[serde(default)]
    after: String,
    /// Missing keeps the current header, and empty removes it.
    authorization: Option<String>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Rotation {
    /// For how many seconds the old secret still signs, too.
    overlap: u64,
}

/// `GET /hearth/v1/webhooks`
pub async fn list(call: Call) -> Result<Answer> {
    let state = call.state().await?;
    let own = state.webhooks.iter();
    let own = own.filter(|(_, webhook)| webhook.is_changed_by(&call.caller.authority));
    let own = own.map(|(id, webhook)| entity(&call.service, &state, id, webhook));
    let all: Vec<Value> = own.collect();
    Ok(Answer::json(StatusCode::OK, &json!({ "webhooks": all })))
}

/// `GET /hearth/v1/webhooks/{webhook}`
pub async fn get(call: Call) -> Result<Answer> {
    let (id, state) = (id(&call)?, call.state().await?);
    let webhook = state.webhooks.get(id);
    let webhook = webhook.filter(|webhook| webhook.is_changed_by(&call.caller.authority));
    let webhook = webhook.ok_or_else(|| absent(&call))?;
    let entity = entity(&call.service, &state, id, webhook);
    Ok(Answer::json(StatusCode::OK, &entity))
}

/// `POST /hearth/v1/webhooks`
pub async fn create(call: Call) -> Result<Answer> {
    let body: Body = read(&call)?;
    let (settings, after) = (settings(&body)?, position(&body.after)?);
    let created = call.service.create_webhook(&call.caller, settings, after);
    let (id, secret) = created.await.map_err(|error| refused(error, &call))?;
    let shown = json!({ "id": id, "secret": secret.expose() });
    Ok(Answer::json(StatusCode::CREATED, &shown))
}

/// `PUT /hearth/v1/webhooks/{webhook}`
pub async fn update(call: Call) -> Result<Answer> {
    let (id, body): (_, Body) = (id(&call)?, read(&call)?);
    let (settings, after) = (settings(&body)?, position(&body.after)?);
    let updated = call
        .service
        .update_webhook(&call.caller, id, settings, after);
    updated.await.map_err(|error| refused(error, &call))?;
    Ok(DONE)
}

/// `DELETE /hearth/v1/webhooks/{webhook}`
pub async fn delete(call: Call) -> Result<Answer> {
    let deleted = call.service.delete_webhook(&call.caller, id(&call)?).await;
    deleted.map_err(|error| refused(error, &call))?;
    Ok(DONE)
}

/// `POST /hearth/v1/webhooks/{webhook}/rotate`
pub async fn rotate(call: Call) -> Result<Answer> {
    let (id, Rotation { overlap }) = (id(&call)?, read(&call)?);
    let overlap = Duration::from_secs(overlap);
    let rotated = call.service.rotate_webhook(&call.caller, id, overlap).await;
    let secret = rotated.map_err(|error| refused(error, &call))?;
    let shown = json!({ "id": id, "secret": secret.expose() });
    Ok(Answer::json(StatusCode::OK, &shown))
}

fn settings(body: &Body) -> Result<Settings> {
    let kinds = match body.types.is_empty() {
        true => Vec::new(),
        false => kinds(&body.types.join(","))?,
    };
    let url = body.url.clone();
    let authorization = body.authorization.clone().map(Authorization);
    Ok(Settings {
        url,
        kinds,
        authorization,
    })
}

fn id(call: &Call) -> Result<u64> {
    call.param(0).parse().map_err(|_| absent(call))
}

fn entity(service: &Service, state: &State, id: u64, webhook: &Webhook) -> Value {
    let (settings, standing) = (&webhook.settings, &webhook.standing);
    let types = settings.kinds.iter().map(|kind| kind.name());
    let activity = match service.activity(webhook, state) {
        Activity::Active => "active",
        Activity::Off => "off",
        Activity::OfFormerLife => "restored",
        Activity::Resting => "resting",
    };
    let failure = standing.failure.as_ref();
    json!({
        "id": id,
        "url": settings.url,
        "types": types.collect::<Vec<_>>(),
        "hasAuthorization": settings.authorization.is_some(),
        "owner": webhook.owner.name,
        "created": webhook.created.to_stamp(),
        "state": activity,
        "at": standing.position.to_string(),
        "behindSeconds": standing.behind(Timestamp::now()),
        "lastError": failure.map(|failure| &failure.why),
        "nextTry": failure.map(|failure| failure.next.to_stamp()),
    })
}

fn absent(call: &Call) -> ApiError {
    let message = "There is no such webhook";
    ApiError::not_found("WebhookNotFoundException", message, call.param(0))
}

fn refused(error: ServiceError, call: &Call) -> ApiError {
    map(error, |error| match error {
        ServiceError::Refused(Refusal::WebhookNotFound(_)) => Some(absent(call)),
        ServiceError::Refused(Refusal::TooMany(_)) => {
            let message = "There are 100 webhooks already";
            Some(ApiError::conflict("TooManyException", message, "webhooks"))
        }
        ServiceError::Invalid(Invalid::Webhook(why)) => Some(ApiError::illegal(*why, "")),
        _ => None,
    })
}
