//! Progress deadlines for streams.
//!
//! HTTP/2 pings show only that a peer is alive. One whose disk hangs still answers them, and would keep a stream open for
//! ever, together with whatever the other node holds for that stream.

use std::pin::pin;
use std::time::Duration;

use futures_util::{Stream, StreamExt, stream};
use tokio::sync::mpsc;
use tokio::time::timeout;
use tokio_stream::wrappers::ReceiverStream;
use tonic::Status;

/// How long a peer may take to respond to a small request.
const RESPONSE_DEADLINE: Duration = Duration::from_secs(10);
/// A larger request gets more time, so that a link of this rate can carry it.
const MIN_BYTES_PER_SECOND: u64 = 256 * 1024;

/// How long a peer may take none of a bulk transfer. Between two parts, it may verify and decode a whole snapshot.
pub const TRANSFER_DEADLINE: Duration = Duration::from_secs(300);

pub fn stalled() -> Status {
    Status::unavailable("the other node has stopped making progress")
}

/// The time that a peer needs at most to receive and store this many bytes.
pub const fn transfer_time(bytes: u64) -> Duration {
    Duration::from_secs(bytes / MIN_BYTES_PER_SECOND)
}

/// How long a peer may take to respond to a request of this size.
pub fn response_deadline(bytes: u64) -> Duration {
    RESPONSE_DEADLINE + transfer_time(bytes)
}

/// Ends the responses with an error if one is overdue. `deadline` returns the time for the next one, unless none is owed.
pub fn expect_responses<T>(
    responses: impl Stream<Item = Result<T, Status>> + Unpin,
    deadline: impl Fn() -> Option<Duration>,
) -> impl Stream<Item = Result<T, Status>> {
    stream::try_unfold(
        (responses, deadline),
        |(mut responses, deadline)| async move {
            loop {
                // A request that is sent during this wait gets its whole time in the next one.
                let owed = deadline();
                match timeout(owed.unwrap_or(RESPONSE_DEADLINE), responses.next()).await {
                    Ok(next) => {
                        return Ok(next
                            .transpose()?
                            .map(|response| (response, (responses, deadline))));
                    }
                    Err(_) if owed.is_some() => return Err(stalled()),
                    Err(_) => {}
                }
            }
        },
    )
}

/// Drops `parts` if the peer takes none for as long as `deadline`. Nothing polls a stream whose peer does not read, so that takes a task.
pub fn expect_reader<T: Send + 'static>(
    parts: impl Stream<Item = Result<T, Status>> + Send + 'static,
    deadline: Duration,
) -> impl Stream<Item = Result<T, Status>> + Send {
    let (sender, receiver) = mpsc::channel(1);
    let forward = async move {
        let mut parts = pin!(parts);
        loop {
            let reserved = timeout(deadline, sender.reserve()).await;
            let permit = reserved.ok().and_then(Result::ok)?;
            match parts.next().await {
                Some(part) => permit.send(part),
                None => return Some(()),
            }
        }
    };

    // Without an error, the peer would take the end of the stream for that of the transfer.
    let end = stream::once(tokio::spawn(forward));
    let end =
        end.filter_map(async |ended| (!matches!(ended, Ok(Some(())))).then(|| Err(stalled())));
    ReceiverStream::new(receiver).chain(end)
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use tokio::time::sleep;

    use super::*;

    const SHORT: Duration = Duration::from_millis(10);

    async fn outcomes<T>(stream: impl Stream<Item = Result<T, Status>>) -> Vec<bool> {
        stream.map(|item| item.is_ok()).collect().await
    }

    #[tokio::test]
    async fn only_a_response_that_is_owed_can_be_overdue() {
        let one_response = || stream::iter([Ok(())]).chain(stream::pending());

        assert_eq!(
            outcomes(expect_responses(one_response(), || Some(SHORT))).await,
            [true, false]
        );
        assert!(
            timeout(
                SHORT * 5,
                outcomes(expect_responses(one_response(), || None))
            )
            .await
            .is_err()
        );
    }

    #[tokio::test]
    async fn a_reader_gets_all_parts_and_a_stalled_one_holds_nothing() {
        let parts = |file: Arc<()>| stream::iter(0..5).map(move |_| Ok(Arc::strong_count(&file)));
        assert_eq!(
            outcomes(expect_reader(parts(Arc::default()), TRANSFER_DEADLINE)).await,
            [true; 5]
        );

        let file = Arc::new(());
        let unread = expect_reader(parts(Arc::clone(&file)), SHORT);
        while Arc::strong_count(&file) > 1 {
            sleep(SHORT).await;
        }
        assert_eq!(outcomes(unread).await, [true, false]);
    }
}
