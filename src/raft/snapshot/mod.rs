//! Stores the newest snapshot of the state as a file.
//!
//! The log is purged up to the snapshot, so the snapshot must never be lost. A new one is written
//! to a temporary file, synced, and renamed ("published"). Only then are older ones deleted. At
//! startup the newest intact file is used. A node without one gets it from a peer ([`fetch`]), so a node without
//! peers keeps a second [`copy`].
//!
//! ```text
//! state ── write ──▶ UnpublishedSnapshot ── publish ──▶ StoredSnapshot ── send ──▶ SnapshotReceiver of another node
//! ```
//!
//! [`mod@format`] describes the bytes.

mod copy;
pub(crate) mod fetch;
pub(crate) mod format;
mod receiver;

use std::fs::{self, File, OpenOptions};
use std::io::{self, BufReader, Read};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use hearth_base::sync::{Mutex, MutexGuard};
use hearth_store::engine::damaged;
use rustix::fs::{Advice, fadvise};

use self::copy::COPY_EXTENSION;
pub use self::fetch::{FetchFailure, NeededSnapshot};
use self::format::{SnapshotReader, SnapshotWriter};
pub(crate) use self::receiver::SnapshotReceiver;
use self::receiver::TemporaryFile;
pub use self::receiver::table_space;
use super::data_dir::create_private_dir;
use super::types::{LogId, SnapshotMeta};

const EXTENSION: &str = "snapshot";
const TEMP_EXTENSION: &str = "tmp";

/// How much of a file is read at a time, in bytes.
const READ_BUFFER: usize = 256 * 1024;

/// An open snapshot file. It can still be read after its directory entry is deleted.
#[derive(Clone, Debug)]
pub struct SnapshotFile {
    file: Arc<File>,
    path: PathBuf,
    size: u64,
    received: Option<Arc<TemporaryFile>>,
    is_damaged: Arc<AtomicBool>,
}

impl SnapshotFile {
    fn open(path: PathBuf) -> io::Result<Self> {
        let file = File::open(&path)?;
        let size = file.metadata()?.len();
        Ok(Self {
            file: Arc::new(file),
            path,
            size,
            received: None,
            is_damaged: Arc::default(),
        })
    }

    /// Its size in bytes.
    pub fn size(&self) -> u64 {
        self.size
    }

    /// The modification time of its file.
    pub(crate) fn written_at(&self) -> Option<hearth_base::clock::Timestamp> {
        let modified = self.file.metadata().ok()?.modified().ok()?;
        let since_epoch = modified.duration_since(std::time::UNIX_EPOCH).ok()?;
        Some(hearth_base::clock::Timestamp(0).later(since_epoch))
    }

    /// Whether another node has just sent it.
    pub const fn is_received(&self) -> bool {
        self.received.is_some()
    }

    /// Its bytes, from the beginning.
    pub fn bytes(&self) -> impl Read + Send + use<> {
        let file = Arc::clone(&self.file);
        BufReader::with_capacity(READ_BUFFER, SharedFileReader { file, position: 0 })
    }

    /// Its records.
    ///
    /// # Errors
    /// The disk failed, or the header is corrupt.
    pub fn records(&self) -> io::Result<SnapshotReader<impl Read + Send + use<>>> {
        SnapshotReader::open(self.bytes())
    }

    /// Verifies the file on the disk, and remembers if it is gone, or if it or its copy is damaged or unreadable twice in a row.
    pub fn scrub(&self) {
        let verify_copy = || match StoredSnapshot::read(&self.path.with_extension(COPY_EXTENSION)) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
            _ => Ok(()),
        };
        let verify = || StoredSnapshot::read(&self.path).and_then(|_| verify_copy());
        self.is_damaged
            .store(verify().or_else(|_| verify()).is_err(), Ordering::Relaxed);
    }

    pub fn is_damaged(&self) -> bool {
        self.is_damaged.load(Ordering::Relaxed)
    }

    /// Reads the whole file and checks that it is intact and matches `meta`.
    fn verify(&self, meta: &SnapshotMeta) -> io::Result<()> {
        let (found, _) = format::verify(self.bytes()).map_err(|e| with_path(&self.path, &e))?;
        if found == *meta {
            Ok(())
        } else {
            Err(damaged("the received snapshot does not match its metadata"))
        }
    }
}

/// Reads a shared file with its own cursor.
struct SharedFileReader {
    file: Arc<File>,
    position: u64,
}

