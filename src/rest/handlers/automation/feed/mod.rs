//! The change feed and the message feed, each as a long poll or as server-sent events.

mod stream;
mod types;

use std::marker::PhantomData;
use std::time::Duration;

use bytes::Bytes;
use futures_util::stream::LocalBoxStream;
use hearth_base::position::Position;
use hearth_service::feed::{Batch, FeedEvent, FollowError, RequestedMessages, Topic};
use schemars::JsonSchema;
use tokio::time::{Instant, sleep_until};
pub(crate) use types::kinds;
use types::requested_kinds;

use crate::bodies::JsonType;
use crate::bodies::changes::{ChangeBatch, ChangesLostError, StreamData};
use crate::bodies::chat::{MessageBatch, MessageStreamData};
use crate::handlers::prelude::*;

/// The size at which a response takes no further event.
const RESPONSE_BYTES: usize = 4 << 20;
/// How often a long poll extends its request deadline.
const DEADLINE_EXTENSION_INTERVAL: Duration = Duration::from_secs(1);
/// The maximum number of feed entries scanned for one response. The next request continues from
/// there.
const EXAMINED_MAX: usize = 10_000;

#[derive(Parameters)]
struct ChangeFilter {
    /// Only events after this position; the default is the current position.
    after: String,
    /// Only these kinds of items, such as users,groups.
    types: String,
}

#[derive(Parameters)]
struct MessageFilter {
    /// Only messages after this position; the default is the current position.
    after: String,
    /// Only messages to these users, separated by commas.
    to: Vec<String>,
    /// Only messages in these rooms, separated by commas.
    room: Vec<String>,
    /// Only messages with a recipient who is offline, or absent from the room.
    offline: bool,
    /// Also report edits, reactions, retractions and payloads.
    updates: bool,
}

/// A stream ignores these parameters, even if they are invalid.
#[derive(Parameters)]
struct LongPoll {
    /// The maximum number of events, up to 1000; the default is 100.
    limit: Number<1, 1000, 100>,
    /// How many seconds to wait for an event, up to 25.
    wait: Number<0, 25, 0>,
}

/// The batch `B` of a long poll, or server-sent events with the data `D`.
enum Feed<B, D> {
    Batch(B),
    Lost(ChangesLostError),
    Stream(LocalBoxStream<'static, Bytes>, PhantomData<D>),
}

impl<B: Reply, D: JsonSchema> Reply for Feed<B, D> {
    const BODY: ResponseKind = match (B::BODY, JsonType::of::<D>()) {
        (ResponseKind::Json(batch), data) => ResponseKind::Feed { batch, data },
        (other, _) => other,
    };

