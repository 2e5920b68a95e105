//! Rosters (contact lists).

use actix_web::http::StatusCode;
use hearth_base::jid::BareJid;
use hearth_service::rosters::{EffectiveContact, Item, OmittedFields, contacts};
use hearth_service::{Invalid, ServiceError};
use hearth_state::Refusal;
use hearth_state::rosters::Subscription;

use super::users::{local_user, not_found, unknown_user};
use crate::entities::{Roster, RosterItem};
use crate::request::error::{ApiError, Result, map};
use crate::request::{CREATED, Call, DONE, Response, listing};

const CREATE: &str = "Could not create roster item";
const UPDATE: &str = "Could not update the roster";

/// `GET /users/{username}/roster`
pub(crate) async fn get(call: Call) -> Result<Response> {
    let state = call.state().await?;
    let name = local_user(&call, unknown_owner)?;
    if !state.users.contains(&name) {
        return Err(unknown_owner(call.param(0)));
    }
    let items = contacts(&state, call.service.domain(), &call.service.jid(&name))
        .map(entity)
        .collect();
    Ok(listing::buffered::<Roster>(call.accept, items))
}

/// `POST /users/{username}/roster`
pub(crate) async fn create(call: Call) -> Result<Response> {
    let name = local_user(&call, unknown_owner)?;
    let body = call.read::<RosterItem>()?.unwrap_or_default();
    let map_error = |error: &ServiceError| match error {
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
        ServiceError::Refused(Refusal::SharedGroup(_)) => Some(shared_group_error(CREATE, "")),
        error => roster_full(error),
    };
    let (jid, item) = from_entity(body);
    call.service
        .rosters
        .add_contact(&call.caller, &name, jid, item)
        .await
        .map_err(|error| map(error, map_error))?;
    Ok(CREATED)
}

/// `PUT /users/{username}/roster/{rosterJid}`
pub(crate) async fn update(call: Call) -> Result<Response> {
    let name = local_user(&call, unknown_user)?;
    let body = call.read::<RosterItem>()?;
    let contact = contact(&call, || {
        ApiError::not_found("UserNotFoundException", UPDATE, call.param(1))
    })
    .await?;
    let map_error = |error: &ServiceError| match error {
        ServiceError::Refused(Refusal::ContactNotFound(_)) => Some(ApiError::not_found(
            "UserNotFoundException",
            UPDATE,
            call.param(1),
        )),
        ServiceError::Refused(Refusal::SharedGroup(_)) => {
            Some(shared_group_error(UPDATE, call.param(1)))
        }
        ServiceError::Invalid(_) => Some(ApiError::illegal(UPDATE, call.param(1))),
        error => not_found(error, call.param(0)).or_else(|| roster_full(error)),
    };
    let item = body.map(|body| from_entity(body).1);
    call.service
        .rosters
        .update_contact(&call.caller, &name, contact, item, OmittedFields::Keep)
        .await
        .map_err(|error| map(error, map_error))?;
    Ok(DONE)
}

/// `DELETE /users/{username}/roster/{rosterJid}`
pub(crate) async fn delete(call: Call) -> Result<Response> {
    let name = local_user(&call, unknown_user)?;
    let absent =
        |jid: &str| ApiError::not_found("RosterItemNotFound", "Roster Item could not deleted", jid);
    let contact = contact(&call, || absent(call.param(1))).await?;
    let map_error = |error: &ServiceError| match error {
        ServiceError::Refused(Refusal::SharedGroup(_)) => Some(shared_group_error(
            "Could not delete the roster item",
            call.param(1),
        )),
        ServiceError::Refused(Refusal::ContactNotFound(jid)) => Some(absent(jid)),
        error => not_found(error, call.param(0)),
    };
    call.service
        .rosters
        .remove_contact(&call.caller, &name, contact)
        .await
        .map_err(|error| map(error, map_error))?;
    Ok(DONE)
}

/// The contact in the path. An invalid JID is in no roster, but an unknown user is reported first.
async fn contact(call: &Call, absent: impl FnOnce() -> ApiError) -> Result<BareJid> {
    if let Ok(jid) = BareJid::parse(call.param(1)) {
        return Ok(jid);
    }
    let state = call.state().await?;
    let name = local_user(call, unknown_user)?;
    Err(if state.users.contains(&name) {
        absent()
    } else {
        unknown_user(call.param(0))
    })
}

fn unknown_owner(raw_username: &str) -> ApiError {
    ApiError::not_found(
        "UserNotFoundException",
        "Could not get user roster",
        raw_username,
    )
}

fn shared_group_error(message: &'static str, resource: &str) -> ApiError {
    ApiError::new(
        StatusCode::BAD_REQUEST,
        "SharedGroupException",
        message,
        resource,
    )
}

fn roster_full(error: &ServiceError) -> Option<ApiError> {
    match error {
        ServiceError::Refused(Refusal::RosterFull(owner)) => Some(ApiError::conflict(
            "NotAllowedException",
            "The roster has reached its contact limit",
            &**owner,
        )),
        _ => None,
    }
}

fn from_entity(body: RosterItem) -> (Option<String>, Item) {
    let RosterItem {
        jid,
        nickname,
        subscription_type,
        groups,
    } = body;
    (
        jid,
        Item {
            nickname,
            groups,
            subscription: subscription_type.into(),
        },
    )
}

fn entity((jid, EffectiveContact { contact, .. }): (BareJid, EffectiveContact)) -> RosterItem {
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
