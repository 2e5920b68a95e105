//! Invitations to a chat room.

use super::rooms::{common_error, named_room};
use crate::entities::{Invitation, Invitations};
use crate::request::error::{ApiError, Result, map};
use crate::request::{Call, DONE, Response};

/// `POST /chatrooms/{roomName}/invite/{jid}`
pub(crate) async fn one(call: Call) -> Result<Response> {
    let invitation: Invitation = call.read()?.ok_or_else(|| missing_body(&call))?;
    let jids = vec![call.param(1).to_owned()];
    send(&call, jids, invitation.reason).await
}

/// `POST /chatrooms/{roomName}/invite`
pub(crate) async fn many(call: Call) -> Result<Response> {
    let invitations: Invitations = call.read()?.ok_or_else(|| missing_body(&call))?;
    let jids = invitations.jids_to_invite.unwrap_or_default();
    send(&call, jids, invitations.reason).await
}

fn missing_body(call: &Call) -> ApiError {
    ApiError::illegal("Could not invite user", named_room(call).display_name())
}

async fn send(call: &Call, jids: Vec<String>, reason: Option<String>) -> Result<Response> {
    let room = named_room(call);
    let sent = call
        .service
        .rooms
        .invite(&call.caller, &room, &jids, reason);
    sent.await.map_err(|error| {
        map(error, |error| {
            common_error(call, error, room.display_name())
        })
    })?;
    Ok(DONE)
}
