//! Writes a memtable to disk: new records become new segments, and segments with changed records are rewritten.
//!
//! A flush commits in steps, so it needs little free space. After a crash between them each record is either old or new,
//! and applying the log again brings all of them up to date.

use std::fs;
use std::io;
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use bytes::Bytes;

use super::damage::read_unless_damaged;
use super::manifest::{self, Manifest, QUARANTINE_EXTENSION};
use super::memtable::Memtable;
use super::segment::{BlockInfo, Segment, SegmentWriter};
use super::table::{Table, Version};

/// A segment ends at this size, or at this many blocks.
const SEGMENT_BYTES: u64 = 4 << 20;
const SEGMENT_BLOCKS: usize = 2048;
/// A smaller segment is merged with a neighbour that is being written.
const SMALL_SEGMENT_BYTES: u64 = 256 << 10;
/// A step ends once it has replaced this many bytes.
const STEP_BYTES: u64 = 2 * SEGMENT_BYTES;

/// Writes the memtable of `version`. The caller holds the lock for flushes.
pub(super) fn flush(table: &Table, version: Version) -> io::Result<()> {
    table.create_dir()?;
    if table.has_leftovers.load(Ordering::Relaxed) {
        version.manifest.delete_unlisted(&table.dir, table.space)?;
        table.has_leftovers.store(false, Ordering::Relaxed);
    }

    let mut flush = Flush {
        table,
        memtable: &version.memtable,
        // No copy of the old manifest may outlive a step, or its files would.
        manifest: Arc::unwrap_or_clone(version.manifest),
        replaced: Vec::new(),
        writer: None,
        is_changed: false,
    };
    flush.drop_deleted()?;
    flush.write()?;
    flush.forget_replaced_losses();
    flush.commit()?;

    if flush.manifest.lost.is_empty() {
        let quarantined = manifest::files(&table.dir, QUARANTINE_EXTENSION)?;
        quarantined.into_iter().try_for_each(fs::remove_file)?;
    }
    Ok(())
}

struct Flush<'t> {
    table: &'t Table,
    memtable: &'t Memtable,
    /// The next manifest. Until a commit it is unsorted, and still has the `replaced` segments.
    manifest: Manifest,
    replaced: Vec<Arc<Segment>>,
    writer: Option<SegmentWriter>,
    is_changed: bool,
}

