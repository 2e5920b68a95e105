//! Translates the operations of one batch into changes to sled's records.
//!
//! A batch may change a key twice, and sled's own batch is unordered, so the operations are merged
//! here first.

use std::collections::BTreeMap;
use std::io;
use std::ops::Range;

use bytes::Bytes;

use super::bounded_reads;
use super::commit_record::KeyspaceEnds;
use super::reader::record_before;
use super::record::{self, BLOCK_OVERHEAD, Chunks, MAX_RECORD, Record, stored_size};
use crate::append_map::AppendMap;
use crate::engine::Keyspace;

/// The changes of a batch so far.
///
/// A block that loses some of its values keeps its key, so a concurrent reader always finds the
/// others. Only when a value inside a block is *replaced* are all its values rewritten, possibly
/// under other keys. Readers must wait for such a batch: see [`WriteSet::moves_values`].
pub(super) struct WriteSet<'a> {
    db: &'a ::sled::Db,
    ends: &'a mut KeyspaceEnds,
    /// Whether every change so far adds a key past the end of its keyspace.
    only_appends: bool,
    moves_values: bool,
    /// Values that need a new record.
    new_values: AppendMap<Bytes>,
    /// Records that are changed, or deleted (`None`), by their keys.
    old_records: BTreeMap<Vec<u8>, Option<Vec<u8>>>,
}

/// The records that a batch changes, by their keys.
pub(super) enum RecordChanges {
    /// New records past the ends of their keyspaces, in the order in which to insert them.
    Append(Vec<(Vec<u8>, Vec<u8>)>),
    /// Any records; `None` deletes one.
    Update(BTreeMap<Vec<u8>, Option<Vec<u8>>>),
}

impl RecordChanges {
    /// The size of the records to write, and of those in `db` that they replace or delete.
    pub(super) fn sizes(&self, db: &::sled::Db) -> io::Result<(u64, u64)> {
        let mut added = 0;
        let mut removed = 0;
        match self {
            Self::Append(records) => added = records.iter().map(|(_, new)| stored_size(new)).sum(),
            Self::Update(records) => {
                for (key, new) in records {
                    let old = bounded_reads::get(db, key)?;
                    added += new.as_deref().map_or(0, stored_size);
                    removed += old.as_deref().map_or(0, stored_size);
                }
            }
        }
        Ok((added, removed))
    }

    pub(super) fn keys(&self) -> Vec<Vec<u8>> {
        match self {
            Self::Append(records) => records.iter().map(|(key, _)| key.clone()).collect(),
            Self::Update(records) => records.keys().cloned().collect(),
        }
    }
}

impl<'a> WriteSet<'a> {
    pub(super) fn new(db: &'a ::sled::Db, ends: &'a mut KeyspaceEnds) -> Self {
        Self {
            db,
            ends,
            only_appends: true,
            moves_values: false,
            new_values: AppendMap::default(),
            old_records: BTreeMap::new(),
        }
    }

    /// Stores `value` under `key`, replacing any older value.
    pub(super) fn put(&mut self, space: Keyspace, key: u64, value: Bytes) -> io::Result<()> {
        if !self.extend(space, key) {
            // Log replay after a restart writes the same values again.
            if self.stored_value_is(space, key, &value)? {
                return Ok(());
            }
            self.unpack_block_containing(space, key)?;
            self.delete(space, key..key.saturating_add(1))?;
        }
        self.new_values.insert(space, key, value);
        Ok(())
    }

    /// Extends the keyspace to include `key`. `false` if `key` was already before its end.
    fn extend(&mut self, space: Keyspace, key: u64) -> bool {
        let end = self.ends.entry(space as u8).or_insert(0);
        let is_past_end = key >= *end;
        *end = key.saturating_add(1).max(*end);
        is_past_end
    }

    /// Deletes `keys`.
    pub(super) fn delete(&mut self, space: Keyspace, keys: Range<u64>) -> io::Result<()> {
        if keys.is_empty() {
            return Ok(());
        }
        self.only_appends = false;
        self.new_values.remove_range(space, &keys);

        // Records do not overlap. So only the first and the last one may hold keys outside the
        // range.
        let outermost = [
            self.record_containing(space, keys.start)?,
            self.record_containing(space, keys.end - 1)?,
        ];
        for found in bounded_reads::scan(self.db, record::key_range(space, keys.clone())) {
            self.old_records.insert(found?.0.to_vec(), None);
        }
        for record in outermost {
            if let Some((first, Record::Block(values))) = record {
                self.delete_from_block(space, first, values, &keys)?;
            }
        }
        Ok(())
    }

    fn stored_value_is(&self, space: Keyspace, key: u64, value: &Bytes) -> io::Result<bool> {
        Ok(match self.record_containing(space, key)? {
            Some((_, Record::Value(stored))) => stored == value,
            Some((first, Record::Block(values))) => (first..)
                .zip(&values)
                .any(|(at, stored)| at == key && stored.as_ref() == Some(value)),
            Some((_, Record::Chunked(_))) | None => false,
        })
    }

