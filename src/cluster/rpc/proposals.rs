//! Forwards proposals to the leader in batches over one gRPC stream.
//!
//! A batch costs a sync and several messages on every node, whatever its size. Under load, new
//! proposals therefore wait briefly for the previous batch, as in Nagle's algorithm.

use std::collections::HashMap;
use std::pin::pin;
use std::time::Duration;

use bytes::Bytes;
use futures_util::{FutureExt, Stream, TryStreamExt};
use hearth_base::sync::Mutex;
use hearth_base::telemetry::trace::{self, Phase, Propagated};
use hearth_transport::cluster::cluster_client::ClusterClient;
use hearth_transport::cluster::{Answer, Answers, Proposal, Proposals};
use hearth_transport::progress;
use tokio::runtime::Handle;
use tokio::sync::{mpsc, oneshot, watch};
use tokio::time::timeout;
use tokio_stream::wrappers::ReceiverStream;
use tonic::Status;
use tonic::transport::Channel;

use crate::raft_group::RaftCallError;
use crate::scheduling::{MIN_BATCH_SIZE, Scheduler};

/// The maximum number of proposals queued for sending.
const MAX_QUEUED_PROPOSALS: usize = 1024;
/// The maximum bytes in one message, unless a single proposal is larger.
const MAX_BATCH_BYTES: usize = 1024 * 1024;
/// The maximum number of messages queued for sending.
const MAX_QUEUED_MESSAGES: usize = 4;
/// How long a batch may wait for each proposal that is still in flight.
const DELAY_PER_PROPOSAL: Duration = Duration::from_micros(750);
/// Bounds the latency that batching adds when the leader is distant or slow.
const MAX_DELAY: Duration = Duration::from_millis(25);

/// The proposals that the leader has not answered yet, by ticket.
type InFlight = watch::Sender<HashMap<u64, Waiter>>;
/// Gets the log index at which the leader has applied the proposal, or `None` if it must be retried.
type Waiter = oneshot::Sender<Option<u64>>;

struct PendingProposal {
    payload: Bytes,
    context: Propagated,
    waiter: Waiter,
}

/// Opens the stream on demand, and reopens it after a failure.
pub(crate) struct ProposalStream {
    /// The stream runs on this runtime, because the first caller's thread may be busy or exit
    /// earlier.
    runtime: Handle,
    client: ClusterClient<Channel>,
    queue: Mutex<Option<mpsc::Sender<PendingProposal>>>,
}

impl ProposalStream {
    pub(crate) fn new(runtime: Handle, client: ClusterClient<Channel>) -> Self {
        Self {
            runtime,
            client,
            queue: Mutex::default(),
        }
    }

    /// The index at which the proposal was applied.
    ///
    /// # Errors
    /// [`RaftCallError::Retry`]: the proposal may or may not be in the log.
    pub(crate) async fn propose(&self, payload: Bytes) -> Result<u64, RaftCallError> {
        let forward = trace::phase(Phase::Forward);
        let context = forward.propagate();
        let (waiter, response) = oneshot::channel();
        self.queue()
            .send(PendingProposal {
                payload,
                context,
                waiter,
            })
            .await
            .map_err(|_| RaftCallError::Retry)?;
        response.await.ok().flatten().ok_or(RaftCallError::Retry)
    }

    fn queue(&self) -> mpsc::Sender<PendingProposal> {
        let mut queue = self.queue.lock();
        if let Some(open) = queue.as_ref().filter(|open| !open.is_closed()) {
            return open.clone();
        }
        let (open, waiting) = mpsc::channel(MAX_QUEUED_PROPOSALS);
        self.runtime.spawn(run(self.client.clone(), waiting));
        *queue = Some(open.clone());
        open
    }
}

/// Runs until the stream fails. Callers that are still waiting then get a retryable error.
async fn run(mut client: ClusterClient<Channel>, mut queue: mpsc::Receiver<PendingProposal>) {
    let (out, outgoing) = mpsc::channel(MAX_QUEUED_MESSAGES);
    let responses = match client.propose(ReceiverStream::new(outgoing)).await {
        Ok(responses) => responses.into_inner(),
        Err(status) => return tracing::debug!(?status, "cannot send proposals"),
    };
    if let Err(status) = exchange(&mut queue, &out, responses).await {
        tracing::debug!(%status, "the proposal stream failed");
    }
}

async fn exchange(
    queue: &mut mpsc::Receiver<PendingProposal>,
    out: &mpsc::Sender<Proposals>,
    responses: impl Stream<Item = Result<Answers, Status>> + Unpin,
) -> Result<(), Status> {
    let in_flight = InFlight::default();

    // The leader answers in any order, so each wait allows for the largest proposal.
    let longest = progress::response_deadline(super::client::MAX_MESSAGE_BYTES as u64);
    let deadline = || (!in_flight.borrow().is_empty()).then_some(longest);
    let responses = pin!(progress::expect_responses(responses, deadline));

    tokio::select! {
        sent = send_batches(queue, out, &in_flight) => sent,
        received = receive_answers(responses, &in_flight) => received,
    }
}

