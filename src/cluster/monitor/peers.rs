//! Watches whether the other members answer and store entries, and makes a leader with a stalled disk hand over.

use std::collections::{BTreeMap, HashMap, VecDeque};
use std::sync::atomic::Ordering;
use std::time::Duration;

use futures_util::future::join_all;
use hearth_base::clock::Timestamp;
use hearth_base::sync::{Mutex, MutexGuard};
use hearth_base::worker::{Next, RunResult, Worker};
use hearth_raft::NodeId;
use hearth_transport::cluster::RoundTrip;
use openraft::async_runtime::WatchReceiver;
use tonic::Status;
use uuid::Uuid;

use crate::Cluster;
use crate::health_report::STALL_TIMEOUT;
use crate::membership::copies::RefusedCopies;
use crate::raft_group::{RaftClient, RaftMember};
use crate::status::pushed::PushedStatuses;

const INTERVAL: Duration = Duration::from_secs(1);
const PING_TIMEOUT: Duration = Duration::from_secs(2);
/// A single ping also fails when this process is paused.
const MAX_FAILED_PINGS: u32 = 2;
/// A round-trip time is the median of this many pings, because one may include a handshake or a pause.
const ROUND_TRIP_SAMPLES: usize = 5;
/// Longer than [`STALL_TIMEOUT`], so that a stalled disk is reported as one.
const ACKNOWLEDGEMENT_TIMEOUT: Duration = Duration::from_secs(8);

/// What this node has observed of the other members.
#[derive(Default)]
pub(crate) struct Peers {
    observations: Mutex<Observations>,
    pub pushed: PushedStatuses,
    pub copies: RefusedCopies,
}

#[derive(Default)]
struct Observations {
    /// The consecutive failed pings of each node, and the incarnation that has missed them.
    failed_pings: HashMap<Uuid, (Option<u64>, u32)>,
    /// The durations of the pings that each member has answered since its last failure, newest first.
    round_trips: BTreeMap<NodeId, VecDeque<Duration>>,
    /// On the leader: the last acknowledged index of each member that lacks entries, and since when.
    waiting: BTreeMap<NodeId, (Option<u64>, Duration)>,
    /// The members that have last reported that they cannot reach this node.
    failing_callers: Vec<Uuid>,
}

impl Peers {
    /// `incarnation` is `None` for a node that is down.
    pub(crate) fn is_unreachable(&self, node: Uuid, incarnation: Option<u64>) -> bool {
        let failed = self.lock().failed_pings.get(&node).copied();
        failed.is_some_and(|(pinged, count)| pinged == incarnation && count >= MAX_FAILED_PINGS)
    }

    pub(crate) fn not_acknowledging(&self, now: Duration) -> Vec<NodeId> {
        let observations = self.lock();
        let late = observations
            .waiting
            .iter()
            .filter(|(_, (_, since))| now.saturating_sub(*since) >= ACKNOWLEDGEMENT_TIMEOUT);
        late.map(|(id, _)| *id).collect()
    }

    pub(crate) fn round_trips(&self) -> Vec<RoundTrip> {
        let median = |(node, samples): (&NodeId, &VecDeque<Duration>)| {
            let mut sorted: Vec<_> = samples.iter().collect();
            sorted.sort_unstable();
            let micros = sorted.get(sorted.len() / 2)?.as_micros().try_into().ok()?;
            Some(RoundTrip {
                node: *node,
                micros,
            })
        };
        self.lock().round_trips.iter().filter_map(median).collect()
    }

    /// `time` is `None` if the ping has failed or could not be timed.
    fn record_round_trip(&self, node: NodeId, time: Option<Duration>) {
        let mut observations = self.lock();
        let samples = observations.round_trips.entry(node).or_default();
        match time {
            Some(time) => samples.push_front(time),
            None => samples.clear(),
        }
        samples.truncate(ROUND_TRIP_SAMPLES);
    }

    pub(crate) fn set_failing_callers(&self, nodes: Vec<Uuid>) {
        self.lock().failing_callers = nodes;
    }

    pub(crate) fn is_failing_caller(&self, node: Uuid) -> bool {
        self.lock().failing_callers.contains(&node)
    }

    fn lock(&self) -> MutexGuard<'_, Observations> {
        self.observations.lock()
    }
}

impl Cluster {
    pub(crate) fn start_peer_checks(&self) {
        let cluster = self.clone();
        let worker = Worker::per_node("peers").every(INTERVAL);
        self.workers()
            .spawn(worker, move || cluster.clone().check_peers());
        let cluster = self.clone();
        let worker = Worker::per_node("disk-stall").every(INTERVAL);
        self.workers()
            .spawn(worker, move || cluster.clone().resign_if_stalled());
    }

