//! Permissions of administrators and delegated administrators, in JSON: `/hearth/v1/rights`.

use chrono::DateTime;
use hearth_base::clock::Timestamp;
use hearth_base::scopes::Scope;
use hearth_service::Invalid;
use hearth_state::permissions::Permissions;
use serde_json::Value;

use crate::bodies::permissions::{
    CallerIdentity, Grant, PermissionsList, PermissionsRequest, UserPermissions,
};
use crate::handlers::accounts::users;
use crate::handlers::prelude::*;

/// List administrators and delegated administrators with their permissions.
///
/// Administrators have all permissions, and delegated administrators those of their `scopes`. Both log in with their own
/// username and password, and `expires` and `addresses` restrict both. An expired role is listed until it is revoked.
#[endpoint(GET "/hearth/v1/rights", PERMISSIONS, key("username"), duplicate_keys)]
async fn list(call: &Call) -> Result<JsonListing<PermissionsList>> {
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
    let delegates = delegates
        .map(|(name, permissions)| of(name.to_string(), permissions.administrator, permissions));
    let rights = administrators.chain(delegates).collect();
    Ok(JsonListing(PermissionsList { rights }))
}

/// Read the name and the permissions of the caller.
#[endpoint(GET "/hearth/v1/whoami", OWN_KEY)]
async fn whoami(call: &Call) -> Result<Json<CallerIdentity>> {
    let permissions = call.caller.permissions();
    Ok(Json(CallerIdentity {
        name: call.caller.name.clone(),
        restricted: permissions.is_some_and(|own| !own.administrator),
        domain: call.service.domain().to_string(),
        grant: Grant::from(permissions.unwrap_or(&Permissions::default())),
    }))
}

/// Make a user an administrator, or a delegated administrator with scopes.
///
/// Makes the user a delegated administrator with the given API key `scopes`, replacing any previous ones, or a full
/// administrator with `{"administrator":true}`. `expires` and `addresses` are optional for both. An administrator with
/// either of them is a limited administrator, who cannot change who has access beyond those limits. Only administrators
/// can create administrators, and callers cannot grant permissions that they lack.
///
/// ```json
/// {"scopes": ["users:write", "rooms:read"], "expires": "2099-03-01T00:00:00Z", "addresses": ["127.0.0.0/8"]}
/// ```
///
/// # Errors
/// - `Forbidden`: the caller has fewer permissions than those requested, or than the user already has.
/// - `UserNotFound`
/// - `NotAllowed`, `an administrator already has every permission: …`: the user has the role without limits; revoke it first.
#[endpoint(PUT "/hearth/v1/users/{username}/rights", PERMISSIONS, version(users::item), can_lock_out)]
async fn grant(
    call: &Call,
    Path(user): Path<LocalUser>,
    Json(body): Json<PermissionsRequest>,
) -> Result<Done> {
    let (auth, caller) = (&call.service.auth, &call.caller);
    if body.administrator && !body.scopes.is_empty() {
        let message = "An administrator can do everything, and needs no scopes";
        return Err(IllegalArgument.with(message, user.text));
    }

    let has_limits = !body.expires.is_null() || !body.addresses.is_empty();
    let granted = if body.administrator && !has_limits {
        user.find(&*call.service.read_for(caller).await?)?;
        auth.set_admin(caller, &user.name, true).await
    } else {
        let permissions = Permissions {
            administrator: body.administrator,
            ..parse(&body.scopes, &body.expires, &body.addresses, &user.text)?
        };
        auth.set_delegated_permissions(caller, &user.name, Some(permissions))
            .await
    };
    granted.reword(|error| permission_error(error, &user))?;
    Ok(Done)
}

/// Revoke a user's administrative permissions.
///
/// Takes effect immediately on all nodes. API keys that a delegated or limited administrator created are revoked too.
///
/// # Errors
/// - `UserNotFound`
#[endpoint(DELETE "/hearth/v1/users/{username}/rights", PERMISSIONS, version(users::item), can_lock_out)]
async fn revoke(call: &Call, Path(user): Path<LocalUser>) -> Result<Done> {
    let auth = &call.service.auth;
    let revoked = auth.revoke_permissions(&call.caller, &user.name).await;
    revoked.reword(|error| permission_error(error, &user))?;
    Ok(Done)
}

fn permission_error(error: &ServiceError, user: &LocalUser) -> Option<ApiError> {
    match error {
        ServiceError::Invalid(Invalid::Key(reason)) => {
            Some(IllegalArgument.with(*reason, &user.text))
        }
        ServiceError::Refused(refusal @ Refusal::IsAdministrator(_)) => {
            let message = format!("{refusal}; to limit their access, revoke that role first");
            Some(NotAllowed.with(message, ""))
        }
        _ => user.missing()(error),
    }
}

/// Parses the permissions in a request body.
///
/// # Errors
/// 400, with `name` as the resource.
pub(super) fn parse(
    scopes: &[String],
    expires: &Value,
    addresses: &[String],
    name: &str,
) -> Result<Permissions> {
    let scope = |text: &String| {
        let bad = |()| IllegalArgument.with(format!("Not a scope: {text}"), name);
        text.parse::<Scope>().map_err(bad)
    };
    let date = |text: &str| DateTime::parse_from_rfc3339(text).ok();
    let expires = match expires {
        Value::Null => None,
        other => {
            let read = other.as_str().and_then(date);
            let message = "expires must be a date, such as 2027-03-01T00:00:00Z, or null";
            let read = read.ok_or_else(|| IllegalArgument.with(message, name))?;
            Some(Timestamp(read.timestamp_millis()))
        }
    };
    Ok(Permissions {
        scopes: scopes.iter().map(scope).collect::<Result<_>>()?,
        expires,
        addresses: addresses.join(", "),
        ..Permissions::default()
    })
}
