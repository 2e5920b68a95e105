//! Resolves the room that a request names, and maps the errors if it does not exist.

use std::sync::Arc;

use hearth_service::rooms::NamedRoom;
use hearth_service::rooms::services;
use hearth_service::{Invalid, ServiceError};
use hearth_state::rooms::{Address, Room};
use hearth_state::{Refusal, State};

use crate::request::Call;
use crate::request::error::{ApiError, Result};

/// The name of the service that the query names.
pub(crate) fn service(call: &Call) -> &str {
    call.query.get("servicename").unwrap_or(services::DEFAULT)
}

/// The room that the path names.
pub(crate) fn named_room(call: &Call) -> NamedRoom<'_> {
    NamedRoom::new(service(call), call.param(0), call.service.domain())
}

/// The room that the path names, with its address.
pub(crate) fn room<'s>(call: &Call, state: &'s State) -> Result<(Address, &'s Arc<Room>)> {
    let found = named_room(call).find(state);
    found.map_err(|refusal| not_found(service(call), &refusal))
}

/// The 404 for an unknown chat service.
pub(crate) fn no_service(raw_name: &str) -> ApiError {
    ApiError::not_found(
        "MUCServiceNotFoundException",
        "Chat service does not exist or is not accessible.",
        raw_name,
    )
}

fn not_found(service: &str, refusal: &Refusal) -> ApiError {
    match refusal {
        Refusal::RoomNotFound(name) => ApiError::not_found(
            "RoomNotFoundException",
            "Chat room does not exist or is not accessible.",
            name,
        ),
        _ => no_service(service),
    }
}

/// Maps the errors that all room endpoints share.
pub(crate) fn common_error(call: &Call, error: &ServiceError, room_name: &str) -> Option<ApiError> {
    Some(match error {
        ServiceError::Refused(
            refusal @ (Refusal::ServiceNotFound(_) | Refusal::RoomNotFound(_)),
        ) => not_found(service(call), refusal),
        ServiceError::Refused(Refusal::GroupNotFound(name)) => {
            ApiError::not_found("GroupNotFoundException", "Could not find group", name)
        }
        ServiceError::Refused(Refusal::NotAnEntity(entry))
        | ServiceError::Invalid(Invalid::Jid(entry)) => {
            ApiError::illegal(format!("Unable to parse value as jid: {entry}"), room_name)
        }
        ServiceError::Invalid(Invalid::TooLong { .. }) => {
            ApiError::illegal(error.to_string(), room_name)
        }
        _ => return None,
    })
}