impl Read for SharedFileReader {
    fn read(&mut self, buf: &mut [u8]) -> io::Result<usize> {
        let n = self.file.read_at(buf, self.position)?;
        self.position += n as u64;
        Ok(n)
    }
}

/// A published snapshot.
#[derive(Clone, Debug)]
pub struct StoredSnapshot {
    /// The last log id and the membership that it covers.
    pub meta: SnapshotMeta,
    pub file: SnapshotFile,
}

impl StoredSnapshot {
    /// Opens and verifies a file.
    fn read(path: &Path) -> io::Result<Self> {
        let file = SnapshotFile::open(path.to_owned())?;
        let _ = fadvise(&*file.file, 0, None, Advice::DontNeed); // only advice
        let (meta, _) = format::verify(file.bytes())?;
        if path.file_stem() != Path::new(&file_name(meta.last_log_id)).file_stem() {
            return Err(damaged(
                "the file holds another snapshot than its name says",
            ));
        }
        Ok(Self { meta, file })
    }
}

/// A snapshot in a temporary file, complete and synced.
#[derive(Debug)]
pub struct UnpublishedSnapshot {
    meta: SnapshotMeta,
    path: PathBuf,
}

/// The directory of snapshots. Its methods block.
#[derive(Debug)]
pub struct SnapshotStore {
    dir: PathBuf,
    state: Mutex<State>,
    /// Whether the newest snapshot is kept twice.
    keeps_copy: AtomicBool,
    /// Held while a copy is written or deleted.
    copying: Mutex<()>,
}

#[derive(Debug, Default)]
struct State {
    newest: Option<StoredSnapshot>,
    /// The files that were passed over at the start, newest first, each with its fault.
    damaged: Vec<(PathBuf, String)>,
    /// A counter for temporary file names.
    last_number: u64,
    is_closed: bool,
}

impl SnapshotStore {
    /// Opens or creates the directory, and finds the newest intact snapshot.
    ///
    /// # Errors
    /// The disk failed.
    pub fn open(dir: &Path) -> io::Result<Self> {
        fs::create_dir_all(dir)?;

        let store = Self {
            dir: dir.to_owned(),
            state: Mutex::default(),
            keeps_copy: AtomicBool::new(false),
            copying: Mutex::default(),
        };
        let mut paths = store.published()?;
        while let Some(path) = paths.pop() {
            let error = match StoredSnapshot::read(&path) {
                Ok(snapshot) => {
                    store.state().newest = Some(snapshot);
                    break;
                }
                Err(error) => with_path(&path, &error),
            };

            // A read error may be transient, so it is no reason to start without this snapshot.
            let has_copy = || {
                has_extension(&path, EXTENSION)
                    && StoredSnapshot::read(&path.with_extension(COPY_EXTENSION)).is_ok()
            };
            if error.kind() != io::ErrorKind::InvalidData && !has_copy() {
                return Err(error);
            }
            store.state().damaged.push((path, error.to_string()));
        }
        Ok(store)
    }

    /// What was wrong with the newest file when the directory was opened.
    pub(crate) fn damage(&self) -> Option<String> {
        self.state().damaged.first().map(|(_, fault)| fault.clone())
    }

    /// Like [`SnapshotStore::damage`], but only once.
    pub(crate) fn take_damage(&self) -> Option<String> {
        self.state()
            .damaged
            .drain(..)
            .next()
            .map(|(_, fault)| fault)
    }

    /// Deletes the files that were passed over, and puts a copy in the place of its original. Call before the first
    /// snapshot is published, once the node can do without them.
    ///
    /// # Errors
    /// The disk failed.
    pub(crate) fn discard_damaged(&self) -> io::Result<()> {
        let mut state = self.state();
        state
            .damaged
            .iter()
            .try_for_each(|(path, _)| delete(path.clone()))?;

        if let Some(StoredSnapshot { file, .. }) = &mut state.newest
            && has_extension(&file.path, COPY_EXTENSION)
        {
            let original = file.path.with_extension(EXTENSION);
            fs::rename(&file.path, &original)?;
            file.path = original;
        }
        Ok(())
    }

    /// Deletes the unfinished and outdated snapshots of an earlier process. Call before the first write.
    ///
    /// # Errors
    /// The disk failed.
    pub(crate) fn delete_leftovers(&self) -> io::Result<()> {
        files(&self.dir, TEMP_EXTENSION)?
            .into_iter()
            .try_for_each(delete)?;
        self.newest()
            .map_or(Ok(()), |newest| self.delete_older_than(&newest.file.path))
    }

