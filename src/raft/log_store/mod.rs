//! openraft's log storage: the vote, the log entries, and how far they are committed and purged.
//!
//! Everything that must be durable goes through the writer's single queue, so a vote and an entry
//! are never reordered on disk. The newest entries are also cached in memory, for replication and
//! apply.

mod entry_cache;
mod outline;
mod purger;
mod reader;
mod recover;

use std::io;
use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use hearth_base::sync::{RwLock, RwLockReadGuard, RwLockWriteGuard};
use hearth_store::deletion::RangeDeleter;
use hearth_store::engine::{Keyspace, Op, TableReader};
use hearth_store::tables::blocking;
use hearth_store::writer::{Callback, Job, Writer};
use openraft::storage::{IOFlushed, LogState, RaftLogStorage};

pub(crate) use self::entry_cache::CacheLimits;
use self::entry_cache::EntryCache;
use self::outline::Outline;
use self::purger::Purger;
use self::recover::{META_COMMITTED, META_VOTE};
pub(crate) use self::recover::{
    META_IDENTITY, META_PURGED, META_RECOVERED, META_SKIPPED, RecoveredLog,
};
use super::codec;
use super::types::{Entry, LogId, TypeConfig, Vote};

/// The log of this node. Clones are handles to the same log.
#[derive(Clone)]
pub struct LogStore {
    shared: Arc<Shared>,
}

struct Shared {
    log: RwLock<Log>,
    engine: Arc<dyn TableReader>,
    writer: Writer,
    purger: Purger,
}

/// The in-memory state of the log, which holds the entries `first..next`.
struct Log {
    vote: Option<Vote>,
    committed: Option<LogId>,
    purged: Option<LogId>,
    last: Option<LogId>,
    first: u64,
    next: u64,
    cache: EntryCache,
    outline: Outline,
}

impl LogStore {
    /// The log that was recovered from the engine. `writer` owns that engine and `engine` reads it.
    ///
    /// # Errors
    /// The writer has failed.
    pub async fn open(
        recovered: RecoveredLog,
        engine: Arc<dyn TableReader>,
        writer: Writer,
    ) -> io::Result<Self> {
        writer.check()?;
        let deleter = RangeDeleter {
            reader: Arc::clone(&engine),
            writer: writer.clone(),
            space: Keyspace::Log,
        };

        let purger = Purger::start(deleter, recovered.not_deleted);
        let shared = Shared {
            log: RwLock::new(recovered.log),
            engine,
            writer,
            purger,
        };
        Ok(Self {
            shared: Arc::new(shared),
        })
    }

    /// The newest committed entry, which this leader's log must contain. `None` for a deposed
    /// leader, which may lack entries that were committed since.
    pub(crate) fn committed_required_of(&self, leader: &Vote) -> Option<LogId> {
        let log = self.log();
        let committed = log.committed.max(log.purged)?;
        let is_current = log
            .vote
            .is_some_and(|own| leader.leader_id >= own.leader_id);
        (is_current && leader.leader_id >= committed.leader_id).then_some(committed)
    }

    /// Leaves purged entries on the disk until the guard is dropped.
    pub(crate) async fn pause_deletions(&self) -> tokio::sync::MutexGuard<'_, ()> {
        self.shared.purger.pause().await
    }

    /// The last purged index that has reached the engine.
    pub(crate) async fn stored_purged(&self) -> io::Result<Option<u64>> {
        let engine = Arc::clone(&self.shared.engine);
        let stored = blocking(move || engine.get(Keyspace::Meta, META_PURGED)).await?;
        stored
            .map(|bytes| Ok(codec::decode_log_id(&bytes)?.index))
            .transpose()
    }

    fn log(&self) -> RwLockReadGuard<'_, Log> {
        self.shared.log.read()
    }

    fn log_mut(&self) -> RwLockWriteGuard<'_, Log> {
        self.shared.log.write()
    }
}

fn put_meta(key: u64, value: Bytes) -> Op {
    Op::Put {
        space: Keyspace::Meta,
        key,
        value,
    }
}

impl Log {
    fn push(&mut self, entry: Entry) -> io::Result<()> {
        let index = entry.log_id.index;
        if self.first == self.next && self.purged.is_none() {
            // A new log begins at its first entry, whatever the index.
            self.first = index;
            self.next = index;
        }
        if index != self.next {
            let text = format!(
                "entry {index} would leave a gap in the log after {}",
                self.next.saturating_sub(1)
            );
            return Err(io::Error::new(io::ErrorKind::InvalidInput, text));
        }

        self.next = index + 1;
        self.last = Some(entry.log_id);
        self.outline.push(&entry);
        self.cache.push(entry);
        Ok(())
    }

