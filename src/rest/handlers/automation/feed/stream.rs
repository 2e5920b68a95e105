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
use crate::error::{ApiError, Result};
use crate::request::Call;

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

/// Streams the events that follow the position `after`.
pub(super) async fn open(
    call: &Call,
    topic: Topic,
    after: &str,
) -> Result<stream::LocalBoxStream<'static, Bytes>> {
    let feed = &call.service.feed;
    let permit = feed.stream().ok_or_else(|| {
        ServiceError::Temporary("Too many clients are reading the change feed on this node".into())
    })?;
    let mut first = "retry: 1000\n".to_owned();
    let reader = match feed.subscribe(&topic, position(after)?).await {
        Err(FollowError::PositionExpired(lost)) => {
            let event = StreamData::Lost(ChangesLostEvent::new(&lost, after));
            first += &frame(&lost.now, &event);
            feed.subscribe(&topic, Some(lost.now)).await
        }
        found => found,
    };
    let reader = reader.map_err(|error| match error {
        FollowError::Service(error) => ApiError::from(error),
        // It has just restarted at the current position.
        FollowError::PositionExpired(_) => ServiceError::Overloaded.into(),
    })?;
    first += &position_event("position", &reader.position());
    let events = EventStream {
        service: Arc::clone(&call.service),
        caller: call.caller.clone(),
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
    Ok(first.chain(others).boxed_local())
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
