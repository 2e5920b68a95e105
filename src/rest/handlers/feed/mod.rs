//! The change feed and the message feed, each as a long poll or as server-sent events.

mod stream;
mod types;

use std::time::Duration;

use actix_web::http::StatusCode;
use hearth_base::position::Position;
use hearth_service::feed::{Batch, FeedEvent, FollowError, RequestedMessages, Subscription, Topic};
use tokio::time::{Instant, sleep_until};
pub(crate) use types::kinds;
use types::requested_kinds;

use super::chat::chat_error;
use crate::bodies::changes::{ChangeBatch, ChangesLostError};
use crate::bodies::chat::MessageBatch;
use crate::request::error::{ApiError, Result};
use crate::request::{Call, Response};

/// The default and the maximum number of events in a response.
const LIMIT: (usize, usize) = (100, 1000);
/// The size at which a response takes no further event.
const RESPONSE_BYTES: usize = 4 << 20;
/// The longest wait, in seconds.
const WAIT_MAX: usize = 25;
/// How often a long poll extends its request deadline.
const DEADLINE_EXTENSION_INTERVAL: Duration = Duration::from_secs(1);
/// The maximum number of feed entries scanned for one response. The next request continues from
/// there.
const EXAMINED_MAX: usize = 10_000;

/// `GET /hearth/v1/changes`
pub(crate) async fn read(call: Call) -> Result<Response> {
    let topic = Topic::Changes(requested_kinds(&call)?);
    follow(call, topic).await
}

/// `GET /hearth/v1/messages`
pub(crate) async fn read_messages(call: Call) -> Result<Response> {
    call.query
        .allow_only(&["after", "to", "room", "offline", "updates", "limit", "wait"])?;
    let (state, feed) = (call.state().await?, &call.service.feed);
    let requested = RequestedMessages {
        to: call.query.list("to"),
        room: call.query.list("room"),
        offline: call.query.boolean("offline")?,
        updates: call.query.boolean("updates")?,
    };
    let last_event = call
        .live
        .as_ref()
        .and_then(|live| live.last_event.as_deref());
    let resumes = [last_event, call.query.get("after")]
        .into_iter()
        .flatten()
        .any(|at| !at.is_empty());
    let filter = feed.message_filter(&state, &call.caller, &requested, resumes);
    let filter = filter.map_err(chat_error)?;
    drop(state);
    feed.audit_reader(&call.caller, &filter).await?;
    follow(call, Topic::Messages(filter)).await
}

async fn follow(call: Call, topic: Topic) -> Result<Response> {
    match &call.live {
        Some(_) => stream::open(call, topic).await,
        None => poll(call, topic).await,
    }
}

async fn poll(call: Call, topic: Topic) -> Result<Response> {
    let limit = call.query.number("limit", LIMIT.0, 1..=LIMIT.1)?;
    let wait = call.query.number("wait", 0, 0..=WAIT_MAX)?;
    let until = Instant::now() + Duration::from_secs(wait as u64);
    let after = call.query.get("after").unwrap_or_default().to_owned();
    let found = match call.service.feed.subscribe(&topic, position(&after)?).await {
        Ok(reader) => collect(&call, reader, limit, until).await,
        Err(error) => Err(error),
    };
    match found {
        Ok((events, next)) => {
            let next = next.to_string();
            Ok(match topic {
                Topic::Changes(_) => Response::json(StatusCode::OK, &ChangeBatch { events, next }),
                Topic::Messages(_) => {
                    Response::exact_json(StatusCode::OK, &MessageBatch { events, next })
                }
            })
        }
        Err(FollowError::PositionExpired(lost)) => Ok(Response::json(
            StatusCode::GONE,
            &ChangesLostError::new(&lost, &after),
        )),
        Err(FollowError::Service(error)) => Err(chat_error(error)),
    }
}

/// Waits for events until `until`. Also returns the position at which the client continues.
async fn collect(
    call: &Call,
    mut reader: Subscription,
    limit: usize,
    until: Instant,
) -> std::result::Result<(Vec<FeedEvent>, Position), FollowError> {
    let service = &call.service;
    let (mut batch, mut examined) = (Batch::new(limit, RESPONSE_BYTES), 0);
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
    let bad = |_| ApiError::illegal("This is not a valid change feed cursor", text);
    text.parse().map(Some).map_err(bad)
}
