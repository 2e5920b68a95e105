//! Content-addressed storage of uploaded files on this node, in `files/` of the data directory.
//!
//! Writes are atomic: a file is renamed to its hash once it is complete and synced.

mod integrity;

use std::collections::HashMap;
use std::fs::{self, File, OpenOptions};
use std::io::{self, Write};
use std::os::unix::fs::{FileExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use bytes::{Bytes, BytesMut};
use futures_util::{Stream, StreamExt, stream};
use hearth_base::sync::{Mutex, MutexGuard};
use hearth_base::telemetry::metrics::process;
use hearth_state::files::FileHash;
use ring::digest::{self, SHA256};
use tokio::task::spawn_blocking;

use self::integrity::{Verification, VerifiedCache};
use super::engine::damaged;

/// The subdirectory of the data directory.
pub const FILES_DIR: &str = "files";
/// The name prefix of a file that is still being written.
const TEMP_PREFIX: &str = "new-";
/// How much is read or written at a time, in bytes.
const CHUNK_SIZE: usize = 128 * 1024;
/// How many bytes may be written between syncs. A large sync would stall the Raft log.
const UNSYNCED_MAX: u64 = 8 * 1024 * 1024;
/// Disk space that uploads leave free for the log, in bytes. At most a quarter of the disk.
const RESERVED_SPACE: u64 = 2 * 1024 * 1024 * 1024;
/// How long an unreferenced file is kept, because the state may be about to refer to it.
const GRACE_PERIOD: Duration = Duration::from_secs(600);

/// Why receiving a file failed. No partial file is left behind.
#[derive(Debug, thiserror::Error)]
pub enum ReceiveError<E> {
    #[error("not enough disk space")]
    NoSpace,
    #[error("the file is longer than announced")]
    TooLong,
    #[error("the file is shorter than announced")]
    Truncated,
    #[error("{0}")]
    Stream(E),
    #[error("the disk failed: {0}")]
    Disk(#[from] io::Error),
}

/// This node's stored files. Clones share the same store.
#[derive(Clone, Debug)]
pub struct FileStore(Arc<Inner>);

#[derive(Debug)]
struct Inner {
    dir: PathBuf,
    /// The stored files, each with the time at which this process last found, stored or needed it.
    stored: Mutex<HashMap<FileHash, Instant>>,
    /// The files that other nodes are currently sending.
    incoming: Mutex<Vec<FileHash>>,
    verified: VerifiedCache,
    losses: AtomicU64,
    corrupt_copies: AtomicU64,
    next_temp_id: AtomicU64,
}

/// Marks a file as being received from another node, until dropped.
#[derive(Debug)]
pub struct IncomingGuard(FileStore, FileHash);

impl Drop for IncomingGuard {
    fn drop(&mut self) {
        let mut incoming = self.0.incoming();
        if let Some(at) = incoming.iter().position(|hash| *hash == self.1) {
            incoming.swap_remove(at);
        }
    }
}

/// A file that is being written. It is deleted on drop unless it was persisted.
struct TempFile {
    store: FileStore,
    path: PathBuf,
    file: File,
    hash: digest::Context,
    unsynced: u64,
}

impl Drop for TempFile {
    fn drop(&mut self) {
        let _ = fs::remove_file(&self.path); // already renamed, or cleaned up at the next start
    }
}

impl FileStore {
    /// Opens the directory and deletes leftover temporary files. Blocks.
    ///
    /// # Errors
    /// The disk failed.
    pub fn open(data_dir: &Path) -> io::Result<Self> {
        let dir = data_dir.join(FILES_DIR);
        let mut stored = HashMap::new();
        for entry in fs::read_dir(&dir)? {
            let entry = entry?;
            let name = entry.file_name();
            let name = name.to_str().unwrap_or_default();
            if let Ok(hash) = name.parse() {
                stored.insert(hash, Instant::now());
            } else if name.starts_with(TEMP_PREFIX) {
                fs::remove_file(entry.path())?;
            }
        }
        Ok(Self(Arc::new(Inner {
            dir,
            stored: Mutex::new(stored),
            incoming: Mutex::default(),
            verified: VerifiedCache::default(),
            losses: AtomicU64::new(0),
            corrupt_copies: AtomicU64::new(0),
            next_temp_id: AtomicU64::new(0),
        })))
    }

    fn stored(&self) -> MutexGuard<'_, HashMap<FileHash, Instant>> {
        self.0.stored.lock()
    }

    fn incoming(&self) -> MutexGuard<'_, Vec<FileHash>> {
        self.0.incoming.lock()
    }

    /// Marks a file as being received until the returned guard is dropped.
    pub fn mark_incoming(&self, hash: FileHash) -> IncomingGuard {
        self.incoming().push(hash);
        IncomingGuard(self.clone(), hash)
    }

    pub fn is_incoming(&self, hash: &FileHash) -> bool {
        self.incoming().contains(hash)
    }

    fn path(&self, hash: &FileHash) -> PathBuf {
        self.0.dir.join(hash.to_string())
    }

    pub fn has(&self, hash: &FileHash) -> bool {
        self.stored().contains_key(hash)
    }

    /// Like [`FileStore::has`], but also restarts the file's grace period.
    pub fn touch(&self, hash: &FileHash) -> bool {
        let mut stored = self.stored();
        let known = stored.get_mut(hash);
        known.map(|since| *since = Instant::now()).is_some()
    }

    /// Whether there is disk space for `size` more bytes.
    pub fn has_space(&self, size: u64) -> bool {
        let disk = process::disk(&self.0.dir);
        disk.is_none_or(|[free, all]| free >= size.saturating_add(RESERVED_SPACE.min(all / 4)))
    }

    /// Writes a file of this size. It is durable when this returns.
    ///
    /// # Errors
    /// See [`ReceiveError`].
    pub async fn receive<E>(
        &self,
        size: u64,
        mut chunks: impl Stream<Item = Result<Bytes, E>> + Unpin,
    ) -> Result<FileHash, ReceiveError<E>> {
        if !self.has_space(size) {
            return Err(ReceiveError::NoSpace);
        }
        let store = self.clone();
        let mut temp = blocking(move || store.begin()).await?;
        let (mut left, mut buffer) = (size, BytesMut::with_capacity(CHUNK_SIZE));
        while let Some(chunk) = chunks.next().await {
            let chunk = chunk.map_err(ReceiveError::Stream)?;
            let rest = left.checked_sub(chunk.len() as u64);
            left = rest.ok_or(ReceiveError::TooLong)?;
            buffer.extend_from_slice(&chunk);
            if buffer.len() >= CHUNK_SIZE {
                let bytes = buffer.split();
                temp = blocking(move || temp.write(&bytes)).await?;
            }
        }
        match left {
            0 => Ok(blocking(move || temp.write(&buffer)?.persist()).await?),
            _ => Err(ReceiveError::Truncated),
        }
    }

    fn begin(&self) -> io::Result<TempFile> {
        let number = self.0.next_temp_id.fetch_add(1, Ordering::Relaxed);
        let path = self.0.dir.join(format!("{TEMP_PREFIX}{number}"));
        let mut options = OpenOptions::new();
        let file = options.write(true).create_new(true).mode(0o600);
        Ok(TempFile {
            file: file.open(&path)?,
            store: self.clone(),
            path,
            hash: digest::Context::new(&SHA256),
            unsynced: 0,
        })
    }

    /// Streams a byte range of a file, after verifying the whole file unless that was done a moment
    /// ago.
    ///
    /// # Errors
    /// See [`FileStore::verify`].
    pub async fn read(
        &self,
        hash: &FileHash,
        from: u64,
        length: u64,
    ) -> io::Result<impl Stream<Item = io::Result<Bytes>> + Send + use<>> {
        let (store, hash) = (self.clone(), *hash);
        let file = blocking(move || store.open_verified(&hash, Verification::Cached)).await?;
        let state = (Arc::new(file), from, length);
        Ok(stream::try_unfold(state, |(file, at, left)| async move {
            if left == 0 {
                return Ok(None);
            }
            let length = usize::try_from(left).map_or(CHUNK_SIZE, |left| left.min(CHUNK_SIZE));
            let source = Arc::clone(&file);
            let read = move || {
                let mut chunk = vec![0; length];
                source.read_exact_at(&mut chunk, at).map(|()| chunk)
            };
            let chunk = Bytes::from(blocking(read).await?);
            let read = chunk.len() as u64;
            Ok::<_, io::Error>(Some((chunk, (file, at + read, left - read))))
        }))
    }

    /// Passes a whole file to `sink`, chunk by chunk. Returns false, without calling `sink`, if
    /// this node has no intact copy. Blocks.
    ///
    /// # Errors
    /// The disk or `sink` failed.
    pub fn copy(
        &self,
        hash: &FileHash,
        mut sink: impl FnMut(&[u8]) -> io::Result<()>,
    ) -> io::Result<bool> {
        let file = match self.open_verified(hash, Verification::Fresh) {
            Ok(file) => file,
            Err(_) if !self.has(hash) => return Ok(false),
            Err(error) => return Err(error),
        };
        let (mut chunk, mut offset) = (vec![0; CHUNK_SIZE], 0);
        loop {
            match file.read_at(&mut chunk, offset)? {
                0 => return Ok(true),
                length => {
                    sink(&chunk[..length])?;
                    offset += length as u64;
                }
            }
        }
    }

    /// Deletes the unreferenced files whose grace period is over. Blocks.
    ///
    /// # Errors
    /// The disk failed.
    pub fn delete_unused(&self, is_used: impl Fn(&FileHash) -> bool) -> io::Result<()> {
        let is_old = |since: &Instant| since.elapsed() > GRACE_PERIOD;
        let unused = |(hash, since): (&FileHash, &Instant)| {
            (!is_used(hash) && is_old(since)).then_some(*hash)
        };
        let unused: Vec<FileHash> = self.stored().iter().filter_map(unused).collect();
        for hash in unused {
            let mut stored = self.stored();
            if stored.get(&hash).is_some_and(is_old) {
                match fs::remove_file(self.path(&hash)) {
                    Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
                    _ => stored.remove(&hash),
                };
            }
        }
        self.purge_quarantine(is_used)
    }
}

