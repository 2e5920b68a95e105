//! Invitations to a chat room.

use super::rooms::{common_error, named};
use crate::entities::{Invitation, Invitations};
use crate::request::error::{ApiError, Result, map};
use crate::request::{Answer, Call, DONE};

/// `POST /chatrooms/{roomName}/invite/{jid}`
pub async fn one(call: Call) -> Result<Answer> {
    let invitation: Invitation = call.read()?.ok_or_else(|| nothing(&call))?;
    let jids = vec![call.param(1).to_owned()];
    send(&call, jids, invitation.reason).await
}

/// `POST /chatrooms/{roomName}/invite`
pub async fn many(call: Call) -> Result<Answer> {
    let invitations: Invitations = call.read()?.ok_or_else(|| nothing(&call))?;
    let jids = invitations.jids_to_invite.unwrap_or_default();
    send(&call, jids, invitations.reason).await
}

fn nothing(call: &Call) -> ApiError {
    ApiError::illegal("Could not invite user", named(call).shown())
}

async fn send(call: &Call, jids: Vec<String>, reason: Option<String>) -> Result<Answer> {
    let room = named(call);
    let sent = call.service.invite(&call.caller, &room, &jids, reason);
    sent.await
        .map_err(|error| map(error, |error| common_error(call, error, room.shown())))?;
    Ok(DONE)
}
