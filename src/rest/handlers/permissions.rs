//! Permissions of administrators and delegated administrators, in JSON: `/hearth/v1/rights`.

use chrono::DateTime;
use hearth_base::clock::Timestamp;
use hearth_base::scopes::Scope;
use hearth_service::{Invalid, ServiceError};
use hearth_state::permissions::Permissions;
use serde_json::Value;

use super::users::{local_user, not_found, unknown_user};
use crate::bodies::permissions::{Grant, PermissionsList, PermissionsRequest, UserPermissions};
use crate::request::error::{ApiError, Result, map};
use crate::request::{Call, DONE, Response};

/// `GET /hearth/v1/rights`
pub(crate) async fn list(call: Call) -> Result<Response> {
    let (state, domain) = (call.state().await?, call.service.domain());
    let of = |username: String, administrator: bool, permissions: &Permissions| UserPermissions {
        username,
        administrator,
        grant: Grant::from(permissions),
    };
    let administrators = state.properties.distinct_admins(domain).map(|jid| {
        let user = jid.local_user(domain);
        let name = user.map_or_else(|| jid.to_string(), |user| user.to_string());
        of(name, true, &Permissions::default())
    });
    let delegates = state.users.delegated_admins();
    let delegates = delegates.map(|(name, permissions)| of(name.to_string(), false, permissions));
    let rights = administrators.chain(delegates).collect();
    Ok(Response::json_list(PermissionsList { rights }))
}

/// `PUT /hearth/v1/users/{username}/rights`
pub(crate) async fn grant(call: Call) -> Result<Response> {
    let (body, raw_username): (PermissionsRequest, _) = (call.read_json()?, call.param(0));
    let (name, caller) = (local_user(&call, unknown_user)?, &call.caller);
    let done = if !body.administrator {
        let permissions = parse(&body.scopes, &body.expires, &body.addresses, raw_username)?;
        call.service
            .auth
            .set_delegated_permissions(caller, &name, Some(permissions))
            .await
    } else if !body.scopes.is_empty() {
        let message = "An administrator can do everything, and needs no scopes";
        return Err(ApiError::illegal(message, raw_username));
    } else if !call.service.read_for(caller).await?.users.contains(&name) {
        return Err(unknown_user(raw_username));
    } else {
        call.service.auth.set_admin(caller, &name, true).await
    };
    done.map_err(|error| api_error(error, raw_username))?;
    Ok(DONE)
}

/// `DELETE /hearth/v1/users/{username}/rights`
pub(crate) async fn revoke(call: Call) -> Result<Response> {
    let name = local_user(&call, unknown_user)?;
    let done = call
        .service
        .auth
        .revoke_permissions(&call.caller, &name)
        .await;
    done.map_err(|error| api_error(error, call.param(0)))?;
    Ok(DONE)
}

fn api_error(error: ServiceError, raw_username: &str) -> ApiError {
    map(error, |error| match error {
        ServiceError::Invalid(Invalid::Key(reason)) => {
            Some(ApiError::illegal(*reason, raw_username))
        }
        error => not_found(error, raw_username),
    })
}

/// Parses the permissions in a request body.
///
/// # Errors
/// 400, with `name` as the resource.
pub(crate) fn parse(
    scopes: &[String],
    expires: &Value,
    addresses: &[String],
    name: &str,
) -> Result<Permissions> {
    let scope = |text: &String| {
        let bad = |()| ApiError::illegal(format!("Not a scope: {text}"), name);
        text.parse::<Scope>().map_err(bad)
    };
    let date = |text: &str| DateTime::parse_from_rfc3339(text).ok();
    let expires = match expires {
        Value::Null => None,
        other => {
            let read = other.as_str().and_then(date);
            let message = "expires must be a date, such as 2027-03-01T00:00:00Z, or null";
            let read = read.ok_or_else(|| ApiError::illegal(message, name))?;
            Some(Timestamp(read.timestamp_millis()))
        }
    };
    Ok(Permissions {
        scopes: scopes.iter().map(scope).collect::<Result<_>>()?,
        expires,
        addresses: addresses.join(", "),
        rate: None,
        account: None,
    })
}