    /// Deletes the block that holds `key`, if any, and keeps its values as new ones.
    fn unpack_block_containing(&mut self, space: Keyspace, key: u64) -> io::Result<()> {
        if let Some((first, Record::Block(values))) = self.record_containing(space, key)? {
            self.moves_values = true;
            self.old_records
                .insert(record::record_key(space, first), None);
            for (at, value) in (first..).zip(values) {
                if let Some(value) = value {
                    self.new_values.insert(space, at, value);
                }
            }
        }
        Ok(())
    }

    /// The stored record that holds `key`, as this batch has left it so far, and the first key of
    /// that record.
    fn record_containing(&self, space: Keyspace, key: u64) -> io::Result<Option<(u64, Record)>> {
        let found = record_before(self.db, space, key.saturating_add(1))?;
        let Some((first, stored)) = found else {
            return Ok(None);
        };

        let record_key = record::record_key(space, first);
        let record = match self.old_records.get(&record_key) {
            Some(None) => return Ok(None),
            Some(Some(changed)) => record::decode(&record_key, changed)?,
            None => record::decode(&record_key, &stored)?,
        };

        let keys = match &record {
            Record::Block(values) => values.len() as u64,
            Record::Value(_) | Record::Chunked(_) => 1,
        };
        Ok((key - first < keys).then_some((first, record)))
    }

    fn delete_from_block(
        &mut self,
        space: Keyspace,
        first: u64,
        mut values: Vec<Option<Bytes>>,
        deleted: &Range<u64>,
    ) -> io::Result<()> {
        for (key, value) in (first..).zip(&mut values) {
            if deleted.contains(&key) {
                *value = None;
            }
        }
        while values.pop_if(|value| value.is_none()).is_some() {}

        let key = record::record_key(space, first);
        let record = if values.is_empty() {
            None
        } else {
            Some(record::encode_block(&key, &values)?)
        };
        self.old_records.insert(key, record);
        Ok(())
    }

    /// Whether a concurrent reader could miss values that the batch does not change.
    pub(super) fn moves_values(&self) -> bool {
        self.moves_values
    }

    /// Puts the new values into records.
    pub(super) fn into_changes(self) -> io::Result<RecordChanges> {
        let new_records = encode_values(self.new_values)?;
        if self.only_appends {
            return Ok(RecordChanges::Append(new_records));
        }

        let mut records = self.old_records;
        records.extend(
            new_records
                .into_iter()
                .map(|(key, record)| (key, Some(record))),
        );
        Ok(RecordChanges::Update(records))
    }
}

/// Values of consecutive keys share a block until it is full. A value that is too large for a
/// record is split into chunks.
///
/// The records are in ascending order, because sled then leaves each full leaf in one piece, which
/// takes one disk read. Only chunks come before the record that describes them, so that a concurrent
/// reader never finds an incomplete value.
fn encode_values(values: AppendMap<Bytes>) -> io::Result<Vec<(Vec<u8>, Vec<u8>)>> {
    let mut records = Vec::new();
    let mut values = values.into_entries().peekable();
    let mut block: Vec<Option<Bytes>> = Vec::new();

    while let Some(((space, first), value)) = values.next() {
        let mut size = value.len() + BLOCK_OVERHEAD;
        block.clear();
        block.push(Some(value));
        while let Some((_, next)) = values.next_if(|(at, next)| {
            *at == (space, first + block.len() as u64)
                && size + next.len() + BLOCK_OVERHEAD <= MAX_RECORD
        }) {
            size += next.len() + BLOCK_OVERHEAD;
            block.push(Some(next));
        }

        let key = record::record_key(space, first);
        let record = match &block[..] {
            [Some(value)] if value.len() <= MAX_RECORD => record::encode_value(&key, value),
            [Some(value)] => {
                let chunks = add_chunks(&mut records, space, first, value);
                record::encode_chunks(&key, &chunks)
            }
            _ => record::encode_block(&key, &block)?,
        };
        records.push((key, record));
    }
    Ok(records)
}

fn add_chunks(
    records: &mut Vec<(Vec<u8>, Vec<u8>)>,
    space: Keyspace,
    key: u64,
    value: &Bytes,
) -> Chunks {
    let mut count = 0;
    for chunk in value.chunks(MAX_RECORD) {
        let chunk_key = record::chunk_key(space, key, count);
        let record = record::encode_value(&chunk_key, chunk);
        records.push((chunk_key, record));
        count += 1;
    }
    Chunks::of(count, value)
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;

    #[test]
    fn records_ascend_and_chunks_precede_the_record_that_describes_them() {
        let space = Keyspace::Archive;
        let mut values = AppendMap::default();
        for (key, length) in [(1, MAX_RECORD), (2, MAX_RECORD + 1), (3, 1)] {
            values.insert(space, key, Bytes::from(vec![0; length]));
        }
        let (keys, _): (Vec<_>, Vec<_>) = encode_values(values).unwrap().into_iter().unzip();
        let expected = [
            record::record_key(space, 1),
            record::chunk_key(space, 2, 0),
            record::chunk_key(space, 2, 1),
            record::record_key(space, 2),
            record::record_key(space, 3),
        ];
        assert_eq!(keys, expected);
    }
}
