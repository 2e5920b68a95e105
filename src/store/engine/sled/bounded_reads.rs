//! Reads records so that sled enforces its cache limit. `clippy.toml` forbids sled's iterators elsewhere.
//!
//! Each of the 256 shards of sled's cache queues 64 accesses before it counts them and evicts anything (its `lru.rs`). An
//! iterator accesses each page once, so a plain scan keeps up to 16,384 pages of 32 to 64 KiB, whatever the limit.
//! Repeated lookups fill the queues sooner. A shard also never evicts its last page.

use std::io;
use std::ops::RangeBounds;

use sled::{Db, IVec};

use super::to_io_error;

/// With one access for this many bytes, the queues hide at most 16 MiB of a scan from the limit.
const BYTES_PER_ACCESS: usize = 1024;

/// The records in a range, with their keys.
pub(super) fn scan<K: AsRef<[u8]>>(
    db: &Db,
    keys: impl RangeBounds<K>,
) -> impl DoubleEndedIterator<Item = io::Result<(IVec, IVec)>> {
    #[allow(clippy::disallowed_methods)]
    let records = db.range(keys);
    records.map(move |found| {
        let (key, record) = found.map_err(to_io_error)?;
        access(db, &key, accesses_for(&record))?;
        Ok((key, record))
    })
}

/// One record. Reading consecutive keys this way takes no more memory than a [`scan`].
pub(super) fn get(db: &Db, key: &[u8]) -> io::Result<Option<IVec>> {
    let record = db.get(key).map_err(to_io_error)?;
    access(
        db,
        key,
        record.as_deref().map_or(0, accesses_for).saturating_sub(1),
    )?;
    Ok(record)
}

fn accesses_for(record: &[u8]) -> usize {
    record.len().div_ceil(BYTES_PER_ACCESS)
}

fn access(db: &Db, key: &[u8], times: usize) -> io::Result<()> {
    (0..times).try_for_each(|_| db.contains_key(key).map(drop).map_err(to_io_error))
}

#[cfg(test)]
#[allow(clippy::unwrap_used, clippy::disallowed_methods)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use crate::engine::sled::open_sled;
    use crate::engine::sled::record::MAX_RECORD;

    const MIB: usize = 1 << 20;
    const RECORDS: usize = 48 * MIB / MAX_RECORD;
    /// The cache, the queues, and the last page of each shard.
    const LIMIT: usize = (1 + 16 + 9) * MIB;

    /// How many bytes of the records sled still holds after they were read.
    fn retained(records: impl Iterator<Item = IVec>) -> usize {
        let records: Vec<IVec> = records.collect();
        assert_eq!(records.len(), RECORDS);
        // Evicted pages are freed in order, once all threads have left their epoch.
        let marker = Arc::new(());
        let pending = Arc::downgrade(&marker);
        sled::pin().defer(move || drop(marker));
        while pending.strong_count() > 0 {
            sled::pin().flush();
            std::thread::yield_now();
        }
        // Mutable access copies a record only if it is shared.
        let is_shared = |mut record: IVec| record.as_ptr().addr() != record.as_mut_ptr().addr();
        records
            .into_iter()
            .map(is_shared)
            .map(usize::from)
            .sum::<usize>()
            * MAX_RECORD
    }

    #[test]
    fn reading_every_record_respects_the_cache_limit() {
        let dir = tempfile::tempdir().unwrap();
        let db = open_sled(dir.path(), MIB as u64).unwrap();
        let keys = || (0..RECORDS).map(usize::to_be_bytes);
        // Pages split more cheaply while their records are empty.
        for length in [0, MAX_RECORD] {
            for key in keys() {
                db.insert(key, vec![1; length]).unwrap();
            }
        }
        db.flush().unwrap();

        let all = || scan(&db, [0]..).map(|found| found.unwrap().1);
        let one_by_one = keys().map(|key| get(&db, &key).unwrap().unwrap());
        let bytes = [retained(all()), retained(all().rev()), retained(one_by_one)];
        assert!(bytes.iter().all(|bytes| *bytes <= LIMIT), "{bytes:?}");
        let plain = retained(db.iter().values().map(Result::unwrap));
        assert!(
            plain > LIMIT,
            "sled's own iterator keeps only {plain} bytes"
        );
    }
}
