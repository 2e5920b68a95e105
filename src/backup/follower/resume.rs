//! Finds the point at which a follower continues: at its start, and whenever the cluster or the archive has changed.

use std::sync::Arc;

use hearth_raft::backup::{BackupHeader, LogBatch};
use uuid::Uuid;

use super::Follower;
use super::base::DURING_ELECTION;
use super::check::CheckedChain;
use super::cursor::{Cursor, read_log};
use super::status::Activity;
use crate::marker::Marker;
use crate::names::{History, Point, Segment, SegmentKind, Successor};
use crate::timeline::Timeline;
use crate::{Archive, ArchiveError, BoxError, Catalog};

/// What the cluster has at a point of the archive.
pub(super) enum Comparison {
    /// The same entry. This point has its digest if that could be compared.
    Same(Point),
    Differs,
    Purged,
}

/// Why a chain has to begin with a base.
enum Break<'t> {
    /// The archive has nothing of this cluster.
    NewCluster,
    /// The cluster has purged the entries after this point.
    Gap(&'t Timeline, Point),
    /// The cluster's disks have returned to a snapshot.
    Rollback,
}

impl Follower {
    /// `None` while it waits to begin a chain.
    pub(super) fn resume(&mut self) -> Result<Option<Cursor>, BoxError> {
        let end = self.cluster.read_log(None)?.ok_or("the node has no log")?;
        let target = &self.writer.target;
        let stored_marker = Marker::read(target)?;
        let marker = Marker::expected(
            stored_marker.as_ref(),
            target,
            &self.status.label,
            end.cluster,
        )?;
        self.status.identify(end.cluster, &marker.id);

        let catalog = Arc::new(Catalog::list(target)?);
        self.check_fits(&catalog, &end)
            .inspect_err(|_| self.status.set_archived(None))?;
        let timeline = catalog.last_of(end.cluster);
        let history = timeline.map_or(History::first(end.cluster), |timeline| timeline.history);

        // Before the first write, because the target may be full.
        self.predecessors.clone_from(&end.predecessors);
        self.start_expiry(Arc::clone(&catalog), history, end.time);
        self.checks.restart(None);
        self.status.clear(Activity::Listing);

        if stored_marker.as_ref() != Some(&marker) {
            self.writer.write_marker(&marker)?;
        }

        let Some((timeline, tip)) = timeline.and_then(|timeline| Some((timeline, timeline.tip()?)))
        else {
            self.mark_as_last(&catalog, end.cluster)?;
            return Ok(self.begin_chain(history, marker, &Break::NewCluster));
        };

        match self.compare(timeline, tip)? {
            Comparison::Same(fetched) => self
                .continue_log(timeline, marker, [tip, fetched], &end)
                .map(Some),
            Comparison::Purged => Ok(self.begin_chain(history, marker, &Break::Gap(timeline, tip))),
            Comparison::Differs => {
                let number = history
                    .number
                    .checked_add(1)
                    .ok_or("the archive has too many histories")?;
                Ok(self.begin_chain(History { number, ..history }, marker, &Break::Rollback))
            }
        }
    }

    /// Continues where the chain ends, which stores again what the archive has lost. If the cluster no longer has that, it
    /// continues at the `tip`, and a new base has to follow.
    fn continue_log(
        &mut self,
        timeline: &Timeline,
        marker: Marker,
        tip: [Point; 2],
        end: &LogBatch,
    ) -> Result<Cursor, BoxError> {
        let mut chain = CheckedChain::find(timeline, self.writer.recipients_digest());
        let mut start = tip;
        if let Some(broken) = chain.filter(|chain| chain.end.index < tip[0].index) {
            match self.compare(timeline, broken.end)? {
                Comparison::Same(fetched) => start = [broken.end, fetched],
                Comparison::Differs | Comparison::Purged => chain = None,
            }
        }

        let history = timeline.history;
        let mut cursor = Cursor::new(self, (history, marker), start, end.time);
        self.status.set_archived(chain.map(|chain| chain.end.index));
        self.checks.restart(chain);
        self.bases.is_wanted = true;
        if let Some(CheckedChain { base, .. }) = chain {
            self.plan_base(timeline, &base, end.time);
            cursor.uploads.add(timeline.gone_after(base.point.index));
        }

        self.announce(&cursor);
        Ok(cursor)
    }

    fn mark_as_last(&self, catalog: &Catalog, cluster: Uuid) -> Result<(), ArchiveError> {
        for earlier in catalog.timelines() {
            if let Some(Point { index, .. }) = earlier.tip()
                && !earlier.later_clusters().contains(&cluster)
            {
                self.writer
                    .write_empty(&Successor { index, cluster }.key(earlier.history))?;
            }
        }
        Ok(())
    }

