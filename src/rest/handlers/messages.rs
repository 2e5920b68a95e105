//! Broadcast messages, and the count of a user's unread messages.

use hearth_base::jid::BareJid;
use hearth_service::{Invalid, ServiceError};

use crate::entities::{Message, UnreadMessages};
use crate::request::error::{ApiError, Result, map};
use crate::request::{CREATED, Call, Response};

/// `POST /messages/users`
pub(crate) async fn broadcast(call: Call) -> Result<Response> {
    let Message { body } = call.read()?.unwrap_or_default();
    let map_error = |error: &ServiceError| {
        let missing = matches!(error, ServiceError::Invalid(Invalid::Missing(_)));
        missing.then(|| ApiError::illegal("Message content/body is null or empty", ""))
    };
    call.service
        .messages
        .broadcast(&call.caller, &body.unwrap_or_default())
        .await
        .map_err(|error| map(error, map_error))?;
    Ok(CREATED)
}

/// `GET /archive/messages/unread/{jid}`
pub(crate) async fn unread(call: Call) -> Result<Response> {
    let raw_jid = call.param(0);
    let jid = BareJid::parse(raw_jid).map_err(|_| ApiError::illegal("Illegal JID", raw_jid))?;
    let state = call.state().await?;
    let name = jid.local_user(call.service.domain());
    let unread = name.and_then(|name| {
        state
            .messages
            .unread(&name)
            .filter(|_| state.sessions.of(&name).next().is_none())
    });
    Ok(call.entity(&UnreadMessages {
        jid: Some(raw_jid.to_owned()),
        count: i32::try_from(unread.unwrap_or_default()).unwrap_or(i32::MAX),
    }))
}
