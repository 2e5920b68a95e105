//! Names the members in the status, in errors and in events.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;

use hearth_base::sync::{Mutex, MutexGuard};
use hearth_raft::NodeId;

use crate::Cluster;
use crate::raft_group::{GroupMember, RaftClient, RaftMember, unnamed};

/// The last known host of each member. The replicated state forgets that of a node that is down.
#[derive(Clone, Default)]
pub(crate) struct Hosts {
    names: Arc<Mutex<BTreeMap<NodeId, String>>>,
    console_urls: Arc<Mutex<BTreeMap<NodeId, String>>>,
}

impl Hosts {
    pub(super) fn all(&self) -> BTreeMap<NodeId, String> {
        self.lock().clone()
    }

    /// Records a host that another node remembers.
    pub(super) fn learn(&self, node: NodeId, host: String) {
        self.lock().entry(node).or_insert(host);
    }

    pub(super) fn console_url(&self, node: NodeId) -> Option<String> {
        self.console_urls.lock().get(&node).cloned()
    }

    /// A node that is starting has none yet, so `None` changes nothing.
    pub(super) fn set_console_url(&self, node: NodeId, url: Option<String>) {
        self.console_urls.lock().extend(url.map(|url| (node, url)));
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

    /// The older of exactly two members with this host name, if it is down and the newer one is up.
    fn replaced(&self, host: &str, is_up: impl Fn(NodeId) -> bool) -> Option<NodeId> {
        let mut hosts = self.all();
        hosts.retain(|_, name| name.eq_ignore_ascii_case(host));
        match Vec::from_iter(hosts.into_keys())[..] {
            [old, new] if !is_up(old) && is_up(new) => Some(old),
            _ => None,
        }
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<NodeId, String>> {
        self.names.lock()
    }
}

impl Cluster {
    /// Tells the other nodes where this node's console listens, so that theirs can link to it when they are cut off.
    pub fn announce_console(&self, scheme: &str, listener: SocketAddr) {
        let me = self.group.me();
        let Some(address) = self.group.address_of(me) else {
            return;
        };

        let authority = match address.host_port.rsplit_once(':') {
            Some((host, _)) if listener.ip().is_unspecified() => {
                format!("{host}:{}", listener.port())
            }
            _ if listener.ip().is_loopback() && !address.host_port.starts_with("127.") => return,
            _ => listener.to_string(),
        };
        let url = format!("{scheme}://{authority}/console/cluster");
        self.group.hosts().set_console_url(me, Some(url));
    }

    /// The display name of a member.
    pub fn name_of(&self, node: NodeId) -> String {
        self.remember_hosts();
        self.group.name_of(node)
    }

    /// The member that had this host name before its replacement joined with it. Both are displayed by
    /// their addresses or ports until it is removed.
    pub fn replaced_member(&self, host: &str) -> Option<NodeId> {
        self.remember_hosts();
        let state = self.views.load();
        self.group.hosts().replaced(host, |node| {
            let address = self.group.address_of(node);
            address.is_some_and(|address| state.nodes.get(address.uuid).is_some())
        })
    }

    pub(crate) fn remember_hosts(&self) {
        let (state, members) = (self.views.load(), self.group.members());
        let mut hosts = self.group.hosts().lock();
        hosts.retain(|id, _| members.iter().any(|member| member.id == *id));
        let urls = &self.group.hosts().console_urls;
        urls.lock()
            .retain(|id, _| members.iter().any(|member| member.id == *id));
        hosts.extend(members.iter().filter_map(|member| {
            let up = state.nodes.get(member.address.as_ref()?.uuid)?;
            Some((member.id, up.host.clone()))
        }));
        hosts.insert(self.group.me(), self.own.host.clone());
    }
}

/// The host, the address and the id of a node.
pub(crate) type NodeLocation<'n> = (Option<&'n str>, Option<&'n str>, u64);

/// Display names for nodes: the host name, with the port if several nodes share a host. Nodes that
/// share both are named by their addresses.
pub(crate) fn display_names(nodes: &[NodeLocation]) -> Vec<String> {
    fn port(address: Option<&str>) -> Option<&str> {
        address?.rsplit(':').next()
    }
    let name = |&(host, address, id): &NodeLocation| {
        let on_host = || nodes.iter().filter(|other| other.0 == host);
        let on_port = on_host().filter(|other| port(other.1) == port(address));
        match (host, port(address)) {
            (Some(host), _) if on_host().count() == 1 => host.to_owned(),
            (Some(host), None) => host.to_owned(),
            (Some(host), Some(port)) if on_port.count() == 1 => format!("{host}:{port}"),
            _ => address.map_or_else(|| unnamed(id), str::to_owned),
        }
    };
    nodes.iter().map(name).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_shared_host_name_means_the_replaced_member_only_if_that_is_unambiguous() {
        let hosts = Hosts::default();
        for (node, host) in [(2, "chat-2"), (3, "chat-3"), (9, "chat-3")] {
            hosts.learn(node, host.to_owned());
        }
        let replaced = |up: &[NodeId]| hosts.replaced("Chat-3", |node| up.contains(&node));
        assert_eq!(replaced(&[9]), Some(3));
        assert_eq!(
            [replaced(&[]), replaced(&[3]), replaced(&[3, 9])],
            [None; 3]
        );
        hosts.learn(12, "chat-3".to_owned());
        assert_eq!(replaced(&[9, 12]), None);
    }
}
