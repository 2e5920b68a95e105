//! Applies membership changes on the leader, one at a time.

mod transfer;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use hearth_actors::Views;
use hearth_base::formats::OLDEST_SERVED;
use hearth_base::ids::process;
use hearth_base::jid::Domain;
use hearth_raft::{MemberAddress, NodeId};
use hearth_state::nodes;
use hearth_transport::cluster::{JoinRequest, JoinResponse, Joined, join_response};
use openraft::ChangeMembers;
use openraft::impls::BasicNode;
use tokio::sync::Mutex;
use uuid::Uuid;

use super::duplicates::EXIT_TIMEOUT;
use super::heartbeats::{DUPLICATE_PROCESS, HeartbeatTable};
use super::plan::{MIN_VOTERS, RESPONSIVE_WINDOW};
use crate::local_node;
use crate::openraft_group::OpenraftGroup;
use crate::quorum::{Voter, Voters};
use crate::raft_group::GroupMember;
use crate::raft_group::{MembershipChange, RaftMember, confirmed_commit_index};

/// The timeout for operations that need a quorum.
const QUORUM_TIMEOUT: Duration = Duration::from_secs(10);

/// Why a change was not made.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum AdminError {
    /// The request is invalid, and retrying it will not help.
    #[error("{0}")]
    Refused(String),
    /// A temporary failure that should be retried.
    #[error("{0}")]
    Temporary(String),
}

fn temporary(error: impl std::fmt::Display) -> AdminError {
    AdminError::Temporary(error.to_string())
}

fn refused(reason: impl Into<String>) -> AdminError {
    AdminError::Refused(reason.into())
}

/// A node that asks to join.
#[derive(Clone, Debug)]
pub(crate) struct Applicant {
    pub address: MemberAddress,
    /// The cluster id and node id in its data directory, if it has data.
    pub existing_identity: Option<(Uuid, NodeId)>,
    pub format: u8,
    pub process: Option<Uuid>,
}

impl Applicant {
    pub(crate) fn from_request(request: JoinRequest) -> Result<Self, uuid::Error> {
        let existing_identity = request
            .cluster
            .as_deref()
            .map(Uuid::from_slice)
            .transpose()?
            .map(|cluster| (cluster, request.node));
        let address = MemberAddress {
            uuid: Uuid::from_slice(&request.uuid)?,
            host_port: request.address,
        };
        let process = Uuid::from_slice(&request.process).ok();
        Ok(Self {
            address,
            existing_identity,
            format: u8::try_from(request.format).unwrap_or(u8::MAX),
            process,
        })
    }
}

/// Applies membership changes. Clones share the lock that serializes them.
#[derive(Clone)]
pub(crate) struct MembershipAdmin<G = OpenraftGroup> {
    group: G,
    views: Views,
    heartbeats: HeartbeatTable,
    change_lock: Arc<Mutex<()>>,
    /// How many members must have joined before the format is raised beyond [`OLDEST_SERVED`]; 0 once they have.
    awaited_members: Arc<AtomicUsize>,
}

impl<G: RaftMember> MembershipAdmin<G> {
    pub(crate) fn new(group: G, views: Views, heartbeats: HeartbeatTable) -> Self {
        Self {
            group,
            views,
            heartbeats,
            change_lock: Arc::default(),
            awaited_members: Arc::default(),
        }
    }

    /// See [`Cluster::await_members`](crate::Cluster::await_members).
    pub(crate) fn await_members(&self, members: usize) {
        self.awaited_members.store(members, Ordering::Relaxed);
    }

    pub(crate) fn awaits_members(&self) -> bool {
        self.group.members().len() < self.awaited_members.load(Ordering::Relaxed)
    }

    /// Handles a join request. A refusal is returned as a response, since retrying does not help.
    ///
    /// # Errors
    /// A temporary failure that should be retried.
    pub(crate) async fn handle_join(
        &self,
        request: JoinRequest,
    ) -> Result<JoinResponse, AdminError> {
        let applicant = Applicant::from_request(request).map_err(temporary)?;

        let result = match self.add_node(&applicant).await {
            Ok(node) => join_response::Result::Joined(Joined {
                cluster: self.group.cluster().into_bytes().to_vec().into(),
                node,
            }),
            Err(AdminError::Refused(reason)) => join_response::Result::Refused(reason),
            Err(error) => return Err(error),
        };
        Ok(JoinResponse {
            result: Some(result),
        })
    }

