//! Notices that files of an open store were deleted or replaced, and writes them again.

use std::fs::{DirBuilder, File};
use std::io;
use std::os::unix::fs::DirBuilderExt;
use std::time::Duration;

use super::SledEngine;
use super::journal::Journal;
use super::watermark::DurableWatermark;

/// Whatever has deleted the files may still be at work, so writing them again is tried several times.
const RESTORE_ATTEMPTS: u32 = 5;
const RESTORE_PAUSE: Duration = Duration::from_millis(100);

impl SledEngine {
    /// Whether the open files are still those in the directory.
    pub(super) fn has_files(&self) -> io::Result<bool> {
        let has_journal = match &self.journal {
            Some(journal) => journal.is_linked(&self.dir)?,
            None => true,
        };
        Ok(has_journal && self.has_sled_files()?)
    }

    fn has_sled_files(&self) -> io::Result<bool> {
        Ok(self.integrity.is_linked()? && self.watermark.is_linked(&self.dir)?)
    }

    /// Writes the files again if they were deleted or replaced. sled can still read the one that it has open.
    pub(super) fn restore_if_deleted(&mut self) -> io::Result<()> {
        if self.has_files()? {
            return Ok(());
        }
        tracing::error!("files of the log were deleted or replaced; writing them again");

        // Closing a deleted journal also frees the space that its values need in sled.
        self.close_journal()?;

        let mut restored = match self.has_sled_files()? {
            true => self.restore_journal(),
            false => self.restore(),
        };
        for _ in 1..RESTORE_ATTEMPTS {
            restored = restored.or_else(|_| {
                std::thread::sleep(RESTORE_PAUSE);
                self.restore()
            });
        }

        restored.map_err(|error| {
            let text = format!(
                "files in {} were deleted, and cannot be written again: {error}",
                self.dir.display()
            );
            io::Error::new(error.kind(), text)
        })
    }

    fn restore(&mut self) -> io::Result<()> {
        if !self.dir.try_exists()? {
            DirBuilder::new().mode(0o700).create(&self.dir)?;
            File::open(self.dir.join(".."))?.sync_all()?;
        }

        // First, so that a start after a crash rejects an older file in place of sled's.
        let mut watermark = DurableWatermark::create(&self.dir)?;
        watermark.set(self.watermark.batches())?;
        watermark.sync()?;
        self.watermark = watermark;

        let copy = self
            .defragmenter
            .copy_now(&self.db.db()?, self.db.length()?)?;
        self.switch_to(copy)?;
        self.confirm_restored()
    }

    /// Unlike [`Self::restore`], it needs no room for a copy of the log.
    fn restore_journal(&mut self) -> io::Result<()> {
        self.checkpoint()?;
        self.journal = Journal::create(&self.dir, &self.commit)?;
        self.confirm_restored()
    }

    fn confirm_restored(&self) -> io::Result<()> {
        if !self.has_files()? {
            return Err(io::Error::other("they were deleted once more"));
        }
        self.integrity.set_restored();
        Ok(())
    }
}
