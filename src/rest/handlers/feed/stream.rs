//! A feed as server-sent events (HTML Living Standard §9.2).
//!
//! The first position and the heartbeat are named events with data, because some clients drop frames
//! without data and would then reconnect without `Last-Event-ID`. `onmessage` receives the feed's events only.

use std::fmt::Display;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::{StreamExt, stream};
use hearth_base::position::Position;
use hearth_service::exact_json;
use hearth_service::feed::{
    Batch, ChangesLostEvent, FollowError, PositionExpired, Subscription, Topic,
};
use hearth_service::{Caller, Service, ServiceError};
use serde::Serialize;
use tokio::sync::OwnedSemaphorePermit;
use tokio::time::{Instant, sleep_until};

use super::position;
use crate::bodies::changes::{StreamData, StreamPosition};
use crate::request::error::{ApiError, Result};
use crate::request::{Call, Response};

/// The maximum time between two frames. Proxies close idle connections.
const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(15);
/// A chunk is sent once it has this many bytes.
const CHUNK_BYTES: usize = 32 * 1024;

/// The state of one client's event stream.
struct EventStream {
    service: Arc<Service>,
    caller: Caller,
    topic: Topic,
    reader: Subscription,
    next_heartbeat: Instant,
    _permit: OwnedSemaphorePermit,
}

/// Streams the events after `Last-Event-ID`, or else after `after`: a reconnecting browser sends
/// both, and `after` is stale.
pub(crate) async fn open(call: Call, topic: Topic) -> Result<Response> {
    let live = call.live.as_ref();
    let last = live.and_then(|live| live.last_event.as_deref());
    let after = call.query.get("after").unwrap_or_default();
    let requested = last.filter(|last| !last.is_empty()).unwrap_or(after);
    let full = || {
        ServiceError::Temporary("Too many clients are reading the change feed on this node".into())
    };
    let permit = call.service.feed.stream().ok_or_else(full)?;
    let refused = |error| match error {
        FollowError::Service(error) => ApiError::from(error),
        FollowError::PositionExpired(_) => ServiceError::Overloaded.into(), // it has just restarted at the current position
    };
    let mut first = "retry: 1000\n".to_owned();
    let reader = match call
        .service
        .feed
        .subscribe(&topic, position(requested)?)
        .await
    {
        Err(FollowError::PositionExpired(lost)) => {
            first += &frame(
                &lost.now,
                &StreamData::Lost(ChangesLostEvent::new(&lost, requested)),
            );
            call.service.feed.subscribe(&topic, Some(lost.now)).await
        }
        found => found,
    };
    let reader = reader.map_err(refused)?;
    first += &position_event("position", &reader.position());
    let events = EventStream {
        service: call.service,
        caller: call.caller,
        topic,
        reader,
        next_heartbeat: Instant::now() + HEARTBEAT_INTERVAL,
        _permit: permit,
    };
    let others = stream::unfold(events, async |mut events| {
        let chunk = events.next().await?;
        Some((Bytes::from(chunk), events))
    });
    let first = stream::iter([Bytes::from(first)]);
    Ok(Response::EventStreamRequest(
        first.chain(others).boxed_local(),
    ))
}

fn frame(id: &impl Display, data: &impl Serialize) -> String {
    format!("id: {id}\ndata: {}\n\n", exact_json::to_string(data))
}

fn position_event(name: &str, position: &Position) -> String {
    let data = StreamData::Position(StreamPosition {
        position: position.to_string(),
    });
    format!("event: {name}\n{}", frame(position, &data))
}

impl EventStream {
    /// The next frames; `None` when the client must reconnect, to this node or another.
    async fn next(&mut self) -> Option<String> {
        loop {
            if !self.may_continue() {
                return None;
            }
            let mut batch = Batch::new(usize::MAX, CHUNK_BYTES);
            let text = match self.reader.fill(&mut batch, &self.caller).await {
                Ok(0) => {
                    tokio::select! {
                        () = self.reader.changed() => {}
                        () = sleep_until(self.next_heartbeat) => {}
                        () = self.service.feed.stopped() => return None,
                        () = self.service.lease().lost() => return None,
                    }
                    String::new()
                }
                // The batch may come from a newer state than the one that was checked above.
                Ok(_) if !self.may_continue() => return None,
                Ok(_) => batch
                    .events
                    .iter()
                    .map(|one| frame(&one.id(), one))
                    .collect(),
                Err(FollowError::PositionExpired(lost)) => self.skip(&lost).await?,
                Err(FollowError::Service(error)) => {
                    tracing::warn!(%error, "cannot read a feed");
                    return None;
                }
            };
            if !text.is_empty() {
                self.next_heartbeat = Instant::now() + HEARTBEAT_INTERVAL;
                return Some(text);
            }
            if Instant::now() >= self.next_heartbeat {
                self.next_heartbeat = Instant::now() + HEARTBEAT_INTERVAL;
                return Some(position_event("heartbeat", &self.reader.position()));
            }
        }
    }

    /// Whether this node is still serving, and the caller may still read.
    fn may_continue(&self) -> bool {
        self.service.lease().is_valid() && self.service.auth.may_read_now(&self.caller)
    }

    /// Skips the expired events for a client that fell too far behind.
    async fn skip(&mut self, lost: &PositionExpired) -> Option<String> {
        let requested = self.reader.position().to_string();
        self.reader = self
            .service
            .feed
            .subscribe(&self.topic, Some(lost.now))
            .await
            .ok()?;
        Some(frame(
            &lost.now,
            &StreamData::Lost(ChangesLostEvent::new(lost, &requested)),
        ))
    }
}
