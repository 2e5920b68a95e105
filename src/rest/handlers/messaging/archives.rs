//! Reads the message archives of users and rooms, and lists a user's conversations.

use chrono::DateTime;
use hearth_base::clock::Timestamp;
use hearth_service::archive::{
    self, ChatMessage, ConversationPage, Owner, PAGE_MAX, Selection, TextFilter,
};

use crate::bodies::chat::ArchivedMessages;
use crate::handlers::messaging::rooms::lookup::RoomPath;
use crate::handlers::prelude::*;

text_segment! {
    /// The `id` of a message
    pub(super) MessageId = "message"
}

#[derive(Parameters)]
struct Contact {
    /// Only messages exchanged with this user or JID.
    with: String,
}

#[derive(Parameters)]
struct Author {
    /// Only messages from this user or JID.
    with: String,
}

#[derive(Parameters)]
struct Filter {
    /// Only messages from this time on (RFC 3339).
    start: Time,
    /// Only messages up to this time (RFC 3339).
    end: Time,
    /// Only messages whose body contains all of these words, ignoring case.
    text: String,
    /// Return each message in its current state, and include those that have only a payload.
    updates: bool,
    /// Which messages come first; the default is `oldest`.
    order: Order,
}

#[derive(Parameters)]
struct Page {
    /// The maximum number of items, up to 100; the default is 50.
    limit: Number<1, PAGE_MAX, 50>,
    /// The `next` of the previous page.
    after: String,
}

struct Time(Option<Timestamp>);

impl QueryValue for Time {
    const TYPE: ValueType = ValueType::Text;

    fn read(query: &QueryString, name: &str) -> Result<Self> {
        let text = query.get(name).unwrap_or_default();
        match DateTime::parse_from_rfc3339(text) {
            Ok(time) => Ok(Self(Some(Timestamp(time.timestamp_millis())))),
            Err(_) if text.is_empty() => Ok(Self(None)),
            Err(_) => Err(IllegalArgument.with(
                format!("{name} must be a time with a zone, such as 2026-03-01T09:00:00Z"),
                text,
            )),
        }
    }
}

enum Order {
    Oldest,
    Newest,
}

impl QueryValue for Order {
    const TYPE: ValueType = ValueType::OneOf(&["oldest", "newest"]);

    fn read(query: &QueryString, name: &str) -> Result<Self> {
        match query.get(name).unwrap_or_default() {
            "" | "oldest" => Ok(Self::Oldest),
            "newest" => Ok(Self::Newest),
            other => Err(IllegalArgument.with(format!("{name} must be oldest or newest"), other)),
        }
    }
}

/// Read the archive of a user.
///
/// Returns the messages that the user has sent and received, without receipts and markers. A search reads up to 100,000
/// messages per request, so follow `next` until it is null, even after an empty page.
///
/// # Errors
/// - `IllegalArgument`: a parameter is unknown or invalid, or `after` is not in this archive.
/// - `UserNotFound`
/// - `NotAllowed`: the account of the API key is locked out.
#[endpoint(GET "/hearth/v1/users/{username}/messages", CHAT_ARCHIVE)]
async fn of_user(
    call: &Call,
    Path(user): Path<LocalUser>,
    Query(Contact { with }): Query<Contact>,
    Query(filter): Query<Filter>,
    Query(page): Query<Page>,
) -> Result<EncodedJson<ArchivedMessages>> {
    messages(call, user_archive(call, user).await?, &with, filter, page).await
}

/// Read the archive of a room.
///
/// Like the archive of a user. It has the messages that were sent while the room's `logEnabled` was set.
///
/// # Errors
/// - `IllegalArgument`: a parameter is unknown or invalid, or `after` is not in this archive.
/// - `ServiceNotFound`
/// - `RoomNotFound`
/// - `NotAllowed`: the account of the API key is locked out.
#[endpoint(GET "/hearth/v1/rooms/{roomName}/messages", CHAT_ARCHIVE)]
async fn of_room(
    call: &Call,
    room: RoomPath,
    Query(Author { with }): Query<Author>,
    Query(filter): Query<Filter>,
    Query(page): Query<Page>,
) -> Result<EncodedJson<ArchivedMessages>> {
    messages(call, room_archive(call, room).await?, &with, filter, page).await
}