impl Flush<'_> {
    /// Frees space before anything is written.
    fn drop_deleted(&mut self) -> io::Result<()> {
        let is_deleted =
            |keys| self.memtable.deleted.covers(keys) && !self.memtable.has_values(keys);
        let deleted = self
            .manifest
            .segments
            .iter()
            .filter(|one| is_deleted(&one.info.keys));
        self.replaced = deleted.cloned().collect();
        self.commit()
    }

    fn write(&mut self) -> io::Result<()> {
        let mut segments = self.manifest.segments.clone().into_iter().peekable();
        let mut written = 0;
        while let Some(segment) = segments.next() {
            let keys = segment.info.keys.clone();
            self.push_values(written..keys.start)?;
            written = keys.end;

            let after = keys.end
                ..segments
                    .peek()
                    .map_or(u64::MAX, |next| next.info.keys.start);
            let has_new_neighbour = self.writer.is_some() || self.memtable.has_values(&after);
            if self.memtable.changes(&keys)
                || segment.info.bytes < SMALL_SEGMENT_BYTES && has_new_neighbour
            {
                self.rewrite(&segment)?;
                self.replaced.push(segment);
            } else {
                self.end_segment()?;
            }

            if self.replaced.iter().map(|one| one.info.bytes).sum::<u64>() >= STEP_BYTES {
                self.commit()?;
            }
        }
        self.push_values(written..u64::MAX)
    }

    fn rewrite(&mut self, segment: &Segment) -> io::Result<()> {
        let keys = &segment.info.keys;
        let open = || {
            segment
                .open()
                .and_then(|file| Ok((segment.read_index(&file)?, file)))
        };
        let Some((index, file)) = self.read(segment, keys, open)? else {
            return self.push_values(keys.clone());
        };

        let mut written = keys.start;
        for block in &index {
            self.push_values(written..block.keys.start)?;
            written = block.keys.end;
            match self.read(segment, &block.keys, || block.read(&file))? {
                Some(stored) => self.push_block(block, &stored)?,
                None => self.push_values(block.keys.clone())?,
            }
        }
        Ok(())
    }

    /// Reads what the segment has for `keys`. `None` if all of that is replaced, or it is damaged.
    fn read<T>(
        &mut self,
        segment: &Segment,
        keys: &Range<u64>,
        read: impl Fn() -> io::Result<T>,
    ) -> io::Result<Option<T>> {
        if self.memtable.replaces(keys) {
            return Ok(None);
        }

        let found = read_unless_damaged(read)?;
        if found.is_none() {
            // Keeps the damaged file. The link fails if the file is missing or already quarantined.
            let _ = fs::hard_link(
                &segment.path,
                segment.path.with_extension(QUARANTINE_EXTENSION),
            );
            self.table.suspected().insert(keys.clone());
            self.manifest.lost.insert(keys.clone());
        }
        Ok(found)
    }

    fn push_block(&mut self, block: &BlockInfo, stored: &[u8]) -> io::Result<()> {
        if block.is_small() || self.memtable.changes(&block.keys) {
            return self.push_all(
                self.memtable
                    .applied_to(&block.decode(stored)?, block.keys.clone()),
            );
        }
        self.with_writer(|writer| writer.push_block(block, stored))
    }

    fn push_values(&mut self, keys: Range<u64>) -> io::Result<()> {
        let memtable = self.memtable;
        self.push_all(memtable.values_in(keys))
    }

    fn push_all(&mut self, records: impl IntoIterator<Item = (u64, Bytes)>) -> io::Result<()> {
        let mut records = records.into_iter();
        records.try_for_each(|(key, value)| self.with_writer(|writer| writer.push(key, value)))
    }

    fn with_writer(
        &mut self,
        push: impl FnOnce(&mut SegmentWriter) -> io::Result<()>,
    ) -> io::Result<()> {
        let table = self.table;
        let writer = match &mut self.writer {
            Some(writer) => writer,
            none => none.insert(SegmentWriter::create(
                &table.dir,
                table.space,
                table.new_id(),
            )?),
        };
        push(writer)?;
        let (bytes, blocks) = writer.size();
        match bytes < SEGMENT_BYTES && blocks < SEGMENT_BLOCKS {
            true => Ok(()),
            false => self.end_segment(),
        }
    }

    fn end_segment(&mut self) -> io::Result<()> {
        if let Some(writer) = self.writer.take() {
            self.manifest.segments.push(Arc::new(writer.finish()?));
            self.is_changed = true;
        }
        Ok(())
    }

    /// A lost record that has been deleted or written again is no longer missing.
    fn forget_replaced_losses(&mut self) {
        let before = self.manifest.lost.clone();
        for lost in before.iter() {
            self.manifest.lost.remove(&lost);
            for gap in self.memtable.deleted.gaps(lost) {
                self.manifest.lost.insert(gap.clone());
                for (key, _) in self.memtable.values_in(gap) {
                    self.manifest.lost.remove(&(key..key + 1));
                }
            }
        }
        self.is_changed |= self.manifest.lost != before;
    }

    fn commit(&mut self) -> io::Result<()> {
        self.end_segment()?;
        if !std::mem::take(&mut self.is_changed) && self.replaced.is_empty() {
            return Ok(());
        }

        self.replaced.sort_by_key(|one| one.info.id);
        let replaced = &self.replaced;
        let segments = &mut self.manifest.segments;
        segments.retain(|one| {
            replaced
                .binary_search_by_key(&one.info.id, |old| old.info.id)
                .is_err()
        });
        segments.sort_by_key(|one| one.info.keys.start);

        self.manifest.write(&self.table.dir, self.table.space)?;
        self.replaced
            .drain(..)
            .for_each(|old| old.set_obsolete(true));

        let manifest = Arc::new(self.manifest.clone());
        // Deleting the old files must not hold up readers.
        let old = std::mem::replace(&mut self.table.state_mut().current.manifest, manifest);
        drop(old);
        Ok(())
    }
}
