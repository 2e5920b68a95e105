//! Sends, edits and removes messages, marks them as read, and moderates rooms.

use hearth_base::jid::Resource;
use hearth_service::archive::{Extras, Owner};
use hearth_service::messages::retraction::{Moderation, RetractionError};
use hearth_service::messages::{ChangeError, Destination, OutgoingMessage};
use hearth_state::rooms::Role;

use crate::bodies::chat::{
    MessageEdit, MessageRequest, OccupantRole, ReadMarker, Rejection, RoleChange, SentMessage,
};
use crate::handlers::messaging::archives::{MessageId, room_archive, user_archive};
use crate::handlers::messaging::rooms::lookup::RoomPath;
use crate::handlers::prelude::*;

text_segment! {
    /// The other party of the conversation
    Party = "with"
}

text_segment! {
    /// The nickname of an occupant
    Nick = "nick"
}

#[derive(Parameters)]
struct Reason {
    /// The reason, which the occupants see.
    reason: Option<String>,
}

/// Send a message.
///
/// The message is stored on a quorum before the response, and is then delivered like a client's: to the archive, to the
/// offline queue, and as carbon copies. With an `Idempotency-Key` it is delivered once, however often you retry.
///
/// A message to a group succeeds if at least one member accepts it. In a room, `from` must be a user who could speak
/// there, but need not be an occupant. Only administrators can send in the name of an administrator. A private message
/// to an occupant needs a sender who is in the room.
///
/// ```json
/// {"to": "mira", "body": "Your order has shipped."}
/// ```
///
/// # Errors
/// - `IllegalArgument`: the body is blank, a field is too long or has a control character, `replyTo` is not in the
///   conversation or was exchanged with another occupant, or there is not exactly one of `to` and `group`.
/// - `UserNotFound`: the recipient or the sender does not exist, or the recipient's server is not allowed.
/// - `GroupNotFound`
/// - `RoomNotFound`
/// - `NotAllowed`: one party has blocked the other, a communication rule denies the contact, the offline queue is full,
///   the sender is locked out, over quota or has no voice in the room, the nickname is taken, or the group has no
///   member besides the sender.
#[endpoint(POST "/hearth/v1/messages", CHAT)]
async fn send(
    call: &Call,
    Json(body): Json<MessageRequest>,
) -> Result<Created<EncodedJson<SentMessage>>> {
    let to = match (&body.to, &body.group) {
        (Some(to), None) => Destination::Address(to),
        (None, Some(group)) => Destination::Group(group),
        _ => return Err(IllegalArgument.with("A message must have either to or group", "")),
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
    let posted = service.messages.post(&call.caller, message).await?;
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
    Ok(Created(EncodedJson::in_field_order(&response)))
}

/// Edit a message of a user.
///
/// Sends a correction (XEP-0308) with the new text, and with the message's type, attachments and other payloads. The
/// message must be from this user, or from the server. A message to a group is corrected for all members.
///
/// ```json
/// {"body": "Your order ships tomorrow."}
/// ```
///
/// # Errors
/// - `UserNotFound`: the user or the recipient does not exist.
/// - `MessageNotFound`
/// - `NotAllowed`: somebody else wrote the message, it is retracted or encrypted, a communication rule denies the
///   contact, a recipient does not accept the correction, or the message is archived and archiving is now off.
#[endpoint(PATCH "/hearth/v1/users/{username}/messages/{message}", CHAT, no_dry_run, no_version)]
async fn edit_in_chat(
    call: &Call,
    Path(user): Path<LocalUser>,
    Path(id): Path<MessageId>,
    Json(MessageEdit { body }): Json<MessageEdit>,
) -> Result<Done> {
    edit(call, user_archive(call, user).await?, &id, body).await
}

/// Edit a message of a room.
///
/// Sends a correction (XEP-0308) in the author's name and under the message's nickname.
///
/// ```json
/// {"body": "The meeting is at ten."}
/// ```
///
/// # Errors
/// - `ServiceNotFound`
/// - `RoomNotFound`
/// - `MessageNotFound`
/// - `NotAllowed`: the author has no account here, has no voice or has lost the nickname, or the message is retracted
///   or encrypted, or the room no longer logs messages.
#[endpoint(PATCH "/hearth/v1/rooms/{roomName}/messages/{message}", CHAT, no_dry_run, no_version)]
async fn edit_in_room(
    call: &Call,
    room: RoomPath,
    Path(id): Path<MessageId>,
    Json(MessageEdit { body }): Json<MessageEdit>,
) -> Result<Done> {
    edit(call, room_archive(call, room).await?, &id, body).await
}

async fn edit(call: &Call, owner: Owner, id: &str, body: String) -> Result<Done> {
    let (messages, on_progress) = (&call.service.messages, || call.deadline.extend());
    let edited = messages.edit(&call.caller, owner, id.to_owned(), body, on_progress);
    edited.await.map_err(|error| change_error(error, id))?;
    Ok(Done)
}

/// Retract a message of a user.
///
/// Replaces the message and its corrections with tombstones in both archives, and tells the recipient (XEP-0424). A
/// file that the message links to is not deleted. A message to a group is retracted for all members. Retracting a
/// message again changes nothing.
///
/// # Errors
/// - `UserNotFound`
/// - `MessageNotFound`
/// - `NotAllowed`: somebody else wrote the message, or the user is locked out.
#[endpoint(DELETE "/hearth/v1/users/{username}/messages/{message}", CHAT, no_dry_run)]
async fn retract_in_chat(
    call: &Call,
    Path(user): Path<LocalUser>,
    Path(id): Path<MessageId>,
) -> Result<Done> {
    retract(call, user_archive(call, user).await?, &id).await
}

async fn retract(call: &Call, owner: Owner, id: &str) -> Result<Done> {
    let (messages, on_progress) = (&call.service.messages, || call.deadline.extend());
    let retracted = messages.retract_as_author(&call.caller, owner, id.to_owned(), on_progress);
    retracted.await.map_err(|error| change_error(error, id))?;
    Ok(Done)
}

/// Mark a conversation as read.
///
/// `with` is a username, or the `with` of a conversation. The user's clients learn of it, and the contact does not. A
/// room's JID also marks the private messages from its occupants, and an occupant's JID marks only that occupant's.
///
/// # Errors
/// - `IllegalArgument`: `upTo` is not in this conversation.
/// - `UserNotFound`
/// - `ConversationNotFound`
/// - `NotAllowed`: the user is locked out or over quota.
#[endpoint(PUT "/hearth/v1/users/{username}/conversations/{with}/read", CHAT, no_dry_run, no_version)]
async fn mark_read(
    call: &Call,
    OptionalJson(marker): OptionalJson<ReadMarker>,
    Path(user): Path<LocalUser>,
    Path(Party(with)): Path<Party>,
) -> Result<Done> {
    let (messages, up_to) = (&call.service.messages, marker.unwrap_or_default().up_to);
    let marked = messages.mark_read(&call.caller, user.name, &with, up_to);
    marked.await.map_err(|error| match error {
        ChangeError::NotFound => ConversationNotFound.about(&with),
        error => change_error(error, &with),
    })?;
    Ok(Done)
}

/// Clear the archive of a room.
///
/// Erases the messages of the room's archive and history. Clients keep their copies, and the feed has no event for it.
/// After a 503, repeat the request to erase the rest. Messages that `conversation.recordAll` has recorded stay in the
/// compliance search.
///
/// # Errors
/// - `ServiceNotFound`
/// - `RoomNotFound`
/// - `MessageNotFound`: the path ends with a slash.
#[endpoint(DELETE "/hearth/v1/rooms/{roomName}/messages", CHAT, no_dry_run)]
async fn clear_room(call: &Call, room: RoomPath) -> Result<Done> {
    // The caller meant to remove one message, but its id was empty.
    if call.path.ends_with('/') {
        return Err(MessageNotFound.about(""));
    }
    let (address, _) = room.find(&*call.state().await?)?;
    let archive = &call.service.archive;
    let cleared = archive.clear_room(&call.caller, address, || call.deadline.extend());
    cleared.await?;
    Ok(Done)
}

/// Remove a message from a room.
///
/// Replaces the message and its corrections with tombstones, and tells the occupants (XEP-0425). A file that the
/// message links to is not deleted. Removing a message again changes nothing. An API key for one account retracts that
/// account's own messages instead (XEP-0424).
///
/// # Errors
/// - `ServiceNotFound`
/// - `RoomNotFound`
/// - `MessageNotFound`
/// - `NotAllowed`: the key's account has not written the message, or has no voice.
#[endpoint(DELETE "/hearth/v1/rooms/{roomName}/messages/{message}", CHAT)]
async fn remove_message(
    call: &Call,
    room: RoomPath,
    Path(MessageId(id)): Path<MessageId>,
    Query(Reason { reason }): Query<Reason>,
) -> Result<Done> {
    if call.caller.account().is_some() {
        return retract(call, room_archive(call, room).await?, &id).await;
    }
    let (address, _) = room.find(&*call.state().await?)?;
    let moderation = Moderation::new(address, id.clone(), reason).map_err(ServiceError::from)?;
    let messages = &call.service.messages;
    match messages.remove_message(&call.caller, moderation).await {
        Ok(()) => Ok(Done),
        Err(RetractionError::Service(error)) => Err(error.into()),
        Err(_) => Err(MessageNotFound.about(id)),
    }
}

/// Change the role of an occupant.
///
/// The role lasts until the occupant leaves.
///
/// ```json
/// {"role": "visitor", "reason": "Please wait for the questions."}
/// ```
///
/// # Errors
/// - `ServiceNotFound`
/// - `RoomNotFound`
/// - `OccupantNotFound`
/// - `NotAllowed`: the occupant is an owner or an admin, and so always a moderator.
#[endpoint(PUT "/hearth/v1/rooms/{roomName}/occupants/{nick}", CHAT, no_version)]
async fn set_role(
    call: &Call,
    room: RoomPath,
    Path(nick): Path<Nick>,
    Json(RoleChange { role, reason }): Json<RoleChange>,
) -> Result<Done> {
    let role = match role {
        OccupantRole::Moderator => Role::Moderator,
        OccupantRole::Participant => Role::Participant,
        OccupantRole::Visitor => Role::Visitor,
    };
    change_role(call, &room, &nick, Some(role), reason).await
}

/// Kick an occupant.
///
/// The user can join again. To prevent that, make them an outcast.
///
/// # Errors
/// - `ServiceNotFound`
/// - `RoomNotFound`
/// - `OccupantNotFound`
#[endpoint(DELETE "/hearth/v1/rooms/{roomName}/occupants/{nick}", CHAT)]
async fn kick(
    call: &Call,
    room: RoomPath,
    Path(nick): Path<Nick>,
    Query(Reason { reason }): Query<Reason>,
) -> Result<Done> {
    change_role(call, &room, &nick, None, reason).await
}

async fn change_role(
    call: &Call,
    room: &RoomPath,
    nick: &str,
    role: Option<Role>,
    reason: Option<String>,
) -> Result<Done> {
    let nicks = vec![Resource::parse(nick).map_err(|_| OccupantNotFound.about(nick))?];
    let (rooms, named) = (&call.service.rooms, room.named());
    let changed = rooms.set_roles(&call.caller, &named, nicks, role, reason.map(Into::into));
    changed.await.reword(|error| match error {
        ServiceError::Refused(Refusal::NotAnOccupant) => Some(OccupantNotFound.about(nick)),
        ServiceError::Refused(Refusal::NotAllowed) => {
            let message = "Owners and admins are always moderators; change the affiliation first";
            Some(NotAllowed.with(message, nick))
        }
        error => room.error(error, &room.name),
    })?;
    Ok(Done)
}

fn change_error(error: ChangeError, id: &str) -> ApiError {
    match error {
        ChangeError::NotFound => MessageNotFound.about(id),
        ChangeError::NotAllowed(reason) => NotAllowed.with(reason, id),
        ChangeError::Incomplete { .. } => NotAllowed.with(error.to_string(), id),
        ChangeError::Service(error) => error.into(),
    }
}