    fn into_response(self) -> Result<Response> {
        match self {
            Self::Batch(batch) => batch.into_response(),
            Self::Lost(error) => Ok(Response::json(Gone.status(), &error)),
            Self::Stream(events, _) => Ok(Response::EventStream(events)),
        }
    }
}

/// Read the change feed.
///
/// Returns `events` in order, and the cursor `next`. Pass it as `after` in the next request, on any node. To mirror a
/// list, read it and start from the position in its `Hearth-Position` header.
///
/// Events are CloudEvents. `type` is one of `users`, `groups`, `rosters`, `vcards`, `rooms`, `sessions`, `properties`,
/// `keys`, `nodes`, `pubsub` or `services` (chat services), followed by `.created`, `.updated` or `.deleted`. `subject`
/// is the same word, a slash and the item's name. Renaming a user or group produces a `deleted` event with the new name
/// in `to`, and a `created` event with the old name in `from`. `by` is the actor and `audit` the audit log entry.
/// Callers who cannot read the audit log get these two fields only for their own changes.
///
/// A change to a shared group or to a member's full name produces `rosters.updated` for each roster that it may affect.
/// If there are more than 256, or the group is shared with everybody, it produces a single `rosters.invalidated` with
/// the subject `rosters` instead: read all rosters that you mirror again. Also read a user's roster after
/// `users.created`.
///
/// API keys and delegated administrators receive only events about what they can read. Presence, messages and published
/// items produce no events.
///
/// With `Accept: text/event-stream` the response is an endless stream of server-sent events. Each has an `id`, which a
/// browser sends as `Last-Event-ID` when it reconnects. The stream starts with an event named `position`, and sends one
/// named `heartbeat` after 15 seconds of silence. Both have the current position as their `id` and as `position` in
/// their data. A stream ends when its node stops or loses its quorum, or when the caller's permissions change;
/// reconnect in that case. If events have expired, the stream sends `changes.lost` and continues from the current
/// position.
///
/// # Errors
/// - `Forbidden`: the caller cannot read one of the `types`.
/// - `Gone`, `These changes are no longer kept`: the position is older than the retention period (seven days by
///   default), or a backup has been restored. Read the mirrored data again, then continue from the position in `now`.
#[endpoint(GET "/hearth/v1/changes", CHANGES)]
async fn read(
    call: &Call,
    Query(query): Query<ChangeFilter>,
    poll: Result<Query<LongPoll>>,
) -> Result<Feed<Json<ChangeBatch>, StreamData>> {
    let topic = Topic::Changes(requested_kinds(call, &query.types)?);
    let batch = |events, next| Json(ChangeBatch { events, next });
    follow(call, topic, cursor(call, &query.after), poll, batch).await
}

/// Read the message feed.
///
/// Returns `events` in order, and the cursor `next`. Pass it as `after` in the next request, on any node. With `Accept:
/// text/event-stream`, the response is a stream of server-sent events.
///
/// The feed contains the archived messages, without receipts, markers and imported messages. A message is selected if
/// it matches `to` or `room`. With `offline=true`, `to` also selects the messages of rooms from which these users are
/// absent.
///
/// With `updates=true`, `messages.updated` reports edits and reactions, and `messages.deleted` reports retractions.
/// Both have the current state of the message.
///
/// Reading the feed does not empty the recipient's offline queue. Give an account that never logs in, such as a bot's,
/// the user property `hearth.offlineQueue` with the value `false`.
///
/// # Errors
/// - `IllegalArgument`: a parameter is unknown or invalid, or the room does not log its messages.
/// - `UserNotFound`
/// - `RoomNotFound`
/// - `NotAllowed`: the account of the API key is locked out.
/// - `Gone`: the messages after this position have expired, or the position is not from this feed. Continue from `now`.
#[endpoint(GET "/hearth/v1/messages", CHAT_ARCHIVE)]
async fn read_messages(
    call: &Call,
    Query(query): Query<MessageFilter>,
    poll: Result<Query<LongPoll>>,
) -> Result<Feed<EncodedJson<MessageBatch>, MessageStreamData>> {
    let (state, feed) = (call.state().await?, &call.service.feed);
    let requested = RequestedMessages {
        to: query.to,
        room: query.room,
        offline: query.offline,
        updates: query.updates,
    };
    let after = cursor(call, &query.after);
    let filter = feed.message_filter(&state, &call.caller, &requested, !after.is_empty())?;
    drop(state);
    feed.audit_reader(&call.caller, &filter).await?;
    let batch = |events, next| EncodedJson::exact(&MessageBatch { events, next });
    follow(call, Topic::Messages(filter), after, poll, batch).await
}

/// `Last-Event-ID`, or else `after`: a reconnecting browser sends both, and `after` is stale.
fn cursor<'a>(call: &'a Call, after: &'a str) -> &'a str {
    let live = call.event_stream.as_ref();
    let last = live.and_then(|live| live.last_event.as_deref());
    last.filter(|last| !last.is_empty()).unwrap_or(after)
}

async fn follow<B, D>(
    call: &Call,
    topic: Topic,
    after: &str,
    poll: Result<Query<LongPoll>>,
    batch: impl FnOnce(Vec<FeedEvent>, String) -> B,
) -> Result<Feed<B, D>> {
    if call.event_stream.is_some() {
        call.warn_of_unused(&["limit", "wait"], "on an event stream");
        let events = stream::open(call, topic, after).await?;
        return Ok(Feed::Stream(events, PhantomData));
    }
    match collect(call, &topic, poll?.0, position(after)?).await {
        Ok((events, next)) => Ok(Feed::Batch(batch(events, next.to_string()))),
        Err(FollowError::PositionExpired(lost)) => {
            Ok(Feed::Lost(ChangesLostError::new(&lost, after)))
        }
        Err(FollowError::Service(error)) => Err(error.into()),
    }
}

/// Waits for events. Also returns the position at which the client continues.
async fn collect(
    call: &Call,
    topic: &Topic,
    poll: LongPoll,
    after: Option<Position>,
) -> std::result::Result<(Vec<FeedEvent>, Position), FollowError> {
    let service = &call.service;
    let until = Instant::now() + Duration::from_secs(poll.wait.0 as u64);
    let mut reader = service.feed.subscribe(topic, after).await?;
    let (mut batch, mut examined) = (Batch::new(poll.limit.0, RESPONSE_BYTES), 0);
    while examined < EXAMINED_MAX && !batch.is_full() {
        call.deadline.extend();
        let found = reader.fill(&mut batch, &call.caller).await?;
        examined += found;
        if found > 0 {
            continue;
        }
        let now = Instant::now();
        if !batch.events.is_empty() || now >= until {
            break;
        }
        tokio::select! {
            () = reader.changed() => {}
            () = sleep_until(until.min(now + DEADLINE_EXTENSION_INTERVAL)) => {}
            () = service.feed.stopped() => break,
            () = service.lease().lost() => break,
        }
        if !service.auth.may_read_now(&call.caller) {
            break; // the pipeline authenticates the caller again
        }
    }
    Ok((batch.events, reader.position()))
}

/// Parses a feed position from a client. An empty string means none.
pub(crate) fn position(text: &str) -> Result<Option<Position>> {
    if text.is_empty() {
        return Ok(None);
    }
    let bad = |_| IllegalArgument.with("This is not a valid change feed cursor", text);
    text.parse().map(Some).map_err(bad)
}
