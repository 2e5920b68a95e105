//! Fast leader failover: replaces a dead or hung leader long before Raft's election timeout.
//!
//! Raft waits 3 to 4 seconds, so that a leader with a busy disk or CPU is not deposed. But even a
//! busy process answers a ping, so every node pings the leader continuously. It suspects the leader
//! if the connection breaks twice or a ping times out. When a quorum of voters suspects the leader,
//! the most senior voter starts an election.
//!
//! The next voter campaigns shortly afterwards if there is still no leader. A voter that rejects a
//! candidate with a shorter log campaigns almost at once. If the leader was in fact alive, the
//! election costs a few milliseconds.
//!
//! A leader that has lost its quorum may still answer pings, and its heartbeats keep the followers that it reaches from
//! voting. So a node also suspects a leader that has not renewed its lease for a while.
//!
//! The timeouts grow with the measured round trip to the leader, so they stay short on a LAN.

use std::future::Future;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use hearth_actors::Views;
use hearth_raft::NodeId;
use tokio::sync::Notify;

use crate::openraft_group::OpenraftGroup;
use crate::raft_group::{GroupMember, RaftCandidate};
use crate::rpc::MAX_ROUND_TRIP;

/// How long the response to a ping is delayed, which paces the pings.
const PING_INTERVAL: Duration = Duration::from_millis(100);
/// The ping timeout is counted in steps of this length. If this process is itself paused, only one
/// step elapses, so it does not blame the leader.
const TIMEOUT_STEP: Duration = Duration::from_millis(100);
const TIMEOUT_STEPS: u128 = 6;
/// A call on a new connection takes three round trips: TCP, TLS and the call itself.
const ROUND_TRIPS_PER_CALL: u32 = 3;
/// A latency warning is logged after this many consecutive pings above [`MAX_ROUND_TRIP`].
const SLOW_PINGS: u32 = 8;
/// A leader is suspected after it has answered this many consecutive pings of a node without a lease. Like
/// [`TIMEOUT_STEP`], a count does not blame it for a pause of this process.
const PINGS_WITHOUT_LEASE: u32 = 20;
/// How long a voter that is asked about the leader waits for its own suspicion before it says no.
const SUSPICION_TIMEOUT: Duration = Duration::from_millis(200);
/// How long a voter delays its campaign for each more senior voter.
const CAMPAIGN_STAGGER: Duration = Duration::from_millis(250);
/// How long a voter waits for others to elect a candidate that it had to reject.
const REJECTED_CANDIDATE_DELAY: Duration = Duration::from_millis(20);
/// How many times a node campaigns to get past the term of a rejected candidate.
const MAX_CAMPAIGNS: usize = 4;

/// The latency of the last answered ping.
#[derive(Default)]
struct Latency {
    last: Option<(NodeId, Duration)>,
    slow_pings: u32,
}

impl Latency {
    fn record(&mut self, leader: NodeId, round_trip: Duration) {
        self.last = Some((leader, round_trip.min(MAX_ROUND_TRIP)));
        self.slow_pings = match round_trip > MAX_ROUND_TRIP {
            true => self.slow_pings.saturating_add(1),
            false => 0,
        };

        if self.slow_pings == SLOW_PINGS {
            tracing::warn!(
                leader,
                round_trip = ?round_trip,
                supported = ?MAX_ROUND_TRIP,
                "the round trip to the leader is longer than a cluster supports, so requests may fail; place the nodes closer together"
            );
        }
    }

    /// The network latency to allow for in a call. Assumes the maximum for a leader that has never
    /// responded.
    fn allowance(&self, leader: NodeId) -> Duration {
        let measured = self.last.filter(|(node, _)| *node == leader);
        measured.map_or(MAX_ROUND_TRIP, |(_, round_trip)| round_trip) * ROUND_TRIPS_PER_CALL
    }
}

/// Counts the consecutive pings that the leader of one term has answered while this node had no lease.
#[derive(Default)]
struct PingsWithoutLease {
    term: u64,
    count: u32,
}

impl PingsWithoutLease {
    /// Records an answered ping, and returns whether the leader may still have a quorum.
    fn record(&mut self, term: u64, has_lease: bool) -> bool {
        let is_continued = term == self.term && !has_lease;
        self.term = term;
        self.count = match is_continued {
            true => self.count.saturating_add(1),
            false => 0,
        };

        self.count < PINGS_WITHOUT_LEASE
    }
}

/// The leader that this node suspects of having failed. Clones share the same state.
#[derive(Clone, Debug, Default)]
pub(crate) struct Suspicion {
    inner: Arc<Suspected>,
}

