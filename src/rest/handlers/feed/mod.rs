//! The change feed: `/hearth/v1/changes`, as a long poll or as server-sent events.

mod stream;
mod types;

use std::time::Duration;

use actix_web::http::StatusCode;
use hearth_base::position::Position;
use hearth_service::feed::{Batch, ChangeEvent, Filter, FollowError, Reader};
use tokio::time::{Instant, sleep_until};
pub(crate) use types::kinds;
use types::requested_filter;

use crate::bodies::changes::{ChangeBatch, ChangesLostError};
use crate::request::error::{ApiError, Result};
use crate::request::{Call, Response};

/// The default and the maximum number of events in a response.
const LIMIT: (usize, usize) = (100, 1000);
/// The longest wait, in seconds.
const WAIT_MAX: usize = 25;
/// How often a long poll extends its request deadline.
const DEADLINE_EXTENSION_INTERVAL: Duration = Duration::from_secs(1);
/// The maximum number of feed entries scanned for one response. The next request continues from
/// there.
const EXAMINED_MAX: usize = 10_000;

/// `GET /hearth/v1/changes`
pub(crate) async fn read(call: Call) -> Result<Response> {
    match &call.live {
        Some(_) => stream::open(call).await,
        None => poll(call).await,
    }
}

async fn poll(call: Call) -> Result<Response> {
    let filter = requested_filter(&call)?;
    let limit = number(&call, "limit", LIMIT.0, 1..=LIMIT.1)?;
    let wait = number(&call, "wait", 0, 0..=WAIT_MAX)?;
    let until = Instant::now() + Duration::from_secs(wait as u64);
    let after = call.query.get("after").unwrap_or_default().to_owned();
    let found = match call.service.feed.follow(position(&after)?).await {
        Ok(reader) => collect(&call, reader, &filter, limit, until).await,
        Err(error) => Err(error),
    };
    match found {
        Ok((events, next)) => {
            let found = ChangeBatch {
                events,
                next: next.to_string(),
            };
            Ok(Response::json(StatusCode::OK, &found))
        }
        Err(FollowError::PositionExpired(lost)) => Ok(Response::json(
            StatusCode::GONE,
            &ChangesLostError::new(&lost, &after),
        )),
        Err(FollowError::Service(error)) => Err(error.into()),
    }
}

/// Waits for events until `until`. Also returns the position at which the client continues.
async fn collect(
    call: &Call,
    mut reader: Reader,
    filter: &Filter,
    limit: usize,
    until: Instant,
) -> std::result::Result<(Vec<ChangeEvent>, Position), FollowError> {
    let service = &call.service;
    let auth = service.feed.auth_snapshot(&call.caller, &service.local());
    let (mut batch, mut examined) = (Batch::new(limit, usize::MAX), 0);
    while examined < EXAMINED_MAX && !batch.is_full() {
        call.deadline.extend();
        let found = batch.fill(&mut reader, filter).await?;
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
        if service.feed.auth_snapshot(&call.caller, &service.local()) != auth {
            break; // the next request is authorized with the new permissions
        }
    }
    Ok((batch.events, reader.position()))
}

/// Parses a feed position from a client. An empty string means none.
pub(crate) fn position(text: &str) -> Result<Option<Position>> {
    if text.is_empty() {
        return Ok(None);
    }
    let bad = |_| ApiError::illegal("This is no position in the changes", text);
    text.parse().map(Some).map_err(bad)
}

/// Parses an integer query parameter within a range.
fn number(
    call: &Call,
    name: &str,
    default: usize,
    range: std::ops::RangeInclusive<usize>,
) -> Result<usize> {
    let text = call.query.get(name).unwrap_or_default();
    if text.is_empty() {
        return Ok(default);
    }
    let number = text.parse().ok().filter(|number| range.contains(number));
    number.ok_or_else(|| {
        let (min, max) = (range.start(), range.end());
        ApiError::illegal(format!("{name} is a number from {min} to {max}"), text)
    })
}