/// Restores files from a sequence of chunks, one file after another. Blocks.
pub struct FileRestorer {
    store: FileStore,
    temp: Option<(FileHash, TempFile)>,
}

impl FileRestorer {
    pub fn new(store: FileStore) -> Self {
        Self { store, temp: None }
    }

    /// # Errors
    /// The disk failed, or the previous file is corrupt.
    pub fn add(&mut self, hash: FileHash, chunk: &[u8]) -> io::Result<()> {
        let temp = match self.temp.take() {
            Some((same, temp)) if same == hash => temp,
            other => {
                self.temp = other;
                self.finish()?;
                self.store.begin()?
            }
        };
        self.temp = Some((hash, temp.write(chunk)?));
        Ok(())
    }

    /// Completes the last file.
    ///
    /// # Errors
    /// As [`FileRestorer::add`].
    pub fn finish(&mut self) -> io::Result<()> {
        let Some((hash, temp)) = self.temp.take() else {
            return Ok(());
        };
        match temp.persist()? == hash {
            true => Ok(()),
            false => Err(damaged("a file's content does not match its hash")),
        }
    }
}

impl TempFile {
    fn write(mut self, bytes: &[u8]) -> io::Result<Self> {
        self.file.write_all(bytes)?;
        self.hash.update(bytes);
        self.unsynced += bytes.len() as u64;
        if self.unsynced > UNSYNCED_MAX {
            self.file.sync_data()?;
            self.unsynced = 0;
        }
        Ok(self)
    }

