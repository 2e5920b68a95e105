//! Finds the position at which a follower continues: at its start, and whenever the cluster or the archive has changed.

use std::io::ErrorKind;
use std::time::Instant;

use hearth_base::clock::Timestamp;
use hearth_raft::backup::LogBatch;
use hearth_service::backup::followers::REPORT_INTERVAL;
use hearth_state::nodes::FollowerReport;
use uuid::Uuid;

use super::{Follower, IDLE_FLUSH_INTERVAL, Position};
use crate::archive::read_id;
use crate::names::{Segment, SegmentKind};
use crate::{BoxError, Catalog};

const ID_CHARS: usize = 12;

impl Follower {
    /// Finds out where the archive ends, and marks a gap if the cluster has purged what follows.
    pub(super) fn resume(&self) -> Result<Position, BoxError> {
        let end = self.cluster.read_log(None)?.ok_or("the node has no log")?;
        let archive_id = self.open_archive(end.cluster)?;

        let catalog = Catalog::list(&self.writer.target)?;
        if let Err(refusal) = self.check_fits(&catalog, &end) {
            // The cluster then warns its operators that it has no backup.
            let report = FollowerReport {
                id: archive_id,
                target: self.label.clone(),
                archived: None,
            };
            self.cluster.report(end.cluster, &report)?;
            return Err(refusal.into());
        }

        let timeline = catalog.timeline(end.cluster).cloned().unwrap_or_default();
        let stored = timeline
            .log_end()
            .or(timeline.bases.first().map(|base| base.index));

        let mut after = stored.unwrap_or(end.last);
        if self.cluster.read_log(Some((end.cluster, after)))?.is_none() {
            self.mark_gap(after, timeline.end_time(), &end)?;
            after = end.last;
        } else {
            let cluster = end.cluster;
            let target = &self.writer.target;
            self.cluster.say(&format!(
                "following cluster {cluster} from log index {after} to {target}, as {archive_id}"
            ));
        }

        let now = Instant::now();
        Ok(Position {
            archive_id,
            pending: LogBatch::empty(end.cluster, after, end.time),
            base: self
                .writer
                .chain_to_continue(&timeline, after)
                .map(|chain| chain.base),
            owns_upkeep: false,
            upkeep_due: now,
            flush_due: now + IDLE_FLUSH_INTERVAL,
            report_due: now,
            probe_due: now + REPORT_INTERVAL,
        })
    }

    /// Refuses to add what would harm the archive.
    fn check_fits(&self, catalog: &Catalog, end: &LogBatch) -> Result<(), String> {
        let target = &self.writer.target;
        let bases = catalog
            .timelines()
            .flat_map(|timeline| timeline.bases.iter().map(|base| (timeline.cluster, base)));
        let Some((newest_cluster, newest)) = bases.max_by_key(|(_, base)| base.time) else {
            return Ok(());
        };

        // Nodes that have lost their disks can form an empty cluster, which must not replace and then expire the real one.
        let mut lineage = end.predecessors.iter().chain([&end.cluster]);
        if !lineage.any(|cluster| catalog.timeline(*cluster).is_some()) {
            return Err(format!(
                "{target} has the backups of cluster {newest_cluster}, but the nodes belong to the unrelated cluster {}; \
                 if they have lost their data, restore it from this archive, and otherwise use another target",
                end.cluster
            ));
        }

        match newest.recipients.is_some() && self.writer.recipients.is_empty() {
            true => Err(format!(
                "{target} is encrypted; give --recipient, or use another target"
            )),
            false => Ok(()),
        }
    }

    /// Whether the target still has the files from which a restore starts. A volume may have been unmounted.
    pub(super) fn is_intact(&self, position: &Position) -> Result<bool, BoxError> {
        let target = &self.writer.target;
        let base = position
            .base
            .map(|base| target.storage.open(&base.key(position.pending.cluster)));
        let lacks_base = matches!(base, Some(Err(error)) if error.kind() == ErrorKind::NotFound);

        Ok(!lacks_base && read_id(target)?.is_some())
    }

    /// Returns the id of the archive, which it creates if necessary.
    fn open_archive(&self, cluster: Uuid) -> Result<String, BoxError> {
        if let Some(id) = read_id(&self.writer.target)? {
            return Ok(id);
        }

        // Not random, so that two copies that start together agree on it.
        let mut id = Uuid::new_v5(&cluster, self.label.as_bytes())
            .simple()
            .to_string();
        id.truncate(ID_CHARS);
        self.writer.write_id(&id)?;
        Ok(id)
    }

    fn mark_gap(
        &self,
        stored: u64,
        stored_time: Option<Timestamp>,
        end: &LogBatch,
    ) -> Result<(), BoxError> {
        if stored >= end.last {
            return Err(format!(
                "the archive has cluster {} up to log index {stored}, which is beyond the end of its log; \
                 if its data directory was replaced by an older copy, follow it to a new target",
                end.cluster
            )
            .into());
        }

        let gap = Segment {
            first: stored + 1,
            last: end.last,
            time: end.time,
            kind: SegmentKind::Gap,
            size: 0,
        };
        self.writer.write_empty(&gap.key(end.cluster))?;

        let since = stored_time.unwrap_or(end.time).to_stamp();
        self.cluster.say(&format!(
            "gap: the cluster has purged log entries that the archive lacks, so the period from {since} to {} is missing \
             (log index {} to {}); taking a new base backup",
            end.time.to_stamp(),
            gap.first,
            gap.last
        ));
        Ok(())
    }
}
