//! API keys, in JSON: `/hearth/v1/keys`.

use std::time::Duration;

use hearth_base::clock::Timestamp;
use hearth_base::secrets::Secret;
use hearth_service::Invalid;
use hearth_service::api_keys::suspension;
use hearth_service::dependent_keys::DependentKeys;
use hearth_service::patch::KeyDocument;
use hearth_state::Exceeded;
use hearth_state::keys::{JwtBinding, Key};
use hearth_state::permissions::{Permissions, Rate};

use crate::bodies::DateTime;
use crate::bodies::keys::{
    ApiKey, ApiKeyRequest, ApiKeySecret, ApiKeys, JwtClaims, RateLimit, SecretRotation,
};
use crate::bodies::permissions::Grant;
use crate::handlers::accounts::permissions;
use crate::handlers::prelude::*;
use crate::handlers::representation::PatchBody;

text_segment! {
    /// An API key
    KeyName = "name", example "portal"
}

fn item(Path(name): Path<KeyName>) -> Item {
    Item::Key(name.0)
}

#[derive(Parameters)]
struct Revocation {
    /// Also revoke the keys, webhooks, jobs and login tokens that the key has issued.
    revoke_issued: bool,
    /// Do not suspend the API keys that the key has made.
    keep_keys: bool,
}

/// List the API keys.
///
/// Secrets are not included. `used` is the time of last use, accurate to five minutes. `assistant` is the delegated
/// administrator who holds the secret, if any. Such a key loses any permission that its holder loses, and is `paused`
/// while the holder is locked, or after their role has ended. Only a takeover frees it from them. A key is also
/// `paused` once an administrator or a key that made it is deleted. `issuedBy` is who created the key, or last rotated it,
/// took it over or gave it further scopes.
#[endpoint(GET "/hearth/v1/keys", KEYS, key("name"))]
async fn list(call: &Call) -> Result<JsonListing<ApiKeys>> {
    let state = call.state().await?;
    let keys = state.keys.iter();
    let keys = keys.map(|(name, key)| entity(name, key)).collect();
    Ok(JsonListing(ApiKeys { keys }))
}

/// Read an API key.
///
/// # Errors
/// - `KeyNotFound`
#[endpoint(GET "/hearth/v1/keys/{name}", KEYS, version(item))]
async fn get(call: &Call, Path(name): Path<KeyName>) -> Result<Json<ApiKey>> {
    let state = call.state().await?;
    let key = state.keys.get(&name);
    let key = key.ok_or_else(|| KeyNotFound.about(&*name))?;
    Ok(Json(entity(&name, key)))
}

/// Read the API key that authenticates this request.
///
/// Lets an API client check whether its key has the permissions that it needs.
///
/// # Errors
/// - `KeyNotFound`
#[endpoint(GET "/hearth/v1/keys/self", OWN_KEY)]
async fn get_self(call: &Call) -> Result<Json<ApiKey>> {
    let own = call.caller.api_key.as_ref();
    let (name, key) = own.ok_or_else(|| KeyNotFound.about("self"))?;
    Ok(Json(entity(name, key)))
}

/// Create an API key.
///
/// Returns the secret, which is shown only once: `{"name":"portal","key":"hearth_portal_5f0c…"}`.
///
/// - `name` is 1 to 32 lower-case letters, digits and `-`.
/// - `scopes` are `users`, `groups`, `rosters`, `rooms`, `sessions`, `messages`, `properties`, `audit`, `cluster`, `keys`,
///   `privacy`, `pubsub`, `chat`, `logins`, `components` and `federation`, each with `:read` or `:write`, and
///   `backup:read` and `archive:read`. Write access implies read access.
/// - `expires` is a date, or `null` for a key that never expires.
/// - `addresses` and `rate` are optional. The rate limit applies across the cluster. A key with `keys:write` cannot have
///   one, since it could create other keys.
/// - `account` limits the key to the messages of this user, and to the scopes of `chat` and `archive`.
/// - `jwt` binds the key to JSON Web Tokens with this `issuer`, `subject` and `audience`. The key then has no secret, and
///   requests send `Authorization: Bearer` with a token. Only administrators can create such a key.
///
/// ```json
/// {"name": "portal", "scopes": ["users:read", "rooms:write"], "expires": "2099-03-01T00:00:00Z", "addresses": ["127.0.0.0/8"],
///  "rate": {"requests": 600, "seconds": 60}}
/// ```
///
/// # Errors
/// - `Forbidden`: the calling key has fewer permissions than the new one, expires earlier, or is valid for fewer IP
///   addresses.
/// - `UserNotFound`: there is no such `account`.
/// - `KeyExists`, `The API key exists already`, or `there are too many API keys: the limit is 1000`.
/// - `KeyExists`: another key has the same `jwt`.
/// - `TooMany`: the chain of keys that have issued each other is too long.
#[endpoint(POST "/hearth/v1/keys", KEYS)]
async fn create(
    call: &Call,
    Json(body): Json<ApiKeyRequest>,
) -> Result<Created<Json<ApiKeySecret>>> {
    let name = body.name.as_deref().unwrap_or_default();
    let permissions = requested_permissions(call, &body, name)?;
    let (keys, caller) = (&call.service.api_keys, &call.caller);
    let created = match body.jwt {
        None => keys.create_key(caller, name, permissions).await,
        Some(claims) => {
            let jwt = JwtBinding {
                issuer: claims.issuer,
                subject: claims.subject,
                audience: claims.audience,
            };
            let created = keys.create_jwt_key(caller, name, permissions, jwt).await;
            created.map(|()| Secret::default())
        }
    };
    let secret = created.reword(|error| key_error(error, name))?;
    Ok(Created(Json(secret_entity(name, &secret))))
}

