//! Throttled deletion of key ranges.
//!
//! There may be millions of records, or a few large ones, and a write waits for the deletions
//! queued before it. Records are therefore deleted in small steps with pauses.

use std::io;
use std::ops::Range;
use std::sync::Arc;
use std::time::Instant;

use super::engine::{Keyspace, Op, TableReader};
use super::throttle::pause_after_deletion;
use super::writer::Writer;
use crate::engine::PAGE_BYTES;

/// Maximum number of records deleted in one step.
const STEP_RECORDS_MAX: u64 = 256;
/// Maximum bytes deleted in one step, unless a single record is larger.
const STEP_BYTES_MAX: usize = 4 * 1024 * 1024;
/// How many records are read into memory at a time.
const READ_BATCH: usize = 4;

/// Deletes records from one keyspace.
pub struct RangeDeleter {
    pub reader: Arc<dyn TableReader>,
    pub writer: Writer,
    pub space: Keyspace,
}

impl RangeDeleter {
    /// Deletes a prefix of `keys`, then pauses. Returns the key after the deleted range.
    ///
    /// # Errors
    /// The writer has failed or is stopped.
    pub async fn step(&self, keys: Range<u64>) -> io::Result<u64> {
        let started = Instant::now();
        let (reader, space, start) = (Arc::clone(&self.reader), self.space, keys.start);
        let end = move || end_of_step(&*reader, space, keys);
        let end = tokio::task::spawn_blocking(end)
            .await
            .map_err(io::Error::other)?;
        // After a read error, delete only the first record.
        let end = end.unwrap_or(start + 1);
        let keys = start..end;
        self.writer
            .write_lazily(vec![Op::DeleteRange { space, keys }])
            .await?;
        pause_after_deletion(started).await;
        Ok(end)
    }
}

/// The end of the prefix of `keys` that fits in one step. It includes at least the first key.
fn end_of_step(reader: &dyn TableReader, space: Keyspace, keys: Range<u64>) -> io::Result<u64> {
    let end = keys.end.min(keys.start.saturating_add(STEP_RECORDS_MAX));
    let (mut next, mut bytes) = (keys.start, 0);
    while next < end {
        let records = reader.page(space, next..end, READ_BATCH, PAGE_BYTES)?;
        next = records.last().map_or(end, |(last, _)| last + 1);
        for (key, value) in records {
            bytes += value.len();
            if bytes > STEP_BYTES_MAX && key > keys.start {
                return Ok(key);
            }
        }
    }
    Ok(end)
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use bytes::Bytes;

    use super::*;
    use crate::engine::{Batch, LogEngine, MemoryDisk};

    /// The end of each step when deleting values of these sizes.
    fn steps(sizes: &[usize]) -> Vec<u64> {
        let mut engine = MemoryDisk::new().open().unwrap();
        let put = |(key, size): (u64, &usize)| Op::Put {
            space: Keyspace::Log,
            key,
            value: Bytes::from(vec![0; *size]),
        };
        let ops = (0..).zip(sizes).map(put).collect();
        engine.write(Batch { ops }).unwrap();
        let (reader, all) = (engine.reader(), sizes.len() as u64);
        let next = |from: &u64| end_of_step(&*reader, Keyspace::Log, *from..all).ok();
        let ends = std::iter::successors(Some(0), |from| next(from).filter(|_| *from < all));
        ends.skip(1).collect()
    }

    #[test]
    fn a_step_has_few_records_and_few_bytes_or_a_single_record() {
        assert_eq!(steps(&[100; 600]), [256, 512, 600]);
        assert_eq!(steps(&[STEP_BYTES_MAX / 2; 5]), [2, 4, 5]);
        assert_eq!(
            steps(&[1, 8 * STEP_BYTES_MAX, 1, 1, 8 * STEP_BYTES_MAX]),
            [1, 2, 4, 5]
        );
    }

    #[test]
    fn keys_without_records_are_skipped() {
        let engine = MemoryDisk::new().open().unwrap();
        let end = end_of_step(&*engine.reader(), Keyspace::Log, 5..9);
        assert_eq!(end.unwrap(), 9);
    }
}
