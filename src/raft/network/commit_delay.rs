//! Lets the next entry carry the commit index to a follower at which nobody waits for it.
//!
//! openraft announces each commit in an append without entries, which the follower answers. During a
//! burst of writes, the leader holds that request briefly, and drops it if another one follows. That is
//! safe because the later request has the same previous entry and at least the same commit index, and
//! because openraft matches responses to requests by log id.

use std::collections::BTreeMap;
use std::pin::pin;
use std::time::Duration;

use futures_util::stream::{self, Fuse};
use futures_util::{Stream, StreamExt};
use openraft::raft::AppendEntriesRequest;
use tokio::sync::watch;
use tokio::time::{Instant, sleep};

use crate::types::{NodeId, TypeConfig};

/// How long a commit is held. Writes are a burst if each follows the previous commit within this time.
pub(super) const MAX_DELAY: Duration = Duration::from_millis(3);
/// How long commits are sent at once after somebody needed one.
const DEMAND_PERIOD: Duration = Duration::from_millis(20);

type Request = AppendEntriesRequest<TypeConfig>;

/// The followers that must learn of commits at once. Clones share it.
#[derive(Clone, Debug, Default)]
pub struct CommitDemand {
    /// When each demand ends. The key `None` stands for all followers.
    ends: watch::Sender<BTreeMap<Option<NodeId>, Instant>>,
}

impl CommitDemand {
    /// Records that a request at `follower` waits for a commit.
    pub fn record(&self, follower: NodeId) {
        self.extend(Some(follower), Instant::now());
    }

    /// Records that clients of any node may wait for a commit.
    pub(crate) fn record_for_all(&self) {
        self.extend(None, Instant::now());
    }

    fn extend(&self, follower: Option<NodeId>, now: Instant) {
        self.ends.send_if_modified(|ends| {
            ends.retain(|_, end| *end > now);
            ends.insert(follower, now + DEMAND_PERIOD).is_none()
        });
    }

    /// Waits for a demand of `follower` that ends after `since`.
    async fn wait(&self, follower: NodeId, since: Instant) {
        let mut ends = self.ends.subscribe();
        let demanded = ends.wait_for(|ends| {
            let is_current = |key| ends.get(&key).is_some_and(|end| *end > since);
            is_current(None) || is_current(Some(follower))
        });
        let _ = demanded.await; // `self` has the sender
    }
}

/// Passes on the requests for `follower`, without the commits that a later request makes redundant.
pub(super) fn coalesce(
    requests: impl Stream<Item = Request> + Send + Unpin + 'static,
    follower: NodeId,
    demand: CommitDemand,
    max_delay: Duration,
) -> impl Stream<Item = Request> + Send + 'static {
    let coalescer = Coalescer {
        requests: requests.fuse(),
        follower,
        demand,
        max_delay,
        last_commit: None,
        is_burst: false,
    };
    stream::unfold(coalescer, |mut coalescer| async move {
        Some((coalescer.next().await?, coalescer))
    })
}

struct Coalescer<S> {
    requests: Fuse<S>,
    follower: NodeId,
    demand: CommitDemand,
    max_delay: Duration,
    last_commit: Option<Instant>,
    /// Whether the last entry came soon enough to carry the commit before it.
    is_burst: bool,
}

impl<S: Stream<Item = Request> + Unpin> Coalescer<S> {
    async fn next(&mut self) -> Option<Request> {
        let mut request = self.requests.next().await?;

        if request.entries.is_empty() {
            let now = Instant::now();
            self.last_commit = Some(now);
            if self.is_burst {
                request = self.hold(request, now).await;
            }
        }

        // Not an `else`: holding a commit may have replaced it with a request that has entries.
        if !request.entries.is_empty() {
            self.is_burst = self
                .last_commit
                .is_some_and(|at| at.elapsed() < self.max_delay);
        }
        Some(request)
    }

