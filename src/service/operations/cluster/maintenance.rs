//! Drains nodes, and ends their maintenance once they serve again.
//!
//! A drain has two parts. The flag of the process fails the readiness probe, needs no quorum, and is gone
//! after a restart. The record in the replicated state outlives the process, and holds the node's turn. A node
//! that serves ends its own record, which also cleans up after a drain that was interrupted between the two.

use std::sync::Arc;
use std::time::Duration;

use hearth_base::clock::{Timestamp, duration_seconds};
use hearth_base::worker::{Next, RunResult, Task, Worker};
use hearth_cluster::restart::{self, Candidate, RestartBlocker};
use hearth_state::audit::Command as Audit;
use hearth_state::maintenance::{Begin, Maintenance};
use hearth_state::nodes::Command as Nodes;
use hearth_state::{Command, Refusal, RequestId};
use tokio::time::{Instant, sleep, timeout};

use super::health::Readiness;
use super::{ClusterManager, MemberStatus, NodeId, Overview, Unavailable};
use crate::common::backend::Request;
use crate::{AuditText, Caller, Invalid, ServiceError};

/// How long a load balancer may need to notice that a node's readiness has changed.
const BALANCER_DELAY: Duration = Duration::from_secs(3);
/// Outlasts an election, but leaves a request the time to drain its node without a quorum.
const QUORUM_TIMEOUT: Duration = Duration::from_secs(6);
const CHECK_INTERVAL: Duration = Duration::from_secs(1);
const MAX_PERIOD_DAYS: u32 = 30;

/// The time within which a drained node should be back in service.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Deadline {
    seconds: u32,
    /// The default does not shorten a maintenance that has begun.
    is_default: bool,
}

impl Deadline {
    pub const DEFAULT: &str = "30m";

    /// # Errors
    /// [`Invalid::Cluster`] unless it is a duration within the limit.
    pub fn parse(text: Option<&str>) -> Result<Self, ServiceError> {
        Ok(Self {
            seconds: parse_period("the deadline", text.unwrap_or(Self::DEFAULT))?,
            is_default: text.is_none(),
        })
    }
}

/// The seconds of a maintenance or a silence. The error calls the value `name`.
pub(super) fn parse_period(name: &str, text: &str) -> Result<u32, ServiceError> {
    let seconds = duration_seconds(text)
        .and_then(|seconds| u32::try_from(seconds).ok())
        .filter(|seconds| (1..=MAX_PERIOD_DAYS * 24 * 3600).contains(seconds));
    seconds.ok_or_else(|| {
        invalid(format!(
            "{name} must be a duration between 1s and {MAX_PERIOD_DAYS}d, such as 45m or 2h"
        ))
    })
}

/// The result of draining or undraining a node.
#[derive(Clone, Debug)]
pub struct DrainOutcome {
    pub node: NodeId,
    pub name: String,
    /// The deadline of its maintenance, if one is recorded.
    pub deadline: Option<Timestamp>,
    pub warnings: Vec<String>,
}

/// The result of [`ClusterManager::drain_if_safe`].
#[derive(Clone, Debug)]
pub enum Turn {
    /// The node can be stopped at once.
    Taken(DrainOutcome),
    /// Why it must keep running for now.
    Blocked(String),
}

pub(super) fn invalid(reason: String) -> ServiceError {
    Invalid::Cluster(reason).into()
}

fn end_command(maintenance: &Maintenance) -> Command {
    Command::Nodes(Nodes::EndMaintenance(maintenance.end()))
}

async fn with_quorum_timeout<T>(
    step: impl Future<Output = Result<T, ServiceError>>,
) -> Result<T, ServiceError> {
    let result = timeout(QUORUM_TIMEOUT, step).await;
    result.map_err(|_| ServiceError::Unavailable(Unavailable::TimedOut))?
}

fn audited<'a>(
    caller: &'a Caller,
    verb: &str,
    member: &MemberStatus,
    command: Command,
) -> Request<'a> {
    let text = format!("{verb} node {} ({})", member.uuid, member.name);
    Request::audited(caller, AuditText::new(text), command)
}