#[derive(Debug, Default)]
struct Suspected {
    /// 0 if no leader is suspected.
    leader: AtomicU64,
    changed: Notify,
}

impl Suspicion {
    fn set(&self, leader: Option<NodeId>) {
        let leader = leader.unwrap_or(0);
        if self.inner.leader.swap(leader, Ordering::SeqCst) != leader {
            self.inner.changed.notify_waiters();
        }
    }

    fn is_suspected(&self, leader: NodeId) -> bool {
        self.inner.leader.load(Ordering::SeqCst) == leader
    }

    /// Waits until this leader is suspected.
    async fn wait_suspected(&self, leader: NodeId) {
        loop {
            let mut changed = pin!(self.inner.changed.notified());
            changed.as_mut().enable();
            if self.is_suspected(leader) {
                return;
            }
            changed.await;
        }
    }
}

/// Answers a ping.
pub(crate) async fn handle_ping(group: &impl RaftCandidate) {
    group.sleep_until(group.now() + PING_INTERVAL).await;
}

/// Whether this node agrees with another voter that `leader` should be replaced.
pub(crate) async fn handle_suspects(
    group: &impl RaftCandidate,
    suspicion: &Suspicion,
    leader: NodeId,
) -> bool {
    let suspected = suspicion.wait_suspected(leader);
    if group.within(SUSPICION_TIMEOUT, suspected).await.is_some() {
        return true;
    }

    // A leader that cannot call this node is unknown here. This node then has no leader, or suspects an earlier one.
    group.leader().is_none_or(|own| suspicion.is_suspected(own))
}

/// The task that monitors the leader and replaces it when it fails.
pub(crate) struct FastFailover<G = OpenraftGroup> {
    pub group: G,
    pub views: Views,
    pub suspicion: Suspicion,
}

impl<G: RaftCandidate> FastFailover<G> {
    /// Monitors the current leader until this node stops.
    pub(crate) async fn run(self) {
        let me = self.group.me();
        let mut latency = Latency::default();
        let mut pings = PingsWithoutLease::default();

        loop {
            let is_another_node =
                |leader: Option<NodeId>, _| leader.is_some_and(|leader| leader != me);
            self.group.wait_for_leader(is_another_node).await;
            let Some(leader) = self.group.leader().filter(|leader| *leader != me) else {
                continue;
            };

            // A learner pings too, because it may be promoted at any time.
            if self.is_responsive(leader, &mut latency).await && self.may_have_quorum(&mut pings) {
                self.suspicion.set(None);
                continue;
            }

            self.suspicion.set(Some(leader));
            if self.turn(leader).is_some() {
                let allowance = latency.allowance(leader);
                self.replace(leader, allowance, &mut pings).await;
            } else {
                self.group
                    .sleep_until(self.group.now() + PING_INTERVAL)
                    .await;
            }
        }
    }

    fn may_have_quorum(&self, pings: &mut PingsWithoutLease) -> bool {
        pings.record(self.group.term(), self.group.has_lease())
    }

    /// Pings the leader. A connection can break spuriously, so a connection error is retried once.
    async fn is_responsive(&self, leader: NodeId, latency: &mut Latency) -> bool {
        for _ in 0..2 {
            let sent = self.group.now();
            let allowance = latency.allowance(leader);
            let ping = self.group.ping(leader);

            match self.with_stepped_timeout(allowance, ping).await {
                Some(Ok(())) => {
                    // The leader delays its response by `PING_INTERVAL`.
                    let round_trip = self.group.now().saturating_sub(sent + PING_INTERVAL);
                    latency.record(leader, round_trip);
                    return true;
                }
                Some(Err(error)) => tracing::debug!(leader, %error, "cannot ping the leader"),
                None => return false,
            }
        }
        false
    }

    /// Awaits `work` with the ping timeout; see [`TIMEOUT_STEP`]. `None` if it times out.
    async fn with_stepped_timeout<T: Send>(
        &self,
        allowance: Duration,
        work: impl Future<Output = T> + Send,
    ) -> Option<T> {
        let mut work = pin!(work);
        let steps = TIMEOUT_STEPS + allowance.as_millis() / TIMEOUT_STEP.as_millis();

        for step in 0..steps {
            // The first step includes the leader's delay, so that no timer fires for a healthy leader.
            let delay = if step == 0 {
                PING_INTERVAL
            } else {
                Duration::ZERO
            };
            let done = self.group.within(delay + TIMEOUT_STEP, &mut work).await;
            if done.is_some() {
                return done;
            }
        }
        None
    }

