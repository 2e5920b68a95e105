//! Keeps a reserve of disk space and inodes on a quorum, so that a cluster with full disks can still delete data.
//!
//! Each node asks the others for their free space, more often when it is short.

use std::sync::atomic::Ordering;
use std::time::Duration;

use hearth_base::telemetry::metrics::process;
use hearth_base::worker::{Next, RunResult, Worker};

use crate::status::NodeReport;
use crate::{Cluster, Overview};

/// The reserve is this fraction of the disk, within limits, plus the size of a snapshot and its copy, if any.
const RESERVE_DIVISOR: u64 = 10;
const MIN_RESERVE: u64 = 32 << 20;
const MAX_RESERVE: u64 = 2 << 30;
/// The reserve of inodes is the same fraction, up to this number.
const MAX_INODE_RESERVE: u64 = 1000;

const INTERVAL: Duration = Duration::from_secs(5);
/// The interval while a member is closer to its reserve than it could write in a few of the long ones.
const SHORT_INTERVAL: Duration = Duration::from_millis(200);
const NEAR_BYTES: u64 = 1 << 30;

/// Below its reserve, a node compacts a log of this size, at most this often.
const MIN_COMPACTED_LOG: u64 = 4 << 20;
const COMPACTION_PAUSE: Duration = Duration::from_secs(10);

impl NodeReport {
    fn lacks_reserve(&self) -> bool {
        self.free_bytes() < self.disk_reserve || self.free_inodes() < self.inode_reserve()
    }

    fn is_near_reserve(&self) -> bool {
        (self.disk_reserve > 0 && self.free_bytes() < self.disk_reserve + NEAR_BYTES)
            || self.free_inodes() < 2 * self.inode_reserve()
    }

    fn free_bytes(&self) -> u64 {
        let [free, _] = self.disk;
        free
    }

    fn free_inodes(&self) -> u64 {
        let [free, _] = self.inodes;
        free
    }

    fn inode_reserve(&self) -> u64 {
        let [_, total] = self.inodes;
        (total / RESERVE_DIVISOR).min(MAX_INODE_RESERVE)
    }
}

impl Overview {
    /// Whether the voters that have their reserve are no quorum, because of one that has not.
    pub(crate) fn is_out_of_space(&self) -> bool {
        let voters = || self.members.iter().filter(|member| member.voter);
        let (full, others): (Vec<_>, Vec<_>) = voters()
            .filter_map(|one| one.report.as_ref())
            .partition(|one| one.lacks_reserve());
        !full.is_empty() && others.len() * 2 <= voters().count()
    }
}

impl Cluster {
    pub(super) fn start_space_checks(&self) {
        let cluster = self.clone();
        let worker = Worker::per_node("disk-space").every(INTERVAL);
        self.workers()
            .spawn(worker, move || cluster.clone().check_space());

        let cluster = self.clone();
        let worker = Worker::per_node("log-compaction").every(COMPACTION_PAUSE);
        self.workers()
            .spawn(worker, move || cluster.clone().compact_if_full());
    }

    /// Whether writes that add data must be refused.
    pub fn is_out_of_space(&self) -> bool {
        self.storage.is_out_of_space.load(Ordering::Relaxed)
    }

    /// Whether any member is below its reserve.
    pub fn is_short_of_space(&self) -> bool {
        self.storage.is_short_of_space.load(Ordering::Relaxed)
    }

    /// This node's reserve on a disk of this size.
    pub(crate) fn disk_reserve(&self, size: u64) -> u64 {
        let share = (size / RESERVE_DIVISOR).clamp(MIN_RESERVE.min(size / 4), MAX_RESERVE);
        let node = self.group.node();
        (share + node.snapshot_bytes() * node.snapshot_copies()).min(size / 2)
    }

    /// This node's free space above its reserve.
    pub(super) fn spare_space(&self) -> u64 {
        process::disk(&self.own.data_dir).map_or(u64::MAX, |[free, size]| {
            free.saturating_sub(self.disk_reserve(size))
        })
    }

    async fn check_space(self) -> RunResult {
        let overview = self.overview(false).await;

        let is_out = overview.is_out_of_space();
        let was_out = self.storage.is_out_of_space.swap(is_out, Ordering::Relaxed);
        match (was_out, is_out) {
            (false, true) => tracing::error!(
                "too few voters have disk space left; refusing writes that add data"
            ),
            (true, false) => {
                tracing::info!("enough voters have disk space again; accepting all writes")
            }
            _ => {}
        }

        let mut reports = overview
            .members
            .iter()
            .filter_map(|member| member.report.as_ref());
        let is_short = reports.clone().any(NodeReport::lacks_reserve);
        self.storage
            .is_short_of_space
            .store(is_short, Ordering::Relaxed);

        Ok(match reports.any(NodeReport::is_near_reserve) {
            true => Next::After(SHORT_INTERVAL),
            false => Next::Idle,
        })
    }

    /// The log is the only data that a node may give up by itself. The old layout would have to copy the tables for that.
    async fn compact_if_full(self) -> RunResult {
        let node = self.group.node();
        let has_no_room = || {
            process::disk(&self.own.data_dir).is_some_and(|[free, _]| free < node.snapshot_bytes())
        };
        if self.spare_space() > 0
            || has_no_room()
            || node.segments().is_none()
            || node.log_bytes() < MIN_COMPACTED_LOG
        {
            return Ok(Next::After(Duration::from_secs(1)));
        }

        node.compact_log().await?;
        Ok(Next::Idle)
    }
}
