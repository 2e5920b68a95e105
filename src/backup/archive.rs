//! Reads and writes the files of an archive.

use std::collections::BTreeSet;
use std::io::{self, Read, Write};
use std::thread;

use hearth_raft::backup::{BackupReader, LogBatch};
use hearth_service::backup::Inspection;
use hearth_state::files::FileHash;
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};
use uuid::Uuid;

use crate::catalog::{Chain, Timeline};
use crate::encryption::{DecryptionError, Keys, Output, Recipient};
use crate::names::{Base, MARKER, Segment, UploadedFile};
use crate::{ArchiveError, Catalog, Target};

const LAYOUT_VERSION: u32 = 1;
const MARKER_BYTES_MAX: u64 = 64 << 10;
/// A batch is about 2 MiB and one log entry. A larger segment is corrupt.
const SEGMENT_BYTES_MAX: u64 = 1 << 30;
/// Segments are small and many, so that the latency of S3 would limit a replay. This many are fetched at once.
const READ_AHEAD_SEGMENTS: usize = 8;
const READ_AHEAD_BYTES: u64 = 8 << 20;
const CHUNK_BYTES: usize = 256 << 10;

#[derive(Serialize, Deserialize)]
struct Marker {
    version: u32,
    id: String,
}

/// The id of the archive in a target, or `None` if there is none.
pub(crate) fn read_id(target: &Target) -> Result<Option<String>, ArchiveError> {
    let file = match target.storage.open(MARKER) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        file => file.map_err(|error| target.error(MARKER, error))?,
    };

    let marker = serde_json::from_reader(io::BufReader::new(file.take(MARKER_BYTES_MAX)));
    let marker: Marker = marker.map_err(|error| target.error(MARKER, error))?;
    match marker.version {
        LAYOUT_VERSION => Ok(Some(marker.id)),
        _ => Err(target.error(MARKER, "a newer release has written this archive")),
    }
}

/// The follower's side. It encrypts what it writes.
#[derive(Clone)]
pub(crate) struct ArchiveWriter {
    pub target: Target,
    pub recipients: Vec<Recipient>,
}

impl ArchiveWriter {
    /// See [`Base::recipients`].
    pub(crate) fn recipients_digest(&self) -> Option<u32> {
        let keys: BTreeSet<String> = self.recipients.iter().map(Recipient::to_string).collect();
        let digest = Sha256::digest(String::from_iter(keys));
        let start = digest
            .first_chunk()
            .filter(|_| !self.recipients.is_empty())?;
        Some(u32::from_be_bytes(*start))
    }

    /// The newest chain, if this writer can continue it after the entry `stored`. One key must be enough for a whole chain.
    pub(crate) fn chain_to_continue(&self, timeline: &Timeline, stored: u64) -> Option<Chain> {
        let chain = timeline.newest_chain()?;
        (chain.last_index() >= stored && chain.base.recipients == self.recipients_digest())
            .then_some(chain)
    }

    pub(crate) fn write_id(&self, id: &str) -> Result<(), ArchiveError> {
        let marker = Marker {
            version: LAYOUT_VERSION,
            id: id.to_owned(),
        };
        self.write_for(&[], MARKER, |out| Ok(serde_json::to_writer(out, &marker)?))
    }

    pub(crate) fn write_empty(&self, key: &str) -> Result<(), ArchiveError> {
        self.write_for(&[], key, |_| Ok(()))
    }

    pub(crate) fn write_segment(
        &self,
        segment: &Segment,
        batch: &LogBatch,
    ) -> Result<(), ArchiveError> {
        self.write(&segment.key(batch.cluster), |out| {
            let mut compressor = zstd::Encoder::new(out, zstd::DEFAULT_COMPRESSION_LEVEL)?;
            compressor.include_checksum(true)?;
            compressor.write_all(&batch.encode()?)?;
            compressor.finish().map(drop)
        })
    }

    pub(crate) fn write_file(
        &self,
        cluster: Uuid,
        file: &UploadedFile,
        content: impl Read,
    ) -> Result<(), ArchiveError> {
        self.write(&file.key(cluster), |out| {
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
            let mut out = Output::new(self.target.storage.create(key)?, recipients)?;
            let result = fill(&mut out)?;
            out.finish()?.finish().map(|()| result)
        };

        // Without the key, so that the follower reports a lasting error only once.
        write().map_err(|error| ArchiveError::file(&self.target, error))
    }
}

/// Passes the content to `sink`, in at least one chunk, and fails unless it has this hash.
fn copy_verified(
    mut content: impl Read,
    hash: FileHash,
    mut sink: impl FnMut(&[u8]) -> io::Result<()>,
) -> io::Result<()> {
    let mut digest = Sha256::new();
    let mut chunk = Vec::new();
    loop {
        chunk.clear();
        content
            .by_ref()
            .take(CHUNK_BYTES as u64)
            .read_to_end(&mut chunk)?;
        digest.update(&chunk);
        sink(&chunk)?;
        if chunk.len() < CHUNK_BYTES {
            break;
        }
    }

    match digest.finalize()[..] == hash.0 {
        true => Ok(()),
        false => Err(io::Error::other(
            "the content of an uploaded file does not match its hash",
        )),
    }
}

/// An archive that is open for reading.
pub struct Archive {
    pub(crate) target: Target,
    pub catalog: Catalog,
    pub keys: Keys,
}

impl Archive {
    /// Lists the files. Those that a follower adds later are not seen.
    ///
    /// # Errors
    /// The target cannot be read, or has no archive.
    pub fn open(target: Target, keys: Keys) -> Result<Self, ArchiveError> {
        let is_marked = read_id(&target)?.is_some();
        let catalog = Catalog::list(&target)?;

        if !is_marked && catalog.timelines().next().is_none() {
            let reason = "`hearth backup follow` has written no archive here; for a single backup, name its file";
            return Err(ArchiveError::file(&target, reason));
        }
        Ok(Self {
            target,
            catalog,
            keys,
        })
    }

