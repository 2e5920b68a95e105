//! Repairs what reads and the scrub have found damaged, and reports what is left.
//!
//! A read or a scrub only marks keys as suspected, and this task confirms the damage. The log, the snapshot and the
//! manifests are written again from memory. Only the records of the tables need a peer.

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

/// How often a node without damage looks for suspected keys.
const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// How often damage that no peer could repair is tried again.
const RETRY_INTERVAL: Duration = Duration::from_secs(5);
const STATUS_TIMEOUT: Duration = Duration::from_secs(2);
/// A peer is left alone for this round after so many errors.
const MAX_PEER_ERRORS: usize = 3;
const WORKER: &str = "repair";

struct Repair {
    cluster: Cluster,
    /// The damage that the last round has left, which is not logged again.
    known: Vec<Damage>,
    /// The damage that this process has last saved for the next start to check. `None` before the first round.
    remembered: Option<Vec<Damage>>,
    /// How many rebuilds of the archive index have been seen.
    index_repairs: u64,
    /// The accepted losses of each table that have been deleted.
    deleted: [KeyRanges; Keyspace::TABLES.len()],
}

/// The records that are still damaged after a round of repairs.
#[derive(Default)]
struct Unrepaired {
    damage: Vec<Damage>,
    /// Whether all other members lack those records too.
    is_lost: bool,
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
        self.record_index_rebuild();
        self.cluster.repair_log().await?;
        self.repair_snapshot().await?;
        self.repair_manifests().await?;
        self.delete_accepted_losses().await?;

        let unrepaired = self.repair_tables().await?;
        self.publish(unrepaired).await
    }
}

impl Repair {
    /// The index rebuilds itself, so this task only records the event.
    fn record_index_rebuild(&mut self) {
        let repairs = self.cluster.group.node().archive_index().repairs();
        if repairs != self.index_repairs {
            self.index_repairs = repairs;
            self.cluster
                .record_repair("Rebuilding the damaged archive index".to_owned());
        }
    }

    async fn repair_snapshot(&self) -> io::Result<()> {
        let cluster = &self.cluster;
        let node = cluster.group.node();
        if !node.has_damaged_snapshot() {
            return Ok(());
        }

        tracing::error!("the snapshot file is damaged");
        cluster.findings().report(
            Check::Damage,
            Severity::Degraded,
            "the snapshot file is damaged",
        );

        node.take_snapshot().await?;
        cluster.record_repair("Replaced the damaged snapshot with one from memory".to_owned());
        Ok(())
    }

    async fn repair_manifests(&self) -> io::Result<()> {
        let segments = self.cluster.group.node().segments();
        let Some(segments) = segments.filter(|segments| segments.has_damaged_manifest()) else {
            return Ok(());
        };

        let exclusive = segments.lock().await;
        blocking(move || exclusive.write_manifests()).await?;
        self.cluster
            .record_repair("Rebuilt a table's damaged or outdated manifest".to_owned());
        Ok(())
    }

    async fn delete_accepted_losses(&mut self) -> io::Result<()> {
        let node = self.cluster.group.node();
        let lost = Keyspace::TABLES.map(|space| node.checked_tables().lost(space));
        if lost != self.deleted {
            node.delete_lost().await?;
            self.deleted = lost;
        }
        Ok(())
    }

