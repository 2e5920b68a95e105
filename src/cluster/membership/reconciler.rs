//! The leader's reconciliation loop: it builds a view of the cluster, lets [`super::plan`] choose
//! an action, and executes it.

use std::collections::HashMap;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use hearth_actors::Views;
use hearth_base::clock::Timestamp;
use hearth_base::sync::Mutex;
use hearth_raft::NodeId;
use hearth_state::nodes::{Command as Nodes, ExpectedTolerance, NodeZone};
use uuid::Uuid;

use super::admin::{AdminError, MembershipAdmin};
use super::file_guard::{Change, FileGuard};
use super::heartbeats::{Heartbeat, HeartbeatTable};
use super::plan::{Action, ClusterView, MISSED_HEARTBEAT_AFTER, MemberView, Planner, Timeouts};
use crate::local_node;
use crate::local_node::LocalNode;
use crate::openraft_group::OpenraftGroup;
use crate::raft_group::GroupMember;
use crate::raft_group::{RaftMember, RaftStatus};
use crate::rpc::MAX_ROUND_TRIP;

const INTERVAL: Duration = Duration::from_millis(200);
/// Long enough for a refused connection to be reported from the farthest node.
const PING_TIMEOUT: Duration = MAX_ROUND_TRIP;
/// How often a membership change that waits for uploaded files is tried again.
const GUARDED_RETRY: Duration = Duration::from_secs(2);
/// How often a change that is still postponed is logged.
const GUARDED_LOG_INTERVAL: Duration = Duration::from_secs(60);
/// Once in this many rounds all nodes are pinged, not only the silent ones.
const PING_ALL_ROUNDS: u64 = 10;

/// The task that runs the reconciliation loop.
pub(crate) struct Reconciler<G = OpenraftGroup> {
    pub group: G,
    pub views: Views,
    pub heartbeats: HeartbeatTable,
    pub admin: MembershipAdmin<G>,
    pub own: LocalNode,
    /// `None` in the simulation, which has no files.
    pub file_guard: Option<FileGuard>,
}

/// When each guarded change was last logged as failed.
#[derive(Clone, Default)]
struct GuardedLog(Arc<Mutex<HashMap<Change, Duration>>>);

impl GuardedLog {
    fn failed(&self, change: Change, error: &AdminError, now: Duration) {
        let mut logged = self.0.lock();
        logged.retain(|_, at| now.saturating_sub(*at) < GUARDED_LOG_INTERVAL);
        logged.entry(change).or_insert_with(|| {
            tracing::info!(%error, "a membership change is postponed");
            now
        });
    }
}

/// What was logged last, so that it is not logged in every round.
#[derive(Default)]
struct LastLogged {
    leadership: Option<(u64, NodeId)>,
    failed_action: Option<Action>,
}

impl LastLogged {
    fn leader(&mut self, status: &RaftStatus) {
        if let Some(leader) = status.leader
            && self.leadership.replace((status.term, leader)) != Some((status.term, leader))
        {
            tracing::info!(
                node = leader,
                term = status.term,
                "a new leader was elected"
            );
        }
    }

    fn done(&mut self, action: &Action, done: Result<(), String>) {
        match done {
            Ok(()) => self.failed_action = None,
            Err(error) if self.failed_action.replace(action.clone()).as_ref() != Some(action) => {
                tracing::info!(
                    ?action,
                    error,
                    "a reconciliation action failed and will be retried"
                )
            }
            Err(error) => tracing::debug!(?action, error, "the reconciliation action failed again"),
        }
    }
}

impl<G: RaftMember> Reconciler<G> {
    /// Runs until the node stops.
    pub(crate) async fn run(self, timeouts: Timeouts) {
        let mut planner = Planner::new(timeouts);
        let mut logged = LastLogged::default();
        let guarded_log = GuardedLog::default();

        for round in 0_u64.. {
            let next = self.group.now() + INTERVAL;
            logged.leader(&self.group.raft_status());

            let ping_all = round.is_multiple_of(PING_ALL_ROUNDS);
            let exited = match self.view(&[]) {
                Some(view) => self.find_exited(&view, ping_all).await,
                None => Vec::new(),
            };

            // The view is built again, because a heartbeat may have arrived during the pings.
            let view = self.view(&exited);
            if let Some(action) = view.and_then(|view| planner.next_action(&view)) {
                // Only an operator may give up the writes that a diverged member alone has.
                let is_held = matches!(action, Action::Remove(id) if self.group.has_diverged(id));
                if is_held || self.spawn_guarded(&action, &guarded_log) {
                    planner.postpone(action, self.group.now() + GUARDED_RETRY);
                } else {
                    logged.done(&action, self.execute(action.clone()).await);
                }
            }

            self.group.sleep_until(next).await;
        }
    }

