//! Transfers leadership, for an operator or because the leader is drained.

use std::time::Duration;

use hearth_raft::NodeId;
use hearth_state::nodes::Command as Nodes;
use uuid::Uuid;

use super::{AdminError, MembershipAdmin, QUORUM_TIMEOUT, refused, temporary};
use crate::local_node;
use crate::membership::plan::RESPONSIVE_WINDOW;
use crate::raft_group::RaftMember;

/// The timeout for recording a manual transfer through the new leader.
const PIN_TIMEOUT: Duration = Duration::from_secs(5);

impl<G: RaftMember> MembershipAdmin<G> {
    /// Whether the node has missed its heartbeats. A new leader cannot tell yet.
    fn is_silent(&self, id: NodeId) -> bool {
        let term = self.group.raft_status().term;
        let now = self.group.now();
        let has_listened =
            now.saturating_sub(self.heartbeats.leader_since(term, now)) > RESPONSIVE_WINDOW;
        has_listened && !self.is_responsive(id)
    }

    fn is_draining(&self, id: NodeId) -> bool {
        self.heartbeats.of(id).is_some_and(|last| last.draining)
    }

    fn is_in_leader_zone(&self, id: NodeId) -> bool {
        let state = self.views.load();
        let zone = self
            .group
            .address_of(id)
            .and_then(|at| state.nodes.zone(at.uuid));
        zone.is_some() && zone == state.properties.leader_zone()
    }

    /// The other voter with the longest log, among those that are not silent. One that is not
    /// drained comes first, and then one in `cluster.leaderZone`.
    fn successor(&self) -> Result<NodeId, AdminError> {
        let best = self.group.most_up_to_date();
        let best = best.ok_or_else(|| refused("there is no other voter to take over"))?;

        let responds = |id| self.is_responsive(id) || (id == best && !self.is_silent(id));
        self.voters()
            .into_iter()
            .filter(|id| *id != self.group.me() && responds(*id))
            .max_by_key(|&id| {
                let applied = self.heartbeats.of(id).map(|last| last.applied);
                (
                    !self.is_draining(id),
                    self.is_in_leader_zone(id),
                    id == best,
                    applied,
                )
            })
            .ok_or_else(|| temporary("cannot transfer leadership: no other voter is responding"))
    }

    /// Waits for the node's next heartbeat, which proves that it has not died since the last one.
    async fn confirm_alive(&self, id: NodeId) -> Result<(), AdminError> {
        let requested_at = self.group.now();
        let next_heartbeat = async {
            while self
                .heartbeats
                .of(id)
                .is_none_or(|last| last.at < requested_at)
            {
                self.group.backoff().await;
            }
        };

        if self.is_silent(id)
            || self
                .group
                .within(RESPONSIVE_WINDOW, next_heartbeat)
                .await
                .is_none()
        {
            return Err(temporary(format!(
                "cannot transfer leadership to {}: it is not responding",
                self.group.name_of(id)
            )));
        }
        Ok(())
    }

    /// Transfers leadership to the best other voter, and waits for it.
    ///
    /// # Errors
    /// No other voter is responding, or the transfer failed.
    pub(crate) async fn resign(&self) -> Result<NodeId, AdminError> {
        self.transfer_to(self.successor()?).await
    }

    /// An operator's transfer to this voter, or to the best other one. It lasts until the new leader
    /// fails, restarts or is drained.
    ///
    /// # Errors
    /// There is no such voter, it is not responding or may not lead, or the transfer failed.
    pub(crate) async fn transfer_leadership(
        &self,
        to: Option<NodeId>,
    ) -> Result<NodeId, AdminError> {
        let to = match to {
            None => self.successor()?,
            Some(to) if to == self.group.me() => return self.pin(to).await.map(|()| to),
            Some(to) if self.voters().contains(&to) => self.confirm_alive(to).await.map(|()| to)?,
            Some(to) => {
                return Err(refused(format!(
                    "{} is not a voter",
                    self.group.name_of(to)
                )));
            }
        };
        self.check_may_lead(to)?;

        let leader = self.transfer_to(to).await?;
        if leader == to {
            self.pin(to).await?;
        }
        Ok(leader)
    }

    /// Refuses a transfer that the new leader would undo.
    fn check_may_lead(&self, to: NodeId) -> Result<(), AdminError> {
        let is_preferred =
            |id| self.is_in_leader_zone(id) && self.is_responsive(id) && !self.is_draining(id);
        let reason = if self.is_draining(to) {
            "it is drained, or its disk has stalled"
        } else if !self.is_in_leader_zone(to) && self.voters().into_iter().any(is_preferred) {
            "it is not in cluster.leaderZone; change or delete that property, or drain the leader"
        } else {
            return Ok(());
        };

        let name = self.group.name_of(to);
        Err(refused(format!(
            "cannot transfer leadership to {name}: {reason}"
        )))
    }

    /// Records the operator's choice, so that the new leader does not hand over to the senior member.
    async fn pin(&self, leader: NodeId) -> Result<(), AdminError> {
        let Some(at) = self.group.address_of(leader) else {
            return Ok(());
        };

        let id = Uuid::new_v4();
        // A leader that has just started may not have an incarnation yet.
        let attempt = || async {
            let incarnation = self.views.load().nodes.get(at.uuid)?.incarnation;
            let pin = Nodes::PinLeader(Some(incarnation));
            let payload = local_node::encode(&self.group, &self.views, id, pin).ok()?;
            self.group.write_via_leader(payload).await.ok()
        };

        let write = async {
            while attempt().await.is_none() {
                self.group.backoff().await;
            }
        };
        self.group.within(PIN_TIMEOUT, write).await.ok_or_else(|| {
            let name = self.group.name_of(leader);
            temporary(format!(
                "the transfer to {name} could not be recorded, so it may not last; repeat it"
            ))
        })
    }

    /// Transfers leadership to another voter that is known to be alive. Writes pause until it leads,
    /// or until the transfer times out.
    ///
    /// # Errors
    /// The transfer failed.
    pub(crate) async fn transfer_to(&self, to: NodeId) -> Result<NodeId, AdminError> {
        self.group.transfer(to).await.map_err(temporary)?;
        let leader = self
            .group
            .within(QUORUM_TIMEOUT / 2, self.wait_for_new_leader())
            .await
            .ok_or_else(|| temporary("no other node leads yet"))?;
        tracing::info!(to, leader, "transferred leadership");
        Ok(leader)
    }

    async fn wait_for_new_leader(&self) -> NodeId {
        loop {
            match self.group.leader() {
                Some(leader) if leader != self.group.me() => return leader,
                _ => self.group.backoff().await,
            }
        }
    }
}
