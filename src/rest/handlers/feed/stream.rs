//! The feed as server-sent events (HTML Living Standard §9.2).
//!
//! The first position and the heartbeat are named events with data, because some clients drop frames
//! without data and would then reconnect without `Last-Event-ID`. `onmessage` receives changes only.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::{StreamExt, stream};
use hearth_base::position::Position;
use hearth_service::feed::{FollowError, Grounds, Lost, Reader};
use hearth_service::{Caller, Service, ServiceError};
use serde_json::json;
use tokio::sync::OwnedSemaphorePermit;
use tokio::time::{Instant, sleep_until};

use super::event::{Filter, lost_event};
use super::position;
use crate::bodies::changes::{StreamData, StreamPosition};
use crate::request::error::{ApiError, Result};
use crate::request::{Answer, Call};

/// The maximum time between two frames. Proxies close idle connections.
const BEAT: Duration = Duration::from_secs(15);
/// A chunk is sent once it has this many bytes.
const PIECE: usize = 32 * 1024;

/// The state of one client's event stream.
struct Watching {
    service: Arc<Service>,
    caller: Caller,
    grounds: Grounds,
    filter: Filter,
    reader: Reader,
    beat: Instant,
    _place: OwnedSemaphorePermit,
}

/// Streams the changes after `Last-Event-ID`, or else after `after`: a reconnecting browser sends
/// both, and `after` is stale.
pub async fn open(call: Call) -> Result<Answer> {
    let filter = Filter::of(&call)?;
    let live = call.live.as_ref();
    let last = live.and_then(|live| live.last_event.as_deref());
    let after = call.query.get("after").unwrap_or_default();
    let given = last.filter(|last| !last.is_empty()).unwrap_or(after);
    let full = || {
        ServiceError::NotNow("Too many clients are streaming the change feed from this node".into())
    };
    let place = call.service.feed.stream().ok_or_else(full)?;
    let refused = |error| match error {
        FollowError::Service(error) => ApiError::from(error),
        FollowError::Lost(_) => ServiceError::Overloaded.into(), // it has just restarted at the current position
    };
    let mut first = "retry: 1000\n".to_owned();
    let reader = match call.service.follow(position(given)?).await {
        Err(FollowError::Lost(lost)) => {
            first += &frame(&lost.now, &StreamData::Lost(lost_event(&lost, given)));
            call.service.follow(Some(lost.now)).await
        }
        found => found,
    };
    let reader = reader.map_err(refused)?;
    first += &position_event("position", &reader.position());
    let watching = Watching {
        grounds: call.service.grounds(&call.caller, &call.service.local()),
        service: call.service,
        caller: call.caller,
        filter,
        reader,
        beat: Instant::now() + BEAT,
        _place: place,
    };
    let others = stream::unfold(watching, async |mut watching| {
        let piece = watching.next().await?;
        Some((Bytes::from(piece), watching))
    });
    let first = stream::iter([Bytes::from(first)]);
    Ok(Answer::Live(first.chain(others).boxed_local()))
}

fn frame(id: &Position, data: &StreamData) -> String {
    format!("id: {id}\ndata: {}\n\n", json!(data))
}

fn position_event(name: &str, position: &Position) -> String {
    let data = StreamData::Position(StreamPosition {
        position: position.to_string(),
    });
    format!("event: {name}\n{}", frame(position, &data))
}

impl Watching {
    /// The next frames; `None` when the client must reconnect, to this node or another.
    async fn next(&mut self) -> Option<String> {
        loop {
            if !self.may_go_on() {
                return None;
            }
            let text = match self.reader.next().await {
                Ok(found) if found.is_empty() => {
                    tokio::select! {
                        () = self.reader.changed() => {}
                        () = sleep_until(self.beat) => {}
                        () = self.service.feed.stopped() => return None,
                        () = self.service.lease().lost() => return None,
                    }
                    String::new()
                }
                Ok(found) => {
                    let mut text = String::new();
                    for news in found {
                        if text.len() >= PIECE {
                            break;
                        }
                        let life = self.reader.position().life;
                        for (_, id, event) in self.filter.events(life, &news) {
                            text += &frame(&id, &StreamData::Change(event));
                        }
                        self.reader.took(&news.entry, news.entry.touches.len());
                    }
                    text
                }
                Err(FollowError::Lost(lost)) => self.skip(&lost).await?,
                Err(FollowError::Service(error)) => {
                    tracing::warn!(%error, "cannot read the change feed");
                    return None;
                }
            };
            if !text.is_empty() {
                self.beat = Instant::now() + BEAT;
                return Some(text);
            }
            if Instant::now() >= self.beat {
                self.beat = Instant::now() + BEAT;
                return Some(position_event("heartbeat", &self.reader.position()));
            }
        }
    }

    /// Whether this node is still serving, and the caller's permissions are unchanged.
    fn may_go_on(&self) -> bool {
        self.service.lease().is_valid()
            && self.service.is_in_time(&self.caller)
            && self.service.grounds(&self.caller, &self.service.local()) == self.grounds
    }

    /// Skips to the current position for a client that fell too far behind.
    async fn skip(&mut self, lost: &Lost) -> Option<String> {
        let given = self.reader.position().to_string();
        self.reader = self.service.follow(Some(lost.now)).await.ok()?;
        Some(frame(
            &lost.now,
            &StreamData::Lost(lost_event(lost, &given)),
        ))
    }
}
