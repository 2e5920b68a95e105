//! Names the members in the status, in errors and in events.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use hearth_raft::NodeId;

use crate::Cluster;
use crate::health_report::display_names;
use crate::raft_group::{GroupMember, RaftClient, RaftMember};

/// The last known host of each member. The replicated state forgets that of a node that is down.
#[derive(Clone, Default)]
pub(crate) struct Hosts(Arc<Mutex<BTreeMap<NodeId, String>>>);

impl Hosts {
    pub(super) fn all(&self) -> BTreeMap<NodeId, String> {
        self.lock().clone()
    }

    /// Records a host that another node remembers.
    pub(super) fn learn(&self, node: NodeId, host: String) {
        self.lock().entry(node).or_insert(host);
    }

    /// The display name of each member.
    pub(crate) fn names(&self, members: &[GroupMember]) -> BTreeMap<NodeId, String> {
        let hosts = self.lock();
        let locations = members.iter().map(|member| {
            let address = member.address.as_ref().map(|at| at.host_port.as_str());
            (
                hosts.get(&member.id).map(String::as_str),
                address,
                member.id,
            )
        });
        let names = display_names(&locations.collect::<Vec<_>>());
        members.iter().map(|member| member.id).zip(names).collect()
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<NodeId, String>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Cluster {
    /// The display name of a member.
    pub fn name_of(&self, node: NodeId) -> String {
        self.remember_hosts();
        self.group.name_of(node)
    }

    pub(crate) fn remember_hosts(&self) {
        let (state, members) = (self.views.load(), self.group.members());
        let mut hosts = self.group.hosts().lock();
        hosts.retain(|id, _| members.iter().any(|member| member.id == *id));
        hosts.extend(members.iter().filter_map(|member| {
            let up = state.nodes.get(member.address.as_ref()?.uuid)?;
            Some((member.id, up.host.clone()))
        }));
        hosts.insert(self.group.me(), self.own.host.clone());
    }
}
