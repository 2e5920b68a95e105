//! Permissions of administrators and delegated administrators, in JSON: `/hearth/v1/rights`.

use chrono::DateTime;
use hearth_base::clock::Timestamp;
use hearth_base::scopes::Scope;
use hearth_service::{Invalid, ServiceError};
use hearth_state::permissions::Rights;
use serde_json::Value;

use super::api_keys;
use super::users::{local, not_found, unknown};
use crate::bodies::permissions::{Grant, RightsList, RightsRequest, UserRights};
use crate::request::error::{ApiError, Result, map};
use crate::request::{Answer, Call, DONE};

/// `GET /hearth/v1/rights`
pub async fn list(call: Call) -> Result<Answer> {
    let (state, domain) = (call.state().await?, call.service.domain());
    let of = |username: String, administrator: bool, rights: &Rights| UserRights {
        username,
        administrator,
        grant: Grant::from(rights),
    };
    let administrators = state.properties.distinct_admins(domain).map(|jid| {
        let user = jid.local_user(domain);
        let name = user.map_or_else(|| jid.to_string(), |user| user.to_string());
        of(name, true, &Rights::default())
    });
    let assistants = state.users.assistants();
    let assistants = assistants.map(|(name, rights)| of(name.to_string(), false, rights));
    let rights = administrators.chain(assistants).collect();
    Ok(Answer::json_list(RightsList { rights }))
}

/// `PUT /hearth/v1/users/{username}/rights`
pub async fn give(call: Call) -> Result<Answer> {
    let (body, given): (RightsRequest, _) = (api_keys::read(&call)?, call.param(0));
    let (name, caller) = (local(&call, unknown)?, &call.caller);
    let done = if !body.administrator {
        let rights = parse(&body.scopes, &body.expires, &body.addresses, given)?;
        call.service.entrust(caller, &name, Some(rights)).await
    } else if !body.scopes.is_empty() {
        let message = "An administrator can do everything, and needs no scopes";
        return Err(ApiError::illegal(message, given));
    } else if !call.service.read_for(caller).await?.users.contains(&name) {
        return Err(unknown(given));
    } else {
        call.service.appoint(caller, &name, true).await
    };
    done.map_err(|error| refused(error, given))?;
    Ok(DONE)
}

/// `DELETE /hearth/v1/users/{username}/rights`
pub async fn take(call: Call) -> Result<Answer> {
    let name = local(&call, unknown)?;
    let done = call.service.dismiss(&call.caller, &name).await;
    done.map_err(|error| refused(error, call.param(0)))?;
    Ok(DONE)
}

fn refused(error: ServiceError, given: &str) -> ApiError {
    map(error, |error| match error {
        ServiceError::Invalid(Invalid::Key(why)) => Some(ApiError::illegal(*why, given)),
        error => not_found(error, given),
    })
}

/// Parses the permissions in a request body.
///
/// # Errors
/// 400, with `name` as the resource.
pub fn parse(
    scopes: &[String],
    expires: &Value,
    addresses: &[String],
    name: &str,
) -> Result<Rights> {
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
    Ok(Rights {
        scopes: scopes.iter().map(scope).collect::<Result<_>>()?,
        expires,
        addresses: addresses.join(", "),
        rate: None,
    })
}