    /// Makes the remaining damage known to the operator, to readers of the tables and to the next start.
    async fn publish(&mut self, Unrepaired { damage, is_lost }: Unrepaired) -> RunResult {
        let storage = &self.cluster.storage;
        let node = self.cluster.group.node().clone();

        // Backups do not include the feed, so after a restore no node has its oldest entries. They
        // are expired instead of being reported as damage.
        let (restored_feed, damage): (Vec<_>, Vec<_>) = damage
            .into_iter()
            .partition(|one| is_lost && self.is_start_of_feed(one));
        let unrepaired = [&damage[..], &restored_feed].concat();
        let next = if unrepaired.is_empty() {
            Next::After(POLL_INTERVAL)
        } else {
            Next::Idle // until `RETRY_INTERVAL` has passed
        };

        storage
            .lost
            .send_replace(if is_lost { damage.clone() } else { Vec::new() });
        self.report(&damage, is_lost);
        storage
            .restored_feed
            .send_replace(restored_feed.into_iter().next());
        node.checked_tables().set_unrepaired(unrepaired);

        // A start does not read the tables, so without this a restart would end the finding.
        if self.remembered.as_ref() != Some(&damage) {
            self.remembered =
                blocking(move || node.remember_unrepaired(&damage).map(|()| Some(damage))).await?;
        }
        Ok(next)
    }

    /// Fetches the damaged records from the other members, each of which may have a part.
    async fn repair_tables(&mut self) -> io::Result<Unrepaired> {
        let group = self.cluster.group.clone();
        if group.node().find_damage().await?.is_empty() {
            self.known.clear();
            return Ok(Unrepaired::default());
        }

        // A node that is behind still requires records that the others have rightly deleted, so it
        // catches up and then looks again.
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

        // Records count as lost only if this node is up to date and every peer has answered.
        let mut is_lost = is_current;
        for peer in &peers {
            let has_answered = self.repair_from(peer, &mut damage).await;
            is_lost &= has_answered;
        }

        // Damage that was found in the meantime has not been requested from any peer yet.
        self.known = group.node().find_damage().await?;
        let was_tried = |one: &Damage| {
            damage
                .iter()
                .any(|tried| tried.space == one.space && tried.keys.contains(&one.keys.start))
        };
        Ok(Unrepaired {
            damage: self.known.clone(),
            is_lost: is_lost && self.known.iter().all(was_tried),
        })
    }

    /// Leaves in `damage` what the peer has not repaired. Returns whether it has answered every request.
    async fn repair_from(&self, peer: &GroupMember, damage: &mut Vec<Damage>) -> bool {
        let group = &self.cluster.group;
        let mut errors = 0;

        for one in std::mem::take(damage) {
            if errors == MAX_PEER_ERRORS {
                damage.push(one);
                continue;
            }

            let fetch_page = |keys, index| fetch(group, peer, &one, keys, index);
            match group.node().repair(&one, fetch_page).await {
                Ok(repaired) => {
                    self.record_table_repair(&one, peer, repaired.records, &repaired.remaining);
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

    fn record_table_repair(
        &self,
        damage: &Damage,
        peer: &GroupMember,
        records: usize,
        remaining: &[Damage],
    ) {
        let name = self.cluster.name_of(peer.id);
        let text = match records {
            0 => return,
            _ if remaining.is_empty() => format!("Repaired {damage} from {name}"),
            count => format!("Repaired {count} of the {damage} from {name}"),
        };
        self.cluster.record_repair(text);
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

        let has_no_copy = is_lost || self.cluster.group.members().len() == 1;
        let (severity, remedy) = match (has_no_copy, is_old_layout) {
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
    let checks = group.members().into_iter().map(|member| async move {
        let has_damage = reports_damage(group, &member).await?;
        has_damage.then_some(member.id)
    });
    join_all(checks).await.into_iter().flatten().collect()
}

/// `None` if the member does not answer.
async fn reports_damage(group: &OpenraftGroup, member: &GroupMember) -> Option<bool> {
    if member.id == group.me() {
        let findings = group.node().findings().current();
        return Some(findings.iter().any(|one| one.is(Check::Damage)));
    }

    let calls = group.peer_client().ok()?;
    let address = member.address.as_ref()?;
    let status = calls.status(member.id, address, StatusRequest::default(), STATUS_TIMEOUT);
    let findings = status.await.ok()?.findings;
    Some(findings.iter().any(|one| one.check == Check::Damage.name()))
}