    /// Removes the entries after `last_kept` and returns their indexes.
    fn truncate(&mut self, last_kept: Option<LogId>) -> Range<u64> {
        let from = last_kept.map_or(0, |id| id.index + 1).max(self.first);
        let removed = from..self.next.max(from);
        if !removed.is_empty() {
            self.cache.truncate(from);
            self.outline.truncate(from);
            self.next = from;
            self.last = if from > self.first {
                last_kept
            } else {
                self.purged
            };
        }
        removed
    }

    /// Removes the entries up to `upto` and returns their indexes.
    fn purge(&mut self, upto: LogId) -> Range<u64> {
        let first = self.first;
        let end = upto.index + 1;
        self.purged = self.purged.max(Some(upto));
        if self.last.is_none_or(|last| last.index <= upto.index) {
            self.last = Some(upto);
        }

        let removed = first..end.min(self.next).max(first);
        self.first = self.first.max(end);
        self.next = self.next.max(end);
        self.cache.remove_before(end);
        self.outline.remove_before(end);
        removed
    }
}

impl RaftLogStorage<TypeConfig> for LogStore {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> io::Result<LogState<TypeConfig>> {
        let log = self.log();
        Ok(LogState {
            last_purged_log_id: log.purged,
            last_log_id: log.last,
        })
    }

    async fn get_log_reader(&mut self) -> Self {
        self.clone()
    }

    /// Durable when it returns. A node that forgets its vote could vote twice in one term.
    async fn save_vote(&mut self, vote: &Vote) -> io::Result<()> {
        self.shared
            .writer
            .write(vec![put_meta(META_VOTE, codec::encode_vote(vote)?)])
            .await?;
        self.log_mut().vote = Some(*vote);
        Ok(())
    }

    /// Becomes durable with the next sync. If the newest value is lost, the node merely applies
    /// fewer entries at startup.
    async fn save_committed(&mut self, committed: Option<LogId>) -> io::Result<()> {
        self.log_mut().committed = committed;
        let op = match committed {
            Some(id) => put_meta(META_COMMITTED, codec::encode_log_id(id)?),
            None => Op::Delete {
                space: Keyspace::Meta,
                key: META_COMMITTED,
            },
        };
        self.shared
            .writer
            .submit(Job {
                ops: vec![op],
                ..Job::default()
            })
            .await
    }

    async fn read_committed(&mut self) -> io::Result<Option<LogId>> {
        Ok(self.log().committed)
    }

    /// The entries can be read when it returns. They are durable when `callback` is called.
    async fn append<I>(&mut self, entries: I, callback: IOFlushed<TypeConfig>) -> io::Result<()>
    where
        I: IntoIterator<Item = Entry> + Send,
        I::IntoIter: Send,
    {
        let entries: Vec<Entry> = entries.into_iter().collect();
        let values = codec::encode_entries(&entries)?;

        let mut ops = Vec::with_capacity(entries.len());
        let (next, truncations) = {
            let mut log = self.log_mut();
            for (entry, value) in entries.into_iter().zip(values) {
                ops.push(Op::Put {
                    space: Keyspace::Log,
                    key: entry.log_id.index,
                    value,
                });
                log.push(entry)?;
            }
            (log.next, log.cache.truncations())
        };

        // The cache must keep the entries until they can be read from the engine.
        let store = self.clone();
        let written = Box::new(move || store.log_mut().cache.set_written(next, truncations));
        let done: Callback = Box::new(move |result| callback.io_completed(result));
        self.shared
            .writer
            .submit(Job {
                ops,
                durable: true,
                written: Some(written),
                done: Some(done),
            })
            .await
    }

    /// Durable when it returns. A snapshot may be installed next, and its file is not synced
    /// together with the log. A crash in between must not bring the old entries back.
    ///
    /// openraft never passes a committed entry here; `divergence` detects a conflict with those.
    async fn truncate_after(&mut self, last_log_id: Option<LogId>) -> io::Result<()> {
        let removed = self.log_mut().truncate(last_log_id);
        if removed.is_empty() {
            return Ok(());
        }
        self.shared
            .writer
            .write(vec![Op::DeleteRange {
                space: Keyspace::Log,
                keys: removed,
            }])
            .await
    }

    /// Need not be durable. The new first index is queued before the first deletion, and older
    /// entries do no harm.
    async fn purge(&mut self, log_id: LogId) -> io::Result<()> {
        let (removed, purged) = {
            let mut log = self.log_mut();
            let removed = log.purge(log_id);
            (removed, log.purged.unwrap_or(log_id))
        };

        let ops = vec![put_meta(META_PURGED, codec::encode_log_id(purged)?)];
        self.shared
            .writer
            .submit(Job {
                ops,
                ..Job::default()
            })
            .await?;

        self.shared.purger.delete(removed);
        Ok(())
    }
}
