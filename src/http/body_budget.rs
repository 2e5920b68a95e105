//! Keeps request bodies within the memory budget.

use std::net::IpAddr;
use std::time::Duration;

use actix_web::HttpRequest;
use actix_web::error::PayloadError;
use actix_web::http::header;
use actix_web::web::Payload;
use bytes::Bytes;
use futures_util::{Stream, StreamExt};
use hearth_base::addresses::client_network;
use hearth_base::config::Limits;
use hearth_base::memory::{self, Reservation};
use tokio::time::{sleep, timeout};

use super::reading::{self, BodyError};

/// A body of this size that arrives within this time is not counted, so that ordinary requests succeed
/// while the budget is used up.
const FREE_BYTES: usize = 4 << 10;
const FREE_TIME: Duration = Duration::from_millis(500);
/// The buffers of a connection with a small request.
const CONNECTION_BYTES: usize = 32 << 10;

/// The body of an authenticated caller needs no share up to this size.
const FREE_CALLER_BYTES: usize = 16 << 10;

pub fn has_body(request: &HttpRequest) -> bool {
    let headers = request.headers();
    let length = headers.get(header::CONTENT_LENGTH);
    length.is_some_and(|length| length != "0") || headers.contains_key(header::TRANSFER_ENCODING)
}

/// Waits until the caller's share has room for the body. `None` if that takes half of the request's timeout. A streamed
/// upload counts like the largest body that is buffered.
pub async fn reserve_body(
    request: &HttpRequest,
    caller: &str,
    limits: &Limits,
) -> Option<Reservation> {
    let length = request.headers().get(header::CONTENT_LENGTH);
    let length = length.and_then(|value| value.to_str().ok()?.parse::<usize>().ok());
    let bytes = length
        .unwrap_or(limits.body_bytes)
        .min(limits.bulk_body_bytes.max(limits.body_bytes));
    if !has_body(request) || bytes <= FREE_CALLER_BYTES {
        return Some(memory::REQUESTS.reservation(()));
    }
    let reserve = memory::REQUESTS.reserve(caller, bytes);
    Box::pin(timeout(limits.request_timeout() / 2, reserve))
        .await
        .ok()
}

/// Like [`reading::read`]. A request that exceeds the share of its address is [`BodyError::Broken`].
///
/// # Errors
/// See [`BodyError`].
pub async fn read_anonymous(
    address: IpAddr,
    request: &HttpRequest,
    payload: Payload,
    max_bytes: usize,
    time_limit: Duration,
) -> Result<Bytes, BodyError> {
    let reservation = || memory::ANONYMOUS.reservation(client_network(address));
    let payload = meter(reservation(), payload);
    let overhead = async {
        sleep(FREE_TIME).await;
        let mut reservation = reservation();
        if reservation.resize(overhead(request)) {
            std::future::pending().await
        }
    };
    tokio::select! {
        biased;
        body = reading::read(request, payload, max_bytes, time_limit) => body,
        () = overhead => Err(BodyError::Broken),
    }
}

/// Counts the chunks of a body until the returned stream is dropped. A chunk that exceeds the
/// budget becomes an error.
fn meter(
    mut reservation: Reservation,
    body: impl Stream<Item = Result<Bytes, PayloadError>> + Unpin,
) -> impl Stream<Item = Result<Bytes, PayloadError>> + Unpin {
    let mut received = 0_usize;
    body.map(move |chunk| {
        let chunk = chunk?;
        received += chunk.len();
        match reservation.resize(received.saturating_sub(FREE_BYTES)) {
            true => Ok(chunk),
            false => Err(PayloadError::Overflow),
        }
    })
}

/// What an unfinished request holds beside its counted body. Its head stays in a buffer that may be
/// twice as large.
fn overhead(request: &HttpRequest) -> usize {
    CONNECTION_BYTES + 2 * head_bytes(request)
}

/// The size of a request's head as clients usually write it.
pub(crate) fn head_bytes(request: &HttpRequest) -> usize {
    let request_line = request.method().as_str().len()
        + request.path().len()
        + request.query_string().len()
        + " ? HTTP/1.1\r\n\r\n".len();

    let headers = request.headers().iter();
    let lines = headers.map(|(name, value)| name.as_str().len() + value.len() + ": \r\n".len());

    request_line + lines.sum::<usize>()
}

#[cfg(test)]
mod tests {
    use futures_util::{FutureExt, stream};
    use hearth_base::memory::Pool;

    use super::*;

    #[test]
    fn a_body_holds_its_bytes_until_it_ends_and_a_small_one_always_passes() {
        static POOL: Pool = Pool::new(100);
        let begin = |counted: usize| {
            let chunk = Bytes::from(vec![0; FREE_BYTES + counted]);
            let mut body = meter(POOL.reservation(1), stream::iter([Ok(chunk)]));
            matches!(body.next().now_or_never(), Some(Some(Ok(_)))).then_some(body)
        };
        let first = begin(60);
        assert!(first.is_some() && begin(1).is_none() && begin(0).is_some());
        drop(first);
        assert!(begin(60).is_some());
    }
}
