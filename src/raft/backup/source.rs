//! Takes a backup of a running node.

use std::io::{self, Write};
use std::ops::Range;
use std::sync::Arc;
use std::thread;
use std::time::{Duration, Instant};

use bytes::Bytes;
use futures_util::Stream;
use hearth_actors::{FrozenState, Replica};
use hearth_state::Ledger;
use hearth_state::files::FileHash;
use hearth_store::engine::{LedgerReader, Order, Space};
use hearth_store::files::FileStore;
use hearth_store::tables::{Kept, Ledgers};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use uuid::Uuid;

use super::format::{BackupWriter, Head};
use super::stream::{PartSender, streamed};
use crate::RaftNode;
use crate::progress::Progress;

const TOGETHER: usize = 2;
/// How many table records are read at a time.
const STEP: usize = 128;
/// How long a backup waits for a corrupt copy to be replaced from a peer.
const REPAIR_TIMEOUT: Duration = Duration::from_secs(10);
const REPAIR_POLL_INTERVAL: Duration = Duration::from_millis(50);

/// Starts backups of this node. Clones share the concurrency limit.
#[derive(Clone)]
pub struct Backups {
    /// The cluster of this node.
    pub cluster: Uuid,
    ledgers: Ledgers,
    files: FileStore,
    progress: Progress,
    free: Arc<Semaphore>,
}

/// A backup that is about to be written. No table records are deleted while it lives.
pub struct Backup {
    ledgers: Ledgers,
    files: FileStore,
    progress: Progress,
    _kept: Kept,
    _permit: OwnedSemaphorePermit,
}

impl<R: Replica> RaftNode<R> {
    /// Creates the handle that starts backups of this node.
    pub fn backups(&self) -> Backups {
        Backups {
            cluster: self.identity().cluster_id,
            ledgers: self.inner.ledgers.clone(),
            files: self.inner.files.clone(),
            progress: self.inner.progress.clone(),
            free: Arc::new(Semaphore::new(TOGETHER)),
        }
    }
}

impl Backups {
    /// Pauses the deletion of table records until the guard is dropped. Call it before reading the
    /// state.
    pub fn keep(&self) -> Kept {
        self.ledgers.keep()
    }

    /// Whether deletions are paused because an older state is being read.
    pub fn are_read(&self) -> bool {
        self.ledgers.are_kept()
    }

    /// Call it before reading the state. `None` if the node is at its limit of concurrent backups.
    pub fn begin(&self) -> Option<Backup> {
        let permit = Arc::clone(&self.free).try_acquire_owned().ok()?;
        Some(Backup {
            ledgers: self.ledgers.clone(),
            files: self.files.clone(),
            progress: self.progress.clone(),
            _kept: self.ledgers.keep(),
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
        head: Head,
        state: S,
    ) -> io::Result<impl Stream<Item = io::Result<Bytes>> + Send + use<S>> {
        self.download("backup", move |backup, out| {
            backup.write(&head, &state, out)
        })
    }

    /// Streams the output of `write`, which may read the tables. See [`streamed`].
    ///
    /// # Errors
    /// The thread cannot be started.
    pub fn download<W>(
        self,
        name: &'static str,
        write: W,
    ) -> io::Result<impl Stream<Item = io::Result<Bytes>> + Send + use<W>>
    where
        W: FnOnce(&Self, PartSender) -> io::Result<()> + Send + 'static,
    {
        let progress = self.progress.clone();
        streamed(name, progress, move |out| write(&self, out))
    }

    fn write(&self, head: &Head, state: &impl FrozenState, out: impl Write) -> io::Result<()> {
        let mut writer = BackupWriter::begin(out, head)?;
        for (collection, record) in state.records() {
            writer.state(collection, &record)?;
        }
        let (erased, used) = (state.erased(), state.payloads());
        let keys = |ledger| state.ledger_keys(ledger);
        self.write_ledger(&mut writer, Space::Audit, keys(Ledger::Audit), |_| true)?;
        let is_kept = |key| !erased.contains(key);
        self.write_ledger(&mut writer, Space::Archive, keys(Ledger::Archive), is_kept)?;
        let is_used = |key| used.binary_search(&key).is_ok();
        self.write_ledger(
            &mut writer,
            Space::Payloads,
            keys(Ledger::Payloads),
            is_used,
        )?;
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
        let (mut skipped, mut repairable) = (Vec::new(), Vec::new());
        for hash in hashes {
            let was_stored = self.files.has(&hash);
            if !self.files.copy(&hash, |piece| writer.file(&hash, piece))? {
                skipped.push(hash);
                repairable.extend(was_stored.then_some(hash));
            }
        }
        let deadline = Instant::now() + REPAIR_TIMEOUT;
        while !repairable.is_empty() && Instant::now() < deadline {
            thread::sleep(REPAIR_POLL_INTERVAL);
            repairable.retain(|hash| !self.files.has(hash));
        }
        let mut missing = 0_u64;
        for hash in skipped {
            missing += u64::from(!self.files.copy(&hash, |piece| writer.file(&hash, piece))?);
        }
        if missing > 0 {
            tracing::warn!(missing, "a backup lacks uploaded files");
        }
        Ok(())
    }

    /// Writes the records of a table that the state refers to.
    fn write_ledger(
        &self,
        writer: &mut BackupWriter<impl Write>,
        space: Space,
        mut keys: Range<u64>,
        is_wanted: impl Fn(u64) -> bool,
    ) -> io::Result<()> {
        loop {
            let ledgers = &self.ledgers;
            let found = ledgers.range(space, keys.clone(), Order::Ascending, STEP)?;
            let Some((last, _)) = found.last() else {
                return Ok(());
            };
            keys.start = last + 1;
            for (key, value) in found.iter().filter(|(key, _)| is_wanted(*key)) {
                writer.ledger(space, *key, value)?;
            }
        }
    }
}