/// Update the permissions of an API key.
///
/// Takes the same body as `POST` and replaces all fields. The secret, `account` and `jwt` are unchanged. Requires
/// `If-Match` with the key's `ETag`. The key keeps its holder, and a suspended key stays suspended until
/// `POST /keys/{name}/takeover` (`hearth key takeover`), as the `Warning` header then says.
///
/// ```json
/// {"scopes": ["users:read"], "expires": "2099-03-01T00:00:00Z"}
/// ```
///
/// # Errors
/// - `KeyNotFound`
/// - `PreconditionFailed`
/// - `PreconditionRequired`, `Send If-Match with the ETag of the key`
#[endpoint(PUT "/hearth/v1/keys/{name}", KEYS, version(item))]
async fn update(
    call: &Call,
    Path(KeyName(name)): Path<KeyName>,
    Json(body): Json<ApiKeyRequest>,
) -> Result<Done> {
    if body.name.as_ref().is_some_and(|other| *other != name) {
        return Err(IllegalArgument.with("The name of an API key cannot be changed", name));
    }
    if body.jwt.is_some()
        && let Some(key) = call.state().await?.keys.get(&name)
        && body.jwt != jwt_claims(key)
    {
        let message = "The issuer, subject and audience of an API key cannot be changed";
        return Err(IllegalArgument.with(message, name));
    }
    // Concurrent updates by two administrators could leave the key with permissions that neither
    // intended.
    if call.caller.condition.is_none() {
        return Err(PreconditionRequired.with("Send If-Match with the ETag of the key", name));
    }
    let permissions = requested_permissions(call, &body, &name)?;
    let keys = &call.service.api_keys;
    let updated = keys.update_key(&call.caller, &name, permissions).await;
    updated.reword(|error| key_error(error, &name))?;

    warn_if_suspended(call, &name);
    Ok(Done)
}

/// Change some permissions of an API key.
///
/// Takes a JSON Merge Patch. As after a `PUT`, the key keeps its holder, and a suspended key stays suspended.
///
/// ```json
/// {"expires": "2099-09-01T00:00:00Z", "rate": null}
/// ```
///
/// # Errors
/// - `KeyNotFound`
#[endpoint(PATCH "/hearth/v1/keys/{name}", KEYS, version(item), merge_patch)]
async fn patch(
    call: &Call,
    Path(name): Path<KeyName>,
    body: PatchBody<KeyDocument>,
) -> Result<Done> {
    let body = body.resolve(call, &[], |state| {
        Some(serde_json::json!(entity(&name, state.keys.get(&name)?)))
    });
    let body = body.await?;

    let patched = call.service.patches.patch_key(&call.caller, &name, &body);
    patched.await.reword(|error| key_error(error, &name))?;

    warn_if_suspended(call, &name);
    Ok(Done)
}

/// Delete an API key.
///
/// The key is revoked immediately on all nodes. Its webhooks are suspended and its jobs stop. The keys that it has made,
/// also through other keys, are suspended until a takeover, and the `Warning` header names them. Its login tokens stay
/// valid, unless it was suspended.
///
/// `revokeIssued` deletes those keys and its webhooks instead, revokes its tokens, and closes the sessions that logged in
/// with them. The calling key must have all permissions of each key that is deleted.
///
/// # Errors
/// - `KeyNotFound`
#[endpoint(DELETE "/hearth/v1/keys/{name}", KEYS, version(item), can_lock_out)]
async fn delete(
    call: &Call,
    Path(name): Path<KeyName>,
    Query(query): Query<Revocation>,
) -> Result<Done> {
    if query.revoke_issued && query.keep_keys {
        let message = "revokeIssued and keepKeys contradict each other; set only one";
        return Err(IllegalArgument.with(message, &*name));
    }

    let before = call.service.local_for(&call.caller);
    let keys = &call.service.api_keys;
    let dependents = DependentKeys::keep_if(query.keep_keys);
    let deleted = match query.revoke_issued {
        true => keys.delete_key_and_issued(&call.caller, &name).await,
        false => keys.delete_key(&call.caller, &name, dependents).await,
    };
    deleted.reword(|error| key_error(error, &name))?;

    call.warn_of_suspended_keys(&before);
    Ok(Done)
}

