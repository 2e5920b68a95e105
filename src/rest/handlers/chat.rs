//! Sends, edits and removes messages, marks them as read, and moderates rooms.

use actix_web::http::StatusCode;
use hearth_base::jid::Resource;
use hearth_service::ServiceError;
use hearth_service::archive::{Extras, Owner};
use hearth_service::messages::retraction::{Moderation, RetractionError};
use hearth_service::messages::{ChangeError, Destination, OutgoingMessage};
use hearth_state::Refusal;
use hearth_state::rooms::Role;

use super::archives::{room_archive, user_archive};
use super::rooms::{common_error, named_room, room};
use super::users::{local_user, unknown_user};
use crate::bodies::chat::{
    MessageEdit, MessageRequest, OccupantRole, ReadMarker, Rejection, RoleChange, SentMessage,
};
use crate::request::error::{ApiError, Result, map};
use crate::request::{Call, DONE, Response};

/// `POST /hearth/v1/messages`
pub(crate) async fn send(call: Call) -> Result<Response> {
    let body: MessageRequest = call.read_json()?;
    let to = match (&body.to, &body.group) {
        (Some(to), None) => Destination::Address(to),
        (None, Some(group)) => Destination::Group(group),
        _ => {
            return Err(ApiError::illegal(
                "A message must have either to or group",
                "",
            ));
        }
    };
    let message = OutgoingMessage {
        to,
        from: body.from.as_deref(),
        nick: body.nick.as_deref(),
        body: &body.body,
        reply_to: body.reply_to.as_deref(),
        extras: Extras {
            attachments: body.attachments,
            metadata: body.metadata,
            thread: body.thread,
        },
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

/// `PATCH /hearth/v1/users/{username}/messages/{message}`
pub(crate) async fn edit_in_chat(call: Call) -> Result<Response> {
    edit(&call, user_archive(&call).await?).await
}

/// `PATCH /hearth/v1/rooms/{roomName}/messages/{message}`
pub(crate) async fn edit_in_room(call: Call) -> Result<Response> {
    edit(&call, room_archive(&call).await?).await
}

async fn edit(call: &Call, owner: Owner) -> Result<Response> {
    let (MessageEdit { body }, id) = (call.read_json()?, call.param(1));
    let edited = call
        .service
        .messages
        .edit(&call.caller, owner, id.to_owned(), body, || {
            call.deadline.extend()
        });
    edited.await.map_err(|error| change_error(error, id))?;
    Ok(DONE)
}

/// `DELETE /hearth/v1/users/{username}/messages/{message}`
pub(crate) async fn retract_in_chat(call: Call) -> Result<Response> {
    retract(&call, user_archive(&call).await?).await
}

async fn retract(call: &Call, owner: Owner) -> Result<Response> {
    let id = call.param(1);
    let retracted =
        call.service
            .messages
            .retract_as_author(&call.caller, owner, id.to_owned(), || {
                call.deadline.extend()
            });
    retracted.await.map_err(|error| change_error(error, id))?;
    Ok(DONE)
}

/// `PUT /hearth/v1/users/{username}/conversations/{with}/read`
pub(crate) async fn mark_read(call: Call) -> Result<Response> {
    let ReadMarker { up_to } = match call.body.is_empty() {
        true => ReadMarker::default(),
        false => call.read_json()?,
    };
    let (user, with) = (local_user(&call, unknown_user)?, call.param(1));
    let marked = call
        .service
        .messages
        .mark_read(&call.caller, user, with, up_to);
    marked.await.map_err(|error| match error {
        ChangeError::NotFound => ApiError::not_found(
            "ConversationNotFoundException",
            "The user has no such conversation",
            with,
        ),
        error => change_error(error, with),
    })?;
    Ok(DONE)
}

/// `DELETE /hearth/v1/rooms/{roomName}/messages`
pub(crate) async fn clear_room(call: Call) -> Result<Response> {
    // An ignored filter would delete more than the caller meant.
    call.query.allow_only(&["servicename"])?;
    if call.path.ends_with('/') {
        return Err(unknown_message(""));
    }
    let (address, _) = room(&call, &*call.state().await?)?;
    let cleared = call
        .service
        .archive
        .clear_room(&call.caller, address, || call.deadline.extend());
    cleared.await.map_err(chat_error)?;
    Ok(DONE)
}

/// `DELETE /hearth/v1/rooms/{roomName}/messages/{message}`
pub(crate) async fn remove_message(call: Call) -> Result<Response> {
    if call.caller.account().is_some() {
        return retract(&call, room_archive(&call).await?).await;
    }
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
        Err(_) => Err(unknown_message(id)),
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

pub(super) fn unknown_message(id: &str) -> ApiError {
    ApiError::not_found(
        "MessageNotFoundException",
        "The archive has no message with this id",
        id,
    )
}

fn change_error(error: ChangeError, id: &str) -> ApiError {
    match error {
        ChangeError::NotFound => unknown_message(id),
        ChangeError::NotAllowed(reason) => ApiError::conflict("NotAllowedException", reason, id),
        ChangeError::Incomplete { .. } => {
            ApiError::conflict("NotAllowedException", error.to_string(), id)
        }
        ChangeError::Service(error) => chat_error(error),
    }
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
                "Could not get user: the JID must be that of an account, a guest, an occupant, \
                 a component or an allowed server",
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
