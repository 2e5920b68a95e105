//! Forwards proposals to the leader in batches over one gRPC stream.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, PoisonError};

use bytes::Bytes;
use hearth_base::telemetry::trace::{self, Phase, Propagated};
use hearth_transport::cluster::cluster_client::ClusterClient;
use hearth_transport::cluster::{Answer, Answers, Proposal, Proposals};
use tokio::runtime::Handle;
use tokio::sync::{mpsc, oneshot};
use tokio_stream::wrappers::ReceiverStream;
use tonic::transport::Channel;
use tonic::{Status, Streaming};

use crate::raft_group::RaftCallError;

/// The maximum number of proposals queued for sending.
const MAX_QUEUED_PROPOSALS: usize = 1024;
/// The maximum number of proposals in one message.
const MAX_BATCH_SIZE: usize = 256;
/// The maximum bytes in one message, unless a single proposal is larger.
const MAX_BATCH_BYTES: usize = 1024 * 1024;
/// The maximum number of messages queued for sending.
const MAX_QUEUED_MESSAGES: usize = 4;

type Waiter = oneshot::Sender<Option<u64>>;

struct PendingProposal {
    payload: Bytes,
    context: Propagated,
    waiter: Waiter,
}

/// Opens the stream on demand, and reopens it after a failure. Clones share it.
#[derive(Clone)]
pub(crate) struct ProposalStream {
    /// The stream runs on this runtime, because the first caller's thread may be busy or exit
    /// earlier.
    runtime: Handle,
    client: ClusterClient<Channel>,
    queue: Arc<Mutex<Option<mpsc::Sender<PendingProposal>>>>,
}

impl ProposalStream {
    pub(crate) fn new(runtime: Handle, client: ClusterClient<Channel>) -> Self {
        Self {
            runtime,
            client,
            queue: Arc::default(),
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
        let mut queue = self.queue.lock().unwrap_or_else(PoisonError::into_inner);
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
    mut responses: Streaming<Answers>,
) -> Result<(), Status> {
    let (mut waiting, mut tickets, mut batch) = (HashMap::<u64, Waiter>::new(), 0_u64, Vec::new());
    loop {
        tokio::select! {
            taken = queue.recv_many(&mut batch, MAX_BATCH_SIZE) => {
                if taken == 0 {
                    return Ok(()); // the `ProposalStream` was dropped
                }
                for message in messages(batch.drain(..), &mut tickets, &mut waiting) {
                    out.send(message).await.map_err(|_| Status::unavailable("the proposal stream is closed"))?;
                }
            }
            received = responses.message() => {
                let received = received?.ok_or_else(|| Status::unavailable("the leader closed the proposal stream"))?;
                for Answer { ticket, index } in received.answers {
                    let waiter = waiting.remove(&ticket);
                    let _ = waiter.map(|waiter| waiter.send(index)); // the caller may have given up
                }
            }
        }
    }
}

/// Gives each proposal a ticket, and packs them into as few messages as possible.
fn messages(
    queue: impl Iterator<Item = PendingProposal>,
    tickets: &mut u64,
    waiting: &mut HashMap<u64, Waiter>,
) -> Vec<Proposals> {
    let (mut messages, mut size) = (vec![Proposals::default()], 0);
    for PendingProposal {
        payload,
        context,
        waiter,
    } in queue
    {
        *tickets += 1;
        waiting.insert(*tickets, waiter);
        if size > 0 && size + payload.len() > MAX_BATCH_BYTES {
            messages.push(Proposals::default());
            size = 0;
        }
        size += payload.len();
        if let Some(message) = messages.last_mut() {
            message.proposals.push(Proposal {
                ticket: *tickets,
                payload,
                traceparent: context.traceparent,
                request_id: context.request_id,
            });
        }
    }
    messages
}
