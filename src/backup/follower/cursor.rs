//! Fetches the log of one history, and stores it in segments.
//!
//! Each request begins with the last entry that was fetched, so that the cluster proves by content that it still has the same
//! log. Raft's own entries can repeat in another history, so the cursor only ever rests on a proposal.

use std::sync::Arc;
use std::time::{Duration, Instant};

use hearth_base::clock::Timestamp;
use hearth_raft::backup::LogBatch;
use uuid::Uuid;

use super::uploads::Uploads;
use super::{Advance, Cluster};
use crate::BoxError;
use crate::marker::Marker;
use crate::names::{History, Point, Segment, SegmentKind};
use crate::writer::ArchiveWriter;

/// How long bookkeeping entries wait for a write to be stored with. A node keeps its log for twice as long.
const IDLE_FLUSH_INTERVAL: Duration = Duration::from_secs(300);

pub(super) struct Cursor {
    cluster: Arc<dyn Cluster>,
    writer: ArchiveWriter,
    pub history: History,
    pub marker: Marker,
    /// Where the stored log ends.
    pub stored: Point,
    /// The entries after that, which are fetched but not stored.
    pending: LogBatch,
    /// The last entry that was fetched. It lacks a digest only after a restart on files that are not linked.
    fetched: Point,
    pub uploads: Uploads,
    flush_due: Instant,
}

/// The entries after an index, as a node has sent them.
pub(super) fn read_log(
    cluster: &dyn Cluster,
    id: Uuid,
    after: u64,
) -> Result<Option<LogBatch>, BoxError> {
    let batch = cluster.read_log(Some((id, after)))?;
    match &batch {
        Some(batch) if (batch.cluster, batch.after) != (id, after) || batch.last < after => {
            Err("the node has sent other log entries than those that were asked for".into())
        }
        _ => Ok(batch),
    }
}

impl Cursor {
    /// `fetched` is at the same index as `stored`, and `now` is the cluster's time.
    pub(super) fn new(
        follower: &super::Follower,
        (history, marker): (History, Marker),
        [stored, fetched]: [Point; 2],
        now: Timestamp,
    ) -> Self {
        Self {
            cluster: Arc::clone(&follower.cluster),
            writer: follower.writer.clone(),
            history,
            marker,
            stored,
            pending: LogBatch::empty(history.cluster, stored.index, now),
            fetched,
            uploads: Uploads::default(),
            flush_due: Instant::now() + IDLE_FLUSH_INTERVAL,
        }
    }

    pub(super) fn has_more(&self) -> bool {
        self.pending.has_more
    }

    /// The cluster's time at the last fetch.
    pub(super) fn now(&self) -> Timestamp {
        self.pending.time
    }

    /// The index up to which every write is stored. Bookkeeping counts, although it waits.
    pub(super) fn archived(&self) -> u64 {
        match self.pending.first_write {
            Some(_) => self.stored.index,
            None => self.pending.last,
        }
    }

    /// It can be repeated after an error.
    pub(super) fn advance(&mut self) -> Result<Advance, BoxError> {
        // Entries that could not be stored come first, which also bounds the memory.
        self.flush_if_due()?;

        let Some(batch) = self.fetch()? else {
            self.flush_all()?;
            return Ok(Advance::Lost);
        };
        self.append(batch);

        self.flush_if_due()?;
        Ok(Advance::Continued)
    }

    /// Stores the log up to the index of a base, and ends a segment there, so that the base can be linked to it.
    pub(super) fn cut_at(&mut self, index: u64, time: Timestamp) -> Result<Point, BoxError> {
        while self.pending.last < index {
            let batch = self.fetch()?.filter(|batch| !batch.entries.is_empty());
            let mut batch = batch.ok_or("the log does not lead to it")?;
            if batch.last > index {
                batch.split_off(index);
                batch.time = time;
                batch.has_more = true;
            }

            let is_last = batch.last == index;
            self.append(batch);
            self.flush_all()?;
            if is_last {
                break;
            }
        }

        match self.stored.index == index {
            true => Ok(self.stored),
            false => Err(super::base::DURING_ELECTION.into()),
        }
    }

    /// The entries that follow the pending ones. `None` if the cluster has purged them, or has another history.
    fn fetch(&self) -> Result<Option<LogBatch>, BoxError> {
        let read = |after| read_log(&*self.cluster, self.history.cluster, after);
        let index = self.fetched.index;

        let batch = match self.fetched.is_linked() {
            true => read(index.saturating_sub(1))?
                .filter(|batch| batch.entries.first().map(Point::of) == Some(self.fetched))
                .map(|mut batch| batch.split_off(index)),
            false => read(index)?,
        };
        let Some(mut batch) = batch else {
            return Ok(None);
        };

        // The repeated entry may have filled the response.
        while batch.entries.is_empty() && batch.has_more {
            match read(batch.last)? {
                Some(next) => batch.append(next),
                None => return Ok(None),
            }
        }
        Ok(Some(batch))
    }

    /// Raft's own entries at its end are dropped, and fetched again with the next proposal.
    fn append(&mut self, mut batch: LogBatch) {
        self.fetched = batch.entries.last().map_or(self.fetched, Point::of);
        batch.last = self.fetched.index;
        self.pending.append(batch);
    }

    fn flush_if_due(&mut self) -> Result<(), BoxError> {
        let has_writes = self.pending.first_write.is_some();
        if has_writes || self.pending.has_more || self.flush_due <= Instant::now() {
            self.flush()?;
        }
        Ok(())
    }

    pub(super) fn flush_all(&mut self) -> Result<(), BoxError> {
        while !self.pending.entries.is_empty() {
            self.flush()?;
        }
        Ok(())
    }

    /// Stores the pending entries as a segment. Bookkeeping entries after the last write stay pending.
    fn flush(&mut self) -> Result<(), BoxError> {
        // A segment of writes ends with one, so that its name shows whether a base has them all.
        let mut batch = self.pending.clone();
        let writes = batch
            .entries
            .iter()
            .rfind(|(index, _)| *index <= batch.last_write);
        let Some(end) = writes.or(batch.entries.last()).map(Point::of) else {
            return Ok(());
        };
        let bookkeeping = batch.split_off(end.index);

        // Before the segment, so that no stored entry names a file that is not stored.
        for upload in &batch.uploads {
            self.uploads
                .store(&*self.cluster, &self.writer, self.history, *upload)?;
        }

        let segment = Segment {
            before: self.stored,
            end,
            time: batch.time,
            kind: batch
                .first_write
                .map_or(SegmentKind::Idle, |_| SegmentKind::Writes),
            uploads: batch.uploads.len().try_into()?,
            size: 0,
        };
        self.writer.write_segment(self.history, &segment, &batch)?;

        self.stored = end;
        self.pending = bookkeeping;
        self.flush_due = Instant::now() + IDLE_FLUSH_INTERVAL;
        Ok(())
    }

    pub(super) fn fetch_uploads_if_due(&mut self) -> Option<Result<(), BoxError>> {
        self.uploads
            .fetch_if_due(&*self.cluster, &self.writer, self.history)
    }

    #[cfg(test)]
    pub(super) fn make_uploads_due(&mut self) {
        self.uploads.make_due();
    }
}