    /// Hands a membership change to the [`FileGuard`], which runs it in the background so that this
    /// loop keeps detecting failures. Returns false for an action that needs no guard.
    fn spawn_guarded(&self, action: &Action, log: &GuardedLog) -> bool {
        let change = match action.clone() {
            Action::Promote(_) if self.views.load().files.is_empty() => return false,
            Action::Promote(id) => Change {
                promoted: vec![id],
                ..Change::default()
            },
            Action::Reseat { promoted, demoted } => Change {
                promoted,
                demoted,
                removed: None,
            },
            Action::Replace { old, new } => Change {
                promoted: vec![new],
                ..Change::removal(old)
            },
            Action::Remove(id) => Change::removal(id),
            _ => return false,
        };
        let Some(guard) = &self.file_guard else {
            return false;
        };

        let admin = self.admin.clone();
        let planned = change.clone();
        let apply = async move {
            match (&planned.promoted[..], &planned.demoted[..], planned.removed) {
                (&[new], _, Some(old)) => admin.replace(old, new).await,
                (_, _, Some(id)) => admin.remove_node(id).await,
                (&[id], [], None) => admin.promote(id).await,
                (promoted, demoted, None) => admin.reseat(promoted, demoted).await,
            }
        };

        let log = log.clone();
        let now = self.group.now();
        guard.spawn(change.clone(), apply, move |result| {
            if let Err(error) = result {
                log.failed(change, &error, now);
            }
        });
        true
    }

    /// `None` unless this node is the leader. `exited` lists the nodes whose process has exited.
    fn view(&self, exited: &[NodeId]) -> Option<ClusterView> {
        let me = self.group.me();
        let now = self.group.now();
        let RaftStatus {
            leader,
            term,
            last_log,
            change,
        } = self.group.raft_status();
        if leader != Some(me) {
            return None;
        }

        let leader_since = self.heartbeats.leader_since(term, now);
        self.heartbeats.record(me, self.own_heartbeat(now));

        let state = self.views.load();
        let nodes = &state.nodes;
        let members = self.group.members().into_iter();
        let members: Vec<_> = members
            .map(|member| self.member_view(member, exited))
            .collect();
        let stale_zone = nodes
            .zoned()
            .find(|node| members.iter().all(|member| member.uuid != *node));

        Some(ClusterView {
            now,
            leader_since,
            me,
            members,
            up: nodes
                .iter()
                .map(|member| (member.node, member.incarnation))
                .collect(),
            orphaned: state.sessions.orphaned(),
            last_log,
            change,
            format: nodes.format(),
            leader_zone: state.properties.leader_zone().map(str::to_owned),
            pinned_leader: nodes.pinned_leader().map(|member| member.node),
            stale_zone,
            expected_tolerance: nodes.expected_tolerance(self.group.cluster()),
        })
    }

    fn member_view(
        &self,
        GroupMember { id, address, voter }: GroupMember,
        exited: &[NodeId],
    ) -> MemberView {
        let uuid = if id == self.group.me() {
            self.own.uuid
        } else {
            address.as_ref().map_or(Uuid::nil(), |address| address.uuid)
        };

        let state = self.views.load();
        let overdue = |deadline: Timestamp| {
            Timestamp::now()
                .since_epoch()
                .saturating_sub(deadline.since_epoch())
        };

        MemberView {
            id,
            uuid,
            at: address.map(|address| address.host_port),
            voter,
            heartbeat: self.heartbeats.of(id),
            exited: exited.contains(&id),
            zone: state.nodes.zone(uuid).map(str::to_owned),
            maintenance_overdue: state
                .nodes
                .maintenance(uuid)
                .map(|planned| overdue(planned.deadline)),
        }
    }

