//! Affiliations with a chat room.

use actix_web::http::StatusCode;
use hearth_service::ServiceError;
use hearth_service::rooms::{GrantOptions, Named};
use hearth_state::Refusal;
use hearth_state::affiliations::Affiliation;

use super::rooms::{common_error, named, room};
use crate::entities::{Admins, AffiliationList, Format, Members, Outcasts, Owners};
use crate::request::error::{ApiError, Result, map};
use crate::request::{Answer, CREATED, Call, DONE, listing};

const NOT_ALLOWED: &str = "NotAllowedException";
const DELETE: &str = "Could not delete affiliation";

/// The list that the path names.
fn list_of(call: &Call) -> Result<AffiliationList> {
    let found = AffiliationList::from_segment(call.param(1));
    found.ok_or_else(|| ApiError::plain(StatusCode::NOT_FOUND, &call.path))
}

const fn affiliation(list: AffiliationList) -> Affiliation {
    match list {
        AffiliationList::Owners => Affiliation::Owner,
        AffiliationList::Admins => Affiliation::Admin,
        AffiliationList::Members => Affiliation::Member,
        AffiliationList::Outcasts => Affiliation::Outcast,
    }
}

/// `GET /chatrooms/{roomName}/{affiliation}`
pub async fn list(call: Call) -> Result<Answer> {
    let list = list_of(&call)?;
    let state = call.state().await?;
    let (_, room) = room(&call, &state)?;
    let affiliates = room.affiliations.list(affiliation(list)).into_iter();
    let jids = affiliates.map(|who| who.jid(call.service.domain()));
    Ok(answer(list, jids.collect(), call.accept))
}

pub(crate) fn answer(list: AffiliationList, jids: Vec<String>, format: Format) -> Answer {
    match list {
        AffiliationList::Owners => listing::buffered::<Owners>(format, jids),
        AffiliationList::Admins => listing::buffered::<Admins>(format, jids),
        AffiliationList::Members => listing::buffered::<Members>(format, jids),
        AffiliationList::Outcasts => listing::buffered::<Outcasts>(format, jids),
    }
}

/// `PUT /chatrooms/{roomName}/{affiliation}`
pub async fn replace(call: Call) -> Result<Answer> {
    grant_all(call, true).await
}

/// `POST /chatrooms/{roomName}/{affiliation}`
pub async fn add(call: Call) -> Result<Answer> {
    grant_all(call, false).await
}

async fn grant_all(call: Call, replace: bool) -> Result<Answer> {
    let list = list_of(&call)?;
    let read = call.read_with(|body, format, limits| list.decode(body, format, limits))?;
    let entries = read.ok_or_else(|| {
        let message = format!("No {}s were given", list.singular());
        ApiError::illegal(message, named(&call).shown())
    })?;
    let names: Vec<Named> = entries.iter().map(|entry| Named::Any(entry)).collect();
    grant(&call, list, replace, &names).await
}

/// `POST /chatrooms/{roomName}/{affiliation}/{jid}`
pub async fn add_one(call: Call) -> Result<Answer> {
    let name = Named::Any(call.param(2));
    grant(&call, list_of(&call)?, false, &[name]).await
}

/// `POST /chatrooms/{roomName}/{affiliation}/group/{groupname}`
pub async fn add_group(call: Call) -> Result<Answer> {
    let name = Named::Group(call.param(2));
    grant(&call, list_of(&call)?, false, &[name]).await
}

async fn grant(
    call: &Call,
    list: AffiliationList,
    replace: bool,
    names: &[Named<'_>],
) -> Result<Answer> {
    let room = named(call);
    let options = GrantOptions {
        affiliation: affiliation(list),
        replace,
        invite: call.query.flag("sendInvitations"),
    };
    let own = |error: &ServiceError| match error {
        ServiceError::Refused(Refusal::LastOwner | Refusal::TooMany(_)) => {
            let list = list.singular();
            let message = format!("Could not apply modification to list of {list}");
            Some(ApiError::conflict(NOT_ALLOWED, message, room.shown()))
        }
        error => common_error(call, error, room.shown()),
    };
    let granted = call
        .service
        .grant_affiliation(&call.caller, &room, options, names);
    granted.await.map_err(|error| map(error, own))?;
    Ok(CREATED)
}

/// `DELETE /chatrooms/{roomName}/{affiliation}/{jid}`
pub async fn remove_one(call: Call) -> Result<Answer> {
    revoke(&call, Named::Any(call.param(2))).await
}

/// `DELETE /chatrooms/{roomName}/{affiliation}/group/{groupname}`
pub async fn remove_group(call: Call) -> Result<Answer> {
    revoke(&call, Named::Group(call.param(2))).await
}

async fn revoke(call: &Call, whom: Named<'_>) -> Result<Answer> {
    let (room, affiliation) = (named(call), affiliation(list_of(call)?));
    let own = |error: &ServiceError| match error {
        ServiceError::Refused(Refusal::LastOwner | Refusal::NotAffiliated(_)) => {
            Some(ApiError::conflict(NOT_ALLOWED, DELETE, call.param(2)))
        }
        error => common_error(call, error, room.shown()),
    };
    let revoked = call
        .service
        .revoke_affiliation(&call.caller, &room, affiliation, whom);
    revoked.await.map_err(|error| map(error, own))?;
    Ok(DONE)
}