    /// Replaces the leader, unless it recovers or the leader changes before a quorum agrees.
    async fn replace(&self, leader: NodeId, allowance: Duration, pings: &mut PingsWithoutLease) {
        let recovered = async {
            while self.group.ping(leader).await.is_err() || !self.may_have_quorum(pings) {
                self.group
                    .sleep_until(self.group.now() + PING_INTERVAL)
                    .await;
            }
        };
        let agreed = async {
            while !self.quorum_suspects(leader).await {
                self.group.backoff().await;
            }
        };

        tokio::select! {
            biased;
            () = self.group.wait_for_leader(|current, _| current != Some(leader)) => {}
            () = recovered => {}
            () = agreed => {
                tracing::warn!(leader, "a majority of the voters cannot reach the leader, or get no lease from it");
                self.campaign_in_turn(leader, allowance).await;
            }
        }
    }

    /// Whether a majority of the voters suspects the leader.
    async fn quorum_suspects(&self, leader: NodeId) -> bool {
        let me = self.group.me();
        let members = self.group.members();
        let voters: Vec<NodeId> = members
            .iter()
            .filter(|member| member.voter)
            .map(|member| member.id)
            .collect();

        let others = voters.iter().filter(|id| **id != leader && **id != me);
        let mut responses: FuturesUnordered<_> =
            others.map(|id| self.group.suspects(*id, leader)).collect();

        let mut suspecting = 1; // this node
        while suspecting * 2 <= voters.len() {
            match responses.next().await {
                Some(suspects) => suspecting += usize::from(suspects),
                None => return false,
            }
        }
        true
    }

    /// Campaigns when it is this node's turn, unless another leader is elected first.
    async fn campaign_in_turn(&self, failed_leader: NodeId, allowance: Duration) {
        let Some(turn) = self.turn(failed_leader) else {
            return;
        };
        if turn > 0 {
            tokio::select! {
                biased;
                () = self.group.wait_for_leader(|leader, _| leader != Some(failed_leader)) => return,
                () = self.wait_for_turn((CAMPAIGN_STAGGER + allowance) * turn) => {}
            }
        }

        self.campaign(allowance).await;
    }

    /// Starts an election, and repeats it until this node's term is above that of every candidate
    /// that it has rejected. Such a candidate has voted for itself in its own term.
    async fn campaign(&self, allowance: Duration) {
        for _ in 0..MAX_CAMPAIGNS {
            let before = self.group.term();
            self.group.campaign().await;

            let new_term = self.group.wait_for_leader(|_, term| term > before);
            let _ = self.group.within(REJECTED_CANDIDATE_DELAY, new_term).await;

            let rival = self.rejects_rival(before);
            if self.group.within(CAMPAIGN_STAGGER + allowance, rival).await != Some(true) {
                return;
            }
        }
    }

    /// Whether this node rejects a candidate of its current term before a leader is elected after term `before`. A
    /// restarted voter with a stale state can take the same turn, and its request can arrive at any time.
    async fn rejects_rival(&self, before: u64) -> bool {
        let mut refused = self.group.election_hints().refused();
        let rejection = async { drop(refused.wait_for(|term| *term >= self.group.term()).await) };

        tokio::select! {
            biased;
            () = self.group.wait_for_leader(|leader, term| leader.is_some() && term > before) => false,
            () = rejection => true,
        }
    }

    /// Waits for `wait`, or until this node has rejected a candidate and the others have had time
    /// to elect it.
    async fn wait_for_turn(&self, wait: Duration) {
        let mut refused = self.group.election_hints().refused();
        // Ignores rejections from earlier elections, whose terms are over.
        let rejection = async { drop(refused.wait_for(|term| *term > self.group.term()).await) };
        if self.group.within(wait, rejection).await.is_some() {
            self.group
                .sleep_until(self.group.now() + REJECTED_CANDIDATE_DELAY)
                .await;
        }
    }

    /// This node's position among the voters by seniority, not counting the failed leader. `None` if it is not a voter.
    ///
    /// A voter that is not up in the replicated state, as just after a restart, comes last. It needs a turn, because its
    /// log may be the only one that can win.
    fn turn(&self, failed_leader: NodeId) -> Option<u32> {
        let state = self.views.load();
        let seniority = |member: &GroupMember| {
            let uuid = member.address.as_ref()?.uuid;
            state.nodes.iter().position(|up| up.node == uuid)
        };

        let mut voters = self.group.members();
        voters.retain(|member| member.voter && member.id != failed_leader);
        voters.sort_by_key(|voter| (seniority(voter).unwrap_or(usize::MAX), voter.id));

        let turn = voters
            .iter()
            .position(|voter| voter.id == self.group.me())?;
        u32::try_from(turn).ok()
    }
}
