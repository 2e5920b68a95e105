//! Reads values from sled's records, concurrently with the writer.

use std::io;
use std::ops::Range;
use std::sync::Arc;

use bytes::{Bytes, BytesMut};
use hearth_base::sync::RwLock;
use sled::{Db, IVec};

use super::commit_record::CommitRecord;
use super::record::{self, Chunks, Record};
use super::{SharedDb, bounded_reads};
use crate::engine::{Keyspace, Order, TableReader, closed, damaged, first_in_order, up_to_bytes};

/// Maximum value size, in bytes. A larger length means corruption.
const MAX_VALUE: u64 = 1 << 30;

/// Reads what sled has, without the journal.
pub(super) struct SledReader {
    db: SharedDb,
    /// Keeps the writer from moving values between records during a read.
    layout: Arc<RwLock<()>>,
}

impl SledReader {
    pub(super) fn new(db: SharedDb, layout: Arc<RwLock<()>>) -> Self {
        Self { db, layout }
    }

    fn db(&self) -> io::Result<Arc<Db>> {
        self.db.load_full().ok_or_else(closed)
    }
}

impl TableReader for SledReader {
    fn get(&self, space: Keyspace, key: u64) -> io::Result<Option<Bytes>> {
        let _shared = self.layout.read();
        let db = self.db()?;
        if space == Keyspace::Meta {
            return Ok(CommitRecord::read(&db)?.meta.remove(&key));
        }
        let mut scan = Scan::new(&db, space, key..key.saturating_add(1), Order::Ascending);
        match bounded_reads::get(&db, &record::record_key(space, key))? {
            Some(stored) => scan.read_record(key, stored)?,
            None => scan.read_block_before()?,
        }
        Ok(scan.found.pop().map(|(_, value)| value))
    }

    fn range(
        &self,
        space: Keyspace,
        keys: Range<u64>,
        order: Order,
        limit: usize,
    ) -> io::Result<Vec<(u64, Bytes)>> {
        let _shared = self.layout.read();
        let db = self.db()?;
        if keys.is_empty() {
            return Ok(Vec::new());
        }
        if space == Keyspace::Meta {
            let meta = CommitRecord::read(&db)?.meta;
            let found = meta.into_iter().filter(|(key, _)| keys.contains(key));
            return Ok(first_in_order(found, order, limit));
        }
        Scan::new(&db, space, keys, order).run(limit, usize::MAX)
    }

    fn page(
        &self,
        space: Keyspace,
        keys: Range<u64>,
        limit: usize,
        max_bytes: usize,
    ) -> io::Result<Vec<(u64, Bytes)>> {
        if keys.is_empty() || space == Keyspace::Meta {
            return self.range(space, keys, Order::Ascending, limit);
        }
        let _shared = self.layout.read();
        let found = Scan::new(&*self.db()?, space, keys, Order::Ascending).run(limit, max_bytes)?;
        Ok(up_to_bytes(found, max_bytes))
    }
}

/// A range scan in progress.
struct Scan<'a> {
    db: &'a Db,
    space: Keyspace,
    keys: Range<u64>,
    order: Order,
    found: Vec<(u64, Bytes)>,
    /// The size of the values in `found`.
    bytes: usize,
}

impl<'a> Scan<'a> {
    fn new(db: &'a Db, space: Keyspace, keys: Range<u64>, order: Order) -> Self {
        Self {
            db,
            space,
            keys,
            order,
            found: Vec::new(),
            bytes: 0,
        }
    }

    /// The records that begin within the range, and the block that begins before it and may reach
    /// into it.
    fn run(mut self, limit: usize, max_bytes: usize) -> io::Result<Vec<(u64, Bytes)>> {
        let mut records =
            bounded_reads::scan(self.db, record::key_range(self.space, self.keys.clone()));
        if self.order == Order::Ascending {
            self.read_block_before()?;
        }
        while self.found.len() < limit && (self.found.is_empty() || self.bytes < max_bytes) {
            let next = match self.order {
                Order::Ascending => records.next(),
                Order::Descending => records.next_back(),
            };
            let Some(next) = next else { break };
            let (key, stored) = next?;
            if let Some(first) = record::first_key(&key)? {
                self.read_record(first, stored)?;
            }
        }
        if self.order == Order::Descending && self.found.len() < limit {
            self.read_block_before()?;
        }
        self.found.truncate(limit);
        Ok(self.found)
    }

