//! Affiliations with a chat room.

use actix_web::http::StatusCode;
use hearth_service::ServiceError;
use hearth_service::rooms::{AffiliateName, GrantOptions};
use hearth_state::Refusal;
use hearth_state::affiliations::Affiliation;

use super::rooms::{common_error, named_room, room};
use crate::entities::{Admins, AffiliationList, Format, Members, Outcasts, Owners};
use crate::request::error::{ApiError, Result, map};
use crate::request::{CREATED, Call, DONE, Response, listing};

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
pub(crate) async fn list(call: Call) -> Result<Response> {
    let list = list_of(&call)?;
    let state = call.state().await?;
    let (_, room) = room(&call, &state)?;
    let affiliates = room.affiliations.list(affiliation(list)).into_iter();
    let jids = affiliates.map(|affiliate| affiliate.jid(call.service.domain()));
    Ok(list_response(list, jids.collect(), call.accept))
}

pub(crate) fn list_response(list: AffiliationList, jids: Vec<String>, format: Format) -> Response {
    match list {
        AffiliationList::Owners => listing::buffered::<Owners>(format, jids),
        AffiliationList::Admins => listing::buffered::<Admins>(format, jids),
        AffiliationList::Members => listing::buffered::<Members>(format, jids),
        AffiliationList::Outcasts => listing::buffered::<Outcasts>(format, jids),
    }
}

/// `PUT /chatrooms/{roomName}/{affiliation}`
pub(crate) async fn replace(call: Call) -> Result<Response> {
    grant_all(call, true).await
}

/// `POST /chatrooms/{roomName}/{affiliation}`
pub(crate) async fn add(call: Call) -> Result<Response> {
    grant_all(call, false).await
}

async fn grant_all(call: Call, replace: bool) -> Result<Response> {
    let list = list_of(&call)?;
    let read = call.read_with(|body, format, limits| list.decode(body, format, limits))?;
    let entries = read.ok_or_else(|| {
        let message = format!("No {}s were given", list.singular());
        ApiError::illegal(message, named_room(&call).display_name())
    })?;
    let names: Vec<AffiliateName> = entries
        .iter()
        .map(|entry| AffiliateName::Any(entry))
        .collect();
    grant(&call, list, replace, &names).await
}

/// `POST /chatrooms/{roomName}/{affiliation}/{jid}`
pub(crate) async fn add_one(call: Call) -> Result<Response> {
    let name = AffiliateName::Any(call.param(2));
    grant(&call, list_of(&call)?, false, &[name]).await
}

/// `POST /chatrooms/{roomName}/{affiliation}/group/{groupname}`
pub(crate) async fn add_group(call: Call) -> Result<Response> {
    let name = AffiliateName::Group(call.param(2));
    grant(&call, list_of(&call)?, false, &[name]).await
}

async fn grant(
    call: &Call,
    list: AffiliationList,
    replace: bool,
    names: &[AffiliateName<'_>],
) -> Result<Response> {
    let room = named_room(call);
    let options = GrantOptions {
        affiliation: affiliation(list),
        replace,
        invite: call.query.flag("sendInvitations"),
    };
    let map_error = |error: &ServiceError| match error {
        ServiceError::Refused(Refusal::LastOwner | Refusal::TooMany(_)) => {
            let list = list.singular();
            let message = format!("Could not apply modification to list of {list}");
            Some(ApiError::conflict(
                NOT_ALLOWED,
                message,
                room.display_name(),
            ))
        }
        error => common_error(call, error, room.display_name()),
    };
    let granted = call
        .service
        .rooms
        .grant_affiliation(&call.caller, &room, options, names);
    granted.await.map_err(|error| map(error, map_error))?;
    Ok(CREATED)
}

/// `DELETE /chatrooms/{roomName}/{affiliation}/{jid}`
pub(crate) async fn remove_one(call: Call) -> Result<Response> {
    revoke(&call, AffiliateName::Any(call.param(2))).await
}

/// `DELETE /chatrooms/{roomName}/{affiliation}/group/{groupname}`
pub(crate) async fn remove_group(call: Call) -> Result<Response> {
    revoke(&call, AffiliateName::Group(call.param(2))).await
}

async fn revoke(call: &Call, target: AffiliateName<'_>) -> Result<Response> {
    let (room, affiliation) = (named_room(call), affiliation(list_of(call)?));
    let map_error = |error: &ServiceError| match error {
        ServiceError::Refused(Refusal::LastOwner | Refusal::NotAffiliated(_)) => {
            Some(ApiError::conflict(NOT_ALLOWED, DELETE, call.param(2)))
        }
        error => common_error(call, error, room.display_name()),
    };
    let revoked = call
        .service
        .rooms
        .revoke_affiliation(&call.caller, &room, affiliation, target);
    revoked.await.map_err(|error| map(error, map_error))?;
    Ok(DONE)
}
