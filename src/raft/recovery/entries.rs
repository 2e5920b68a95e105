//! Reads the log of a stopped node without applying it.

use std::io;
use std::ops::Range;

use hearth_base::clock::Timestamp;
use hearth_store::engine::{Keyspace, Order, TableReader};

use super::StoppedNode;
use crate::codec;
use crate::crash_loop::Crash;
use crate::data_dir::OpenError;
use crate::entry_info::EntryInfo;
use crate::snapshot::SnapshotStore;
use crate::types::Entry;

/// How many entries are in memory at a time. An entry can be many megabytes.
const READ_BATCH: usize = 16;

impl StoppedNode {
    /// The indexes of the entries in the log. Older ones are only in the snapshot.
    pub fn log_indexes(&self) -> Range<u64> {
        let log = &self.data.log;
        log.purged().map_or(0, |index| index + 1)..log.last().map_or(0, |id| id.index + 1)
    }

    /// The last index that this node knows to be committed.
    pub fn committed(&self) -> Option<u64> {
        let known = [self.data.log.committed(), super::snapshot_end(&self.data)];
        known.into_iter().flatten().map(|id| id.index).max()
    }

    /// The time of the newest data that this node has. `None` if it cannot be read. Blocks.
    pub fn data_until(&self) -> Option<Timestamp> {
        data_until(&*self.data.reader, &self.data.snapshots)
    }

    /// Where the last run ended, if it crashed while applying entries.
    pub fn last_crash(&self) -> Option<Crash> {
        Crash::read(&self.dir)
    }

    /// Describes the entries in `indexes` that are still in the log. Blocks.
    ///
    /// # Errors
    /// The disk failed, or the log is corrupt.
    pub fn describe(&self, indexes: Range<u64>) -> Result<Vec<EntryInfo>, OpenError> {
        let mut described = Vec::new();
        self.each_entry(indexes, |entry| {
            described.push(EntryInfo::of(&entry));
            Ok(())
        })
        .map_err(|error| OpenError::disk(&self.dir, error))?;
        Ok(described)
    }

    pub(super) fn each_entry(
        &self,
        indexes: Range<u64>,
        visit: impl FnMut(Entry) -> io::Result<()>,
    ) -> io::Result<()> {
        let first = self.log_indexes().start.max(indexes.start);
        each_entry(&*self.data.reader, first..indexes.end, visit)
    }
}

/// When the last command of the log was proposed or, if all are purged, when the snapshot was written.
pub(super) fn data_until(log: &dyn TableReader, snapshots: &SnapshotStore) -> Option<Timestamp> {
    let mut indexes = 0..u64::MAX;
    while let Some((index, bytes)) = log
        .range(Keyspace::Log, indexes.clone(), Order::Descending, 1)
        .ok()?
        .pop()
    {
        let entry = codec::decode_entry(index, &bytes).ok()?;
        if let Some(proposed) = EntryInfo::of(&entry).proposed {
            return Some(proposed);
        }
        indexes.end = index;
    }

    snapshots.newest()?.file.written_at()
}

pub(super) fn each_entry(
    reader: &dyn TableReader,
    indexes: Range<u64>,
    mut visit: impl FnMut(Entry) -> io::Result<()>,
) -> io::Result<()> {
    let mut next = indexes.start;
    while next < indexes.end {
        let records = reader.range(
            Keyspace::Log,
            next..indexes.end,
            Order::Ascending,
            READ_BATCH,
        )?;
        next = records.last().map_or(indexes.end, |(index, _)| index + 1);
        for (index, bytes) in records {
            visit(codec::decode_entry(index, &bytes)?)?;
        }
    }
    Ok(())
}
