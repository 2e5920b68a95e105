//! Repairs what reads and the scrub have found damaged, and reports what is left.

use std::io;
use std::ops::Range;
use std::sync::atomic::Ordering;
use std::time::Duration;

use futures_util::future::join_all;
use hearth_base::telemetry::health::{Check, Severity};
use hearth_base::worker::{Next, RunResult, Task, Worker};
use hearth_raft::{Damage, NodeId};
use hearth_state::tables::KeyRanges;
use hearth_store::checked::Records;
use hearth_store::tables::blocking;
use hearth_store::{Keyspace, TableReader};
use hearth_transport::cluster::{ReadTableRequest, StatusRequest};

use crate::history::Event;
use crate::raft_group::{GroupMember, RaftClient, RaftMember};
use crate::{Cluster, OpenraftGroup, Reads};

const INTERVAL: Duration = Duration::from_millis(500);
/// How often damage that no peer could repair is tried again.
const RETRY_INTERVAL: Duration = Duration::from_secs(5);
const STATUS_TIMEOUT: Duration = Duration::from_secs(2);
/// A peer is left alone for this round after so many errors.
const MAX_PEER_ERRORS: usize = 3;
const WORKER: &str = "repair";

struct Repair {
    cluster: Cluster,
    /// What has been logged as damaged.
    known: Vec<Damage>,
    /// What the next start will check, once this process has said so.
    remembered: Option<Vec<Damage>>,
    index_repairs: u64,
    /// The accepted losses of each table that have been deleted.
    deleted: [KeyRanges; Keyspace::TABLES.len()],
}

impl Cluster {
    /// Tries to repair what this node suspects, and updates its finding.
    ///
    /// # Errors
    /// The disk failed.
    pub async fn repair_now(&self) -> Result<(), String> {
        self.workers().run_to_completion(WORKER).await
    }

    pub(super) fn record_repair(&self, text: String) {
        self.storage.repairs.fetch_add(1, Ordering::Relaxed);
        self.record_event(Event::REPAIR, text);
    }

    pub(super) fn start_repair(&self) {
        let repair = Repair {
            cluster: self.clone(),
            known: Vec::new(),
            remembered: None,
            index_repairs: 0,
            deleted: Default::default(),
        };
        self.workers().spawn(
            Worker::per_node(WORKER)
                .checks(&[Check::Damage])
                .every(RETRY_INTERVAL),
            repair,
        );
    }
}

impl Task for Repair {
    async fn run(&mut self) -> RunResult {
        let (cluster, node) = (self.cluster.clone(), self.cluster.group.node().clone());
        let index_repairs = node.archive_index().repairs();
        if std::mem::replace(&mut self.index_repairs, index_repairs) != index_repairs {
            cluster.record_repair("Rebuilding the damaged archive index".to_owned());
        }
        cluster.repair_log().await?;
        if node.has_damaged_snapshot() {
            tracing::error!("the snapshot file is damaged");
            cluster.findings().report(
                Check::Damage,
                Severity::Degraded,
                "the snapshot file is damaged",
            );
            node.take_snapshot().await?;
            cluster.record_repair("Replaced the damaged snapshot with one from memory".to_owned());
        }
        if let Some(segments) = node
            .segments()
            .filter(|segments| segments.has_damaged_manifest())
        {
            let exclusive = segments.lock().await;
            blocking(move || exclusive.write_manifests()).await?;
            cluster.record_repair("Rebuilt a table's damaged or outdated manifest".to_owned());
        }
        let lost = Keyspace::TABLES.map(|space| node.checked_tables().lost(space));
        if lost != self.deleted {
            node.delete_lost().await?;
            self.deleted = lost;
        }
        let (damage, is_lost) = self.repair_tables().await?;
        let (restored_feed, damage): (Vec<_>, Vec<_>) = damage
            .into_iter()
            .partition(|one| is_lost && self.is_start_of_feed(one));
        cluster
            .storage
            .lost
            .send_replace(if is_lost { damage.clone() } else { Vec::new() });
        self.report(&damage, is_lost);
        let unrepaired = [&damage[..], &restored_feed].concat();
        cluster
            .storage
            .restored_feed
            .send_replace(restored_feed.into_iter().next());
        let next = if unrepaired.is_empty() {
            Next::After(INTERVAL)
        } else {
            Next::Idle
        };
        node.checked_tables().set_unrepaired(unrepaired);
        if self.remembered.as_ref() != Some(&damage) {
            self.remembered =
                blocking(move || node.remember_unrepaired(&damage).map(|()| Some(damage))).await?;
        }
        Ok(next)
    }
}