    /// The nodes whose process has exited: its connections were closed, and its port refuses new
    /// ones. Silence alone proves nothing. A firewall between nodes should drop packets, not reject
    /// them.
    ///
    /// Pings the nodes that have missed a heartbeat. With `ping_all` it pings the others too, so
    /// that there is a connection whose closing can be observed.
    async fn find_exited(&self, view: &ClusterView, ping_all: bool) -> Vec<NodeId> {
        let is_due = |member: &&MemberView| {
            view.is_up(member) && (ping_all || view.silence(member) > MISSED_HEARTBEAT_AFTER)
        };

        let others = view.members.iter().filter(|member| member.id != view.me);
        let pings = others.filter(is_due).map(|member| async {
            let ping = self.group.within(PING_TIMEOUT, self.group.ping(member.id));
            let refused = ping.await == Some(Err(io::ErrorKind::ConnectionRefused));
            refused.then_some(member.id)
        });
        join_all(pings).await.into_iter().flatten().collect()
    }

    fn own_heartbeat(&self, at: Duration) -> Heartbeat {
        Heartbeat {
            at,
            applied: self.group.applied(),
            formats: self.own.formats,
            version: hearth_base::version::with_commit(),
            draining: self.own.is_draining(),
            zone: self.own.zone.clone(),
        }
    }

    async fn execute(&self, action: Action) -> Result<(), String> {
        let admin = &self.admin;
        let describe = |error: AdminError| error.to_string();

        match action {
            Action::Down { node, incarnation } => self.declare_down(node, incarnation).await,
            Action::EndSessions { node, incarnation } => self.end_sessions(node, incarnation).await,
            Action::Raise(format) => self.raise_format(format).await,
            Action::Finish => admin.finish_joint_change().await.map_err(describe),
            Action::Replace { old, new } => admin.replace(old, new).await.map_err(describe),
            Action::Promote(id) => admin.promote(id).await.map_err(describe),
            Action::Remove(id) => admin.remove_node(id).await.map_err(describe),
            Action::ExpectTolerance(tolerance) => {
                let cluster = self.group.cluster();
                let expected = ExpectedTolerance { cluster, tolerance };
                self.write(Nodes::ExpectTolerance(expected)).await
            }
            Action::Reseat { promoted, demoted } => {
                admin.reseat(&promoted, &demoted).await.map_err(describe)
            }
            Action::SetZone { node, zone } => {
                self.write(Nodes::SetZone(NodeZone { node, zone })).await
            }
            Action::UnpinLeader => self.write(Nodes::PinLeader(None)).await,
            Action::Transfer(id) => self.transfer(id).await,
        }
    }

    async fn declare_down(&self, node: Uuid, incarnation: u64) -> Result<(), String> {
        self.write(Nodes::Down { node, incarnation }).await?;
        tracing::warn!(%node, incarnation, "declared a node down");
        Ok(())
    }

    async fn raise_format(&self, format: u8) -> Result<(), String> {
        self.admin
            .raise_format(format, self.own.domain.clone())
            .await
            .map_err(|error| error.to_string())?;
        tracing::info!(format, "upgraded the store format");
        Ok(())
    }

    /// Removes the sessions batch by batch, until the next reconciliation round is due.
    async fn end_sessions(&self, node: Uuid, incarnation: u64) -> Result<(), String> {
        let until = self.group.now() + INTERVAL;
        while self.group.now() < until
            && self.views.load().sessions.orphaned() == Some((node, incarnation))
        {
            self.write(Nodes::Down { node, incarnation }).await?;
        }
        Ok(())
    }

    async fn transfer(&self, id: NodeId) -> Result<(), String> {
        tracing::info!(to = id, "transferring leadership to the preferred node");
        self.admin
            .transfer_to(id)
            .await
            .map(drop)
            .map_err(|error| error.to_string())
    }

    /// Writes to the log only if this node is still the leader, because a new leader decides for
    /// itself.
    async fn write(&self, command: Nodes) -> Result<(), String> {
        let payload = local_node::encode(&self.group, &self.views, Uuid::new_v4(), command)
            .map_err(|error| format!("{error:?}"))?;
        self.group
            .write(payload)
            .await
            .map(drop)
            .map_err(|error| format!("{error:?}"))
    }
}
