//! Keeps a copy of a member's data directory out of the cluster, and reports it.
//!
//! While the original is down, a copy looks exactly like a node that was moved. So a copy that has once found the original
//! running says so in the file `copy`, and does not start again. `duplicates` decides between two processes that both run.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, Write};
use std::net::IpAddr;
use std::path::Path;
use std::time::Duration;

use hearth_base::sync::Mutex;
use hearth_base::telemetry::health::Check;
use hearth_raft::{Identity, NodeId};
use hearth_transport::cluster::HeartbeatRequest;
use uuid::Uuid;

use crate::Cluster;
use crate::raft_group::{RaftClient, RaftMember};

const FILE: &str = "copy";
/// How every refusal of a second process begins, also that of an older leader.
const REFUSAL: &str = "another process runs as the same node";
/// How long a refused copy is reported. It spans the longest delay between restarts in Kubernetes.
const EXPIRY: Duration = Duration::from_secs(600);
/// Less than a sender waits for the response to a heartbeat.
const PROBE_TIMEOUT: Duration = Duration::from_secs(1);

/// Whether this error says that the process was refused as a copy.
pub(crate) fn is_refusal(error: &str) -> bool {
    error.contains(REFUSAL)
}

/// Another process that runs as this node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Twin {
    pub(super) address: String,
    /// Whether the cluster counts it as the node. Of two processes that start together, neither is known to be the copy.
    pub(super) is_up: bool,
}

impl Twin {
    pub fn refusal(&self) -> String {
        format!(
            "{REFUSAL} at {}; a copy of a data directory cannot be used",
            self.address
        )
    }

    /// Marks the data directory as a copy if the twin is the member, and returns the error for this start. The directory
    /// must be one that the twin does not use. Blocks.
    pub fn give_way(&self, dir: &Path, identity: &Identity) -> String {
        if self.is_up
            && let Err(error) = mark(dir, identity)
        {
            tracing::warn!(%error, "cannot mark the data directory as a copy");
        }
        self.refusal()
    }
}

/// A mark holds for one identity, so that a recovery or a wipe of the directory ends it.
fn mark_of(identity: &Identity) -> String {
    format!(
        "node {} of cluster {}\n",
        identity.uuid, identity.cluster_id
    )
}

fn mark(dir: &Path, identity: &Identity) -> io::Result<()> {
    let mut file = File::create(dir.join(FILE))?;
    file.write_all(mark_of(identity).as_bytes())?;
    file.sync_all()?;
    File::open(dir)?.sync_all()
}

/// Refuses a data directory that an earlier start has found to be a copy. Blocks.
///
/// # Errors
/// It is one, or its mark cannot be read.
pub fn check_not_copy(dir: &Path, identity: &Identity) -> Result<(), String> {
    let path = dir.join(FILE);
    match fs::read(&path) {
        Ok(mark) if mark == mark_of(identity).as_bytes() => Err(format!(
            "an earlier start found that {REFUSAL}, so this data directory is a copy; start with an empty one to join as a new node. To move the node here instead, stop the original for good, copy its data directory again, and delete {}",
            path.display()
        )),
        Err(error) if error.kind() != io::ErrorKind::NotFound => {
            Err(format!("cannot read {}: {error}", path.display()))
        }
        _ => Ok(()),
    }
}

/// For each member, the address from which a copy has last reported its refusal, and when.
#[derive(Default)]
pub(crate) struct RefusedCopies(Mutex<BTreeMap<NodeId, (IpAddr, Duration)>>);

impl RefusedCopies {
    fn recent(&self, now: Duration) -> Vec<(NodeId, IpAddr)> {
        let mut copies = self.0.lock();
        copies.retain(|_, (_, at)| now.saturating_sub(*at) < EXPIRY);
        copies
            .iter()
            .map(|(node, (from, _))| (*node, *from))
            .collect()
    }
}

impl Cluster {
    pub(crate) fn record_copy(&self, node: NodeId, from: IpAddr) {
        let copy = (from, self.group.now());
        self.peers.copies.0.lock().insert(node, copy);
    }

    pub(crate) fn report_copies(&self) {
        let describe = |(node, from)| {
            let name = self.name_of(node);
            format!("a copy of {name} was started at {from}, and refused")
        };
        let copies = self.peers.copies.recent(self.group.now());
        let copies = Vec::from_iter(copies.into_iter().map(describe));

        let message = (!copies.is_empty()).then(|| copies.join("; "));
        self.findings().set_warning(Check::DuplicateNode, message);
    }

    /// If two processes send heartbeats as one node, prefers the one that answers at its address. Only that one gets the log,
    /// so a clone with an unchanged `cluster.advertise` must not keep the seat just because it came first.
    pub(crate) async fn prefer_reachable_process(
        &self,
        from: NodeId,
        heartbeat: &HeartbeatRequest,
    ) {
        let Ok(process) = Uuid::from_slice(&heartbeat.process) else {
            return;
        };
        if !self
            .heartbeats
            .has_other_process(from, process, self.group.now())
        {
            return;
        }

        // Not an address that was only reported, which may be the copy's.
        let member = self
            .group
            .members()
            .into_iter()
            .find(|member| member.id == from);
        let address = member.and_then(|member| member.address);
        let (Ok(client), Some(address)) = (self.group.peer_client(), address) else {
            return;
        };
        let probed = self
            .group
            .within(PROBE_TIMEOUT, client.identify(from, &address))
            .await;
        if probed
            .and_then(Result::ok)
            .is_some_and(|found| found.process == heartbeat.process)
        {
            self.heartbeats.prefer(from, process, self.group.now());
        }
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;
    use crate::membership::heartbeats::DUPLICATE_PROCESS;

    fn identity(cluster: u128) -> Identity {
        Identity::joined(Uuid::from_u128(cluster), 3, Uuid::from_u128(7))
    }

    fn twin(is_up: bool) -> Twin {
        let address = "chat-3:5275".to_owned();
        Twin { address, is_up }
    }

    #[test]
    fn a_copy_stays_refused_until_it_belongs_to_another_cluster() {
        let dir = tempfile::tempdir().unwrap();
        let first = twin(true).give_way(dir.path(), &identity(1));
        let later = check_not_copy(dir.path(), &identity(1)).unwrap_err();

        assert!(
            [&first, &later, DUPLICATE_PROCESS]
                .into_iter()
                .all(is_refusal)
        );
        assert_eq!(check_not_copy(dir.path(), &identity(2)), Ok(()));
    }

    #[test]
    fn a_node_does_not_take_itself_for_the_copy_of_one_that_is_only_starting() {
        let dir = tempfile::tempdir().unwrap();
        twin(false).give_way(dir.path(), &identity(1));
        assert_eq!(check_not_copy(dir.path(), &identity(1)), Ok(()));
    }

    #[test]
    fn the_finding_ends_after_the_copy_has_stopped_trying() {
        let (copies, from) = (RefusedCopies::default(), IpAddr::from([10, 0, 0, 9]));
        copies.0.lock().insert(3, (from, Duration::ZERO));
        assert_eq!(copies.recent(EXPIRY / 2), [(3, from)]);
        assert_eq!(copies.recent(EXPIRY), []);
    }
}