    /// The age of the log's unfinished flush, or the duration of the last one if that is longer.
    pub fn flush_delay(&self) -> Duration {
        self.group.node().flush_delay()
    }

    /// The members that do not answer this node's pings.
    pub(crate) fn unreachable_members(&self) -> Vec<NodeId> {
        let mut others = self.others();
        others.retain(|(_, uuid, incarnation)| self.peers.is_unreachable(*uuid, *incarnation));
        others.into_iter().map(|(id, ..)| id).collect()
    }

    /// The id, the UUID and the incarnation of each other member.
    fn others(&self) -> Vec<(NodeId, Uuid, Option<u64>)> {
        let state = self.views.load();
        let others = self
            .group
            .members()
            .into_iter()
            .filter(|member| member.id != self.group.me());
        let others = others.filter_map(|member| Some((member.id, member.address?.uuid)));
        others
            .map(|(id, uuid)| (id, uuid, state.nodes.get(uuid).map(|up| up.incarnation)))
            .collect()
    }

    async fn check_peers(self) -> RunResult {
        self.remember_hosts();
        self.check_acknowledgements();
        self.report_copies();

        let others = self.others();
        self.group
            .contacts()
            .retain(|node| others.iter().any(|(id, ..)| *id == node));
        self.peers
            .lock()
            .failed_pings
            .retain(|node, _| others.iter().any(|(_, uuid, _)| uuid == node));
        self.peers
            .lock()
            .round_trips
            .retain(|node, _| others.iter().any(|(id, ..)| id == node));
        let cluster = &self;
        let pings = others
            .into_iter()
            .map(|(id, uuid, incarnation)| async move {
                let answer = cluster
                    .group
                    .within(PING_TIMEOUT, cluster.timed_ping(id))
                    .await;
                let answer = answer.and_then(Result::ok);
                cluster.peers.record_round_trip(id, answer.flatten());
                let failed = &mut cluster.peers.lock().failed_pings;
                let before = failed
                    .remove(&uuid)
                    .filter(|(pinged, _)| *pinged == incarnation);
                if answer.is_none() {
                    failed.insert(
                        uuid,
                        (
                            incarnation,
                            before.map_or(0, |(_, count)| count).saturating_add(1),
                        ),
                    );
                }
            });
        join_all(pings.collect::<Vec<_>>()).await;
        Ok(Next::Idle)
    }

    /// The round-trip time, without the delay that the node adds.
    async fn timed_ping(&self, node: NodeId) -> Result<Option<Duration>, Status> {
        let (Ok(client), Some(address)) = (self.group.peer_client(), self.group.address_of(node))
        else {
            return Err(Status::not_found("the node has no address"));
        };
        let sent = self.group.now();
        let delay = client.ping(node, &address).await?;
        let elapsed = self.group.now().saturating_sub(sent);

        self.group.contacts().record_ping(node, Timestamp::now());
        Ok(delay.map(|delay| elapsed.saturating_sub(delay)))
    }

    fn check_acknowledgements(&self) {
        let metrics = self.group.node().raft().metrics();
        let metrics = metrics.borrow_watched();
        let (waiting, now) = (&mut self.peers.lock().waiting, self.group.now());
        let before = std::mem::take(waiting);
        for (id, matched) in metrics.replication.iter().flatten() {
            let matched = matched.map(|entry| entry.index);
            if *id != metrics.id && matched < metrics.last_log_index {
                let unchanged = before.get(id).filter(|(index, _)| *index == matched);
                waiting.insert(*id, unchanged.copied().unwrap_or((matched, now)));
            }
        }
    }

    /// Without a quorum of other voters that can write, an election would only take the leader away.
    async fn resign_if_stalled(self) -> RunResult {
        let is_stalled = self.flush_delay() >= STALL_TIMEOUT;
        self.own.is_stalled.store(is_stalled, Ordering::Relaxed);
        if !is_stalled || self.group.leader() != Some(self.group.me()) || !self.group.has_lease() {
            return Ok(Next::Idle);
        }
        let members = self.overview(false).await.members;
        let voters = || members.iter().filter(|member| member.voter);
        let others = voters().filter(|member| member.id != self.group.me());
        let reports = others.filter_map(|member| Some((member.id, member.report.as_ref()?)));
        let writing: Vec<_> = reports.filter(|(_, report)| !report.is_stalled()).collect();
        let successor = writing
            .iter()
            .max_by_key(|(_, report)| (!report.draining, report.last_log));
        if let Some((to, _)) = successor.filter(|_| writing.len() * 2 > voters().count()) {
            tracing::warn!(to, "transferring leadership, because the disk has stalled");
            // Raft cannot report the new leader before the disk has stored the vote for it.
            self.group.transfer(*to).await?;
            return Ok(Next::After(STALL_TIMEOUT));
        }
        Ok(Next::Idle)
    }
}
