//! Bulk room creation, and the endpoints of a room that is itself named `bulk`.

use hearth_service::rooms::RoomForm;
use hearth_service::{Invalid, ServiceError};
use hearth_state::Refusal;

use super::{CREATE, lookup, wire};
use crate::entities::{ChatRooms, RoomResult, RoomResults};
use crate::request::error::{ApiError, Result};
use crate::request::{Call, Response};

/// `POST /chatrooms/bulk`
pub(crate) async fn create(call: Call) -> Result<Response> {
    let rooms = call
        .read::<ChatRooms>()?
        .ok_or_else(|| ApiError::illegal(CREATE, ""))?;
    let rooms = rooms.chat_rooms.unwrap_or_default();
    let forms: Vec<RoomForm> = rooms.into_iter().map(wire::form).collect();
    let names: Vec<_> = forms.iter().map(RoomForm::shown_name).collect();
    let (service, invite) = (lookup::service(&call), call.query.flag("sendInvitations"));
    let outcomes = call
        .service
        .rooms
        .put_rooms(&call.caller, service, forms, invite)
        .await?;
    let mut results = RoomResults::default();
    for (room_name, outcome) in names.into_iter().zip(outcomes) {
        match outcome {
            Ok(()) => results.success.push(result(
                room_name,
                "Success",
                "Room was successfully created".into(),
            )),
            Err(error) => results.failure.push(result(
                room_name,
                "Failure",
                format!("Room creation failed due to {}", reason(&error)),
            )),
        }
    }
    Ok(call.entity(&results))
}

fn result(room_name: Option<String>, kind: &str, message: String) -> RoomResult {
    RoomResult {
        room_name,
        result_type: Some(kind.to_owned()),
        message: Some(message),
    }
}

/// Why a room could not be created, with Openfire's message where there is one.
fn reason(error: &ServiceError) -> String {
    match error {
        ServiceError::Refused(Refusal::AffiliatesTwice(jids)) => {
            format!(
                "ConflictException: The requested room defines duplicate affiliations for the following entities: {}",
                jids.join(", ")
            )
        }
        ServiceError::Refused(Refusal::LastOwner) => "ConflictException: null".to_owned(),
        ServiceError::Refused(Refusal::RoomForbidden(_)) => "NotAllowedException: null".to_owned(),
        ServiceError::Refused(Refusal::NotAnEntity(entry))
        | ServiceError::Invalid(Invalid::Jid(entry)) => {
            format!("IllegalArgumentException: Unable to parse value as jid: {entry}")
        }
        ServiceError::Invalid(invalid) => format!("IllegalArgumentException: {invalid}"),
        other => other.to_string(),
    }
}

fn bulk(call: Call) -> Call {
    Call {
        params: vec!["bulk".to_owned()],
        ..call
    }
}

/// `GET /chatrooms/bulk`
pub(crate) async fn get(call: Call) -> Result<Response> {
    super::get(bulk(call)).await
}

/// `PUT /chatrooms/bulk`
pub(crate) async fn update(call: Call) -> Result<Response> {
    super::update(bulk(call)).await
}

/// `DELETE /chatrooms/bulk`
pub(crate) async fn delete(call: Call) -> Result<Response> {
    super::delete(bulk(call)).await
}
