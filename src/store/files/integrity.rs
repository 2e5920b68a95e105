//! Verifies stored files against their hashes, and quarantines corrupt copies.
//!
//! A corrupt copy is renamed to `corrupt-<hash>`, so the node treats the file as missing and fetches it
//! from a peer. It is not deleted until then, because it may be the only copy left.

use std::collections::{HashMap, HashSet};
use std::fs::{self, File, Metadata};
use std::io::{self, Read};
use std::os::unix::fs::MetadataExt;
use std::path::PathBuf;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use hearth_base::sync::Mutex;
use hearth_state::files::FileHash;
use ring::digest::{self, SHA256};
use rustix::fs::{Advice, fadvise};
use rustix::io::Errno;

use super::{CHUNK_SIZE, FileStore, blocking};

/// The name prefix of quarantined copies.
const QUARANTINE_PREFIX: &str = "corrupt-";
/// How long a verification is trusted. Without it every range request would hash the whole file.
const VERIFIED_TTL: Duration = Duration::from_secs(60);
/// How many verifications are cached.
const VERIFIED_CAPACITY: usize = 4096;

/// Changes when a file is replaced or written to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Version {
    inode: u64,
    size: u64,
    modified: (i64, i64),
}

impl From<&Metadata> for Version {
    fn from(metadata: &Metadata) -> Self {
        Self {
            inode: metadata.ino(),
            size: metadata.size(),
            modified: (metadata.mtime(), metadata.mtime_nsec()),
        }
    }
}

/// The files that matched their hashes within the last [`VERIFIED_TTL`].
#[derive(Debug, Default)]
pub(super) struct VerifiedCache(Mutex<HashMap<FileHash, (Version, Instant)>>);

impl VerifiedCache {
    pub(super) fn insert(&self, hash: FileHash, metadata: &Metadata) {
        let mut entries = self.0.lock();
        if entries.len() >= VERIFIED_CAPACITY {
            entries.clear();
        }
        entries.insert(hash, (metadata.into(), Instant::now()));
    }

    fn contains(&self, hash: &FileHash, metadata: &Metadata) -> bool {
        let entries = self.0.lock();
        entries.get(hash).is_some_and(|(version, at)| {
            *version == Version::from(metadata) && at.elapsed() < VERIFIED_TTL
        })
    }
}

/// How thoroughly a file is verified before it is used.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Verification {
    /// Trust a recent result if the file has not been modified since.
    Cached,
    /// Hash the file now.
    Fresh,
    /// Hash what is on the disk, not what is in the page cache.
    FromDisk,
}

impl FileStore {
    /// Checks that this node has an intact copy of a file.
    ///
    /// # Errors
    /// The file is missing, cannot be opened, or is corrupt ([`io::ErrorKind::InvalidData`]).
    pub async fn verify(&self, hash: FileHash) -> io::Result<()> {
        self.verify_with(hash, Verification::Fresh).await
    }

    /// Like [`FileStore::verify`], but bypasses the page cache.
    ///
    /// # Errors
    /// See [`FileStore::verify`].
    pub async fn scrub(&self, hash: FileHash) -> io::Result<()> {
        self.verify_with(hash, Verification::FromDisk).await
    }

    /// How many corrupt copies this process has found.
    pub fn corrupt_copies(&self) -> u64 {
        self.0.corrupt_copies.load(Ordering::Relaxed)
    }

    /// A counter that increases whenever a stored file turns out to be corrupt or missing.
    pub fn losses(&self) -> u64 {
        self.0.losses.load(Ordering::SeqCst)
    }

    async fn verify_with(&self, hash: FileHash, verification: Verification) -> io::Result<()> {
        let store = self.clone();
        blocking(move || store.open_verified(&hash, verification).map(drop)).await
    }