impl ClusterManager {
    /// Why the cluster cannot spare this node now, if it cannot.
    pub fn restart_blocker(&self, overview: &Overview, node: NodeId) -> Option<String> {
        let members = &overview.members;
        let Some(at) = members.iter().position(|member| member.id == node) else {
            return Some("it is not a member".to_owned());
        };
        let candidates = Candidate::all(overview, &self.verdict(overview));
        let blocker = restart::can_spare(&candidates, at, overview.leader.is_some()).err()?;
        Some(blocker.describe(|at| members[at].name.clone()))
    }

    /// Drains a node, by default this one, even if that is unsafe. Load balancers route new requests away from
    /// a drained node, and it gives up leadership. Requests that still arrive are served.
    ///
    /// # Errors
    /// [`Invalid::Cluster`] if there is no such node; [`ServiceError::Temporary`] if it does not answer.
    pub async fn drain(
        &self,
        caller: &Caller,
        node: Option<NodeId>,
        deadline: Deadline,
    ) -> Result<DrainOutcome, ServiceError> {
        if let Some(outcome) = self.replay(caller, node).await? {
            return Ok(outcome);
        }

        let member = self.member(node)?;
        let mut overview = self.overview(false).await;

        let command = self.begin_command(&member, deadline, false);
        let mut warnings =
            Vec::from_iter(self.set_and_record(caller, &member, true, command).await?);

        // Others may have been drained at the same time.
        for other in &mut overview.members {
            other.maintenance = self.backend.cluster.maintenance(other.uuid);
        }
        if let Some(reason) = self.restart_blocker(&overview, member.id) {
            warnings.push(format!("it is not safe to stop {}: {reason}", member.name));
        }
        Ok(self.outcome(member, warnings))
    }

    /// Drains a node if it can be spared and no other has the turn, and gives load balancers time to notice.
    /// It can be repeated, because a node keeps its turn.
    ///
    /// # Errors
    /// [`Invalid::Cluster`] if waiting cannot help; or the node or the cluster is unavailable.
    pub async fn drain_if_safe(
        &self,
        caller: &Caller,
        node: Option<NodeId>,
        deadline: Deadline,
    ) -> Result<Turn, ServiceError> {
        // This node must know of every turn that has begun or ended.
        self.backend.read().await?;

        let member = self.member(node)?;
        let overview = self.overview(false).await;
        let name = &member.name;
        let size = overview.members.len();
        if size < restart::MIN_VOTERS {
            let reason = RestartBlocker::TooFewVoters(size).describe(|_| name.clone());
            return Err(invalid(format!("{reason}; a plain drain accepts that")));
        }

        let blocked = |reason: &str| {
            let state = match self.backend.cluster.maintenance(member.uuid) {
                Some(_) => "is in maintenance, but cannot be stopped yet",
                None => "cannot be drained yet",
            };
            Ok(Turn::Blocked(format!("{name} {state}: {reason}")))
        };
        if let Some(reason) = self.restart_blocker(&overview, member.id) {
            return blocked(&reason);
        }
        let mut members = overview.members.iter();
        if !members.any(|one| one.id == member.id && one.report.is_some()) {
            return blocked("it does not answer");
        }

        // The log grants the turn to one node at a time.
        let begin = self.begin_command(&member, deadline, true);
        let request = audited(caller, "drained", &member, begin);
        match self.backend.execute(request).await {
            Err(ServiceError::Refused(Refusal::PreconditionFailed)) => {
                return blocked("another node has the turn");
            }
            result => result?,
        }
        // An idempotency key replays the outcome of a turn that may be over.
        if self.backend.cluster.maintenance(member.uuid).is_none() {
            return blocked("the turn of this request has ended");
        }

        self.set_draining(member.id, true).await?;
        sleep(BALANCER_DELAY).await;

        match self.stop_blocker(member.id).await? {
            Some(reason) => blocked(&reason),
            None => Ok(Turn::Taken(self.outcome(member, Vec::new()))),
        }
    }

