//! Broadcast messages, and the count of a user's unread messages.

use hearth_base::jid::BareJid;
use hearth_service::Invalid;

use crate::entities::{Message, UnreadMessages};
use crate::handlers::messaging::rooms::lookup::JidOrName;
use crate::handlers::prelude::*;

/// Broadcast a message to all connected users.
///
/// Broadcasts to all connected users on all nodes. The message is not stored for offline users.
///
/// # Errors
/// - `IllegalArgument`, `Message content/body is null or empty`
/// - `IllegalArgument`: the body names a recipient in `to`, `jid`, `username`, `group` or `room`. Nothing is sent.
#[endpoint(POST "/plugins/restapi/v1/messages/users", BROADCAST)]
async fn broadcast(call: &Call, Body(message): Body<Message>) -> Result<Created> {
    let body = message.and_then(|message| message.body).unwrap_or_default();
    let sent = call.service.messages.broadcast(&call.caller, &body).await;
    sent.reword(|error| {
        let is_missing = matches!(error, ServiceError::Invalid(Invalid::Missing(_)));
        is_missing.then(|| IllegalArgument.with("Message content/body is null or empty", ""))
    })?;
    Ok(Created(Done))
}

/// Count a user's unread offline messages.
///
/// Counts the messages with a body that have arrived since the user went offline. The count is 0 while the user is
/// online, before their first login, and for unknown users and other domains.
///
/// # Errors
/// - `IllegalArgument`, `Illegal JID`
#[endpoint(GET "/plugins/restapi/v1/archive/messages/unread/{jid}", UNREAD_MESSAGES)]
async fn unread(call: &Call, Path(text): Path<JidOrName>) -> Result<Encoded<UnreadMessages>> {
    let jid = BareJid::parse(&text).map_err(|_| IllegalArgument.with("Illegal JID", &*text))?;
    let state = call.state().await?;
    let unread = jid
        .local_user(call.service.domain())
        .filter(|name| state.sessions.of(name).next().is_none())
        .and_then(|name| state.messages.unread(&name));
    Ok(call.encode(&UnreadMessages {
        jid: Some(text.0),
        count: i32::try_from(unread.unwrap_or_default()).unwrap_or(i32::MAX),
    }))
}
