//! Reads the log at startup. A corrupt or incomplete log is rejected, never repaired.

use std::collections::BTreeMap;
use std::io;
use std::ops::Range;

use bytes::Bytes;
use hearth_store::engine::{Keyspace, Op, Order, PAGE_BYTES, TableReader, damaged};
use openraft::EntryPayload;
use openraft::impls::BasicNode;

use super::entry_cache::{CacheLimits, EntryCache};
use super::outline::Outline;
use super::{Log, put_meta};
use crate::codec;
use crate::divergence::conflicts;
use crate::retention::LogPart;
use crate::types::{Entry, LeaderId, LogId, Membership, NodeId, Vote};

/// Keys of the small records in [`Keyspace::Meta`].
pub(super) const META_VOTE: u64 = 1;
pub(super) const META_COMMITTED: u64 = 2;
pub(crate) const META_PURGED: u64 = 3;
/// The node's identity, to be compared with its identity file.
pub(crate) const META_IDENTITY: u64 = 4;
/// The identity that the node had before `hearth recover`.
pub(crate) const META_RECOVERED: u64 = 5;
/// The index of the last entry that `hearth recover` has skipped.
pub(crate) const META_SKIPPED: u64 = 6;

/// The size of a [`LogPart`].
const PART_BYTES: u64 = 1024 * 1024;

/// How many entries are read at a time.
const READ_BATCH: usize = 512;

/// The log as it was found on disk.
pub struct RecoveredLog {
    pub(super) log: Log,
    /// The sizes of its parts, each of about a mebibyte.
    pub parts: Vec<LogPart>,
    /// Purged entries that are still on disk.
    pub(super) not_deleted: Range<u64>,
    /// The value of [`META_IDENTITY`].
    pub identity: Option<Bytes>,
    /// The value of [`META_RECOVERED`].
    pub old_identity: Option<Bytes>,
    /// The value of [`META_SKIPPED`].
    pub skipped: Option<u64>,
}

impl RecoveredLog {
    /// Reads the whole log. Blocks.
    ///
    /// # Errors
    /// The disk failed, or the log is corrupt.
    pub fn read(engine: &dyn TableReader, limits: CacheLimits) -> io::Result<Self> {
        let get = |key| engine.get(Keyspace::Meta, key);
        let get_log_id = |key| -> io::Result<Option<LogId>> {
            get(key)?
                .map(|bytes| codec::decode_log_id(&bytes))
                .transpose()
        };

        let purged = get_log_id(META_PURGED)?;
        let first = purged.map_or(0, |id| id.index + 1);
        let mut log = Log {
            vote: get(META_VOTE)?
                .map(|bytes| codec::decode_vote(&bytes))
                .transpose()?,
            committed: get_log_id(META_COMMITTED)?,
            purged,
            last: purged,
            first,
            next: first,
            cache: EntryCache::new(first, limits),
            outline: Outline::default(),
        };
        let parts = log.load(engine)?;

        let oldest = engine.range(Keyspace::Log, 0..first, Order::Ascending, 1)?;
        let skipped = get(META_SKIPPED)?
            .map(|bytes| <[u8; 8]>::try_from(&bytes[..]).map_err(damaged))
            .transpose()?;
        Ok(Self {
            log,
            parts,
            not_deleted: oldest.first().map_or(first, |(key, _)| *key)..first,
            identity: get(META_IDENTITY)?,
            old_identity: get(META_RECOVERED)?,
            skipped: skipped.map(u64::from_be_bytes),
        })
    }

    /// The index up to which the log is purged.
    pub fn purged(&self) -> Option<u64> {
        self.log.purged.map(|id| id.index)
    }

    /// The last entry that is known to be committed.
    pub fn committed(&self) -> Option<LogId> {
        self.log.committed
    }

    /// The last entry.
    pub fn last(&self) -> Option<LogId> {
        self.log.last
    }

    /// Whether Raft has never written here.
    pub fn is_empty(&self) -> bool {
        self.log.vote.is_none() && self.log.last.is_none()
    }

    /// The newest entry that every later leader has too.
    pub(crate) fn committed_or_purged(&self) -> Option<LogId> {
        self.log.committed.max(self.log.purged)
    }

