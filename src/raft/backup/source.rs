//! Takes a backup of a running node.

use std::io::{self, Write};
use std::sync::Arc;
use std::thread;
use std::time::{Duration, Instant};

use bytes::Bytes;
use futures_util::Stream;
use hearth_actors::{FrozenState, Replica};
use hearth_state::Table;
use hearth_state::files::FileHash;
use hearth_store::checked::{CheckedTables, OnGap};
use hearth_store::files::FileStore;
use hearth_store::tables::{RetentionGuard, Tables, keyspace_of};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use uuid::Uuid;

use super::format::{BackupHeader, BackupWriter};
use super::log::LogReader;
use super::stream::{ChunkSender, stream_from_thread};
use crate::RaftNode;
use crate::progress::ApplyProgress;

const CONCURRENT_MAX: usize = 2;
/// How long a backup waits for a corrupt copy to be replaced from a peer.
const REPAIR_TIMEOUT: Duration = Duration::from_secs(10);
const REPAIR_POLL_INTERVAL: Duration = Duration::from_millis(50);

/// Starts backups of this node. Clones share the concurrency limit.
#[derive(Clone)]
pub struct Backups {
    /// The cluster of this node.
    pub cluster: Uuid,
    pub log: LogReader,
    tables: Tables,
    checked: CheckedTables,
    files: FileStore,
    progress: ApplyProgress,
    permits: Arc<Semaphore>,
}

/// A backup that is about to be written. No table records are deleted while it lives.
pub struct Backup {
    checked: CheckedTables,
    files: FileStore,
    progress: ApplyProgress,
    _retention: RetentionGuard,
    _permit: OwnedSemaphorePermit,
}

impl<R: Replica> RaftNode<R> {
    /// Creates the handle that starts backups of this node.
    pub fn backups(&self) -> Backups {
        Backups {
            cluster: self.identity().cluster_id,
            log: LogReader::new(self.identity().clone(), self.inner.log.clone()),
            tables: self.inner.tables.clone(),
            checked: self.inner.checked.clone(),
            files: self.inner.files.clone(),
            progress: self.inner.progress.clone(),
            permits: Arc::new(Semaphore::new(CONCURRENT_MAX)),
        }
    }
}

impl Backups {
    /// Pauses the deletion of table records until the guard is dropped. Call it before reading the
    /// state.
    pub fn pause_deletions(&self) -> RetentionGuard {
        self.tables.pause_deletions()
    }

    /// Whether deletions are paused because an older state is being read.
    pub fn are_deletions_paused(&self) -> bool {
        self.tables.are_deletions_paused()
    }

    /// Call it before reading the state. `None` if the node is at its limit of concurrent backups.
    pub fn begin(&self) -> Option<Backup> {
        let permit = Arc::clone(&self.permits).try_acquire_owned().ok()?;
        Some(Backup {
            checked: self.checked.clone(),
            files: self.files.clone(),
            progress: self.progress.clone(),
            _retention: self.tables.pause_deletions(),
            _permit: permit,
        })
    }
}

impl Backup {
    /// Streams this state and its tables, as fast as the stream is read. The last item is an error
    /// if the backup is incomplete.
    ///
    /// # Errors
    /// The thread cannot be started.
    pub fn stream<S: FrozenState>(
        self,
        header: BackupHeader,
        state: S,
    ) -> io::Result<impl Stream<Item = io::Result<Bytes>> + Send + use<S>> {
        self.download("backup", move |backup, out| {
            backup.write(&header, &state, out)
        })
    }

    /// Streams the output of `write`, which may read the tables. See [`stream_from_thread`].
    ///
    /// # Errors
    /// The thread cannot be started.
    pub fn download<W>(
        self,
        name: &'static str,
        write: W,
    ) -> io::Result<impl Stream<Item = io::Result<Bytes>> + Send + use<W>>
    where
        W: FnOnce(&Self, ChunkSender) -> io::Result<()> + Send + 'static,
    {
        let progress = self.progress.clone();
        stream_from_thread(name, progress, move |out| write(&self, out))
    }

    fn write(
        &self,
        header: &BackupHeader,
        state: &impl FrozenState,
        out: impl Write,
    ) -> io::Result<()> {
        let mut writer = BackupWriter::begin(out, header)?;

        for (collection, record) in state.records() {
            writer.state(collection, &record)?;
        }
        for table in super::TABLES {
            self.write_table(&mut writer, table, state)?;
        }
        self.write_files(&mut writer, state.files())?;

        writer.finish()
    }

    /// Skips files of which this node has no intact copy. A reader detects that by comparing the
    /// files with the state.
    fn write_files(
        &self,
        writer: &mut BackupWriter<impl Write>,
        hashes: impl IntoIterator<Item = FileHash>,
    ) -> io::Result<()> {
        let mut skipped = Vec::new();
        let mut repairable = Vec::new();
        for hash in hashes {
            let was_stored = self.files.has(&hash);
            if !self.files.copy(&hash, |chunk| writer.file(&hash, chunk))? {
                skipped.push(hash);
                repairable.extend(was_stored.then_some(hash));
            }
        }

        // A copy that has just turned out to be corrupt is being replaced from a peer.
        self.wait_for_files(repairable);

        let mut missing = 0_u64;
        for hash in skipped {
            missing += u64::from(!self.files.copy(&hash, |chunk| writer.file(&hash, chunk))?);
        }

        if missing > 0 {
            tracing::warn!(missing, "the backup is missing some uploaded files");
        }
        Ok(())
    }

    /// Waits until this node has these files, for at most [`REPAIR_TIMEOUT`].
    fn wait_for_files(&self, mut hashes: Vec<FileHash>) {
        let deadline = Instant::now() + REPAIR_TIMEOUT;
        while !hashes.is_empty() && Instant::now() < deadline {
            thread::sleep(REPAIR_POLL_INTERVAL);
            hashes.retain(|hash| !self.files.has(hash));
        }
    }

    /// Writes the records that the state requires. Skips those that cannot be repaired, which a reader detects.
    fn write_table(
        &self,
        writer: &mut BackupWriter<impl Write>,
        table: Table,
        state: &impl FrozenState,
    ) -> io::Result<()> {
        let space = keyspace_of(table);
        let required = state.required_keys(table);
        let pages = self
            .checked
            .scan(space, required.range.clone(), OnGap::AwaitRepair);

        for page in pages {
            for (key, value) in page? {
                if required.within(&(key..key + 1)).is_some() {
                    writer.table(space, key, &value)?;
                }
            }
        }
        Ok(())
    }
}