/// Rotate the secret of an API key.
///
/// Returns the new secret. The old one stays valid for `overlap` seconds, at most 30 days. A key that is bound to JWTs
/// has no secret to rotate. A suspended key stays suspended, and `warning` says how to resume it.
///
/// ```json
/// {"overlap": 86400}
/// ```
///
/// # Errors
/// - `KeyNotFound`
#[endpoint(POST "/hearth/v1/keys/{name}/rotate", KEYS, version(item))]
async fn rotate(
    call: &Call,
    Path(name): Path<KeyName>,
    Json(body): Json<SecretRotation>,
) -> Result<Json<ApiKeySecret>> {
    let (keys, overlap) = (&call.service.api_keys, Duration::from_secs(body.overlap));
    let rotated = keys.rotate_key(&call.caller, &name, overlap).await;
    let secret = rotated.reword(|error| key_error(error, &name))?;

    Ok(Json(ApiKeySecret {
        warning: warn_if_suspended(call, &name),
        ..secret_entity(&name, &secret)
    }))
}

/// Take over an API key as an administrator.
///
/// Frees the key from the accounts and keys that have made it or hold it, so that it depends only on the caller. A
/// suspended key works again; the keys that it has made need their own takeover. **They may still know its secret**, so rotate it unless you trust them. API keys, delegated
/// administrators and administrators with limits get 403.
///
/// # Errors
/// - `KeyNotFound`
#[endpoint(POST "/hearth/v1/keys/{name}/takeover", KEYS, version(item))]
async fn take_over(call: &Call, Path(name): Path<KeyName>) -> Result<Done> {
    let taken = call
        .service
        .api_keys
        .take_over_key(&call.caller, &name)
        .await;
    taken.reword(|error| key_error(error, &name))?;

    warn_if_suspended(call, &name);
    Ok(Done)
}

/// Adds a warning if the key cannot be used after a change, and returns its text.
fn warn_if_suspended(call: &Call, name: &str) -> Option<String> {
    let state = call.service.local_for(&call.caller);
    let warning = suspension(name, state.keys.get(name)?)?;

    call.headers.warn(&warning);
    Some(warning)
}

fn requested_permissions(call: &Call, body: &ApiKeyRequest, name: &str) -> Result<Permissions> {
    let rate = body.rate.as_ref();
    let account = |text| LocalUser::parse(text, call).map(|user| user.name);
    Ok(Permissions {
        account: body.account.as_deref().map(account).transpose()?,
        rate: rate.map(|&RateLimit { requests, seconds }| Rate { requests, seconds }),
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
        warning: suspension(name, key),
        old_secret_until: key.overlap(Timestamp::now()).map(DateTime),
        account: key.permissions.account.as_ref().map(ToString::to_string),
        jwt: jwt_claims(key),
    }
}

fn jwt_claims(key: &Key) -> Option<JwtClaims> {
    key.jwt.clone().map(|jwt| JwtClaims {
        issuer: jwt.issuer,
        subject: jwt.subject,
        audience: jwt.audience,
    })
}

/// The response of creation and rotation, the only ones that contain the secret.
fn secret_entity(name: &str, secret: &Secret) -> ApiKeySecret {
    ApiKeySecret {
        name: name.to_owned(),
        key: secret.expose().to_owned(),
        warning: None,
    }
}

/// Names the key of the request as the resource.
fn key_error(error: &ServiceError, name: &str) -> Option<ApiError> {
    match error {
        ServiceError::Invalid(Invalid::Key(reason)) => Some(IllegalArgument.with(*reason, name)),
        ServiceError::Refused(refusal) => {
            let kind = match refusal {
                Refusal::TooMany(Exceeded::ApiKeys) | Refusal::JwtBoundToKey(_) => KeyExists,
                Refusal::TooMany(_) => TooMany,
                Refusal::KeyHasNoSecret(_) => IllegalArgument,
                _ => return None,
            };
            Some(kind.with(refusal.to_string(), name))
        }
        _ => None,
    }
}