impl Repair {
    /// Returns the damage that remains, and whether all other members lack those records too.
    async fn repair_tables(&mut self) -> io::Result<(Vec<Damage>, bool)> {
        let group = self.cluster.group.clone();
        if group.node().find_damage().await?.is_empty() {
            self.known.clear();
            return Ok((Vec::new(), false));
        }
        // A node that is behind still requires records that the others have rightly deleted.
        let is_current = Reads::new(group.clone(), self.cluster.views.clone())
            .linearizable()
            .await
            .is_ok();
        let mut damage = group.node().find_damage().await?;
        let is_new = |one: &&Damage| !self.known.contains(one) && !self.is_start_of_feed(one);
        let new = Vec::from_iter(damage.iter().filter(is_new).cloned());
        let peers = Vec::from_iter(
            group
                .members()
                .into_iter()
                .filter(|member| member.id != group.me()),
        );
        if !new.is_empty() {
            tracing::error!("{} are damaged on this node's disk", Damage::summary(&new));
            self.report(&damage, peers.is_empty());
        }
        let mut is_lost = is_current;
        for peer in &peers {
            is_lost &= self.repair_from(peer, &mut damage).await;
        }
        self.known = group.node().find_damage().await?;
        let was_tried = |one: &Damage| {
            damage
                .iter()
                .any(|tried| tried.space == one.space && tried.keys.contains(&one.keys.start))
        };
        let is_lost = is_lost && self.known.iter().all(was_tried);
        Ok((self.known.clone(), is_lost))
    }

    /// Leaves in `damage` what the peer has not repaired. Returns whether it has answered every request.
    async fn repair_from(&self, peer: &GroupMember, damage: &mut Vec<Damage>) -> bool {
        let (group, mut errors) = (&self.cluster.group, 0);
        for one in std::mem::take(damage) {
            if errors == MAX_PEER_ERRORS {
                damage.push(one);
                continue;
            }
            match group
                .node()
                .repair(&one, |keys, index| fetch(group, peer, &one, keys, index))
                .await
            {
                Ok(repaired) => {
                    let name = self.cluster.name_of(peer.id);
                    match repaired.records {
                        0 => {}
                        _ if repaired.remaining.is_empty() => self
                            .cluster
                            .record_repair(format!("Repaired {one} from {name}")),
                        count => self
                            .cluster
                            .record_repair(format!("Repaired {count} of the {one} from {name}")),
                    }
                    damage.extend(repaired.remaining);
                }
                Err(error) => {
                    tracing::debug!(peer = peer.id, %error, "cannot repair {one}");
                    errors += 1;
                    damage.push(one);
                }
            }
        }
        errors == 0
    }

    /// Whether the feed lacks its oldest entries, as it does after a restore.
    fn is_start_of_feed(&self, damage: &Damage) -> bool {
        let tables = self.cluster.group.node().checked_tables();
        damage.space == Keyspace::Changes
            && damage.keys.start <= tables.required(damage.space).range.start
            && tables.is_missing(damage)
    }

    fn report(&self, damage: &[Damage], is_lost: bool) {
        let findings = self.cluster.findings();
        let is_old_layout = self
            .cluster
            .storage
            .has_damaged_old_layout
            .load(Ordering::Relaxed);
        let what = match damage {
            _ if is_old_layout => "the tables in log/db".to_owned(),
            [] => return findings.clear(Check::Damage),
            _ => Damage::summary(damage),
        };
        let (severity, remedy) = match (
            is_lost || self.cluster.group.members().len() == 1,
            is_old_layout,
        ) {
            (true, true) => (Severity::Critical, "restore a backup"),
            (true, false) => (
                Severity::Critical,
                "no node has them: restore a backup, or run `hearth cluster accept-loss`",
            ),
            (false, true) => (
                Severity::Degraded,
                "stop the node, move its data directory aside, and start it with an empty one",
            ),
            (false, false) => (
                Severity::Degraded,
                "waiting for a good copy from another node",
            ),
        };
        findings.report(
            Check::Damage,
            severity,
            format!("damaged on disk: {what}; {remedy}"),
        );
    }
}

async fn fetch(
    group: &OpenraftGroup,
    peer: &GroupMember,
    damage: &Damage,
    keys: Range<u64>,
    index: u64,
) -> io::Result<Records> {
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
        detects_gaps: true,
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