    /// Syncs the file and durably renames it to its hash.
    fn persist(self) -> io::Result<FileHash> {
        self.file.sync_all()?;
        let hash = self.hash.clone().finish();
        let hash = FileHash(hash.as_ref().try_into().map_err(io::Error::other)?);
        self.store.0.verified.insert(hash, &self.file.metadata()?);
        {
            // Replace any existing copy, which may have undetected corruption.
            let mut index = self.store.stored();
            fs::rename(&self.path, self.store.path(&hash))?;
            index.insert(hash, Instant::now());
        }
        let _ = fs::remove_file(self.store.quarantine_path(&hash)); // there usually is none
        File::open(&self.store.0.dir)?.sync_all()?;
        Ok(hash)
    }
}

async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> io::Result<T> + Send + 'static,
) -> io::Result<T> {
    spawn_blocking(work).await.map_err(io::Error::other)?
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;

    fn store() -> (tempfile::TempDir, FileStore) {
        let dir = tempfile::tempdir().unwrap();
        fs::create_dir(dir.path().join(FILES_DIR)).unwrap();
        let store = FileStore::open(dir.path()).unwrap();
        (dir, store)
    }

    fn chunks(bytes: &[u8]) -> impl Stream<Item = io::Result<Bytes>> + Unpin {
        let chunks = bytes.chunks(50_000).map(Bytes::copy_from_slice).map(Ok);
        stream::iter(chunks.collect::<Vec<_>>())
    }

    fn file_count(dir: &Path) -> usize {
        fs::read_dir(dir.join(FILES_DIR)).unwrap().count()
    }

    #[tokio::test]
    async fn a_stored_file_can_be_read_from_any_offset() {
        let (dir, store) = store();
        let bytes: Vec<u8> = (0..300_000_u32).map(|n| n.to_le_bytes()[0]).collect();
        let hash = store.receive(300_000, chunks(&bytes)).await.unwrap();
        assert_eq!(
            store.receive(300_000, chunks(&bytes)).await.unwrap(),
            hash,
            "identical content is stored once"
        );
        assert_eq!(file_count(dir.path()), 1);
        for store in [store, FileStore::open(dir.path()).unwrap()] {
            assert!(store.has(&hash));
            for (from, length) in [(0, 300_000), (131_073, 140_000), (299_999, 1), (7, 0)] {
                let part = store.read(&hash, from, length).await.unwrap();
                let part: Vec<Bytes> = part.map(Result::unwrap).collect().await;
                let (from, length) = (from as usize, length as usize);
                assert_eq!(part.concat(), bytes[from..from + length]);
            }
        }
    }

    #[tokio::test]
    async fn a_corrupt_copy_is_quarantined_until_a_good_one_arrives() {
        let (dir, store) = store();
        let hash = store.receive(3, chunks(b"abc")).await.unwrap();
        fs::write(store.path(&hash), "abd").unwrap();
        let error = store.verify(hash).await.unwrap_err();
        assert_eq!(error.kind(), io::ErrorKind::InvalidData);
        store.rescan().await.unwrap();
        store.delete_unused(|_| true).unwrap();
        assert!(!store.has(&hash));
        assert_eq!(fs::read(store.quarantine_path(&hash)).unwrap(), b"abd");
        store.receive(3, chunks(b"abc")).await.unwrap();
        store.scrub(hash).await.unwrap();
        assert_eq!(file_count(dir.path()), 1);
    }

    #[tokio::test]
    async fn a_truncated_or_oversized_upload_leaves_no_file() {
        let (dir, store) = store();
        let received = store.receive(100_001, chunks(&[1; 100_000])).await;
        assert!(matches!(received, Err(ReceiveError::Truncated)));
        let received = store.receive(99_999, chunks(&[1; 100_000])).await;
        assert!(matches!(received, Err(ReceiveError::TooLong)));
        let received = store.receive(u64::MAX / 2, chunks(&[1; 100_000])).await;
        assert!(matches!(received, Err(ReceiveError::NoSpace)));
        assert_eq!(file_count(dir.path()), 0);
        fs::write(dir.path().join(FILES_DIR).join("new-7"), "half").unwrap();
        FileStore::open(dir.path()).unwrap();
        assert_eq!(
            file_count(dir.path()),
            0,
            "leftovers of a killed process are deleted"
        );
    }

    #[tokio::test]
    async fn an_unreferenced_file_is_kept_for_the_grace_period() {
        let (dir, store) = store();
        let hash = store.receive(3, chunks(b"abc")).await.unwrap();
        store.delete_unused(|_| false).unwrap();
        let Some(long_ago) = Instant::now().checked_sub(GRACE_PERIOD * 2) else {
            return; // the machine has just booted
        };
        store.stored().insert(hash, long_ago);
        store.delete_unused(|used| *used == hash).unwrap();
        assert!(store.has(&hash));
        store.delete_unused(|_| false).unwrap();
        assert_eq!((file_count(dir.path()), store.has(&hash)), (0, false));
    }
}