    /// Returns the newest request, once it has entries or must not wait any longer.
    async fn hold(&mut self, mut request: Request, since: Instant) -> Request {
        let mut demanded = pin!(self.demand.wait(self.follower, since));
        let mut expired = pin!(sleep(self.max_delay));
        while request.entries.is_empty() {
            tokio::select! {
                biased;
                next = self.requests.next() => match next {
                    Some(next) => request = next,
                    None => break,
                },
                () = &mut demanded => break,
                () = &mut expired => break,
            }
        }
        request
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use futures_util::FutureExt;
    use futures_util::stream::BoxStream;
    use openraft::EntryPayload;

    use super::*;
    use crate::types::{Entry, LogId, Vote};

    const FOLLOWER: NodeId = 2;
    const HOUR: Duration = Duration::from_secs(3600);

    fn commit(index: u64) -> Request {
        let vote = Vote::new_committed(1, 1);
        let id = Some(LogId::new(vote.leader_id, index));
        Request {
            vote,
            prev_log_id: id,
            leader_commit: id,
            entries: Vec::new(),
        }
    }

    fn entry(index: u64) -> Request {
        let mut request = commit(index - 1);
        request.entries.push(Entry {
            log_id: LogId::new(request.vote.leader_id, index),
            payload: EntryPayload::Blank,
        });
        request
    }

    fn writes(count: u64) -> impl Stream<Item = Request> + Unpin {
        stream::iter((1..=count).flat_map(|index| [entry(index), commit(index)]))
    }

    fn open(count: u64, demand: &CommitDemand, delay: Duration) -> BoxStream<'static, Request> {
        coalesce(
            writes(count).chain(stream::pending()),
            FOLLOWER,
            demand.clone(),
            delay,
        )
        .boxed()
    }

    /// The number of entries and the commit index of each request that is sent without waiting.
    fn ready(sent: &mut BoxStream<'_, Request>) -> Vec<(usize, u64)> {
        std::iter::from_fn(|| sent.next().now_or_never().flatten())
            .map(|request| (request.entries.len(), request.leader_commit.unwrap().index))
            .collect()
    }

    #[tokio::test]
    async fn only_in_a_burst_does_the_next_entry_carry_the_commit() {
        let demand = CommitDemand::default();
        assert_eq!(
            ready(&mut open(3, &demand, HOUR)),
            [(1, 0), (0, 1), (1, 1), (1, 2)]
        );
        assert_eq!(ready(&mut open(3, &demand, Duration::ZERO)).len(), 6);
    }

    #[tokio::test]
    async fn a_demand_releases_the_commit_of_its_follower() {
        for release in [
            |demand: &CommitDemand| demand.record(FOLLOWER),
            CommitDemand::record_for_all,
        ] {
            let demand = CommitDemand::default();
            demand.extend(Some(FOLLOWER), Instant::now() - DEMAND_PERIOD);
            let mut sent = open(2, &demand, HOUR);
            assert_eq!(ready(&mut sent).len(), 3);
            demand.record(FOLLOWER + 1);
            assert_eq!(ready(&mut sent), []);
            release(&demand);
            assert_eq!(ready(&mut sent), [(0, 2)]);
        }
    }

    #[tokio::test]
    async fn an_earlier_demand_prevents_the_delay() {
        let demand = CommitDemand::default();
        demand.extend(Some(FOLLOWER), Instant::now() + HOUR);
        assert_eq!(ready(&mut open(2, &demand, HOUR)).last(), Some(&(0, 2)));
    }

    #[tokio::test]
    async fn the_last_commit_is_sent_after_the_delay_or_at_the_end() {
        let demand = CommitDemand::default();
        let last = open(2, &demand, MAX_DELAY).skip(3).next().await.unwrap();
        assert_eq!(last.leader_commit, commit(2).leader_commit);

        let mut ending = coalesce(writes(2), FOLLOWER, demand, HOUR).boxed();
        assert_eq!(ready(&mut ending).last(), Some(&(0, 2)));
    }
}
