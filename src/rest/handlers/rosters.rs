//! Rosters (contact lists).

use actix_web::http::StatusCode;
use hearth_base::jid::BareJid;
use hearth_service::rosters::{Item, Seen, Unnamed, contacts};
use hearth_service::{Invalid, ServiceError};
use hearth_state::Refusal;
use hearth_state::rosters::Subscription;

use super::users::{local, not_found, unknown};
use crate::entities::{Roster, RosterItem};
use crate::request::error::{ApiError, Result, map};
use crate::request::{Answer, CREATED, Call, DONE, listing};

const CREATE: &str = "Could not create roster item";
const UPDATE: &str = "Could not update the roster";

/// `GET /users/{username}/roster`
pub async fn get(call: Call) -> Result<Answer> {
    let state = call.state().await?;
    let name = local(&call, unknown_owner)?;
    if !state.users.contains(&name) {
        return Err(unknown_owner(call.param(0)));
    }
    let items = contacts(&state, &call.service.jid(&name))
        .map(entity)
        .collect();
    Ok(listing::buffered::<Roster>(call.accept, items))
}

/// `POST /users/{username}/roster`
pub async fn create(call: Call) -> Result<Answer> {
    let name = local(&call, unknown_owner)?;
    let given = call.read::<RosterItem>()?.unwrap_or_default();
    let own = |error: &ServiceError| match error {
        ServiceError::Refused(Refusal::UserNotFound(_)) => Some(unknown_owner(call.param(0))),
        ServiceError::Invalid(Invalid::Missing(_)) => Some(ApiError::illegal("JID is null", "JID")),
        ServiceError::Invalid(
            Invalid::Jid(jid) | Invalid::TooLong { of: jid, .. } | Invalid::TooMany { of: jid, .. },
        ) => Some(ApiError::illegal(CREATE, jid)),
        // COMPAT(openfire): these three errors have an empty resource.
        ServiceError::Invalid(Invalid::Subscription(_)) => Some(ApiError::illegal(CREATE, "")),
        ServiceError::Refused(Refusal::ContactExists(_)) => {
            Some(ApiError::conflict("UserAlreadyExistsException", CREATE, ""))
        }
        ServiceError::Refused(Refusal::SharedGroup(_)) => Some(shared(CREATE, "")),
        error => full(error),
    };
    let (jid, item) = described(given);
    call.service
        .add_contact(&call.caller, &name, jid, item)
        .await
        .map_err(|error| map(error, own))?;
    Ok(CREATED)
}

/// `PUT /users/{username}/roster/{rosterJid}`
pub async fn update(call: Call) -> Result<Answer> {
    let name = local(&call, unknown)?;
    let given = call.read::<RosterItem>()?;
    let contact = contact(&call, || {
        ApiError::not_found("UserNotFoundException", UPDATE, call.param(1))
    })
    .await?;
    let own = |error: &ServiceError| match error {
        ServiceError::Refused(Refusal::ContactNotFound(_)) => Some(ApiError::not_found(
            "UserNotFoundException",
            UPDATE,
            call.param(1),
        )),
        ServiceError::Refused(Refusal::SharedGroup(_)) => Some(shared(UPDATE, call.param(1))),
        ServiceError::Invalid(_) => Some(ApiError::illegal(UPDATE, call.param(1))),
        error => not_found(error, call.param(0)).or_else(|| full(error)),
    };
    let item = given.map(|given| described(given).1);
    call.service
        .update_contact(&call.caller, &name, contact, item, Unnamed::Stays)
        .await
        .map_err(|error| map(error, own))?;
    Ok(DONE)
}

/// `DELETE /users/{username}/roster/{rosterJid}`
pub async fn delete(call: Call) -> Result<Answer> {
    let name = local(&call, unknown)?;
    let absent =
        |jid: &str| ApiError::not_found("RosterItemNotFound", "Roster Item could not deleted", jid);
    let contact = contact(&call, || absent(call.param(1))).await?;
    let own = |error: &ServiceError| match error {
        ServiceError::Refused(Refusal::SharedGroup(_)) => {
            Some(shared("Could not delete the roster item", call.param(1)))
        }
        ServiceError::Refused(Refusal::ContactNotFound(jid)) => Some(absent(jid)),
        error => not_found(error, call.param(0)),
    };
    call.service
        .remove_contact(&call.caller, &name, contact)
        .await
        .map_err(|error| map(error, own))?;
    Ok(DONE)
}

/// The contact in the path. An invalid JID is in no roster, but an unknown user is reported first.
async fn contact(call: &Call, absent: impl FnOnce() -> ApiError) -> Result<BareJid> {
    if let Ok(jid) = BareJid::parse(call.param(1)) {
        return Ok(jid);
    }
    let state = call.state().await?;
    let name = local(call, unknown)?;
    Err(if state.users.contains(&name) {
        absent()
    } else {
        unknown(call.param(0))
    })
}

fn unknown_owner(given: &str) -> ApiError {
    ApiError::not_found("UserNotFoundException", "Could not get user roster", given)
}

fn shared(message: &'static str, resource: &str) -> ApiError {
    ApiError::new(
        StatusCode::BAD_REQUEST,
        "SharedGroupException",
        message,
        resource,
    )
}

fn full(error: &ServiceError) -> Option<ApiError> {
    match error {
        ServiceError::Refused(Refusal::RosterFull(owner)) => Some(ApiError::conflict(
            "NotAllowedException",
            "The roster holds as many contacts as it may",
            &**owner,
        )),
        _ => None,
    }
}

fn described(given: RosterItem) -> (Option<String>, Item) {
    let RosterItem {
        jid,
        nickname,
        subscription_type,
        groups,
    } = given;
    (
        jid,
        Item {
            nickname,
            groups,
            subscription: subscription_type.into(),
        },
    )
}

fn entity((jid, Seen { contact, .. }): (BareJid, Seen)) -> RosterItem {
    let subscription_type = match contact.subscription {
        Subscription::None => 0,
        Subscription::To => 1,
        Subscription::From => 2,
        Subscription::Both => 3,
    };
    RosterItem {
        jid: Some(jid.to_string()),
        nickname: contact.nickname.map(Into::into),
        subscription_type,
        groups: Some(contact.groups.into_iter().map(Into::into).collect()),
    }
}