    fn open_file(&self, key: &str) -> Result<Box<dyn Read>, ArchiveError> {
        let file = self.target.storage.open(key);
        self.decrypt(key, file.map_err(|error| self.target.error(key, error))?)
    }

    fn decrypt(
        &self,
        key: &str,
        input: impl Read + 'static,
    ) -> Result<Box<dyn Read>, ArchiveError> {
        self.keys
            .decrypt_if_needed(input)
            .map_err(|error| match error {
                DecryptionError::Keys(reason) => ArchiveError::Keys(reason),
                DecryptionError::Input(reason) => self.target.error(key, reason),
            })
    }

    pub(crate) fn open_base(
        &self,
        cluster: Uuid,
        base: &Base,
    ) -> Result<Inspection<Box<dyn Read>>, ArchiveError> {
        let key = base.key(cluster);
        let reader = BackupReader::open(self.open_file(&key)?);
        let reader = reader.map_err(|error| self.target.error(&key, error))?;

        let header = reader.header();
        if (header.cluster, header.index) != (cluster, base.index) {
            return Err(self
                .target
                .error(&key, "its content does not match its name"));
        }
        Ok(Inspection::new(reader))
    }

    /// Passes the content of an uploaded file to `sink`. It is intact only if this succeeds.
    pub(crate) fn copy_file(
        &self,
        cluster: Uuid,
        file: &UploadedFile,
        sink: impl FnMut(&[u8]) -> io::Result<()>,
    ) -> Result<(), ArchiveError> {
        let key = file.key(cluster);
        let copied = copy_verified(self.open_file(&key)?, file.hash, sink);
        copied.map_err(|error| self.target.error(&key, error))
    }

    /// The entries of each segment, in order.
    pub(crate) fn read_segments<'a>(
        &'a self,
        cluster: Uuid,
        mut segments: &'a [Segment],
    ) -> impl Iterator<Item = Result<LogBatch, ArchiveError>> + 'a {
        let windows = std::iter::from_fn(move || {
            let mut bytes = 0;
            let fitting = segments
                .iter()
                .take(READ_AHEAD_SEGMENTS)
                .take_while(|segment| {
                    bytes += segment.size;
                    bytes <= READ_AHEAD_BYTES
                });
            let count = fitting.count().max(1);
            segments.split_off(..count)
        });

        windows.flat_map(move |window| {
            let fetched = window.iter().zip(fetch_all(&self.target, cluster, window));
            fetched.map(move |(segment, bytes)| self.decode_segment(cluster, segment, bytes))
        })
    }

    fn decode_segment(
        &self,
        cluster: Uuid,
        segment: &Segment,
        stored: io::Result<Vec<u8>>,
    ) -> Result<LogBatch, ArchiveError> {
        let key = segment.key(cluster);
        let stored = stored.map_err(|error| self.target.error(&key, error))?;
        let compressed = self.decrypt(&key, io::Cursor::new(stored))?;

        let decode = || {
            let mut bytes = Vec::new();
            zstd::Decoder::new(compressed)?
                .take(SEGMENT_BYTES_MAX)
                .read_to_end(&mut bytes)?;
            LogBatch::decode(&bytes)
        };
        let batch = decode().map_err(|error| {
            self.target
                .error(&key, format_args!("the file is corrupt: {error}"))
        })?;

        match (batch.cluster, batch.after, batch.last) == (cluster, segment.first - 1, segment.last)
        {
            true => Ok(batch),
            false => Err(self
                .target
                .error(&key, "its content does not match its name")),
        }
    }
}

fn fetch_all(target: &Target, cluster: Uuid, segments: &[Segment]) -> Vec<io::Result<Vec<u8>>> {
    let fetch = |segment: &Segment| {
        let mut bytes = Vec::new();
        let file = target.storage.open(&segment.key(cluster))?;
        file.take(SEGMENT_BYTES_MAX)
            .read_to_end(&mut bytes)
            .map(|_| bytes)
    };
    if target.is_local() {
        return segments.iter().map(fetch).collect();
    }

    thread::scope(|scope| {
        let spawn = |segment| thread::Builder::new().spawn_scoped(scope, move || fetch(segment));
        let threads: Vec<_> = segments.iter().map(spawn).collect();
        let results = threads.into_iter().map(|thread| {
            thread?
                .join()
                .unwrap_or_else(|_| Err(io::Error::other("the download has failed")))
        });
        results.collect()
    })
}
