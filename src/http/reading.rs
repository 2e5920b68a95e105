//! Reads a whole request body, within size and time limits.

use std::time::Duration;

use actix_web::HttpRequest;
use actix_web::error::PayloadError;
use actix_web::http::header;
use bytes::{Bytes, BytesMut};
use futures_util::{Stream, StreamExt};
use hearth_base::telemetry::metrics::Bound;
use tokio::time::timeout;

/// Why a body was not read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BodyError {
    TooLarge,
    TimedOut,
    /// The client sent invalid HTTP or closed the connection, or its share of the memory budget is used up.
    Broken,
}

/// Reads a body of at most `max_bytes`. If `Content-Length` is larger, nothing is read.
///
/// # Errors
/// See [`BodyError`].
pub async fn read(
    request: &HttpRequest,
    payload: impl Stream<Item = Result<Bytes, PayloadError>> + Unpin,
    max_bytes: usize,
    time_limit: Duration,
) -> Result<Bytes, BodyError> {
    let announced = request.headers().get(header::CONTENT_LENGTH);
    let announced = announced.and_then(|length| length.to_str().ok()?.parse::<usize>().ok());
    if announced.is_some_and(|length| length > max_bytes) {
        Bound::Body.hit();
        return Err(BodyError::TooLarge);
    }
    read_payload(payload, max_bytes, time_limit).await
}

/// Like [`read`], without checking `Content-Length` first.
///
/// # Errors
/// See [`BodyError`].
pub async fn read_payload(
    payload: impl Stream<Item = Result<Bytes, PayloadError>> + Unpin,
    max_bytes: usize,
    time_limit: Duration,
) -> Result<Bytes, BodyError> {
    let read = timeout(time_limit, collect(payload, max_bytes)).await;
    let read = read.unwrap_or(Err(BodyError::TimedOut));
    match read {
        Err(BodyError::TooLarge) => Bound::Body.hit(),
        Err(BodyError::TimedOut) => Bound::RequestTime.hit(),
        _ => {}
    }
    read
}

async fn collect(
    mut payload: impl Stream<Item = Result<Bytes, PayloadError>> + Unpin,
    max_bytes: usize,
) -> Result<Bytes, BodyError> {
    // Most bodies arrive in one chunk, which is not copied.
    let mut first = Bytes::new();
    let mut joined = BytesMut::new();
    while let Some(chunk) = payload.next().await {
        let chunk = chunk.map_err(|_| BodyError::Broken)?;
        let received = first.len() + joined.len();
        if received + chunk.len() > max_bytes {
            return Err(BodyError::TooLarge);
        }

        if received == 0 {
            first = chunk;
        } else {
            joined.extend_from_slice(&std::mem::take(&mut first));
            joined.extend_from_slice(&chunk);
        }
    }

    match joined.is_empty() {
        true => Ok(first),
        false => Ok(joined.freeze()),
    }
}

#[cfg(test)]
mod tests {
    use futures_util::stream;

    use super::*;

    #[tokio::test]
    async fn chunks_are_joined_up_to_the_limit() {
        let cases: [(&[&str], Result<&str, BodyError>); 6] = [
            (&[], Ok("")),
            (&["abcd"], Ok("abcd")),
            (&["", "ab", ""], Ok("ab")),
            (&["a", "bc", "d"], Ok("abcd")),
            (&["abcde"], Err(BodyError::TooLarge)),
            (&["ab", "c", "de"], Err(BodyError::TooLarge)),
        ];
        for (chunks, expected) in cases {
            let sent = chunks.iter().map(|chunk| Ok(Bytes::from(*chunk)));
            let body = collect(stream::iter(sent), 4).await;
            assert_eq!(body, expected.map(Bytes::from), "{chunks:?}");
        }
    }
}