    /// Adds a node as a learner, or records its new address. The same node always gets the same id.
    /// An id is the index of a log entry written for that purpose, so ids are never reused.
    pub(crate) async fn add_node(&self, applicant: &Applicant) -> Result<NodeId, AdminError> {
        let _guard = self.change_lock.lock().await;
        self.check_settled().await?;
        self.check_cluster_id(applicant)?;
        self.check_format(applicant)?;

        let known = self
            .group
            .members()
            .into_iter()
            .find(|member| is_same_node(member, applicant));
        match known {
            Some(member) if member.address.as_ref() == Some(&applicant.address) => Ok(member.id),
            Some(member) => {
                self.check_not_duplicate(member.id, applicant)?;
                self.update_address(member.id, &applicant.address).await
            }
            None if applicant.existing_identity.is_some() => Err(refused(
                "this node was removed from the cluster; move its data directory away and start it again, so that it joins as a new node",
            )),
            None => self.add(applicant).await,
        }
    }

    /// Checks that this node's view of the membership is authoritative: it is still the leader, and
    /// no change is in progress that could be rolled back.
    async fn check_settled(&self) -> Result<(), AdminError> {
        let confirmed = self
            .group
            .within(QUORUM_TIMEOUT, confirmed_commit_index(&self.group))
            .await
            .flatten();
        confirmed.ok_or_else(|| temporary("this node is not sure to lead"))?;

        if self.group.raft_status().change == MembershipChange::None {
            Ok(())
        } else {
            Err(temporary("a membership change is in progress"))
        }
    }

    fn check_cluster_id(&self, applicant: &Applicant) -> Result<(), AdminError> {
        let cluster = self.group.cluster();
        if let Some((other, _)) = applicant
            .existing_identity
            .filter(|(other, _)| *other != cluster)
        {
            return Err(refused(format!(
                "this node's data belongs to another cluster, {other}, not to {cluster}; keep its data directory, and check cluster.seeds"
            )));
        }
        Ok(())
    }

    /// Checks that no other process runs as this member.
    fn check_not_duplicate(&self, member: NodeId, applicant: &Applicant) -> Result<(), AdminError> {
        let Some(process_id) = applicant.process else {
            return Ok(());
        };
        if member == self.group.me() {
            let is_own = process_id == process();
            return is_own.then_some(()).ok_or(refused(DUPLICATE_PROCESS));
        }

        let term = self.group.raft_status().term;
        let now = self.group.now();
        if now.saturating_sub(self.heartbeats.leader_since(term, now)) <= EXIT_TIMEOUT {
            return Err(temporary(
                "the new leader is still collecting heartbeats to detect duplicate nodes",
            ));
        }
        if self.heartbeats.has_other_process(member, process_id, now) {
            return Err(temporary(
                "another process has recently used this node's identity",
            ));
        }
        Ok(())
    }

    fn check_format(&self, applicant: &Applicant) -> Result<(), AdminError> {
        let format = self.views.load().nodes.format();
        if applicant.format < format {
            return Err(refused(format!(
                "this node reads store formats up to {}, but the cluster writes {format}; upgrade the node, or remove cluster.format from its configuration",
                applicant.format
            )));
        }
        Ok(())
    }

    /// Assigns a new node its id, and adds it as a learner.
    async fn add(&self, applicant: &Applicant) -> Result<NodeId, AdminError> {
        if self.group.members().len() >= nodes::MAX_NODES {
            return Err(refused(format!(
                "the cluster has reached its limit of {} members",
                nodes::MAX_NODES
            )));
        }

        // Once the no-op entry for the id is applied, so is everything before it. This second
        // format check therefore sees a format that was raised in the meantime.
        let id = self.with_timeout(self.group.write_noop()).await?;
        self.check_format(applicant)?;

        let address = &applicant.address;
        self.with_timeout(self.group.add_learner(id, address))
            .await?;
        tracing::info!(
            node = id,
            address = address.host_port,
            "added a node to the cluster"
        );
        Ok(id)
    }

    async fn update_address(
        &self,
        id: NodeId,
        address: &MemberAddress,
    ) -> Result<NodeId, AdminError> {
        let nodes = BTreeMap::from([(id, address.node())]);
        self.change(ChangeMembers::SetNodes(nodes)).await?;
        tracing::info!(
            node = id,
            address = address.host_port,
            "a node has a new address"
        );
        Ok(id)
    }

