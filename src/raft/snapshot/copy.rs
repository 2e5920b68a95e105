//! The second copy of the newest snapshot, for a node that has no peer to get it from.
//!
//! It has the name of the original with another extension, which releases before format 5 ignore.

use std::fs::{self, File};
use std::io;
use std::sync::atomic::Ordering;

use hearth_base::sync::MutexGuard;
use hearth_base::telemetry::metrics::process;

use super::{SnapshotFile, SnapshotStore, StoredSnapshot, delete};

pub(super) const COPY_EXTENSION: &str = "copy";

/// The disk space that a copy leaves to the log.
const RESERVED_SPACE: u64 = 4 << 20;

impl SnapshotStore {
    /// How many files a snapshot has.
    pub(crate) fn copies(&self) -> u64 {
        1 + u64::from(self.keeps_copy.load(Ordering::Relaxed))
    }

    /// Sets whether snapshots are kept twice, and writes or deletes the copy of the newest one accordingly.
    ///
    /// # Errors
    /// The disk failed, or has no room for the copy.
    pub(crate) fn keep_copy(&self, is_wanted: bool) -> io::Result<()> {
        self.keeps_copy.store(is_wanted, Ordering::Relaxed);
        let _copying = self.copying();
        self.update_copy()
    }

    /// Deletes the files that a snapshot has just replaced, and copies it.
    pub(super) fn replace_older(&self, published: &StoredSnapshot) -> io::Result<()> {
        let _copying = self.copying();
        self.delete_older_than(&published.file.path)?;
        // A snapshot that repairs another can have the same name.
        delete(published.file.path.with_extension(COPY_EXTENSION))?;

        // The node may have gained peers since the last call of `keep_copy`.
        if published.meta.last_membership.voter_ids().count() > 1 {
            return Ok(());
        }

        // The next call of `keep_copy` tries again.
        if let Err(error) = self.update_copy() {
            tracing::warn!(%error, "cannot write the second copy of the snapshot");
        }
        Ok(())
    }

    fn update_copy(&self) -> io::Result<()> {
        let Some(StoredSnapshot { meta, file }) = self.newest() else {
            return Ok(());
        };
        let path = file.path.with_extension(COPY_EXTENSION);
        match (self.keeps_copy.load(Ordering::Relaxed), path.try_exists()?) {
            (true, false) => {}
            (false, true) => return delete(path),
            _ => return Ok(()),
        }

        if process::disk(&self.dir).is_some_and(|[free, _]| free < file.size + RESERVED_SPACE) {
            let text = "the disk has no room for a second copy of the snapshot";
            return Err(io::Error::new(io::ErrorKind::StorageFull, text));
        }

        let (temporary, mut copy) = self.create_temporary()?;
        let mut write = || {
            // `fs::copy` could let both files share their blocks.
            io::copy(&mut file.bytes(), &mut copy)?;
            copy.sync_all()?;
            SnapshotFile::open(temporary.clone())?
                .verify(&meta)
                .inspect_err(|_| file.scrub())?;
            fs::rename(&temporary, &path)?;
            File::open(&self.dir)?.sync_all()
        };
        write().inspect_err(|_| drop(fs::remove_file(&temporary)))
    }

    fn copying(&self) -> MutexGuard<'_, ()> {
        self.copying.lock()
    }
}
