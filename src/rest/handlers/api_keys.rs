//! API keys, in JSON: `/hearth/v1/keys`.

use std::time::Duration;

use actix_web::http::StatusCode;
use hearth_base::clock::Timestamp;
use hearth_base::secrets::Secret;
use hearth_base::userref::path_user;
use hearth_service::{Invalid, ServiceError};
use hearth_state::keys::{JwtBinding, Key};
use hearth_state::permissions::{Permissions, Rate};
use hearth_state::{Exceeded, Refusal};

use super::permissions;
use super::users::unknown_user;
use crate::bodies::DateTime;
use crate::bodies::keys::{
    ApiKey, ApiKeyRequest, ApiKeySecret, ApiKeys, JwtClaims, RateLimit, SecretRotation,
};
use crate::bodies::permissions::Grant;
use crate::request::error::{ApiError, Result, map};
use crate::request::{Call, DONE, Response};

/// `GET /hearth/v1/keys`
pub(crate) async fn list(call: Call) -> Result<Response> {
    let state = call.state().await?;
    let keys = state
        .keys
        .iter()
        .map(|(name, key)| entity(name, key))
        .collect();
    Ok(Response::json_list(ApiKeys { keys }))
}

/// `GET /hearth/v1/keys/{name}`
pub(crate) async fn get(call: Call) -> Result<Response> {
    let state = call.state().await?;
    let name = call.param(0);
    let key = state.keys.get(name).ok_or_else(|| key_not_found(name))?;
    Ok(Response::json(StatusCode::OK, &entity(name, key)))
}

/// `GET /hearth/v1/keys/self`
pub(crate) async fn get_self(call: Call) -> Result<Response> {
    let (name, key) = call
        .caller
        .api_key
        .as_ref()
        .ok_or_else(|| key_not_found("self"))?;
    Ok(Response::json(StatusCode::OK, &entity(name, key)))
}

/// `POST /hearth/v1/keys`
pub(crate) async fn create(call: Call) -> Result<Response> {
    let mut body: ApiKeyRequest = call.read_json()?;
    let (name, jwt) = (body.name.clone().unwrap_or_default(), body.jwt.take());
    let permissions = requested_permissions(&call, body, &name)?;
    let (keys, caller) = (&call.service.api_keys, &call.caller);
    let created = match jwt {
        None => keys.create_key(caller, &name, permissions).await,
        Some(JwtClaims {
            issuer,
            subject,
            audience,
        }) => {
            let jwt = JwtBinding {
                issuer,
                subject,
                audience,
            };
            let created = keys.create_jwt_key(caller, &name, permissions, jwt).await;
            created.map(|()| Secret::default())
        }
    };
    let secret = created.map_err(|error| api_error(error, &name))?;
    Ok(Response::json(
        StatusCode::CREATED,
        &secret_entity(&name, &secret),
    ))
}

/// `PUT /hearth/v1/keys/{name}`
pub(crate) async fn update(call: Call) -> Result<Response> {
    let (body, name): (ApiKeyRequest, _) = (call.read_json()?, call.param(0));
    if body.name.as_deref().is_some_and(|other| other != name) {
        return Err(ApiError::illegal(
            "The name of an API key cannot be changed",
            name,
        ));
    }
    if body.jwt.is_some()
        && let Some(key) = call.state().await?.keys.get(name)
        && body.jwt != jwt_claims(key)
    {
        return Err(ApiError::illegal(
            "The issuer, subject and audience of an API key cannot be changed",
            name,
        ));
    }
    // Concurrent updates by two administrators could leave the key with permissions that neither
    // intended.
    if call.caller.condition.is_none() {
        let status = StatusCode::PRECONDITION_REQUIRED;
        let message = "Send If-Match with the ETag of the key";
        let exception = "PreconditionRequiredException";
        return Err(ApiError::new(status, exception, message, name));
    }
    let permissions = requested_permissions(&call, body, name)?;
    let updated = call
        .service
        .api_keys
        .update_key(&call.caller, name, permissions)
        .await;
    updated.map_err(|error| api_error(error, name))?;
    Ok(DONE)
}