    /// Why a node that has taken its turn must not stop after all.
    async fn stop_blocker(&self, node: NodeId) -> Result<Option<String>, ServiceError> {
        self.backend.read().await?;
        let overview = self.overview(false).await;

        let is_drained =
            |one: &MemberStatus| one.id == node && one.is_draining() && one.maintenance.is_some();
        Ok(if !overview.members.iter().any(is_drained) {
            Some("it was undrained or stopped meanwhile".to_owned())
        } else if overview.leader == Some(node) {
            Some("it is still the leader".to_owned())
        } else {
            self.restart_blocker(&overview, node)
        })
    }

    /// Returns a node to service and ends its maintenance. One that is away counts as failed from then on.
    ///
    /// # Errors
    /// As [`Self::drain`].
    pub async fn undrain(
        &self,
        caller: &Caller,
        node: Option<NodeId>,
    ) -> Result<DrainOutcome, ServiceError> {
        if let Some(outcome) = self.replay(caller, node).await? {
            return Ok(outcome);
        }

        let member = self.member(node)?;
        let maintenance = member.maintenance.as_ref();
        let command = maintenance.map_or(Command::Audit(Audit::WriteEntry), end_command);
        let warning = self.set_and_record(caller, &member, false, command).await?;

        // A load balancer avoids the drained node, so a request without a name reaches another.
        let members = self.backend.cluster.members().into_iter();
        let others = members.filter(|one| node.is_none() && one.maintenance.is_some());
        let others = others.map(|MemberStatus { name, .. }| {
            format!("{name} is still in maintenance; to end that, run `hearth cluster undrain --node {name}`")
        });
        Ok(self.outcome(member, warning.into_iter().chain(others)))
    }

    /// Catches up with the log if there is a quorum, and answers a request that was executed before. A load
    /// balancer's retry would otherwise drain a second node.
    async fn replay(
        &self,
        caller: &Caller,
        node: Option<NodeId>,
    ) -> Result<Option<DrainOutcome>, ServiceError> {
        let state = with_quorum_timeout(self.backend.read()).await;
        let state = state.unwrap_or_else(|_| self.backend.local());

        let earlier = caller.idempotency_key.and_then(|key| {
            state
                .requests
                .recall(RequestId(key.id), Some(key.fingerprint))
        });
        if earlier.transpose()?.is_none() {
            return Ok(None);
        }

        let warning = "this request was executed before, on the node that received it then; `hearth cluster nodes` shows which are drained";
        let warning = node.is_none().then(|| warning.to_owned());
        Ok(Some(self.outcome(self.member(node)?, warning)))
    }

    /// Sets a node's flag and writes `command`. Returns a warning if only one of the two was possible.
    async fn set_and_record(
        &self,
        caller: &Caller,
        member: &MemberStatus,
        draining: bool,
        command: Command,
    ) -> Result<Option<String>, ServiceError> {
        let verb = if draining { "drained" } else { "undrained" };
        let request = audited(caller, verb, member, command);

        let is_own = member.id == self.own_id();
        if !is_own && let Err(error) = self.set_draining(member.id, draining).await {
            // A failure must not pass for planned work, but planned work can be extended or ended.
            if member.maintenance.is_none() {
                return Err(error);
            }
            self.backend.execute(request).await?;
            return Ok(Some(match draining {
                true => format!("{error}, so only its deadline has changed"),
                false => format!("{error}, and now counts as failed"),
            }));
        }

        let warning = match with_quorum_timeout(self.backend.execute(request)).await {
            Ok(()) => None,
            Err(ServiceError::Unavailable(error)) => {
                tracing::warn!(%error, "{verb} {} without a confirmed audit entry", member.name);
                Some(format!("the cluster may not have recorded this: {error}"))
            }
            Err(error) => return Err(error),
        };

        if is_own {
            self.set_draining(member.id, draining).await?;
        }
        Ok(warning)
    }

    async fn set_draining(&self, node: NodeId, draining: bool) -> Result<(), ServiceError> {
        if node == self.own_id() {
            self.backend.cluster.set_draining(draining).await;
        } else {
            self.backend.cluster.drain_member(node, draining).await?;
        }
        Ok(())
    }

