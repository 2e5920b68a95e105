//! Decides whether a node whose log is damaged may set its data aside and join as a new member.
//!
//! It must never vote under its old id again, because it has forgotten what it promised. It gives up its data only while
//! the other nodes are known to have everything.

use std::time::Duration;

use hearth_base::telemetry::health::Check;
use hearth_raft::{Identity, NodeId};
use hearth_transport::Dialer;
use hearth_transport::cluster::CheckRejoinRequest;

use crate::membership::bootstrap::JoiningNode;
use crate::raft_group::RaftMember;
use crate::rpc::client::{seed, within};
use crate::{Cluster, MemberStatus, Reads};

const TIMEOUT: Duration = Duration::from_secs(20);

impl JoiningNode {
    /// Asks the other seeds whether this node may give up its data. `old` is its identity, if that is readable.
    ///
    /// # Errors
    /// What each of them has answered.
    pub async fn check_rejoin(
        &self,
        dialer: &Dialer,
        old: Option<&Identity>,
    ) -> Result<(), String> {
        if old.is_none() {
            // A foreign seed would agree, because the request names no cluster.
            self.check_one_cluster(&self.probe_seeds(dialer, None).await)?;
        }

        let request = CheckRejoinRequest {
            address: self.advertise.clone(),
            cluster: old.map(|old| old.cluster_id.into_bytes().to_vec().into()),
            node: old.map_or(0, |old| old.node_id),
            format: self.format.into(),
        };

        let mut reasons = Vec::new();
        for at in self.seeds.iter().filter(|at| **at != self.advertise) {
            let response = within(TIMEOUT, seed(dialer, at).check_rejoin(request.clone())).await;
            let refusal = match response {
                Ok(response) => response.refused,
                Err(status) => Some(status.message().to_owned()),
            };
            match refusal {
                Some(reason) => reasons.push(format!("{at}: {reason}")),
                None => return Ok(()),
            }
        }
        Err(reasons.join("; "))
    }
}

impl Cluster {
    /// Checks that the members other than the caller have a quorum and all data.
    pub(crate) async fn check_rejoin(&self, caller: CheckRejoinRequest) -> Result<(), String> {
        if caller
            .cluster
            .is_some_and(|cluster| cluster != self.group.cluster().as_bytes()[..])
        {
            return Err("it is in another cluster".to_owned());
        }

        let state = Reads::new(self.group.clone(), self.views.clone())
            .linearizable()
            .await;
        let state = state.map_err(|error| error.to_string())?;
        if caller.format < state.nodes.format().into() {
            return Err(format!(
                "the cluster writes store format {}",
                state.nodes.format()
            ));
        }

        let members = self.overview(false).await.members;
        check_other_members(&members, caller.node, &caller.address)?;

        let inventory = self.file_inventory(&state.files).await;
        let without_copy =
            (0..inventory.hashes.len()).filter(|file| !inventory.has_any_copy(*file));
        match without_copy.count() {
            0 => Ok(()),
            count => Err(format!(
                "no other node has {count} uploaded files; see `hearth file list --unavailable`"
            )),
        }
    }
}

/// Checks that the members that answer, without the caller, are a majority of the voters and have no damage.
fn check_other_members(
    members: &[MemberStatus],
    caller: NodeId,
    caller_address: &str,
) -> Result<(), String> {
    // A caller that cannot read its identity is known only by its address.
    let others = members
        .iter()
        .filter(|member| member.id != caller && member.address.as_deref() != Some(caller_address));
    let answering = others.filter_map(|member| Some((member, member.report.as_ref()?)));

    let voters = members.iter().filter(|member| member.voter).count();
    let answering_voters = answering.clone().filter(|(member, _)| member.voter).count();
    if answering_voters * 2 <= voters {
        return Err("the other voters that answer are no majority".to_owned());
    }

    for (member, report) in answering {
        if report.findings.iter().any(|one| one.is(Check::Damage)) {
            return Err(format!("{} has damaged data too", member.name));
        }
    }
    Ok(())
}
