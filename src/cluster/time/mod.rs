//! Cluster time: one time for all nodes, which no minority of wrong clocks can move.
//!
//! Every heartbeat tells the leader what the sender's clocks show, and the response has the leader's decision.
//!
//! ```text
//! readings     the clocks that the leader has heard of
//! agreement    decides cluster time from them
//! checkpoint   records cluster time in the log, so that a jump of the majority holds deletions
//! wire         the fields of a heartbeat and its response
//! ```

mod agreement;
mod checkpoint;
mod readings;
mod wire;

use hearth_base::clock::{Basis, ClusterTime, LocalClocks, Timestamp};
use hearth_raft::NodeId;
use hearth_state::State;
use hearth_transport::cluster::HeartbeatResponse;

use self::agreement::{Ballot, NodeClock};
pub(crate) use self::checkpoint::TimeRecorder;
pub(crate) use self::readings::ClockReadings;
use self::wire::decode_response;
pub(crate) use self::wire::{encode, encode_response};
use crate::raft_group::RaftMember;
use crate::{Cluster, RaftCallError, Unavailable};

/// Why a heartbeat fails while [`decide`] has no result.
pub(crate) const UNDECIDED: &str = "the leader is waiting for the clocks of a majority";

/// Whether a leader without cluster time goes on waiting for the clocks of a majority.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Deadline {
    Pending,
    /// It decides with the clocks that it has, rather than never serve.
    Passed,
}

/// Updates the leader's cluster time, and returns it. `None` while the leader has none, and so must not serve.
pub(crate) fn decide(
    group: &impl RaftMember,
    readings: &ClockReadings,
    state: &State,
    deadline: Deadline,
) -> Option<ClusterTime> {
    // Heartbeats arrive concurrently, and each decision builds on the one before it.
    let _deciding = readings.deciding.lock();
    let local = group.local_clocks();
    let voters = group.members().into_iter().filter(|member| member.voter);

    let ballot = Ballot {
        clocks: clocks_of_members(group, readings, local),
        voters: voters.map(|member| member.id).collect(),
        term: group.raft_status().term,
        not_before: last_known_time(state),
        deadline,
    };
    let decided = ballot.decide()?;

    group.cluster_clock().set(local, decided);
    Some(decided)
}

impl Cluster {
    /// Records cluster time in the log, if this node leads and that is due.
    ///
    /// # Errors
    /// The entry could not be committed.
    pub async fn record_time(&self) -> Result<(), Unavailable> {
        let recorded = self.time_recorder.record_if_due(&self.group, &self.views);
        recorded.await.map_err(|error| match error {
            RaftCallError::Retry => Unavailable::NoQuorum,
            RaftCallError::Stopped(reason) => Unavailable::Stopped(reason),
        })
    }

    /// On a leader whose cluster time is provisional: how far the clock of each member that it hears from is ahead of
    /// that time, in milliseconds.
    pub fn disputed_clocks(&self) -> Option<Vec<(NodeId, i64)>> {
        let local = self.group.local_clocks();
        let known = self.group.cluster_clock().get(local);
        let known = known.filter(|known| known.basis == Basis::Provisional)?;

        let mut clocks = clocks_of_members(&self.group, &self.heartbeats.clocks, local);
        clocks.sort_by_key(|clock| clock.node);

        let offset = |clock: &NodeClock| (clock.node, clock.wall.millis_since(known.time));
        Some(clocks.iter().map(offset).collect())
    }
}

/// The leader's own clock comes last.
fn clocks_of_members(
    group: &impl RaftMember,
    readings: &ClockReadings,
    local: LocalClocks,
) -> Vec<NodeClock> {
    let mut clocks = readings.current(local.monotonic);
    clocks.retain(|clock| clock.node != group.me());

    clocks.push(NodeClock {
        node: group.me(),
        wall: local.wall,
        cluster_time: group.cluster_clock().get(local),
        is_prompt: true,
    });
    clocks
}

/// A time that the cluster has already seen.
fn last_known_time(state: &State) -> Timestamp {
    if let Some(checkpoint) = state.nodes.time_checkpoint() {
        return checkpoint.at;
    }

    let starts = state.nodes.iter().map(|member| member.joined);
    starts.fold(state.messages.times.trusted(), Timestamp::max)
}

/// Takes cluster time from the leader's response to a heartbeat that was sent at `sent`.
pub(crate) fn follow(group: &impl RaftMember, sent: LocalClocks, response: &HeartbeatResponse) {
    let Some(leaders) = decode_response(response) else {
        return;
    };
    let local = group.local_clocks();
    let own = group.cluster_clock().get(local);

    // A new leader may not have heard of the last agreement yet. It gets it from this node's next heartbeats.
    if own.is_some_and(|own| own.basis > leaders.basis) {
        return;
    }

    // The leader read its clock at some point of the round trip, so any time in this range can be right.
    let round_trip = local.monotonic.saturating_sub(sent.monotonic).max(0);
    let latest = Timestamp(leaders.time.0.saturating_add(round_trip));
    let time = own.map_or(local.wall, |own| own.time);
    let time = time.clamp(leaders.time, latest);

    let basis = leaders.basis;
    group
        .cluster_clock()
        .set(local, ClusterTime { time, basis });
}