    /// Waits for a copy, and keeps a snapshot that is still being written from being published. The directory's next
    /// owner uses the same temporary names.
    pub(crate) fn close(&self) {
        let _copying = self.copying.lock();
        self.state().is_closed = true;
    }

    /// The newest snapshot.
    pub fn newest(&self) -> Option<StoredSnapshot> {
        self.state().newest.clone()
    }

    /// Writes a snapshot to a temporary file and syncs it.
    ///
    /// # Errors
    /// The disk failed.
    pub fn write(
        &self,
        meta: &SnapshotMeta,
        records: impl Iterator<Item = (u8, Vec<u8>)>,
    ) -> io::Result<UnpublishedSnapshot> {
        let (path, file) = self.create_temporary()?;
        let write = || {
            let mut writer = SnapshotWriter::begin(file, meta)?;
            for (collection, record) in records {
                writer.push(collection, &record)?;
            }
            writer.finish()?.0.sync_all()
        };
        write().inspect_err(|_| drop(fs::remove_file(&path)))?;
        Ok(UnpublishedSnapshot {
            meta: meta.clone(),
            path,
        })
    }

    /// Verifies a snapshot from another node. Copies it only if it is not in this directory yet.
    ///
    /// # Errors
    /// The disk failed, or the snapshot is corrupt or does not match `meta`.
    pub fn import(
        &self,
        meta: &SnapshotMeta,
        from: &SnapshotFile,
    ) -> io::Result<UnpublishedSnapshot> {
        from.verify(meta)?;
        let meta = meta.clone();

        let is_here = from.path.parent() == Some(&self.dir);
        if is_here && has_extension(&from.path, TEMP_EXTENSION) {
            let path = from.path.clone();
            return Ok(UnpublishedSnapshot { meta, path });
        }

        let (path, mut file) = self.create_temporary()?;
        io::copy(&mut from.bytes(), &mut file)?;
        file.sync_all()?;
        Ok(UnpublishedSnapshot { meta, path })
    }

    /// Durably makes a snapshot the newest and deletes older ones. If a newer one exists already,
    /// this one is deleted instead.
    ///
    /// # Errors
    /// The disk failed.
    pub fn publish(&self, snapshot: UnpublishedSnapshot) -> io::Result<StoredSnapshot> {
        let mut state = self.open_state()?;
        let UnpublishedSnapshot { meta, path } = snapshot;
        if state
            .newest
            .as_ref()
            .is_some_and(|newest| newest.meta.last_log_id > meta.last_log_id)
        {
            let file = SnapshotFile::open(path)?;
            fs::remove_file(&file.path)?;
            return Ok(StoredSnapshot { meta, file });
        }

        let published = self.dir.join(file_name(meta.last_log_id));
        fs::rename(path, &published)?;
        File::open(&self.dir)?.sync_all()?;

        let snapshot = StoredSnapshot {
            meta,
            file: SnapshotFile::open(published)?,
        };
        state.newest = Some(snapshot.clone());
        drop(state);

        self.replace_older(&snapshot)?;
        Ok(snapshot)
    }

    fn create_temporary(&self) -> io::Result<(PathBuf, File)> {
        // The lock is held until the file exists, so that none is created after the store is closed.
        let mut state = self.open_state()?;
        state.last_number += 1;
        let number = state.last_number;

        // An operator's cleanup job may have deleted the directory.
        if !self.dir.try_exists()? {
            create_private_dir(&self.dir)?;
            File::open(self.dir.join(".."))?.sync_all()?;
        }

        let path = self.dir.join(format!("{number}.{TEMP_EXTENSION}"));
        let file = OpenOptions::new()
            .write(true)
            .create(true)
            .truncate(true)
            .open(&path)?;
        Ok((path, file))
    }

    /// The snapshots and their copies, oldest first. A copy comes before its original.
    fn published(&self) -> io::Result<Vec<PathBuf>> {
        let mut paths = [
            files(&self.dir, EXTENSION)?,
            files(&self.dir, COPY_EXTENSION)?,
        ]
        .concat();
        paths.sort();
        Ok(paths)
    }

    fn delete_older_than(&self, newest: &Path) -> io::Result<()> {
        self.published()?
            .into_iter()
            .filter(|path| path.file_stem() < newest.file_stem())
            .try_for_each(delete)
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock()
    }

