//! Keeps the archive index up to date, and rebuilds it when it is lost.
//!
//! Messages are indexed in batches, because a batch costs little more than one message.

use std::io;
use std::ops::Range;
use std::time::Duration;

use hearth_base::worker::{self, Next, RunResult, Task};
use tokio::sync::watch;

use super::ArchiveIndex;
use super::store::IndexPosition;
use crate::engine::PAGE_BYTES;
use crate::engine::{Keyspace, TableReader};
use crate::index_keys;
use crate::segments::Damage;
use crate::writer::Writer;

/// How many unindexed messages accumulate before they are indexed.
pub(super) const BATCH_MIN: u64 = 256;

/// The maximum number of messages indexed in one step.
const BATCH_MAX: usize = 1024;

/// How often the indexer checks whether damaged messages have been repaired.
const DAMAGE_RETRY: Duration = Duration::from_secs(1);

/// The background task that updates the index.
pub struct Indexer {
    index: ArchiveIndex,
    writer: Writer,
    archived: watch::Receiver<Range<u64>>,
    durable: u64,
}

impl Indexer {
    pub fn new(index: ArchiveIndex, writer: Writer) -> Self {
        Self {
            archived: index.archived(),
            index,
            writer,
            durable: 0,
        }
    }
}

impl Task for Indexer {
    async fn run(&mut self) -> RunResult {
        let wanted = self.archived.borrow_and_update().clone();
        let step = self.index.extend(&self.writer, wanted, &mut self.durable);
        Ok(match step.await {
            Ok(true) => Next::Continue,
            Ok(false) => Next::Idle,
            // The repair task reports it.
            Err(error) if Damage::of(&error).is_some() => Next::After(DAMAGE_RETRY),
            Err(error) => return Err(error.into()),
        })
    }

    async fn woken(&mut self) {
        worker::changed(&mut self.archived).await;
    }
}

impl ArchiveIndex {
    /// Indexes the next messages, if there are enough. Returns whether there may be more. All
    /// messages before `durable` are known to be synced.
    async fn extend(
        &self,
        writer: &Writer,
        archived: Range<u64>,
        durable: &mut u64,
    ) -> io::Result<bool> {
        let next = self.indexed().next.max(archived.start);
        if archived.end.saturating_sub(next) < BATCH_MIN {
            return Ok(false);
        }
        if *durable < archived.end {
            // A crash must not lose messages that are in the index.
            writer.lazy_barrier().await?;
            *durable = archived.end;
        }
        let index = self.clone();
        let step = tokio::task::spawn_blocking(move || index.extend_once(&archived));
        step.await.map_err(io::Error::other)?
    }

    fn extend_once(&self, archived: &Range<u64>) -> io::Result<bool> {
        let before = self.indexed();
        let position = self.with_store(|store| {
            store.purge_before(archived.start);
            Ok(store.position())
        })?;
        if position.next > archived.end {
            return Ok(false); // after a restart, the state catches up first
        }
        if before.next == 0 && !self.belongs_to_archive(position, archived)? {
            tracing::warn!("the index belongs to another archive and is being rebuilt");
            self.rebuild()?;
            return Ok(true);
        }
        let position = self.add_messages(position, archived)?;
        self.inner.indexed.send_if_modified(|indexed| {
            let is_valid = indexed.generation == before.generation;
            if is_valid {
                indexed.next = position.next;
            }
            is_valid
        });
        Ok(position.next < archived.end)
    }

    /// Adds the next messages to the store and returns its new position.
    fn add_messages(
        &self,
        position: IndexPosition,
        archived: &Range<u64>,
    ) -> io::Result<IndexPosition> {
        let ids = position.next.max(archived.start)..archived.end;
        let tables = &self.inner.tables;
        let messages = tables.page(Keyspace::Archive, ids, BATCH_MAX, 8 * PAGE_BYTES)?;
        let position = match messages.last() {
            Some((last, stored)) => IndexPosition {
                next: last + 1,
                checksum: crc32fast::hash(stored),
            },
            // All remaining messages are erased.
            None => IndexPosition {
                next: archived.end,
                ..position
            },
        };
        let mut entries = Vec::new();
        for (id, stored) in messages {
            let (_, marks) = index_keys::split(stored)?;
            entries.extend(marks.into_iter().map(|index_key| (index_key, id)));
        }
        self.with_store(|store| store.add(&entries, position))?;
        Ok(position)
    }

    /// Whether the newest indexed message matches the archive's.
    fn belongs_to_archive(
        &self,
        position: IndexPosition,
        archived: &Range<u64>,
    ) -> io::Result<bool> {
        if position.next <= archived.start {
            return Ok(true); // that message is purged, or there was none
        }
        let newest = self
            .inner
            .tables
            .get(Keyspace::Archive, position.next - 1)?;
        Ok(newest.is_some_and(|stored| crc32fast::hash(&stored) == position.checksum))
    }
}
