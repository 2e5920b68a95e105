//! What the cluster and its operators can ask of a node's storage: migration, repair and compaction.

use std::io;
use std::ops::Range;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use hearth_actors::{FrozenState, Replica};
use hearth_state::{FormatRules, Table, encoding};
use hearth_store::engine::{Keyspace, Order, PAGE_BYTES, TableReader};
use hearth_store::erasure::delete_erased;
use hearth_store::expiry::delete_expired;
use hearth_store::file_ownership::dir_size;
use hearth_store::segments::{Damage, FlushScope, Segments};
use hearth_store::sweeper::sweep_all;
use hearth_store::tables::{blocking, keyspace_of};
use tokio::time::{sleep, timeout};

use super::data_dir::LOG_DIR;
use super::node::RaftNode;
use super::set_aside;

const TABLES: [Table; 4] = [
    Table::Audit,
    Table::Archive,
    Table::Payloads,
    Table::Changes,
];
/// openraft ignores a request for a snapshot while it builds one, so the request is repeated.
const SNAPSHOT_RETRY: Duration = Duration::from_secs(1);
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// The first records of a range of keys.
type Page = Vec<(u64, Bytes)>;

/// Whether a record of a snapshot or a backup is of a format whose tables are in segments.
pub(crate) fn needs_segments(record: &[u8]) -> bool {
    encoding::format_of(record)
        .is_some_and(|format| FormatRules::of(format).keeps_tables_in_segments())
}

impl<R: Replica> RaftNode<R> {
    /// `None` while the tables are in sled.
    pub fn segments(&self) -> Option<&Arc<Segments>> {
        let disk = self.inner.tables.disk()?;
        disk.is_segmented().then(|| disk.segments())
    }

    /// The size of sled's files. Blocks.
    pub fn log_bytes(&self) -> u64 {
        dir_size(&self.inner.dir.join(LOG_DIR))
    }

    pub fn snapshot_bytes(&self) -> u64 {
        self.snapshots()
            .newest()
            .map_or(0, |newest| newest.file.size())
    }

    /// Deletes what an interrupted migration has copied.
    ///
    /// # Errors
    /// The disk failed.
    pub async fn discard_migration(&self) -> io::Result<()> {
        self.inner.tables.discard_migration().await
    }

    /// Moves the tables to segments. `progress` gets the percentage after each step, and stops the migration with an error.
    ///
    /// # Errors
    /// That of `progress`, or the disk failed.
    pub async fn migrate(
        &self,
        progress: impl FnMut(u64) -> io::Result<()> + Send,
    ) -> io::Result<()> {
        self.inner
            .tables
            .migrate(&self.inner.writer, progress)
            .await
    }

    /// Frees the unused space in sled's file.
    ///
    /// # Errors
    /// The disk failed, or has no room for a copy of the live records.
    pub async fn defragment(&self) -> io::Result<()> {
        match self.inner.tables.disk() {
            Some(disk) => disk.defragment(&self.inner.writer).await,
            None => Ok(()),
        }
    }

    /// The first stored records of `keys`, for a peer, once the log is applied up to `index`.
    ///
    /// # Errors
    /// The keyspace is not a table, or the records cannot be read.
    pub async fn read_for_repair(
        &self,
        space: u8,
        keys: Range<u64>,
        index: u64,
    ) -> io::Result<Page> {
        let (space, tables) = (
            crate::snapshot::table_space(space)?,
            self.inner.tables.clone(),
        );
        self.progress().wait(index).await;
        blocking(move || tables.page(space, keys, usize::MAX, PAGE_BYTES)).await
    }

