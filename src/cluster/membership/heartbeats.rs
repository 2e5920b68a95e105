//! Stores the last heartbeat of each node, for the leader.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use hearth_actors::Views;
use hearth_base::config;
use hearth_base::ids::process;
use hearth_base::sync::{Mutex, MutexGuard};
use hearth_raft::NodeId;
use hearth_transport::cluster::{HeartbeatRequest, HeartbeatResponse};
use uuid::Uuid;

use super::duplicates::{DuplicateNodeDetector, ProcessVerdict};
use crate::raft_group::{HeartbeatError, RaftMember, confirmed_commit_index};
use crate::time::{self, ClockReadings, Deadline};

/// The content of a heartbeat.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Heartbeat {
    /// When it arrived, on the monotonic clock of this process.
    pub at: Duration,
    /// The index that the node had applied.
    pub applied: u64,
    /// The oldest and the newest store format that the node knows.
    pub formats: (u8, u8),
    pub version: String,
    /// Whether the node must not lead, because it is about to stop or its disk has stalled.
    pub draining: bool,
    pub zone: Option<String>,
}

impl Heartbeat {
    pub(crate) fn newest_format(&self) -> u8 {
        let (_, newest) = self.formats;
        newest
    }

    pub(crate) fn from_request(at: Duration, request: HeartbeatRequest) -> Self {
        let format = |format: u32| u8::try_from(format).unwrap_or(u8::MAX);
        let HeartbeatRequest {
            applied,
            oldest_format,
            newest_format,
            version,
            draining,
            zone,
            ..
        } = request;
        Self {
            at,
            applied,
            formats: (format(oldest_format), format(newest_format)),
            version,
            draining,
            zone: zone.filter(|zone| config::Cluster::check_zone(zone).is_ok()),
        }
    }
}

/// The last heartbeat of each node. Clones share the table.
#[derive(Clone, Debug, Default)]
pub(crate) struct HeartbeatTable {
    latest: Arc<Mutex<HashMap<NodeId, Heartbeat>>>,
    processes: Arc<Mutex<HashMap<NodeId, DuplicateNodeDetector>>>,
    /// The last term in which this node was the leader, and since when.
    leadership: Arc<Mutex<Option<(u64, Duration)>>>,
    pub(crate) clocks: ClockReadings,
}

impl HeartbeatTable {
    fn latest(&self) -> MutexGuard<'_, HashMap<NodeId, Heartbeat>> {
        self.latest.lock()
    }

    /// The caller has checked that the node is a member, so the table is bounded.
    pub(crate) fn record(&self, node: NodeId, heartbeat: Heartbeat) {
        self.latest().insert(node, heartbeat);
    }

    /// The last heartbeat of a node.
    pub(crate) fn of(&self, node: NodeId) -> Option<Heartbeat> {
        self.latest().get(&node).cloned()
    }

    /// When this node became the leader in this term, taken as the time of the first call.
    pub(crate) fn leader_since(&self, term: u64, now: Duration) -> Duration {
        let mut leadership = self.leadership.lock();
        let known = leadership.filter(|(led, _)| *led == term);
        let (_, since) = leadership.insert(known.unwrap_or((term, now)));
        *since
    }

    /// See [`DuplicateNodeDetector`].
    pub(crate) fn observe(&self, node: NodeId, process: Uuid, now: Duration) -> ProcessVerdict {
        let mut processes = self.processes.lock();
        processes
            .entry(node)
            .or_insert_with(|| DuplicateNodeDetector::first(process, now))
            .observe(process, now)
    }

    /// Accepts this process as the node, so that any other one is a newcomer.
    pub(crate) fn prefer(&self, node: NodeId, process: Uuid, now: Duration) {
        let detector = DuplicateNodeDetector::first(process, now);
        self.processes.lock().insert(node, detector);
    }

    /// Whether another process has recently sent heartbeats as this node.
    pub(crate) fn has_other_process(&self, node: NodeId, process: Uuid, now: Duration) -> bool {
        let processes = self.processes.lock();
        processes
            .get(&node)
            .is_some_and(|duplicates| duplicates.has_other_process(process, now))
    }

    /// Keeps only these members.
    pub(crate) fn retain(&self, members: &[NodeId]) {
        self.processes
            .lock()
            .retain(|node, _| members.contains(node));
        self.latest().retain(|node, _| members.contains(node));
    }
}

/// The error for the second process of a node.
pub(crate) const DUPLICATE_PROCESS: &str =
    "another process runs as the same node already; a copy of a data directory cannot be used";

/// Checks that only one process runs as this node.
fn check_not_duplicate(
    group: &impl RaftMember,
    heartbeats: &HeartbeatTable,
    from: NodeId,
    request: &HeartbeatRequest,
) -> Result<(), HeartbeatError> {
    let Ok(process_id) = Uuid::from_slice(&request.process) else {
        return Ok(());
    };

    let verdict = match from == group.me() {
        true if process_id == process() => ProcessVerdict::Accepted,
        true => ProcessVerdict::Duplicate,
        false => heartbeats.observe(from, process_id, group.now()),
    };
    match verdict {
        ProcessVerdict::Accepted => Ok(()),
        ProcessVerdict::Pending => Err(HeartbeatError::Temporary(
            "another process has recently used this node's identity".to_owned(),
        )),
        ProcessVerdict::Duplicate => Err(HeartbeatError::Removed(DUPLICATE_PROCESS.to_owned())),
    }
}

/// Records a heartbeat on the leader and returns the response. `None` if this node cannot
/// confirm its leadership.
///
/// # Errors
/// The sender is no longer a member, or is a duplicate process of a node. Or this node has no cluster time yet.
pub(crate) async fn receive_heartbeat(
    group: &impl RaftMember,
    views: &Views,
    heartbeats: &HeartbeatTable,
    from: NodeId,
    request: HeartbeatRequest,
) -> Result<Option<HeartbeatResponse>, HeartbeatError> {
    if group.leader() != Some(group.me()) {
        return Ok(None);
    }

    let is_member = group.address_of(from).is_some();
    if is_member {
        check_not_duplicate(group, heartbeats, from, &request)?;
        heartbeats
            .clocks
            .record(from, &request, group.local_clocks().monotonic);
        heartbeats.record(from, Heartbeat::from_request(group.now(), request));
    }

    // The sender stops when it is told of its removal, so only a confirmed leader may say so.
    let Some(index) = confirmed_commit_index(group).await else {
        return Ok(None);
    };
    if !is_member {
        return Err(HeartbeatError::Removed("this node was removed from the cluster; move its data directory away and start it again, so that it joins as a new node".to_owned()));
    }

    // The response lets the sender serve, which it must not do by its own clock.
    let decided = time::decide(group, &heartbeats.clocks, &views.load(), Deadline::Pending);
    let decided = decided.ok_or_else(|| HeartbeatError::Temporary(time::UNDECIDED.to_owned()))?;
    Ok(Some(time::encode_response(index, decided)))
}