    fn announce(&self, cursor: &Cursor) {
        self.cluster.say(&format!(
            "following {} from log index {} to {}, as {}",
            cursor.history, cursor.stored.index, self.writer.target, cursor.marker.id
        ));
    }

    /// Compares a point of the archive with the cluster's log.
    pub(super) fn compare(
        &self,
        timeline: &Timeline,
        point: Point,
    ) -> Result<Comparison, BoxError> {
        let read = |after| read_log(&*self.cluster, timeline.history.cluster, after);
        let stored = match point.is_linked() {
            true => Some(point),
            false => self.last_entry_before(timeline, point)?,
        };

        // Without the content, only the index is left to compare.
        let batch = read(stored.map_or(point.index, |entry| entry.index.saturating_sub(1)))?;
        let Some(batch) = batch else {
            let end = self.cluster.read_log(None)?.ok_or("the node has no log")?;
            return Ok(match end.last < point.index {
                true => Comparison::Differs,
                false => Comparison::Purged,
            });
        };

        Ok(match stored {
            Some(stored) if batch.entries.first().map(Point::of) != Some(stored) => {
                Comparison::Differs
            }
            Some(stored) if stored.index == point.index => Comparison::Same(stored),
            _ => Comparison::Same(point),
        })
    }

    /// The last proposal of the segment that ends at a point without a digest. `None` if that cannot be read.
    fn last_entry_before(
        &self,
        timeline: &Timeline,
        point: Point,
    ) -> Result<Option<Point>, ArchiveError> {
        let mut segments = timeline.segments.iter();
        let segment = segments.rfind(|one| one.end == point && one.kind != SegmentKind::Gap);
        let archive = Archive::unlisted(self.writer.target.clone());

        match archive
            .read_segments(timeline.history, segment.map_or(&[], std::slice::from_ref))
            .next()
        {
            Some(Ok(batch)) => Ok(batch.entries.last().map(Point::of)),
            Some(Err(error @ ArchiveError::Unavailable(_))) => Err(error),
            _ => Ok(None),
        }
    }

    /// Takes a base, and follows the log from there.
    fn begin_chain(&mut self, history: History, marker: Marker, cause: &Break) -> Option<Cursor> {
        self.status.set_archived(None);
        if !self.bases.may_begin() {
            return None;
        }

        let cursor = self.begin_base(history, |follower, header| {
            let cursor = follower.cursor_at(history, marker, header, cause)?;
            Ok((cursor.stored, cursor))
        })?;
        self.announce(&cursor);
        Some(cursor)
    }

    fn cursor_at(
        &self,
        history: History,
        marker: Marker,
        base: &BackupHeader,
        cause: &Break,
    ) -> Result<Cursor, BoxError> {
        let before = base.index.saturating_sub(1);
        let batch = read_log(&*self.cluster, history.cluster, before)?;
        let entry = batch.and_then(|batch| batch.entries.first().map(Point::of));
        let entry = entry
            .filter(|entry| entry.index == base.index)
            .ok_or(DURING_ELECTION)?;

        let cursor = Cursor::new(self, (history, marker), [entry, entry], base.time);

        // The mark makes a restore fail until the base is stored, rather than return the earlier state as the latest.
        let (before, notice) = match cause {
            Break::NewCluster => return Ok(cursor),
            Break::Gap(timeline, stored) => (
                *stored,
                format!(
                    "gap: the cluster has purged log entries that the archive lacks, so the period from {} to {} is missing \
                 (log index {} to {}); taking a new base backup",
                    timeline.end_time.to_stamp(),
                    base.time.to_stamp(),
                    stored.index + 1,
                    base.index
                ),
            ),
            Break::Rollback => (
                Point::unlinked(before),
                format!(
                    "the archive has log entries that the cluster lacks, as after a return to disk snapshots; \
                 taking a new base backup, which begins history {}",
                    history.number
                ),
            ),
        };
        let gap = Segment {
            before,
            end: entry,
            time: base.time,
            kind: SegmentKind::Gap,
            uploads: 0,
            size: 0,
        };
        self.writer.write_empty(&gap.key(history))?;

        self.cluster.say(&notice);
        Ok(cursor)
    }

    /// Refuses to add what would harm the archive.
    fn check_fits(&self, catalog: &Catalog, end: &LogBatch) -> Result<(), String> {
        let target = &self.writer.target;
        let mut timelines = catalog.timelines_by_age().into_iter();
        let newest =
            timelines.find_map(|timeline| Some((timeline.history.cluster, timeline.bases.last()?)));
        let Some((newest_cluster, newest)) = newest else {
            return Ok(());
        };

        // Nodes that have lost their disks can form an empty cluster, which must not replace and then expire the real one.
        let mut lineage = end.predecessors.iter().chain([&end.cluster]);
        if !lineage.any(|cluster| catalog.last_of(*cluster).is_some()) {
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
}