    /// Changes the membership. A voter that loses its seat leaves the cluster.
    async fn change(&self, change: ChangeMembers<NodeId, BasicNode>) -> Result<(), AdminError> {
        let keeps_demoted = false;
        self.with_timeout(self.group.change(change, keeps_demoted))
            .await
    }

    async fn with_timeout<T: Send>(
        &self,
        work: impl Future<Output = Result<T, String>> + Send,
    ) -> Result<T, AdminError> {
        let done = self.group.within(QUORUM_TIMEOUT, work).await;
        done.ok_or_else(|| temporary("a majority did not answer in time"))?
            .map_err(temporary)
    }

    /// Raises the store format: to [`OLDEST_SERVED`] if a quorum supports that, and further only if every member does.
    pub(crate) async fn raise_format(
        &self,
        format: u8,
        domain: Option<Domain>,
    ) -> Result<(), AdminError> {
        let _guard = self.change_lock.lock().await;
        if format > OLDEST_SERVED {
            self.check_all_support(format)?;
        } else {
            self.check_quorum_supports(format)?;
        }

        let payload = local_node::encode_raise(&self.group, &self.views, format, domain);
        let payload = payload.map_err(|error| temporary(format!("{error:?}")))?;
        let written = async {
            self.group
                .write(payload)
                .await
                .map(drop)
                .map_err(|error| format!("{error:?}"))
        };
        self.with_timeout(written).await
    }

    fn check_all_support(&self, format: u8) -> Result<(), AdminError> {
        if self.awaits_members() {
            return Err(temporary("some seeds have not joined yet"));
        }
        self.awaited_members.store(0, Ordering::Relaxed);

        // A member may have joined since the raise was planned.
        let mut members = self.group.members().into_iter();
        if !members.all(|member| self.supports(member.id, format)) {
            return Err(temporary("some members do not support this store format"));
        }
        Ok(())
    }

    /// Committing the entry does not prove this: a voter acknowledges an entry before it tries to read it.
    fn check_quorum_supports(&self, format: u8) -> Result<(), AdminError> {
        let voter = |id| Voter {
            is_working: self.supports(id, format) && self.is_self_or_responsive(id),
            ..Voter::healthy(id, None)
        };
        if !Voters::from_iter(self.voters().into_iter().map(voter)).has_quorum_without(&[]) {
            return Err(temporary(
                "the voters that support this store format are no majority",
            ));
        }
        Ok(())
    }

    fn supports(&self, id: NodeId, format: u8) -> bool {
        let heartbeat = self.heartbeats.of(id);
        heartbeat.is_some_and(|heartbeat| heartbeat.newest_format() >= format)
    }

    /// Completes a membership change that is in its joint configuration, unless the task that began
    /// it is still running.
    pub(crate) async fn finish_joint_change(&self) -> Result<(), AdminError> {
        let Ok(_guard) = self.change_lock.try_lock() else {
            return Ok(());
        };
        if self.group.raft_status().change != MembershipChange::Joint {
            return Ok(());
        }

        // A joint configuration does not tell a swap from a removal. A removal can be repeated, but
        // a member that was dropped by mistake would have to discard its data.
        let may_be_swap = self.views.load().nodes.zoned().next().is_some();
        let finish = ChangeMembers::AddVoterIds(BTreeSet::new());
        self.with_timeout(self.group.change(finish, may_be_swap))
            .await?;
        tracing::info!("completed a membership change that an earlier leader began");
        Ok(())
    }

    pub(crate) async fn promote(&self, id: NodeId) -> Result<(), AdminError> {
        let _guard = self.change_lock.lock().await;
        self.change(ChangeMembers::AddVoterIds(BTreeSet::from([id])))
            .await?;
        tracing::info!(node = id, "promoted a node to voter");
        Ok(())
    }

    /// Promotes a learner and removes the voter that it replaces, in a single change.
    pub(crate) async fn replace(&self, old: NodeId, new: NodeId) -> Result<(), AdminError> {
        let _guard = self.change_lock.lock().await;

        let mut voters = self.voters();
        voters.remove(&old);
        voters.insert(new);
        self.change(ChangeMembers::ReplaceAllVoters(voters)).await?;

        tracing::info!(
            old,
            new,
            "promoted a node to voter, replacing one that lost its data"
        );
        Ok(())
    }

    fn voters(&self) -> BTreeSet<NodeId> {
        let members = self.group.members().into_iter();
        members
            .filter_map(|member| member.voter.then_some(member.id))
            .collect()
    }

