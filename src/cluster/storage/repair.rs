//! Repairs what reads and the scrub have found damaged, and reports what is left.

use std::io;
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::join_all;
use hearth_base::telemetry::health::{Check, Severity};
use hearth_base::worker::{Next, RunResult, Task, Worker};
use hearth_raft::{Damage, NodeId};
use hearth_store::tables::blocking;
use hearth_transport::cluster::{ReadTableRequest, StatusRequest};

use crate::history::Event;
use crate::raft_group::{GroupMember, RaftClient, RaftMember};
use crate::{Cluster, OpenraftGroup};

const INTERVAL: Duration = Duration::from_millis(500);
/// How often damage that no peer could repair is tried again.
const RETRY_INTERVAL: Duration = Duration::from_secs(5);
const STATUS_TIMEOUT: Duration = Duration::from_secs(2);

struct Repair {
    cluster: Cluster,
    /// What has been logged as damaged.
    known: Vec<Damage>,
    index_repairs: u64,
}

impl Cluster {
    pub(super) fn start_repair(&self) {
        let repair = Repair {
            cluster: self.clone(),
            known: Vec::new(),
            index_repairs: 0,
        };
        self.workers()
            .spawn(Worker::per_node("repair").every(RETRY_INTERVAL), repair);
    }
}

impl Task for Repair {
    async fn run(&mut self) -> RunResult {
        let (cluster, node) = (self.cluster.clone(), self.cluster.group.node().clone());
        let index_repairs = node.archive_index().repairs();
        if std::mem::replace(&mut self.index_repairs, index_repairs) != index_repairs {
            cluster.record_event(
                Event::REPAIR,
                "Rebuilding the damaged archive index".to_owned(),
            );
        }
        if node.has_damaged_snapshot() {
            tracing::error!("the snapshot file is damaged");
            cluster.findings().report(
                Check::Damage,
                Severity::Degraded,
                "the snapshot file is damaged",
            );
            node.take_snapshot().await?;
            cluster.record_event(
                Event::REPAIR,
                "Replaced the damaged snapshot with one from memory".to_owned(),
            );
        }
        if let Some(segments) = node
            .segments()
            .filter(|segments| segments.has_damaged_manifest())
        {
            let exclusive = segments.lock().await;
            blocking(move || exclusive.write_manifests()).await?;
            cluster.record_event(
                Event::REPAIR,
                "Replaced a table's damaged manifest with one from memory".to_owned(),
            );
        }
        let mut damage = match node
            .segments()
            .filter(|segments| segments.suspects_damage())
            .map(Arc::clone)
        {
            Some(segments) => blocking(move || segments.confirm_damage()).await?,
            None => Vec::new(),
        };
        for new in damage.iter().filter(|one| !self.known.contains(one)) {
            tracing::error!("{new} are damaged on this node's disk");
        }
        self.known.clone_from(&damage);
        self.report(&damage);
        for one in std::mem::take(&mut damage) {
            match self.repair(&one).await {
                Some(peer) => {
                    let peer = cluster.name_of(peer);
                    cluster.record_event(Event::REPAIR, format!("Repaired {one} from {peer}"));
                }
                None => damage.push(one),
            }
        }
        self.report(&damage);
        Ok(if damage.is_empty() {
            Next::After(INTERVAL)
        } else {
            Next::Idle
        })
    }
}

impl Repair {
    fn report(&self, damage: &[Damage]) {
        let findings = self.cluster.findings();
        let is_old_layout = self
            .cluster
            .storage
            .has_damaged_old_layout
            .load(Ordering::Relaxed);
        let what = match damage {
            _ if is_old_layout => "the tables in log/db".to_owned(),
            [] => return findings.clear(Check::Damage),
            _ => Vec::from_iter(damage.iter().map(Damage::to_string)).join(", "),
        };
        let is_alone = self.cluster.group.members().len() == 1;
        let remedy = match (is_alone, is_old_layout) {
            (true, true) => "restore a backup",
            (true, false) => "restore a backup, or stop the node and run `hearth recover`",
            (false, true) => {
                "stop the node, move its data directory aside, and start it with an empty one"
            }
            (false, false) => "waiting for a good copy from another node",
        };
        let severity = if is_alone {
            Severity::Critical
        } else {
            Severity::Degraded
        };
        findings.report(
            Check::Damage,
            severity,
            format!("damaged on disk: {what}; {remedy}"),
        );
    }

    /// Returns the peer that had the records.
    async fn repair(&self, damage: &Damage) -> Option<NodeId> {
        let group = &self.cluster.group;
        for peer in group
            .members()
            .iter()
            .filter(|member| member.id != group.me())
        {
            match group
                .node()
                .repair(damage, |keys, index| {
                    fetch(group, peer, damage, keys, index)
                })
                .await
            {
                Ok(is_complete) => return is_complete.then_some(peer.id),
                Err(error) => tracing::debug!(peer = peer.id, %error, "cannot repair {damage}"),
            }
        }
        None
    }
}

async fn fetch(
    group: &OpenraftGroup,
    peer: &GroupMember,
    damage: &Damage,
    keys: Range<u64>,
    index: u64,
) -> io::Result<Vec<(u64, Bytes)>> {
    let (calls, address) = group
        .peer_client()
        .ok()
        .zip(peer.address.as_ref())
        .ok_or(io::ErrorKind::NotConnected)?;
    let request = ReadTableRequest {
        space: damage.space as u32,
        start: keys.start,
        end: keys.end,
        index,
    };
    let response = calls
        .read_table(peer.id, address, request)
        .await
        .map_err(io::Error::other)?;
    Ok(response
        .records
        .into_iter()
        .map(|record| (record.key, record.value))
        .collect())
}

/// The members that report damage which is not repaired yet.
pub(crate) async fn damaged_members(group: &OpenraftGroup) -> Vec<NodeId> {
    let is_damaged = |member: GroupMember| async move {
        if member.id == group.me() {
            return group
                .node()
                .findings()
                .current()
                .iter()
                .any(|one| one.is(Check::Damage))
                .then_some(member.id);
        }
        let status = group.peer_client().ok()?.status(
            member.id,
            member.address.as_ref()?,
            StatusRequest::default(),
            STATUS_TIMEOUT,
        );
        status
            .await
            .ok()?
            .findings
            .iter()
            .any(|one| one.check == Check::Damage.name())
            .then_some(member.id)
    };
    join_all(group.members().into_iter().map(is_damaged))
        .await
        .into_iter()
        .flatten()
        .collect()
}
