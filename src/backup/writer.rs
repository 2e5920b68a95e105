//! Writes the files of an archive, and encrypts them.

use std::collections::BTreeSet;
use std::io::{self, Read, Write};

use hearth_raft::backup::LogBatch;
use sha2::{Digest, Sha256};

use crate::archive::copy_verified;
use crate::encryption::{Output, Recipient};
use crate::marker::{self, Marker};
use crate::names::{History, Segment, UploadedFile};
use crate::{ArchiveError, Target};

#[derive(Clone)]
pub(crate) struct ArchiveWriter {
    pub target: Target,
    pub recipients: Vec<Recipient>,
}

impl ArchiveWriter {
    /// See [`Base::recipients`](crate::names::Base::recipients).
    pub(crate) fn recipients_digest(&self) -> Option<u32> {
        let keys: BTreeSet<String> = self.recipients.iter().map(Recipient::to_string).collect();
        let digest = Sha256::digest(String::from_iter(keys));
        let start = digest
            .first_chunk()
            .filter(|_| !self.recipients.is_empty())?;
        Some(u32::from_be_bytes(*start))
    }

    pub(crate) fn write_marker(&self, marker: &Marker) -> Result<(), ArchiveError> {
        self.write_for(&[], marker::KEY, |out| {
            Ok(serde_json::to_writer(out, marker)?)
        })
    }

    pub(crate) fn write_empty(&self, key: &str) -> Result<(), ArchiveError> {
        self.write_for(&[], key, |_| Ok(()))
    }

    pub(crate) fn write_segment(
        &self,
        history: History,
        segment: &Segment,
        batch: &LogBatch,
    ) -> Result<(), ArchiveError> {
        self.write(&segment.key(history), |out| {
            let mut compressor = zstd::Encoder::new(out, zstd::DEFAULT_COMPRESSION_LEVEL)?;
            compressor.include_checksum(true)?;
            compressor.write_all(&batch.encode()?)?;
            compressor.finish().map(drop)
        })
    }

    pub(crate) fn write_file(
        &self,
        history: History,
        file: &UploadedFile,
        content: impl Read,
    ) -> Result<(), ArchiveError> {
        self.write(&file.key(history), |out| {
            copy_verified(content, file.hash, |chunk| out.write_all(chunk))
        })
    }

    /// The file appears only if `fill` succeeds.
    pub(crate) fn write<T>(
        &self,
        key: &str,
        fill: impl FnOnce(&mut dyn Write) -> io::Result<T>,
    ) -> Result<T, ArchiveError> {
        self.write_for(&self.recipients, key, fill)
    }

    fn write_for<T>(
        &self,
        recipients: &[Recipient],
        key: &str,
        fill: impl FnOnce(&mut dyn Write) -> io::Result<T>,
    ) -> Result<T, ArchiveError> {
        let write = || {
            let mut out = Output::new(self.target.storage.create(key)?, recipients, None)?;
            let result = fill(&mut out)?;
            out.finish()?.finish().map(|()| result)
        };

        // Without the key, so that the follower reports a lasting error only once.
        write().map_err(|error| ArchiveError::file(&self.target, error))
    }
}
