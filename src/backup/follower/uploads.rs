//! Stores uploaded files, and asks again for those that the cluster did not supply.
//!
//! The log does not wait for such a file, because no node may ever have it again. It gets a mark instead, so that a restore does
//! not take its absence for damage to the archive.

use std::collections::VecDeque;
use std::time::{Duration, Instant};

use hearth_state::files::FileHash;

use super::Cluster;
use crate::BoxError;
use crate::names::{History, UploadedFile};
use crate::writer::ArchiveWriter;

const RETRY_INTERVAL: Duration = Duration::from_secs(10);

#[derive(Default)]
pub(super) struct Uploads {
    /// Marked as gone, although the cluster has not said that they are deleted.
    lacking: VecDeque<UploadedFile>,
    /// `None` means at once.
    due: Option<Instant>,
}

impl Uploads {
    pub(super) fn store(
        &mut self,
        cluster: &dyn Cluster,
        writer: &ArchiveWriter,
        history: History,
        upload: (u64, FileHash),
    ) -> Result<(), BoxError> {
        let file = UploadedFile::content(upload);
        match cluster.read_file(file.hash) {
            Ok(Some(content)) => writer.write_file(history, &file, content)?,
            Ok(None) => writer.write_empty(&file.gone().key(history))?,
            Err(_) => {
                writer.write_empty(&file.gone().key(history))?;
                self.add([file]);
            }
        }
        Ok(())
    }

    pub(super) fn add(&mut self, files: impl IntoIterator<Item = UploadedFile>) {
        for file in files {
            if !self.lacking.contains(&file) {
                self.lacking.push_back(file);
                self.make_due();
            }
        }
    }

    /// A base at this index has the earlier uploads, or is marked as incomplete.
    pub(super) fn forget_up_to(&mut self, index: u64) {
        self.lacking.retain(|file| file.index > index);
    }

    pub(super) fn make_due(&mut self) {
        self.due = None;
    }

    pub(super) fn fetch_if_due(
        &mut self,
        cluster: &dyn Cluster,
        writer: &ArchiveWriter,
        history: History,
    ) -> Option<Result<(), BoxError>> {
        if self.due.is_some_and(|due| Instant::now() < due) {
            return None;
        }

        let fetch = |file: &UploadedFile| -> Result<(), BoxError> {
            if let Some(content) = cluster.read_file(file.hash)? {
                writer.write_file(history, file, content)?;

                // The check cannot miss it, because it counts the mark.
                writer.target.storage.open(&file.key(history))?;
            }
            Ok(())
        };

        while let Some(file) = self.lacking.pop_front() {
            if let Err(error) = fetch(&file) {
                self.lacking.push_back(file);
                self.due = Some(Instant::now() + RETRY_INTERVAL);
                return Some(Err(error));
            }
        }
        Some(Ok(()))
    }
}
