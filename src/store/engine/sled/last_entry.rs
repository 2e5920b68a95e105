//! Identifies the last entry of the log, for the commit record.
//!
//! sled can lose a damaged page, or return an older version of it, while a newer page with the commit record survives.
//! Any other missing entry leaves a gap, but a missing end would go unnoticed.

use std::io;
use std::ops::Range;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::engine::{Keyspace, Op, Order, TableReader, damaged};

#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub(super) struct LastEntry {
    index: u64,
    /// Tells it from an entry that it has replaced.
    checksum: u32,
}

impl LastEntry {
    fn new(index: u64, value: &Bytes) -> Self {
        Self {
            index,
            checksum: crc32fast::hash(value),
        }
    }

    /// The last stored entry before the index `end`.
    pub(super) fn read(reader: &dyn TableReader, end: u64) -> io::Result<Option<Self>> {
        let found = reader.range(Keyspace::Log, 0..end, Order::Descending, 1)?;
        Ok(found.first().map(|(index, value)| Self::new(*index, value)))
    }

    /// # Errors
    /// The log that was `found` does not end with this entry.
    pub(super) fn check(self, found: Option<Self>) -> io::Result<()> {
        match found == Some(self) {
            true => Ok(()),
            false => Err(damaged(format_args!(
                "the last log entry, {}, is missing",
                self.index
            ))),
        }
    }

    /// The last entry once `ops` are applied to a log that ends with `last`, and that `reader` still shows.
    pub(super) fn after(
        mut last: Option<Self>,
        ops: &[Op],
        reader: &dyn TableReader,
    ) -> io::Result<Option<Self>> {
        // Backwards, so that each deletion is known before the entries that it removes.
        let mut deleted: Vec<Range<u64>> = Vec::new();
        let mut written: Option<(u64, &Bytes)> = None;
        for op in ops.iter().rev().filter(|op| op.space() == Keyspace::Log) {
            match op {
                Op::Delete { key, .. } => deleted.push(*key..key.saturating_add(1)),
                Op::DeleteRange { keys, .. } => deleted.push(keys.clone()),
                Op::Put { key, value, .. } => {
                    let is_later = written.is_none_or(|(index, _)| *key > index);
                    if is_later && !deleted.iter().any(|keys| keys.contains(key)) {
                        written = Some((*key, value));
                    }
                }
            }
        }

        while let Some(entry) = last
            && let Some(keys) = deleted.iter().find(|keys| keys.contains(&entry.index))
        {
            last = Self::read(reader, keys.start)?;
        }

        let written = written.filter(|(index, _)| last.is_none_or(|last| *index >= last.index));
        Ok(written
            .map(|(index, value)| Self::new(index, value))
            .or(last))
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use crate::engine::sled::record::record_key;
    use crate::engine::{Batch, Keyspace, LogEngine, Op, SledEngine};

    #[test]
    fn a_lost_or_older_last_entry_is_damage_also_after_a_truncation() {
        let space = Keyspace::Log;
        let put = |key, byte| Op::Put {
            space,
            key,
            value: vec![byte; 3000].into(),
        };
        let truncate = |from| Op::DeleteRange {
            space,
            keys: from..u64::MAX,
        };

        for (last_batch, last) in [
            (vec![put(3, 1)], 3),
            (vec![truncate(2)], 1),
            (vec![truncate(2), put(2, 9)], 2),
        ] {
            let dir = tempfile::tempdir().unwrap();
            let mut engine = SledEngine::open(dir.path(), 8 << 20).unwrap();
            engine
                .write(Batch {
                    ops: vec![put(0, 1), put(1, 1), put(2, 1)],
                })
                .unwrap();
            let replaced = engine
                .db
                .db()
                .unwrap()
                .get(record_key(space, 2))
                .unwrap()
                .unwrap();
            engine.write(Batch { ops: last_batch }).unwrap();
            drop(engine);

            let engine = SledEngine::open(dir.path(), 8 << 20).unwrap();
            match last {
                2 => engine
                    .db
                    .insert(&record_key(space, 2), replaced.to_vec())
                    .unwrap(),
                _ => engine.db.remove(&record_key(space, last)).unwrap(),
            }
            drop(engine);

            let error = SledEngine::open(dir.path(), 8 << 20).err().unwrap();
            assert!(
                error
                    .to_string()
                    .contains(&format!("the last log entry, {last}, is missing")),
                "{error}"
            );
        }
    }
}