    /// Replaces damaged records with those of a peer, durably. `fetch` calls [`RaftNode::read_for_repair`] there. Returns
    /// whether all of them are repaired: those that the state does not refer to yet have to wait.
    ///
    /// # Errors
    /// That of `fetch`, or the disk failed.
    pub async fn repair<F: Future<Output = io::Result<Page>>>(
        &self,
        Damage { space, keys }: &Damage,
        fetch: impl Fn(Range<u64>, u64) -> F,
    ) -> io::Result<bool> {
        let table = TABLES
            .into_iter()
            .find(|table| keyspace_of(*table) == *space);
        let Some((table, segments)) = table.zip(self.segments()) else {
            return Ok(false);
        };
        let used = self.inner.replica.table_keys(table);
        let mut rest = keys.start..keys.end.min(used.end);
        while !rest.is_empty() {
            // While nothing is flushed, the peer is at least as new as the segments.
            let exclusive = segments.lock().await;
            let mut page = fetch(rest.clone(), self.progress().applied()).await?;
            let end = page.last().map_or(rest.end, |(last, _)| {
                last.saturating_add(1).clamp(rest.start + 1, rest.end)
            });
            page.retain(|(key, _)| used.contains(key));
            exclusive.repair(*space, &(rest.start..end), page)?;
            drop(exclusive);
            rest.start = end;
            self.inner.tables.wait_for_room(&self.inner.writer).await?;
        }
        // The peer may still have had erased messages.
        self.inner.expired.record_import();
        self.inner
            .tables
            .flush(&self.inner.writer, FlushScope::All)
            .await?;
        Ok(keys.end <= used.end)
    }

    /// Whether the newest snapshot has failed a verification.
    pub fn has_damaged_snapshot(&self) -> bool {
        self.snapshots()
            .newest()
            .is_some_and(|newest| newest.file.is_damaged())
    }

    /// Writes a snapshot of everything that is applied now, and returns its index.
    ///
    /// # Errors
    /// The node has stopped.
    pub async fn take_snapshot(&self) -> io::Result<u64> {
        let (mut covered, applied) = (self.inner.growth.covered_index(), self.progress().applied());
        loop {
            self.raft()
                .trigger()
                .snapshot()
                .await
                .map_err(io::Error::other)?;
            if timeout(SNAPSHOT_RETRY, covered.changed()).await.is_ok() {
                let index = *covered.borrow_and_update();
                if index >= applied {
                    return Ok(index);
                }
            }
        }
    }

    /// Takes a snapshot, and frees the space of all entries up to it. A leader first finishes sending them.
    ///
    /// # Errors
    /// The disk failed, or the node has stopped.
    pub async fn compact_log(&self) -> io::Result<()> {
        self.purge_log(self.take_snapshot().await?).await
    }

    /// Frees the space of the entries up to `index`, which a snapshot must cover.
    pub(super) async fn purge_log(&self, index: u64) -> io::Result<()> {
        loop {
            // openraft purges only up to the last snapshot that it knows of.
            self.raft()
                .trigger()
                .purge_log(index)
                .await
                .map_err(io::Error::other)?;
            let tables = self.inner.tables.clone();
            if blocking(move || tables.range(Keyspace::Log, 0..index + 1, Order::Descending, 1))
                .await?
                .is_empty()
            {
                return self.defragment().await;
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    /// Removes everything from the data directory that has been deleted, erased or replaced so far.
    ///
    /// # Errors
    /// The disk failed, or the node has stopped.
    pub async fn compact(&self) -> io::Result<()> {
        let (tables, writer, state) = (
            &self.inner.tables,
            &self.inner.writer,
            self.inner.replica.freeze(),
        );
        let (erased, firsts) = (
            state.erased(),
            TABLES.map(|table| (table, state.table_keys(table).start)),
        );
        drop(state);
        delete_erased(tables, &self.inner.index, writer, &erased).await?;
        // Payloads do not expire in order.
        for (table, first) in firsts
            .into_iter()
            .filter(|(table, _)| *table != Table::Payloads)
        {
            delete_expired(tables, writer, keyspace_of(table), first).await?;
        }
        self.take_snapshot().await?;
        let used = self.inner.payloads.borrow().clone();
        sweep_all(tables, writer, &used).await?;
        // Its snapshot flushes the tables.
        self.compact_log().await
    }

    /// The directories and files that repairs have set aside, which may still have deleted data.
    ///
    /// # Errors
    /// The disk failed.
    pub async fn set_aside(&self) -> io::Result<Vec<PathBuf>> {
        let node = self.clone();
        let finish = move || {
            let mut remaining = set_aside::list(&node.inner.dir)?;
            remaining.extend(
                node.segments()
                    .map_or(Ok(Vec::new()), |segments| segments.quarantined())?,
            );
            Ok(remaining)
        };
        blocking(finish).await
    }
}