    /// Opens a file if it matches its hash, and quarantines it if it does not. The cursor of the
    /// returned file is unspecified. Blocks.
    pub(super) fn open_verified(
        &self,
        hash: &FileHash,
        verification: Verification,
    ) -> io::Result<File> {
        let mut file = File::open(self.path(hash)).inspect_err(|error| {
            if error.kind() == io::ErrorKind::NotFound {
                self.sync_index_entry(hash);
            }
        })?;
        let metadata = file.metadata()?;

        match verification {
            Verification::Cached if self.0.verified.contains(hash, &metadata) => return Ok(file),
            Verification::Cached | Verification::Fresh => {}
            Verification::FromDisk => {
                let _ = fadvise(&file, 0, None, Advice::DontNeed); // only a hint
            }
        }

        let reason = match sha256(&mut file) {
            Ok(digest) if digest.as_ref() == hash.0 => {
                self.0.verified.insert(*hash, &metadata);
                return Ok(file);
            }
            Ok(_) => "the content does not match the hash".to_owned(),
            Err(error) if is_media_error(&error) => error.to_string(),
            Err(error) => return Err(error),
        };
        self.quarantine(hash, &metadata, &reason);
        Err(io::Error::new(io::ErrorKind::InvalidData, reason))
    }

    fn quarantine(&self, hash: &FileHash, corrupt: &Metadata, reason: &str) {
        let mut index = self.stored();
        let path = self.path(hash);
        // Another reader may have quarantined it, and a good copy may have arrived since.
        if !fs::metadata(&path).is_ok_and(|current| current.ino() == corrupt.ino()) {
            return;
        }

        index.remove(hash);
        self.0.losses.fetch_add(1, Ordering::SeqCst);
        self.0.corrupt_copies.fetch_add(1, Ordering::Relaxed);

        tracing::warn!(%hash, reason, "the local copy of an uploaded file is corrupt and will be fetched from another node");
        if let Err(error) = fs::rename(&path, self.quarantine_path(hash)) {
            tracing::error!(%hash, %error, "cannot quarantine a corrupt file");
        }
    }

    pub(super) fn quarantine_path(&self, hash: &FileHash) -> PathBuf {
        self.0.dir.join(format!("{QUARANTINE_PREFIX}{hash}"))
    }

    /// Deletes the quarantined copies of files that were repaired or deleted. Blocks.
    pub(super) fn purge_quarantine(&self, is_used: impl Fn(&FileHash) -> bool) -> io::Result<()> {
        for hash in self.list(QUARANTINE_PREFIX)? {
            if self.has(&hash) || !is_used(&hash) {
                match fs::remove_file(self.quarantine_path(&hash)) {
                    Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
                    _ => {}
                }
            }
        }
        Ok(())
    }

    /// Lists the directory to notice files that an operator has copied in or deleted.
    ///
    /// # Errors
    /// The directory cannot be read.
    pub async fn rescan(&self) -> io::Result<()> {
        let store = self.clone();
        blocking(move || {
            let on_disk = store.list("")?;
            let indexed: HashSet<FileHash> = store.stored().keys().copied().collect();
            for hash in on_disk.symmetric_difference(&indexed) {
                store.sync_index_entry(hash);
            }
            Ok(())
        })
        .await
    }

    /// Looks at the disk under the lock of the index, so it cannot race with a write or a deletion.
    fn sync_index_entry(&self, hash: &FileHash) {
        let mut index = self.stored();
        if self.path(hash).is_file() {
            index.entry(*hash).or_insert_with(Instant::now);
        } else if index.remove(hash).is_some() {
            self.0.losses.fetch_add(1, Ordering::SeqCst);
        }
    }

    /// The hashes of the files that are named `<prefix><hash>`.
    fn list(&self, prefix: &str) -> io::Result<HashSet<FileHash>> {
        let mut hashes = HashSet::new();
        for entry in fs::read_dir(&self.0.dir)? {
            let name = entry?.file_name();
            let name = name.to_str().and_then(|name| name.strip_prefix(prefix));
            hashes.extend(name.and_then(|name| name.parse::<FileHash>().ok()));
        }
        Ok(hashes)
    }
}

fn sha256(file: &mut File) -> io::Result<digest::Digest> {
    let mut context = digest::Context::new(&SHA256);
    let mut buffer = vec![0; CHUNK_SIZE];
    loop {
        match file.read(&mut buffer)? {
            0 => return Ok(context.finish()),
            length => context.update(&buffer[..length]),
        }
    }
}

/// Whether the disk or the file system reports the data as unreadable.
fn is_media_error(error: &io::Error) -> bool {
    Errno::from_io_error(error).is_some_and(|errno| [Errno::IO, Errno::BADMSG].contains(&errno))
}