    fn begin_command(&self, member: &MemberStatus, deadline: Deadline, exclusive: bool) -> Command {
        let kept = member.maintenance.filter(|_| deadline.is_default);
        let left = kept.map_or(0, |one| one.deadline.seconds() - Timestamp::now().seconds());
        Command::Nodes(Nodes::BeginMaintenance(Begin {
            node: member.uuid,
            cluster: self.backend.cluster.group().node().identity().cluster_id,
            seconds: deadline.seconds.max(left.try_into().unwrap_or(0)),
            exclusive,
        }))
    }

    fn outcome(
        &self,
        member: MemberStatus,
        warnings: impl IntoIterator<Item = String>,
    ) -> DrainOutcome {
        let maintenance = self.backend.cluster.maintenance(member.uuid);
        DrainOutcome {
            node: member.id,
            name: member.name,
            deadline: maintenance.map(|one| one.deadline),
            warnings: warnings.into_iter().collect(),
        }
    }

    fn own_id(&self) -> NodeId {
        self.backend.cluster.group().node().identity().node_id
    }

    pub(super) fn member(&self, node: Option<NodeId>) -> Result<MemberStatus, ServiceError> {
        let node = node.unwrap_or_else(|| self.own_id());
        let mut members = self.backend.cluster.members().into_iter();
        let found = members.find(|member| member.id == node);
        found.ok_or_else(|| invalid(format!("there is no node {node}")))
    }

    /// Whether this node passes its readiness probe, and could stand in for another.
    async fn is_back_in_service(&self) -> bool {
        for condition in Readiness::ALL {
            if !self.is_ready(condition).await {
                return false;
            }
        }

        let overview = self.overview(false).await;
        let candidates = Candidate::all(&overview, &self.verdict(&overview));
        let is_ready = (overview.members.iter().zip(&candidates))
            .any(|(member, own)| member.id == self.own_id() && own.unready_reason().is_none());
        is_ready && self.backend.archive_index.is_ready().await
    }

    /// Ends the maintenance of removed nodes, and any that came with a restore or a recovery.
    async fn end_stale_maintenance(self: Arc<Self>) -> RunResult {
        let state = self.backend.local();
        let all: Vec<Maintenance> = state.nodes.all_maintenance().copied().collect();
        for one in all {
            let members = self.backend.cluster.members();
            if !members.iter().any(|member| member.maintenance == Some(one)) {
                self.backend
                    .execute(Request::untracked(end_command(&one)))
                    .await?;
            }
        }
        Ok(Next::Idle)
    }

    pub(super) fn start_maintenance_workers(self: &Arc<Self>) {
        let workers = self.backend.workers();
        let manager = Arc::clone(self);
        workers.spawn(
            Worker::leader_only("maintenance-cleanup").every(CHECK_INTERVAL),
            move || Arc::clone(&manager).end_stale_maintenance(),
        );

        let task = ReturnToService {
            manager: Arc::clone(self),
            serving: None,
        };
        workers.spawn(Worker::per_node("maintenance").every(CHECK_INTERVAL), task);
    }
}

/// Ends this node's maintenance once it has served for long enough that load balancers use it.
struct ReturnToService {
    manager: Arc<ClusterManager>,
    /// The maintenance during which every check has passed since that time.
    serving: Option<(Maintenance, Instant)>,
}

impl Task for ReturnToService {
    async fn run(&mut self) -> RunResult {
        let backend = &self.manager.backend;
        let before = self.serving.take();
        let Some(own) = backend.cluster.maintenance(backend.node) else {
            return Ok(Next::Idle);
        };
        if !self.manager.is_back_in_service().await {
            return Ok(Next::Idle);
        }

        let before = before.filter(|(maintenance, _)| *maintenance == own);
        let since = before.map_or_else(Instant::now, |(_, since)| since);
        self.serving = Some((own, since));

        if since.elapsed() >= BALANCER_DELAY {
            backend
                .execute(Request::untracked(end_command(&own)))
                .await?;
        }
        Ok(Next::Idle)
    }
}