/// `DELETE /hearth/v1/keys/{name}`
pub(crate) async fn delete(call: Call) -> Result<Response> {
    let (keys, name) = (&call.service.api_keys, call.param(0));
    let deleted = match call.query.boolean("revokeIssued")? {
        true => keys.delete_key_and_issued(&call.caller, name).await,
        false => keys.delete_key(&call.caller, name).await,
    };
    deleted.map_err(|error| api_error(error, name))?;
    Ok(DONE)
}

/// `POST /hearth/v1/keys/{name}/rotate`
pub(crate) async fn rotate(call: Call) -> Result<Response> {
    let (SecretRotation { overlap }, name) = (call.read_json()?, call.param(0));
    let overlap = Duration::from_secs(overlap);
    let rotated = call
        .service
        .api_keys
        .rotate_key(&call.caller, name, overlap)
        .await;
    let secret = rotated.map_err(|error| api_error(error, name))?;
    Ok(Response::json(
        StatusCode::OK,
        &secret_entity(name, &secret),
    ))
}

fn requested_permissions(call: &Call, body: ApiKeyRequest, name: &str) -> Result<Permissions> {
    let rate = body.rate;
    let account = |text: &str| {
        path_user(text, call.service.domain())
            .local()
            .cloned()
            .ok_or_else(|| unknown_user(text))
    };
    Ok(Permissions {
        account: body.account.as_deref().map(account).transpose()?,
        rate: rate.map(|RateLimit { requests, seconds }| Rate { requests, seconds }),
        ..permissions::parse(&body.scopes, &body.expires, &body.addresses, name)?
    })
}

fn entity(name: &str, key: &Key) -> ApiKey {
    let rate = key.permissions.rate;
    ApiKey {
        name: name.to_owned(),
        grant: Grant::from(&key.permissions),
        rate: rate.map(|Rate { requests, seconds }| RateLimit { requests, seconds }),
        created: DateTime(key.created),
        issued_by: key.issuer().map(|issuer| issuer.name.clone()),
        used: key.last_used.map(DateTime),
        assistant: key.by.as_ref().map(|name| name.as_str().to_owned()),
        paused: key.is_paused,
        old_secret_until: key.overlap(Timestamp::now()).map(DateTime),
        account: key.permissions.account.as_ref().map(ToString::to_string),
        jwt: jwt_claims(key),
    }
}

fn jwt_claims(key: &Key) -> Option<JwtClaims> {
    let JwtBinding {
        issuer,
        subject,
        audience,
    } = key.jwt.clone()?;
    Some(JwtClaims {
        issuer,
        subject,
        audience,
    })
}

/// The response of creation and rotation, the only ones that contain the secret.
fn secret_entity(name: &str, secret: &Secret) -> ApiKeySecret {
    ApiKeySecret {
        name: name.to_owned(),
        key: secret.expose().to_owned(),
    }
}

fn key_not_found(name: &str) -> ApiError {
    ApiError::not_found("KeyNotFoundException", "There is no such API key", name)
}

fn api_error(error: ServiceError, name: &str) -> ApiError {
    map(error, |error| match error {
        ServiceError::Refused(Refusal::UserNotFound(user)) => Some(unknown_user(user)),
        ServiceError::Refused(Refusal::KeyNotFound(_)) => Some(key_not_found(name)),
        ServiceError::Refused(refusal @ Refusal::TooMany(exceeded)) => {
            let exception = match exceeded {
                Exceeded::ApiKeys => "KeyAlreadyExistsException",
                _ => "TooManyException",
            };
            Some(ApiError::conflict(exception, refusal.to_string(), name))
        }
        ServiceError::Refused(Refusal::KeyExists(_)) => {
            let message = "The API key exists already";
            Some(ApiError::conflict(
                "KeyAlreadyExistsException",
                message,
                name,
            ))
        }
        ServiceError::Refused(refusal @ Refusal::JwtBoundToKey(_)) => Some(ApiError::conflict(
            "KeyAlreadyExistsException",
            refusal.to_string(),
            name,
        )),
        ServiceError::Refused(refusal @ Refusal::KeyHasNoSecret(_)) => {
            Some(ApiError::illegal(refusal.to_string(), name))
        }
        ServiceError::Invalid(Invalid::Key(reason)) => Some(ApiError::illegal(*reason, name)),
        _ => None,
    })
}
