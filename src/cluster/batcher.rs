//! Collects the proposals of all nodes at the leader, and appends them to the log together.
//!
//! A batch costs a sync and several messages on every node, whatever its size. Under load, new proposals therefore wait
//! briefly for the previous batch, as in Nagle's algorithm.

use std::collections::BTreeMap;
use std::time::Duration;

use futures_util::stream::{self, BoxStream};
use futures_util::{FutureExt, StreamExt};
use hearth_raft::{Node, NodeId, Payload};
use hearth_transport::cluster::Answers;
use openraft::errors::Fatal;
use openraft::raft::WriteOption;
use tokio::runtime::Handle;
use tokio::sync::{mpsc, oneshot, watch};
use tokio::time::timeout;

use crate::early_commit::{Announcements, Offer};
use crate::raft_group::RaftCallError;
use crate::rpc::proposals::encode_durable;
use crate::rpc::traced::Ticket;
use crate::scheduling::{MIN_BATCH_SIZE, Scheduler};

/// The maximum number of local proposals and of followers' messages in the queue.
const QUEUE_CAPACITY: usize = 1024;
/// How long a batch may wait for each proposal that is still in flight.
const DELAY_PER_PROPOSAL: Duration = Duration::from_micros(750);
/// Bounds the latency that batching adds when the followers are distant or slow.
const MAX_DELAY: Duration = Duration::from_millis(25);

type Written = Result<u64, RaftCallError>;

/// The entrance to the leader's log. Clones share it.
#[derive(Clone)]
pub(crate) struct Batcher {
    queue: mpsc::Sender<(Vec<Payload>, Source)>,
}

enum Source {
    Local(oneshot::Sender<Written>),
    Follower(Forwarded),
}

/// Where the results of a follower's proposals go.
pub(crate) struct Forwarded {
    pub follower: NodeId,
    /// One for each payload.
    pub tickets: Vec<Ticket>,
    /// The follower's stream, if it can commit by itself.
    pub notices: Option<mpsc::Sender<Answers>>,
    pub response: mpsc::OwnedPermit<Answers>,
}

impl Batcher {
    /// Runs on the current runtime until all clones are dropped.
    pub(crate) fn start(node: Node, announcements: Announcements) -> Self {
        let (queue, queued) = mpsc::channel(QUEUE_CAPACITY);
        tokio::spawn(run(node, announcements, queued));
        Self { queue }
    }

    /// Appends a proposal of this node, and returns its index once it is applied.
    pub(crate) async fn write(&self, payload: Payload) -> Written {
        let (waiter, written) = oneshot::channel();
        self.submit(vec![payload], Source::Local(waiter)).await?;
        written.await.map_err(|_| stopped())?
    }

    /// Queues the proposals of a follower.
    pub(crate) async fn forward(
        &self,
        payloads: Vec<Payload>,
        forwarded: Forwarded,
    ) -> Result<(), RaftCallError> {
        self.submit(payloads, Source::Follower(forwarded)).await
    }

    async fn submit(&self, payloads: Vec<Payload>, source: Source) -> Result<(), RaftCallError> {
        let queued = self.queue.send((payloads, source)).await;
        queued.map_err(|_| stopped())
    }
}

fn stopped() -> RaftCallError {
    RaftCallError::Stopped("the node has stopped".to_owned())
}

async fn run(
    node: Node,
    announcements: Announcements,
    mut queue: mpsc::Receiver<(Vec<Payload>, Source)>,
) {
    // The number of proposals that are appended, and not yet applied.
    let in_flight = watch::Sender::new(0);
    let mut was_last_batch_large = false;

    while let Some((mut payloads, source)) = queue.recv().await {
        // Let the batch grow, unless the queue is filling up. A few callers never make a large batch.
        if was_last_batch_large && queue.len() < QUEUE_CAPACITY / 2 {
            wait_for_previous(&in_flight).await;
            Handle::current().yield_while_busy().await;
        }

        let mut sources = vec![source];
        for (more, source) in (0..queue.len()).map_while(|_| queue.try_recv().ok()) {
            payloads.extend(more);
            sources.push(source);
        }
        let count = payloads.len();
        was_last_batch_large = count >= MIN_BATCH_SIZE;

        let results = append(&node, payloads).await;
        in_flight.send_modify(|total| *total += count);

        // Another task completes the batch, so that the next one can be appended meanwhile.
        let notified = notify_followers(node.clone(), announcements.clone(), &sources);
        let in_flight = in_flight.clone();
        let demand = node.commit_demand().clone();
        tokio::spawn(async move {
            let answered = async {
                answer(sources, results).await;
                in_flight.send_modify(|total| *total -= count);
            };

            // A slow write outlasts the first demand.
            let (unannounced, ()) = tokio::join!(notified, answered);
            unannounced
                .into_iter()
                .for_each(|follower| demand.record(follower));
        });
    }
}

/// Waits until no proposal is in flight, but at most for [`max_delay`].
async fn wait_for_previous(in_flight: &watch::Sender<usize>) {
    let delay = max_delay(*in_flight.borrow());
    if !delay.is_zero() {
        let mut changes = in_flight.subscribe();
        let _ = timeout(delay, changes.wait_for(|count| *count == 0).map(drop)).await;
    }
}

fn max_delay(in_flight: usize) -> Duration {
    let count = u32::try_from(in_flight).unwrap_or(u32::MAX);
    DELAY_PER_PROPOSAL.saturating_mul(count).min(MAX_DELAY)
}