    /// Promotes learners and demotes voters, in a single change by joint consensus.
    pub(crate) async fn reseat(
        &self,
        promoted: &[NodeId],
        demoted: &[NodeId],
    ) -> Result<(), AdminError> {
        let _guard = self.change_lock.lock().await;
        self.check_settled().await?;

        let mut voters = self.voters();
        let is_as_planned = demoted.iter().all(|old| voters.remove(old))
            && promoted
                .iter()
                .all(|new| voters.insert(*new) && self.is_responsive(*new));
        if !is_as_planned {
            return Err(temporary(
                "the members have changed since the seats were planned",
            ));
        }

        let change = ChangeMembers::ReplaceAllVoters(voters);
        let keeps_demoted = true;
        self.with_timeout(self.group.change(change, keeps_demoted))
            .await?;
        tracing::info!(
            ?promoted,
            ?demoted,
            "voters and learners have changed seats"
        );
        Ok(())
    }

    /// Removes a node permanently. "There is no such node" is reported only when it is certain,
    /// because an operator who retries after a lost response will then wipe the disk.
    ///
    /// # Errors
    /// There is no such node, or it is the leader. Or too few of the other voters respond: the
    /// change itself needs a quorum of them.
    pub(crate) async fn remove_node(&self, id: NodeId) -> Result<(), AdminError> {
        let _guard = self.change_lock.lock().await;
        self.check_settled().await?;

        let listed = self.group.members();
        let member = listed
            .iter()
            .find(|member| member.id == id)
            .ok_or_else(|| refused(format!("there is no node {id}")))?;
        if id == self.group.me() {
            return Err(refused(
                "the leader cannot remove itself; transfer leadership first",
            ));
        }

        let change = if member.voter {
            self.check_quorum_without(id).await?;
            ChangeMembers::RemoveVoters(BTreeSet::from([id]))
        } else {
            ChangeMembers::RemoveNodes(BTreeSet::from([id]))
        };
        self.change(change).await?;

        let remaining = self.group.members();
        let ids: Vec<NodeId> = remaining.iter().map(|member| member.id).collect();
        self.heartbeats.retain(&ids);

        let voters = self.voters().len();
        tracing::info!(
            node = id,
            voters,
            few = voters < MIN_VOTERS,
            "removed a node from the cluster"
        );
        Ok(())
    }

    /// Checks that a quorum of the other voters is responsive. Waits briefly, since a new leader
    /// has no heartbeats yet.
    async fn check_quorum_without(&self, id: NodeId) -> Result<(), AdminError> {
        let quorum_responds = async {
            while !self.has_quorum_without(id) {
                self.group.backoff().await;
            }
        };
        let _ = self.group.within(RESPONSIVE_WINDOW, quorum_responds).await;
        if self.has_quorum_without(id) {
            return Ok(());
        }

        let silent: Vec<String> = self
            .voters()
            .into_iter()
            .filter(|voter| *voter != id && !self.is_self_or_responsive(*voter))
            .map(|voter| self.group.name_of(voter))
            .collect();
        Err(temporary(format!(
            "without {} the voters that answer would be no majority; silent: {}",
            self.group.name_of(id),
            silent.join(", ")
        )))
    }

    /// Whether the responsive voters would be a quorum if `removed` were no member.
    fn has_quorum_without(&self, removed: NodeId) -> bool {
        let voter = |id| Voter {
            is_working: self.is_self_or_responsive(id),
            ..Voter::healthy(id, None)
        };
        let remaining = self.voters().into_iter().filter(|id| *id != removed);
        Voters::from_iter(remaining.map(voter)).has_quorum_without(&[])
    }

    fn is_self_or_responsive(&self, id: NodeId) -> bool {
        id == self.group.me() || self.is_responsive(id)
    }

    /// Whether the node's last heartbeat is recent.
    fn is_responsive(&self, id: NodeId) -> bool {
        let heartbeat = self.heartbeats.of(id);
        heartbeat.is_some_and(|last| self.group.now().saturating_sub(last.at) <= RESPONSIVE_WINDOW)
    }
}

/// Whether the applicant is this member: it has the same UUID, or the same id if it ran standalone
/// before.
fn is_same_node(member: &GroupMember, applicant: &Applicant) -> bool {
    match &member.address {
        Some(address) => address.uuid == applicant.address.uuid,
        None => applicant
            .existing_identity
            .is_some_and(|(_, id)| id == member.id),
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests;
