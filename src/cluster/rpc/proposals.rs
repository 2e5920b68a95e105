//! Forwards proposals to the leader over one gRPC stream. The leader's [`Batcher`](crate::batcher::Batcher) groups them.

use std::collections::HashMap;
use std::pin::pin;

use bytes::Bytes;
use futures_util::{Stream, TryStreamExt};
use hearth_base::sync::Mutex;
use hearth_base::telemetry::trace::{self, Phase, Propagated};
use hearth_raft::{LeaderId, LogId};
use hearth_transport::cluster::cluster_client::ClusterClient;
use hearth_transport::cluster::{Answer, Answers, Durable, Proposal, Proposals};
use hearth_transport::progress;
use tokio::runtime::Handle;
use tokio::sync::{mpsc, oneshot, watch};
use tokio_stream::wrappers::ReceiverStream;
use tonic::Status;
use tonic::transport::Channel;

use crate::raft_group::RaftCallError;

/// The maximum number of proposals queued for sending.
const MAX_QUEUED_PROPOSALS: usize = 1024;
/// The maximum bytes in one message, unless a single proposal is larger.
const MAX_BATCH_BYTES: usize = 1024 * 1024;
/// The maximum number of messages queued for sending.
const MAX_QUEUED_MESSAGES: usize = 4;

/// The newest entry that a leader has announced as durable.
pub(crate) type Announced = watch::Sender<Option<LogId>>;
/// The proposals that the leader has not answered yet, by ticket.
type InFlight = Mutex<HashMap<u64, Waiter>>;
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
    announced: Announced,
    queue: Mutex<Option<mpsc::Sender<PendingProposal>>>,
}

impl ProposalStream {
    pub(crate) fn new(
        runtime: Handle,
        client: ClusterClient<Channel>,
        announced: Announced,
    ) -> Self {
        Self {
            runtime,
            client,
            announced,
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
        self.runtime
            .spawn(run(self.client.clone(), waiting, self.announced.clone()));
        *queue = Some(open.clone());
        open
    }
}

/// Runs until the stream fails. Callers that are still waiting then get a retryable error.
async fn run(
    mut client: ClusterClient<Channel>,
    mut queue: mpsc::Receiver<PendingProposal>,
    announced: Announced,
) {
    let (out, outgoing) = mpsc::channel(MAX_QUEUED_MESSAGES);
    let responses = match client.propose(ReceiverStream::new(outgoing)).await {
        Ok(responses) => responses.into_inner(),
        Err(status) => return tracing::debug!(?status, "cannot send proposals"),
    };
    if let Err(status) = exchange(&mut queue, &out, responses, &announced).await {
        tracing::debug!(%status, "the proposal stream failed");
    }
}

async fn exchange(
    queue: &mut mpsc::Receiver<PendingProposal>,
    out: &mpsc::Sender<Proposals>,
    responses: impl Stream<Item = Result<Answers, Status>> + Unpin,
    announced: &Announced,
) -> Result<(), Status> {
    let in_flight = InFlight::default();

    // The leader answers in any order, so each wait allows for the largest proposal.
    let longest = progress::response_deadline(super::client::MAX_MESSAGE_BYTES as u64);
    let deadline = || (!in_flight.lock().is_empty()).then_some(longest);
    let responses = pin!(progress::expect_responses(responses, deadline));

    tokio::select! {
        sent = send_batches(queue, out, &in_flight) => sent,
        received = receive_answers(responses, &in_flight, announced) => received,
    }
}

/// Ends when the [`ProposalStream`] is dropped.
async fn send_batches(
    queue: &mut mpsc::Receiver<PendingProposal>,
    out: &mpsc::Sender<Proposals>,
    in_flight: &InFlight,
) -> Result<(), Status> {
    let mut last_ticket = 0;

    while let Some(first) = queue.recv().await {
        let mut batch = vec![first];
        batch.extend((0..queue.len()).map_while(|_| queue.try_recv().ok()));

        let packed = pack_messages(batch, &mut last_ticket, &mut in_flight.lock());
        for message in packed {
            let closed = |_| Status::unavailable("the proposal stream is closed");
            out.send(message).await.map_err(closed)?;
        }
    }
    Ok(())
}

async fn receive_answers(
    mut responses: impl Stream<Item = Result<Answers, Status>> + Unpin,
    in_flight: &InFlight,
    announced: &Announced,
) -> Result<(), Status> {
    while let Some(received) = responses.try_next().await? {
        if let Some(entry) = received.durable.map(decode_durable) {
            announced.send_modify(|newest| *newest = (*newest).max(Some(entry)));
        }

        let mut waiting = in_flight.lock();
        for Answer { ticket, index } in received.answers {
            let waiter = waiting.remove(&ticket);
            let _ = waiter.map(|waiter| waiter.send(index)); // the caller may have its outcome already
        }
    }
    Err(Status::unavailable("the leader closed the proposal stream"))
}

pub(crate) fn encode_durable(entry: LogId) -> Durable {
    Durable {
        term: entry.leader_id.term,
        leader: entry.leader_id.node_id,
        index: entry.index,
    }
}

fn decode_durable(durable: Durable) -> LogId {
    let leader = LeaderId {
        term: durable.term,
        node_id: durable.leader,
    };
    LogId::new(leader, durable.index)
}

/// Gives each proposal a ticket, and packs them into as few messages as possible.
fn pack_messages(
    batch: Vec<PendingProposal>,
    last_ticket: &mut u64,
    waiting: &mut HashMap<u64, Waiter>,
) -> Vec<Proposals> {
    let empty = || Proposals {
        proposals: Vec::new(),
        wants_durable: true,
    };
    let mut messages = vec![empty()];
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
            messages.push(empty());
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

    #[tokio::test]
    async fn an_unanswered_batch_does_not_hold_back_the_next() {
        let (proposals, mut queue) = mpsc::channel(MAX_QUEUED_PROPOSALS);
        let (out, mut sent) = mpsc::channel(MAX_QUEUED_MESSAGES);
        let (answers, responses) = mpsc::channel(1);
        let responses = ReceiverStream::new(responses);
        let announced = Announced::default();
        let notices = announced.subscribe();
        let stream =
            tokio::spawn(async move { exchange(&mut queue, &out, responses, &announced).await });

        let unanswered: Vec<_> = (0..8).map(|_| propose(&proposals)).collect();
        assert_eq!(sent.recv().await.unwrap().proposals.len(), 8);
        let late = propose(&proposals);
        let ticket = sent.recv().await.unwrap().proposals[0].ticket;
        let index = Some(42);
        let entry = LogId::new(
            LeaderId {
                term: 3,
                node_id: 7,
            },
            42,
        );
        let answer = Answers {
            answers: vec![Answer { ticket, index }],
            durable: Some(encode_durable(entry)),
        };
        answers.send(Ok(answer)).await.unwrap();
        assert_eq!(late.await, Ok(index));
        assert_eq!(*notices.borrow(), Some(entry));

        drop(answers);
        assert!(stream.await.unwrap().is_err());
        for result in unanswered {
            assert!(result.await.is_err(), "its caller retries");
        }
    }
}