/// Returns the result of each proposal, in order, as it is applied.
async fn append(node: &Node, payloads: Vec<Payload>) -> BoxStream<'static, Written> {
    let fatal = |error: Fatal<_>| RaftCallError::Stopped(error.to_string());

    match node
        .raft()
        .client_write_many(payloads, WriteOption::default())
        .await
    {
        Ok(results) => results
            .map(move |result| match result.map_err(fatal)? {
                Ok(written) => Ok(written.log_id.index),
                Err(_not_the_leader) => Err(RaftCallError::Retry),
            })
            .boxed(),
        Err(error) => stream::repeat(Err(fatal(error))).boxed(),
    }
}

async fn answer(sources: Vec<Source>, results: BoxStream<'static, Written>) {
    // The stream ends after a fatal error.
    let mut results = results.chain(stream::repeat_with(|| Err(stopped())));

    for source in sources {
        match source {
            Source::Local(waiter) => drop(results.next().await.map(|result| waiter.send(result))),
            Source::Follower(forwarded) => {
                let mut answers = Vec::with_capacity(forwarded.tickets.len());
                for ticket in forwarded.tickets {
                    answers.push(ticket.answer(results.next().await.and_then(Result::ok)));
                }
                forwarded.response.send(Answers {
                    answers,
                    durable: None,
                });
            }
        }
    }
}

/// Makes sure that the followers with proposals in a batch learn of its commit soon: by themselves if they can, or else
/// from a commit notice that is not held back. Returns the latter.
fn notify_followers(
    node: Node,
    announcements: Announcements,
    sources: &[Source],
) -> impl Future<Output = Vec<NodeId>> + use<> {
    let mut followers = BTreeMap::new();
    for source in sources {
        if let Source::Follower(forwarded) = source {
            followers.insert(forwarded.follower, forwarded.notices.clone());
        }
    }

    async move {
        if followers.is_empty() {
            return Vec::new();
        }

        let offer = Offer::of(node.raft()).await;
        let mut streams = Vec::new();
        let mut unannounced = Vec::new();
        for (follower, notices) in followers {
            match notices.filter(|_| offer.as_ref().is_some_and(|offer| offer.includes(follower))) {
                Some(stream) => streams.push(stream),
                None => unannounced.push(follower),
            }
        }
        for follower in &unannounced {
            node.commit_demand().record(*follower);
        }

        if let Some(offer) = offer.filter(|_| !streams.is_empty())
            && let Some(entry) = announcements.announce(node.raft(), &offer).await
        {
            for stream in streams {
                let notice = Answers {
                    answers: Vec::new(),
                    durable: Some(encode_durable(entry)),
                };
                let _ = stream.try_send(notice); // without it, the follower waits for the commit notice
            }
        }
        unannounced
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use std::sync::Arc;

    use hearth_actors::Actors;
    use hearth_base::config::Store;
    use hearth_raft::StartMode;
    use hearth_state::nodes::Command as Nodes;
    use hearth_transport::cluster::Proposal;
    use uuid::Uuid;

    use super::*;
    use crate::{OpenraftGroup, local_node};

    #[test]
    fn the_delay_grows_with_the_load_and_is_bounded() {
        assert_eq!(max_delay(0), Duration::ZERO);
        assert_eq!(max_delay(8), Duration::from_millis(6));
        assert_eq!(max_delay(usize::MAX), MAX_DELAY);
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn the_proposals_of_all_sources_get_their_own_indexes_in_order() {
        let dir = tempfile::tempdir().unwrap();
        let actors = Arc::new(Actors::start().unwrap());
        let views = actors.views();
        let store = Store::default();
        let node = hearth_raft::open(dir.path(), None, &store, actors, StartMode::Standalone);
        let node = node.await.unwrap();
        let group = OpenraftGroup::standalone(node.clone());
        let payload =
            || local_node::encode(&group, &views, Uuid::new_v4(), Nodes::PinState).unwrap();

        let (responses, mut answers) = mpsc::channel(8);
        let forwarded = |numbers: &[u64]| {
            let proposal = |ticket: &u64| Proposal {
                ticket: *ticket,
                payload: payload(),
                ..Proposal::default()
            };
            let split = numbers
                .iter()
                .map(|number| Ticket::split(proposal(number), 0));
            let (tickets, payloads) = split.unzip();
            let forwarded = Forwarded {
                follower: 7,
                tickets,
                notices: Some(responses.clone()),
                response: responses.clone().try_reserve_owned().unwrap(),
            };
            (payloads, Source::Follower(forwarded))
        };

        // Queued before the task starts, so they are one batch.
        let (queue, queued) = mpsc::channel(QUEUE_CAPACITY);
        let (waiter, local) = oneshot::channel();
        let own = (vec![Payload(payload())], Source::Local(waiter));
        for submission in [forwarded(&[11, 12]), own, forwarded(&[13])] {
            assert!(queue.try_send(submission).is_ok());
        }
        tokio::spawn(run(node.clone(), Announcements::default(), queued));

        let local = local.await.unwrap().unwrap();
        for expected in [
            vec![(11, local - 2), (12, local - 1)],
            vec![(13, local + 1)],
        ] {
            let message = answers.recv().await.unwrap();
            let found = message
                .answers
                .iter()
                .map(|one| (one.ticket, one.index.unwrap()));
            assert_eq!(Vec::from_iter(found), expected);
            assert_eq!(message.durable, None, "only a voter may commit by itself");
        }
        node.close().await.unwrap();
    }
}