async fn messages(
    call: &Call,
    owner: Owner,
    with: &str,
    filter: Filter,
    page: Page,
) -> Result<EncodedJson<ArchivedMessages>> {
    let archive = &call.service.archive;
    let with = non_empty(with).map(|with| archive.contact(with));
    let query = archive::Query {
        with: with.transpose().map_err(ServiceError::from)?,
        start: filter.start.0,
        end: filter.end.0,
        text: TextFilter::parse(&filter.text).map_err(ServiceError::from)?,
        from_end: matches!(filter.order, Order::Newest),
        limit: page.limit.0,
        selection: match filter.updates {
            true => Selection::Messages,
            false => Selection::Written,
        },
        ..archive::Query::default()
    };
    let found = archive.read_messages(&call.caller, owner, query, non_empty(&page.after));
    let (messages, next) = found.await.map(|found| (found.messages, found.next))?;
    Ok(EncodedJson::exact(&ArchivedMessages { messages, next }))
}

/// Read a message of a user.
///
/// Returns the message with its latest text and its reactions. The id of a correction stands for the original.
///
/// # Errors
/// - `UserNotFound`
/// - `MessageNotFound`
/// - `NotAllowed`: the account of the API key is locked out.
#[endpoint(GET "/hearth/v1/users/{username}/messages/{message}", CHAT_ARCHIVE)]
async fn message_of_user(
    call: &Call,
    Path(user): Path<LocalUser>,
    Path(id): Path<MessageId>,
) -> Result<EncodedJson<ChatMessage>> {
    message(call, user_archive(call, user).await?, &id).await
}

/// Read a message of a room.
///
/// Returns the message with its latest text and its reactions. The id of a correction stands for the original.
///
/// # Errors
/// - `ServiceNotFound`
/// - `RoomNotFound`
/// - `MessageNotFound`
/// - `NotAllowed`: the account of the API key is locked out.
#[endpoint(GET "/hearth/v1/rooms/{roomName}/messages/{message}", CHAT_ARCHIVE)]
async fn message_of_room(
    call: &Call,
    room: RoomPath,
    Path(id): Path<MessageId>,
) -> Result<EncodedJson<ChatMessage>> {
    message(call, room_archive(call, room).await?, &id).await
}

async fn message(call: &Call, owner: Owner, id: &str) -> Result<EncodedJson<ChatMessage>> {
    let archive = &call.service.archive;
    let found = archive.read_message(&call.caller, owner, id.to_owned());
    let message = found.await?.ok_or_else(|| MessageNotFound.about(id))?;
    Ok(EncodedJson::exact(&message))
}

/// List the conversations of a user.
///
/// Returns the user's chats, and the logged rooms that the user is in or is affiliated with. A message is unread if it
/// is newer than the user's own last message and last read marker (XEP-0333, XEP-0490). Imported history counts as
/// read.
///
/// # Errors
/// - `UserNotFound`
/// - `NotAllowed`: the user has more than 200,000 chats.
#[endpoint(GET "/hearth/v1/users/{username}/conversations", CHAT_ARCHIVE)]
async fn conversations(
    call: &Call,
    Path(user): Path<LocalUser>,
    Query(page): Query<Page>,
) -> Result<EncodedJson<ConversationPage>> {
    let (archive, after) = (&call.service.archive, non_empty(&page.after));
    let page = archive.conversations(&call.caller, user.name, after.map(Into::into), page.limit.0);
    Ok(EncodedJson::exact(&page.await?))
}

/// An API key for another account does not learn whether the user exists.
pub(super) async fn user_archive(call: &Call, user: LocalUser) -> Result<Owner> {
    if call.caller.account().is_none() && !call.state().await?.users.contains(&user.name) {
        return Err(user.not_found());
    }
    Ok(Owner::User(user.name))
}

pub(super) async fn room_archive(call: &Call, room: RoomPath) -> Result<Owner> {
    let state = call.state().await?;
    let (address, room) = room.find(&state)?;
    Ok(Owner::Room(address.jid(), room.since))
}

fn non_empty(text: &str) -> Option<&str> {
    (!text.is_empty()).then_some(text)
}
