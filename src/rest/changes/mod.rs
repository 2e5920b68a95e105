//! The feed of changes: `/hearth/v1/changes`, as a long poll or as server-sent events.

mod batch;
mod event;
mod stream;

use std::time::Duration;

use actix_web::http::StatusCode;
use tokio::time::{Instant, sleep_until};

use super::bodies::changes::{ChangeBatch, ChangeEvent};
use super::request::error::{ApiError, Result};
use super::request::{Answer, Call};
use crate::actions::changes::{FollowError, Reader};
use crate::base::position::Position;

pub use batch::Batch;
pub use event::{Filter, kinds, lost_event};

/// How many events an answer has unless the client asks for another number, and at most.
const LIMIT: (usize, usize) = (100, 1000);
/// The longest wait, in seconds.
const WAIT_MAX: usize = 25;
/// How often a request that waits puts off its deadline.
const STEP: Duration = Duration::from_secs(1);
/// How many entries are read for one answer. The rest is for the next one.
const EXAMINED_MAX: usize = 10_000;

/// `GET /hearth/v1/changes`
pub async fn read(call: Call) -> Result<Answer> {
    match &call.live {
        Some(_) => stream::open(call).await,
        None => poll(call).await,
    }
}

async fn poll(call: Call) -> Result<Answer> {
    let filter = Filter::of(&call)?;
    let limit = number(&call, "limit", LIMIT.0, 1..=LIMIT.1)?;
    let wait = number(&call, "wait", 0, 0..=WAIT_MAX)?;
    let until = Instant::now() + Duration::from_secs(wait as u64);
    let given = call.query.get("after").unwrap_or_default().to_owned();
    let found = match call.service.follow(position(&given)?).await {
        Ok(reader) => collect(&call, reader, &filter, limit, until).await,
        Err(error) => Err(error),
    };
    match found {
        Ok((events, next)) => {
            let found = ChangeBatch {
                events,
                next: next.to_string(),
            };
            Ok(Answer::json(StatusCode::OK, &found))
        }
        Err(FollowError::Lost(lost)) => {
            Ok(Answer::json(StatusCode::GONE, &event::lost(&lost, &given)))
        }
        Err(FollowError::Service(error)) => Err(error.into()),
    }
}

/// Waits until there are events, or it is too late. Returns where the reader goes on.
async fn collect(
    call: &Call,
    mut reader: Reader,
    filter: &Filter,
    limit: usize,
    until: Instant,
) -> std::result::Result<(Vec<ChangeEvent>, Position), FollowError> {
    let service = &call.service;
    let grounds = service.grounds(&call.caller, &service.local());
    let (mut batch, mut examined) = (Batch::new(limit, usize::MAX), 0);
    while examined < EXAMINED_MAX && !batch.is_full() {
        call.deadline.put_off();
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
            () = sleep_until(until.min(now + STEP)) => {}
            () = service.feed.stopped() => break,
            () = service.lease().lost() => break,
        }
        if service.grounds(&call.caller, &service.local()) != grounds {
            break; // the next request finds out what the caller may do now
        }
    }
    Ok((batch.events, reader.position()))
}

/// The position that a client names. An empty text is none.
pub fn position(text: &str) -> Result<Option<Position>> {
    if text.is_empty() {
        return Ok(None);
    }
    let bad = |_| ApiError::illegal("This is no position in the changes", text);
    text.parse().map(Some).map_err(bad)
}

/// A parameter that is a number in a range.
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
        let (least, most) = (range.start(), range.end());
        ApiError::illegal(format!("{name} is a number from {least} to {most}"), text)
    })
}