    fn open_state(&self) -> io::Result<MutexGuard<'_, State>> {
        let state = self.state();
        match state.is_closed {
            true => Err(io::Error::other("the node has stopped")),
            false => Ok(state),
        }
    }
}

/// File names sort by index, then by term and node.
fn file_name(last: Option<LogId>) -> String {
    let (index, term, node) = last.map_or((0, 0, 0), |id| {
        (id.index, id.leader_id.term, id.leader_id.node_id)
    });
    format!("{index:020}-{term:020}-{node:020}.{EXTENSION}")
}

fn has_extension(path: &Path, extension: &str) -> bool {
    path.extension().is_some_and(|found| found == extension)
}

/// The files with an extension, sorted by name.
fn files(dir: &Path, extension: &str) -> io::Result<Vec<PathBuf>> {
    let mut found = Vec::new();
    for entry in fs::read_dir(dir)? {
        let path = entry?.path();
        if has_extension(&path, extension) {
            found.push(path);
        }
    }
    found.sort();
    Ok(found)
}

/// Deletes a file, unless a concurrent publish has already done so.
fn delete(path: PathBuf) -> io::Result<()> {
    match fs::remove_file(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        result => result,
    }
}

fn with_path(path: &Path, error: &io::Error) -> io::Error {
    io::Error::new(error.kind(), format!("{}: {error}", path.display()))
}

#[cfg(test)]
#[allow(clippy::unwrap_used, clippy::expect_used)]
mod tests {
    use std::sync::Barrier;

    use super::*;
    use crate::types::LeaderId;

    fn meta(index: u64) -> SnapshotMeta {
        let leader_id = LeaderId {
            term: 1,
            node_id: 1,
        };
        SnapshotMeta {
            last_log_id: Some(LogId { leader_id, index }),
            ..SnapshotMeta::default()
        }
    }

    #[test]
    fn a_closed_store_leaves_the_files_of_its_successor_alone() {
        let dir = tempfile::tempdir().unwrap();
        let write = |store: &SnapshotStore, index| store.write(&meta(index), std::iter::empty());

        let old = SnapshotStore::open(dir.path()).unwrap();
        let late = write(&old, 5).unwrap();
        old.close();

        let new = SnapshotStore::open(dir.path()).unwrap();
        new.delete_leftovers().unwrap();
        let unpublished = write(&new, 7).unwrap();

        assert!(old.publish(late).is_err());
        assert!(write(&old, 6).is_err());
        assert_eq!(new.publish(unpublished).unwrap().meta, meta(7));
    }

    #[test]
    fn only_the_newest_snapshot_is_kept() {
        let dir = tempfile::tempdir().unwrap();
        let store = SnapshotStore::open(dir.path()).unwrap();
        let write = |index: u64| {
            store
                .publish(
                    store
                        .write(&meta(index), std::iter::once((1, vec![7; 9])))
                        .unwrap(),
                )
                .unwrap()
        };
        let first = write(5);
        for index in [9, 7] {
            write(index);
            assert_eq!(store.newest().unwrap().meta, meta(9));
            assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 1);
        }
        assert_eq!(
            first.file.records().unwrap().count(),
            1,
            "an open file can be read to its end"
        );
        fs::write(dir.path().join("1.tmp"), "unfinished").unwrap();
        let store = SnapshotStore::open(dir.path()).unwrap();
        assert_eq!(store.newest().unwrap().meta, meta(9));
        assert_eq!(
            fs::read_dir(dir.path()).unwrap().count(),
            2,
            "a start may still fail"
        );
        store.delete_leftovers().unwrap();
        assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 1);
    }

    #[test]
    fn two_threads_may_delete_the_same_old_snapshots() {
        let dir = tempfile::tempdir().unwrap();
        let store = SnapshotStore::open(dir.path()).unwrap();
        let kept = dir.path().join(file_name(meta(500).last_log_id));
        let both = Barrier::new(2);
        for _ in 0..10 {
            (1..=500).for_each(|index| {
                fs::write(dir.path().join(file_name(meta(index).last_log_id)), "").unwrap()
            });
            let delete = || {
                both.wait();
                store.delete_older_than(&kept).unwrap();
            };
            std::thread::scope(|scope| {
                [scope.spawn(delete), scope.spawn(delete)].map(|one| one.join().unwrap())
            });
        }
        assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 1);
    }
}