    /// Adds the values of a record that are within the range.
    fn read_record(&mut self, first: u64, stored: IVec) -> io::Result<()> {
        let values = read_values(
            self.db,
            self.space,
            (first, self.keys.contains(&first)),
            stored,
        )?;
        let wanted = (first..)
            .zip(values)
            .filter_map(|(key, value)| Some((key, value?)))
            .filter(|(key, _)| self.keys.contains(key))
            .inspect(|(_, value)| self.bytes += value.len());
        match self.order {
            Order::Ascending => self.found.extend(wanted),
            Order::Descending => {
                let wanted: Vec<_> = wanted.collect();
                self.found.extend(wanted.into_iter().rev());
            }
        }
        Ok(())
    }

    fn read_block_before(&mut self) -> io::Result<()> {
        match record_before(self.db, self.space, self.keys.start)? {
            Some((first, stored)) => self.read_record(first, stored),
            None => Ok(()),
        }
    }
}

/// The last record of a keyspace that begins before `key`. `None` if that is a chunk.
pub(super) fn record_before(db: &Db, space: Keyspace, key: u64) -> io::Result<Option<(u64, IVec)>> {
    let Some(last) = bounded_reads::scan(db, record::key_range(space, 0..key)).next_back() else {
        return Ok(None);
    };
    let (record_key, stored) = last?;
    Ok(record::first_key(&record_key)?.map(|first| (first, stored)))
}

/// The values of a record. Readers can observe a half-applied sled batch, so if the chunks do not
/// match the record, this retries with the newer record. Chunks are read only if their key is wanted.
fn read_values(
    db: &Db,
    space: Keyspace,
    (first, is_wanted): (u64, bool),
    mut stored: IVec,
) -> io::Result<Vec<Option<Bytes>>> {
    let record_key = record::record_key(space, first);
    loop {
        let error = match record::decode(&record_key, &stored)? {
            Record::Value(value) => return Ok(vec![Some(value)]),
            Record::Block(values) => return Ok(values),
            Record::Chunked(_) if !is_wanted => return Ok(Vec::new()),
            Record::Chunked(chunks) => match join_chunks(db, space, first, &chunks) {
                Ok(value) => return Ok(vec![Some(value)]),
                Err(error) => error,
            },
        };
        match bounded_reads::get(db, &record_key)? {
            None => return Ok(Vec::new()),
            Some(newest) if newest == stored => return Err(error),
            Some(newest) => stored = newest,
        }
    }
}

fn join_chunks(db: &Db, space: Keyspace, key: u64, chunks: &Chunks) -> io::Result<Bytes> {
    if chunks.length > MAX_VALUE {
        return Err(damaged(format_args!(
            "a value has an invalid length of {} bytes",
            chunks.length
        )));
    }
    let mut value = BytesMut::new();
    for chunk in 0..chunks.count {
        let chunk_key = record::chunk_key(space, key, chunk);
        let stored = bounded_reads::get(db, &chunk_key)?
            .ok_or_else(|| damaged(format_args!("chunk {chunk} of key {key} is missing")))?;
        match record::decode(&chunk_key, &stored)? {
            Record::Value(bytes) => value.extend_from_slice(&bytes),
            Record::Chunked(_) | Record::Block(_) => {
                return Err(damaged("a chunk has the wrong kind"));
            }
        }
    }
    if Chunks::of(chunks.count, &value) != *chunks {
        return Err(damaged(format_args!(
            "the chunks of key {key} do not match their length and checksum"
        )));
    }
    Ok(value.freeze())
}
