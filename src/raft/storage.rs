//! What the cluster and its operators can ask of a node's storage: migration, snapshots and compaction.

use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use hearth_actors::{FrozenState, Replica};
use hearth_state::Table;
use hearth_store::engine::{Disk, Keyspace, Order, TableReader};
use hearth_store::erasure::delete_erased;
use hearth_store::expiry::delete_expired;
use hearth_store::file_ownership::dir_size;
use hearth_store::segments::Segments;
use hearth_store::sweeper::sweep_all;
use hearth_store::tables::{blocking, keyspace_of};
use tokio::time::{sleep, timeout};

use super::data_dir::LOG_DIR;
use super::node::RaftNode;
use super::set_aside;

/// openraft ignores a request for a snapshot while it builds one, so the request is repeated.
const SNAPSHOT_RETRY: Duration = Duration::from_secs(1);
const POLL_INTERVAL: Duration = Duration::from_millis(20);

impl<R: Replica> RaftNode<R> {
    /// `None` while the tables are in sled.
    pub fn segments(&self) -> Option<&Arc<Segments>> {
        self.inner.checked.segments()
    }

    /// Whether the tables are still in sled.
    pub fn has_old_layout(&self) -> bool {
        self.inner.tables.has_old_layout()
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

    /// Lets the log use a journal from now on. The tables must be in segments.
    ///
    /// # Errors
    /// The disk failed.
    pub async fn start_journal(&self) -> io::Result<()> {
        let Some(disk) = self.inner.tables.disk().cloned() else {
            return Ok(());
        };

        match blocking(move || disk.has_journal()).await? {
            true => Ok(()),
            false => self.inner.writer.write(vec![Disk::journal_marker()?]).await,
        }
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
        let mut covered = self.inner.growth.covered_index();
        let applied = self.progress().applied();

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
            let find_remaining =
                move || tables.range(Keyspace::Log, 0..index + 1, Order::Descending, 1);
            if blocking(find_remaining).await?.is_empty() {
                return self.defragment().await;
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    /// Removes everything from the data directory that has been deleted, erased or replaced so far.
    ///
    /// With `grace`, backup followers get that long to read the end of the log, and its last entry stays, because they compare
    /// it with their archives. So the caller must first write an entry that has nothing to remove.
    ///
    /// # Errors
    /// The disk failed, or the node has stopped.
    pub async fn compact(&self, grace: Option<Duration>) -> io::Result<()> {
        let tables = &self.inner.tables;
        let writer = &self.inner.writer;

        let state = self.inner.replica.freeze();
        let erased = state.erased();
        let first_keys = Table::ALL.map(|table| (table, state.table_keys(table).start));
        drop(state);

        delete_erased(tables, &self.inner.index, writer, &erased).await?;
        // Payloads do not expire in order.
        for (table, first) in first_keys
            .into_iter()
            .filter(|(table, _)| *table != Table::Payloads)
        {
            delete_expired(tables, writer, keyspace_of(table), first).await?;
        }

        // Each snapshot reports which payloads are still in use.
        self.take_snapshot().await?;
        let used = self.inner.payloads.borrow().clone();
        sweep_all(tables, writer, &used).await?;

        // This snapshot flushes the tables.
        let index = self.take_snapshot().await?;
        let Some(grace) = grace else {
            return self.purge_log(index).await;
        };

        sleep(grace).await;
        self.purge_log(index.saturating_sub(1)).await
    }

    /// The directories and files that repairs have set aside, which may still have deleted data.
    ///
    /// # Errors
    /// The disk failed.
    pub async fn set_aside(&self) -> io::Result<Vec<PathBuf>> {
        let node = self.clone();
        let list = move || {
            let mut remaining = set_aside::list(&node.inner.dir)?;
            if let Some(segments) = node.segments() {
                remaining.extend(segments.quarantined()?);
            }
            Ok(remaining)
        };
        blocking(list).await
    }
}