    /// Checks that the log or the snapshot, which ends at `snapshot`, reaches the last committed entry.
    ///
    /// # Errors
    /// The log has lost its end, but not the record of how far it was committed.
    pub(crate) fn check_end(&self, snapshot: Option<LogId>) -> io::Result<()> {
        let next = self.log.next.max(snapshot.map_or(0, |id| id.index + 1));
        match self.log.committed {
            Some(LogId { index, .. }) if index >= next => Err(damaged(format_args!(
                "the committed log entries {next} to {index} are missing"
            ))),
            _ => Ok(()),
        }
    }

    /// The writes that make the log continue after a snapshot that ends at `last`, as installing it would. There are none if
    /// the log has that entry. Otherwise each of its entries is in the snapshot or can never be committed.
    ///
    /// # Errors
    /// The snapshot contradicts a committed entry.
    pub(crate) fn continue_after(&self, last: LogId) -> io::Result<Vec<Op>> {
        let log = &self.log;
        let after = last.index + 1;

        let own = log.outline.get(last.index..after.min(log.next));
        if last.index < log.first || own.first().is_some_and(|own| own.log_id == last) {
            return Ok(Vec::new());
        }

        if log
            .committed
            .is_some_and(|committed| conflicts(committed, last))
        {
            return Err(damaged(
                "the snapshot and the log belong to different histories",
            ));
        }

        let mut ops = vec![put_meta(META_PURGED, codec::encode_log_id(last)?)];
        if after < log.next {
            ops.push(Op::DeleteRange {
                space: Keyspace::Log,
                keys: after..log.next,
            });
        }

        // A node must not follow a leader that is older than its last entry.
        if log.vote.is_none_or(|vote| vote.leader_id < last.leader_id) {
            let vote = Vote::new(last.leader_id.term, last.leader_id.node_id);
            ops.push(put_meta(META_VOTE, codec::encode_vote(&vote)?));
        }
        Ok(ops)
    }

    /// The writes that make `voters` the only members: one membership entry after `last`, in a term
    /// higher than any seen. `last` is the end of the log, or of a snapshot that reaches further.
    ///
    /// # Errors
    /// The records cannot be encoded.
    pub(crate) fn force_membership(
        &self,
        voters: &BTreeMap<NodeId, BasicNode>,
        leader: NodeId,
        last: LogId,
    ) -> io::Result<Vec<Op>> {
        let voted = self.log.vote.map_or(0, |vote| vote.leader_id.term);
        let term = voted.max(last.leader_id.term).saturating_add(1);

        let members = Membership::new(vec![voters.keys().copied().collect()], voters.clone())
            .map_err(io::Error::other)?;
        let log_id = LogId {
            leader_id: LeaderId {
                term,
                node_id: leader,
            },
            index: last.index + 1,
        };
        let entry = Entry {
            log_id,
            payload: EntryPayload::Membership(members),
        };

        let mut ops = vec![
            put_meta(META_VOTE, codec::encode_vote(&Vote::new(term, leader))?),
            Op::Put {
                space: Keyspace::Log,
                key: log_id.index,
                value: codec::encode_entry(&entry)?,
            },
        ];
        if self.log.last.is_none_or(|own| own.index < last.index) {
            ops.push(put_meta(META_PURGED, codec::encode_log_id(last)?));
        }
        Ok(ops)
    }
}

impl Log {
    /// Reads all entries, and keeps the newest in the cache. The engine verifies their checksums.
    fn load(&mut self, engine: &dyn TableReader) -> io::Result<Vec<LogPart>> {
        let mut parts = Vec::new();
        let mut part_bytes = 0;

        loop {
            let records =
                engine.page(Keyspace::Log, self.next..u64::MAX, READ_BATCH, PAGE_BYTES)?;
            if records.is_empty() {
                break;
            }

            for (index, bytes) in records {
                if index != self.next {
                    return Err(damaged(format_args!(
                        "log entries {} to {} are missing",
                        self.next,
                        index.saturating_sub(1)
                    )));
                }

                self.next += 1;
                part_bytes += bytes.len() as u64;
                let entry = codec::decode_entry(index, &bytes)?;
                self.last = Some(entry.log_id);
                self.outline.push(&entry);
                self.cache.push(entry);
            }
            self.cache.set_written(self.next, self.cache.truncations());

            if part_bytes >= PART_BYTES {
                parts.push(LogPart {
                    last: self.next - 1,
                    bytes: part_bytes,
                });
                part_bytes = 0;
            }
        }

        Ok(parts)
    }
}