/// Ends when the [`ProposalStream`] is dropped.
async fn send_batches(
    queue: &mut mpsc::Receiver<PendingProposal>,
    out: &mpsc::Sender<Proposals>,
    in_flight: &InFlight,
) -> Result<(), Status> {
    let mut last_ticket = 0;
    let mut was_last_batch_large = false;

    while let Some(first) = queue.recv().await {
        // Let the batch grow, unless the queue is filling up.
        if queue.len() < MAX_QUEUED_PROPOSALS / 2 {
            wait_for_answers(in_flight).await;
            if was_last_batch_large {
                Handle::current().yield_while_busy().await;
            }
        }

        let mut batch = vec![first];
        batch.extend((0..queue.len()).map_while(|_| queue.try_recv().ok()));
        was_last_batch_large = batch.len() >= MIN_BATCH_SIZE;

        let mut packed = Vec::new();
        in_flight.send_modify(|waiting| packed = pack_messages(batch, &mut last_ticket, waiting));
        for message in packed {
            let closed = |_| Status::unavailable("the proposal stream is closed");
            out.send(message).await.map_err(closed)?;
        }
    }
    Ok(())
}

/// Waits until no proposal is in flight, but at most for [`max_delay`].
async fn wait_for_answers(in_flight: &InFlight) {
    let delay = max_delay(in_flight.borrow().len());
    if !delay.is_zero() {
        let mut changes = in_flight.subscribe();
        let _ = timeout(delay, changes.wait_for(HashMap::is_empty).map(drop)).await;
    }
}

fn max_delay(in_flight: usize) -> Duration {
    if in_flight < MIN_BATCH_SIZE {
        return Duration::ZERO;
    }
    let count = u32::try_from(in_flight).unwrap_or(u32::MAX);
    DELAY_PER_PROPOSAL.saturating_mul(count).min(MAX_DELAY)
}

async fn receive_answers(
    mut responses: impl Stream<Item = Result<Answers, Status>> + Unpin,
    in_flight: &InFlight,
) -> Result<(), Status> {
    while let Some(received) = responses.try_next().await? {
        in_flight.send_modify(|waiting| {
            for Answer { ticket, index } in received.answers {
                let waiter = waiting.remove(&ticket);
                let _ = waiter.map(|waiter| waiter.send(index)); // the caller may have given up
            }
        });
    }
    Err(Status::unavailable("the leader closed the proposal stream"))
}

/// Gives each proposal a ticket, and packs them into as few messages as possible.
fn pack_messages(
    batch: Vec<PendingProposal>,
    last_ticket: &mut u64,
    waiting: &mut HashMap<u64, Waiter>,
) -> Vec<Proposals> {
    let mut messages = vec![Proposals::default()];
    let mut size = 0;

    for PendingProposal {
        payload,
        context,
        waiter,
    } in batch
    {
        *last_ticket += 1;
        waiting.insert(*last_ticket, waiter);

        if size > 0 && size + payload.len() > MAX_BATCH_BYTES {
            messages.push(Proposals::default());
            size = 0;
        }

        size += payload.len();
        if let Some(message) = messages.last_mut() {
            message.proposals.push(Proposal {
                ticket: *last_ticket,
                payload,
                traceparent: context.traceparent,
                request_id: context.request_id,
            });
        }
    }
    messages
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use std::pin::pin;

    use super::*;

    fn propose(queue: &mpsc::Sender<PendingProposal>) -> oneshot::Receiver<Option<u64>> {
        let (waiter, result) = oneshot::channel();
        let proposal = PendingProposal {
            payload: Bytes::new(),
            context: Propagated::default(),
            waiter,
        };
        assert!(queue.try_send(proposal).is_ok());
        result
    }

    #[test]
    fn the_delay_is_zero_under_light_load_and_always_bounded() {
        assert_eq!(max_delay(MIN_BATCH_SIZE - 1), Duration::ZERO);
        assert_eq!(max_delay(8), Duration::from_millis(6));
        assert_eq!(max_delay(usize::MAX), MAX_DELAY);
    }

    #[tokio::test]
    async fn proposals_are_merged_while_a_batch_is_in_flight() {
        let (proposals, mut queue) = mpsc::channel(MAX_QUEUED_PROPOSALS);
        let (out, mut sent) = mpsc::channel(MAX_QUEUED_MESSAGES);
        let unanswered = (1000..1100).map(|ticket| (ticket, oneshot::channel().0));
        let in_flight = InFlight::new(unanswered.collect());
        let mut sending = pin!(send_batches(&mut queue, &out, &in_flight));
        // The runtime does not run in between, so the delay cannot expire.
        for _ in 0..3 {
            drop(propose(&proposals));
            assert!(sending.as_mut().now_or_never().is_none());
            assert!(sent.try_recv().is_err());
        }
        in_flight.send_modify(HashMap::clear);
        assert!(sending.now_or_never().is_none());
        assert_eq!(sent.try_recv().unwrap().proposals.len(), 3);
    }

    #[tokio::test]
    async fn an_unanswered_batch_does_not_hold_back_the_next() {
        let (proposals, mut queue) = mpsc::channel(MAX_QUEUED_PROPOSALS);
        let (out, mut sent) = mpsc::channel(MAX_QUEUED_MESSAGES);
        let (answers, responses) = mpsc::channel(1);
        let responses = ReceiverStream::new(responses);
        let stream = tokio::spawn(async move { exchange(&mut queue, &out, responses).await });

        let unanswered: Vec<_> = (0..8).map(|_| propose(&proposals)).collect();
        assert_eq!(sent.recv().await.unwrap().proposals.len(), 8);
        let late = propose(&proposals);
        let ticket = sent.recv().await.unwrap().proposals[0].ticket;
        let index = Some(42);
        let answer = Answers {
            answers: vec![Answer { ticket, index }],
        };
        answers.send(Ok(answer)).await.unwrap();
        assert_eq!(late.await, Ok(index));

        drop(answers);
        assert!(stream.await.unwrap().is_err());
        for result in unanswered {
            assert!(result.await.is_err(), "its caller retries");
        }
    }
}
