//! Sends messages and moderates rooms.

use actix_web::http::StatusCode;
use hearth_base::jid::Resource;
use hearth_service::ServiceError;
use hearth_service::messages::retraction::{Moderation, RetractionError};
use hearth_service::messages::{Destination, OutgoingMessage};
use hearth_state::Refusal;
use hearth_state::rooms::Role;

use super::rooms::{common_error, named_room, room};
use super::users::unknown_user;
use crate::bodies::chat::{MessageRequest, OccupantRole, Rejection, RoleChange, SentMessage};
use crate::request::error::{ApiError, Result, map};
use crate::request::{Call, DONE, Response};

/// `POST /hearth/v1/messages`
pub(crate) async fn send(call: Call) -> Result<Response> {
    let body: MessageRequest = call.read_json()?;
    let to = match (&body.to, &body.group) {
        (Some(to), None) => Destination::Address(to),
        (None, Some(group)) => Destination::Group(group),
        _ => return Err(ApiError::illegal("A message has either to or group", "")),
    };
    let message = OutgoingMessage {
        to,
        from: body.from.as_deref(),
        nick: body.nick.as_deref(),
        body: &body.body,
    };
    let service = &call.service;
    let posted = service.messages.post(&call.caller, message).await;
    let posted = posted.map_err(chat_error)?;
    let rejections = posted.rejections.iter().map(|(user, refusal)| Rejection {
        username: user.to_string(),
        reason: refusal.to_string(),
    });
    let response = SentMessage {
        id: service.archive.ids(&service.local()).of(posted.id),
        accepted: posted.accepted,
        offline: posted.offline,
        rejected: posted.rejected,
        rejections: rejections.collect(),
    };
    Ok(Response::json_in_field_order(
        StatusCode::CREATED,
        &response,
    ))
}

/// `DELETE /hearth/v1/rooms/{roomName}/messages/{message}`
pub(crate) async fn remove_message(call: Call) -> Result<Response> {
    let (address, _) = room(&call, &*call.state().await?)?;
    let (id, reason) = (call.param(1), call.query.get("reason").map(str::to_owned));
    let moderation = Moderation::new(address, id.to_owned(), reason).map_err(ServiceError::from)?;
    match call
        .service
        .messages
        .remove_message(&call.caller, moderation)
        .await
    {
        Ok(()) => Ok(DONE),
        Err(RetractionError::Service(error)) => Err(chat_error(error)),
        Err(_) => {
            let message = "The room has no message with this id";
            Err(ApiError::not_found("MessageNotFoundException", message, id))
        }
    }
}

/// `PUT /hearth/v1/rooms/{roomName}/occupants/{nick}`
pub(crate) async fn set_role(call: Call) -> Result<Response> {
    let RoleChange { role, reason } = call.read_json()?;
    let role = match role {
        OccupantRole::Moderator => Role::Moderator,
        OccupantRole::Participant => Role::Participant,
        OccupantRole::Visitor => Role::Visitor,
    };
    change_role(&call, Some(role), reason.as_deref()).await
}

/// `DELETE /hearth/v1/rooms/{roomName}/occupants/{nick}`
pub(crate) async fn kick(call: Call) -> Result<Response> {
    change_role(&call, None, call.query.get("reason")).await
}

async fn change_role(call: &Call, role: Option<Role>, reason: Option<&str>) -> Result<Response> {
    let absent = || {
        let message = "The room has no occupant with this nickname";
        ApiError::not_found("OccupantNotFoundException", message, call.param(1))
    };
    let nicks = vec![Resource::parse(call.param(1)).map_err(|_| absent())?];
    let (room, rooms) = (named_room(call), &call.service.rooms);
    let changed = rooms.set_roles(&call.caller, &room, nicks, role, reason.map(Into::into));
    changed.await.map_err(|error| {
        map(error, |error| match error {
            ServiceError::Refused(Refusal::NotAnOccupant) => Some(absent()),
            ServiceError::Refused(Refusal::NotAllowed) => {
                let message =
                    "Owners and admins are always moderators; change the affiliation first";
                Some(ApiError::conflict(
                    "NotAllowedException",
                    message,
                    call.param(1),
                ))
            }
            error => common_error(call, error, call.param(0)),
        })
    })?;
    Ok(DONE)
}

/// Maps the errors about things that a chat request names but that do not exist.
pub(crate) fn chat_error(error: ServiceError) -> ApiError {
    map(error, |error| {
        let ServiceError::Refused(refusal) = error else {
            return None;
        };
        let (exception, message, name) = match refusal {
            Refusal::UserNotFound(jid) if jid.contains('@') => (
                "UserNotFoundException",
                "Could not get user: the JID must belong to an account on this server",
                jid,
            ),
            Refusal::UserNotFound(name) => return Some(unknown_user(name)),
            Refusal::GroupNotFound(name) => {
                ("GroupNotFoundException", "Could not find group", name)
            }
            Refusal::RoomNotFound(name) => ("RoomNotFoundException", "Could not find room", name),
            Refusal::LoginTokenNotFound(id) => (
                "LoginTokenNotFoundException",
                "The user has no such login token",
                &id.to_string(),
            ),
            _ => return None,
        };
        Some(ApiError::not_found(exception, message, name))
    })
}
