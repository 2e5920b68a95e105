//! The commit record, which every batch writes last. If it is on disk, so is the rest of the batch.
//!
//! It also carries the small records of [`Keyspace::Meta`], which change with almost every batch.

use std::collections::BTreeMap;
use std::io;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::last_entry::LastEntry;
use super::record::{self, MAX_RECORD, Record};
use super::to_io_error;
use crate::engine::{Keyspace, damaged};

/// Sorts before all other keys. sled rewrites this key's leaf with each batch, so it should have
/// few neighbours: here they are the oldest log entries, which are soon deleted.
pub(super) const KEY: &[u8] = &[0];

const FORMAT: u8 = 1;
/// The same fields, in a store whose journal may have later batches. Releases up to 0.6 refuse it before they write anything.
const JOURNALED_FORMAT: u8 = 2;

/// For each keyspace number, an exclusive upper bound of its keys.
pub(super) type KeyspaceEnds = BTreeMap<u8, u64>;

/// Marks a batch as complete.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct CommitRecord {
    /// The number of the batch, counted from 1.
    pub batch: u64,
    /// Records at or after these keys belong to an unfinished batch.
    pub ends: KeyspaceEnds,
    /// The records of [`Keyspace::Meta`].
    pub meta: BTreeMap<u64, Bytes>,
    /// Stored after the other fields. Releases up to 0.5 ignore it there, and omit it when they write, so it is never stale.
    #[serde(skip)]
    pub last_entry: Option<LastEntry>,
    /// Whether later batches may be in the journal. It is stored as the format.
    #[serde(skip)]
    pub is_journaled: bool,
}

impl CommitRecord {
    /// The commit record of the newest batch, or an empty one in a new store.
    pub(crate) fn read(db: &::sled::Db) -> io::Result<Self> {
        let Some(stored) = db.get(KEY).map_err(to_io_error)? else {
            return Ok(Self::default());
        };
        let Record::Value(bytes) = record::decode(KEY, &stored)? else {
            return Err(damaged("the commit record has the wrong kind"));
        };
        match bytes.split_first() {
            Some((&FORMAT, bytes)) => Self::decode(bytes).map_err(damaged),
            Some((&JOURNALED_FORMAT, bytes)) => Ok(Self {
                is_journaled: true,
                ..Self::decode(bytes).map_err(damaged)?
            }),
            Some((format, _)) => Err(damaged(format_args!(
                "commit record format {format} is not known to this release"
            ))),
            None => Err(damaged("an empty commit record")),
        }
    }

    fn decode(bytes: &[u8]) -> postcard::Result<Self> {
        let (mut commit, rest): (Self, _) = postcard::take_from_bytes(bytes)?;
        if !rest.is_empty() {
            commit.last_entry = postcard::from_bytes(rest)?;
        }
        Ok(commit)
    }

    /// Returns its key and its encoding.
    ///
    /// # Errors
    /// [`Keyspace::Meta`] holds more than fits into a record.
    pub(crate) fn encode(&self) -> io::Result<(&'static [u8], Vec<u8>)> {
        let format = match self.is_journaled {
            true => JOURNALED_FORMAT,
            false => FORMAT,
        };
        let body = postcard::to_extend(&(self, self.last_entry), vec![format])
            .map_err(io::Error::other)?;
        if body.len() > MAX_RECORD {
            return Err(io::Error::new(
                io::ErrorKind::InvalidInput,
                "the metadata does not fit into the commit record",
            ));
        }
        Ok((KEY, record::encode_value(KEY, &body)))
    }

    /// The exclusive upper bound of the keyspace's committed keys. It is 0 for a keyspace that no
    /// batch has written to, such as one that is new in this release.
    pub(crate) fn end_of(&self, space: Keyspace) -> u64 {
        self.ends.get(&(space as u8)).copied().unwrap_or(0)
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;
    use crate::engine::sled::SledEngine;
    use crate::engine::{Batch, LogEngine, Op, Order};

    /// An upgrade may add a keyspace. A directory of the old release must still open.
    #[test]
    fn a_keyspace_without_an_end_is_empty() {
        let dir = tempfile::tempdir().unwrap();
        let put = |key| Op::Put {
            space: Keyspace::Audit,
            key,
            value: Bytes::from_static(b"entry"),
        };
        let mut engine = SledEngine::open(dir.path(), 8 << 20).unwrap();
        let ops = vec![put(0), put(1)];
        engine.write(Batch { ops }).unwrap();
        // As if the keyspace's first batch had been interrupted before its commit record.
        engine.commit.ends.remove(&(Keyspace::Audit as u8));
        let (key, commit) = engine.commit.encode().unwrap();
        engine.db.db().unwrap().insert(key, commit).unwrap();
        drop(engine);

        let mut engine = SledEngine::open(dir.path(), 8 << 20).unwrap();
        let all = |engine: &SledEngine| {
            let reader = engine.reader();
            reader.range(Keyspace::Audit, 0..u64::MAX, Order::Ascending, 9)
        };
        assert_eq!(all(&engine).unwrap(), []);
        engine.write(Batch { ops: vec![put(0)] }).unwrap();
        assert_eq!(all(&engine).unwrap().len(), 1);
    }
}
