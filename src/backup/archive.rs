//! Reads the files of an archive.

use std::cell::Cell;
use std::fmt::Display;
use std::io::{self, Read};
use std::rc::Rc;

use hearth_raft::backup::{BackupReader, LogBatch};
use hearth_service::backup::Inspection;
use hearth_state::files::FileHash;
use sha2::{Digest, Sha256};

use crate::encryption::{DecryptionError, Keys};
use crate::marker::Marker;
use crate::names::{Base, History, Point, Segment, UploadedFile};
use crate::storage::PARALLEL_REQUESTS;
use crate::{ArchiveError, Catalog, Target};

/// A batch is about 2 MiB and one log entry. A larger segment is corrupt.
const SEGMENT_BYTES_MAX: u64 = 1 << 30;
const READ_AHEAD_BYTES: u64 = 8 << 20;
const CHUNK_BYTES: usize = 256 << 10;

/// An archive that is open for reading.
pub struct Archive {
    pub(crate) target: Target,
    pub catalog: Catalog,
    pub keys: Keys,
    /// Why the target has broken off a download. The layers that decrypt and decode it would take that for damage.
    interruption: Rc<Cell<Option<io::Error>>>,
}

impl Archive {
    /// Lists the files. Those that a follower adds later are not seen.
    ///
    /// # Errors
    /// The target cannot be read, or has no archive.
    pub fn open(target: Target, keys: Keys) -> Result<Self, ArchiveError> {
        let is_marked = Marker::read(&target)?.is_some();
        let catalog = Catalog::list(&target)?;

        if !is_marked && catalog.timelines().next().is_none() {
            let reason = "`hearth backup follow` has written no archive here; for a single backup, name its file";
            return Err(ArchiveError::file(&target, reason));
        }
        Ok(Self {
            catalog,
            keys,
            ..Self::unlisted(target)
        })
    }

    /// Reads files by their names, if they are not encrypted.
    pub(crate) fn unlisted(target: Target) -> Self {
        Self {
            target,
            catalog: Catalog::default(),
            keys: Keys::default(),
            interruption: Rc::default(),
        }
    }

    /// Reading a file that was open has failed.
    pub(crate) fn read_error(&self, key: &str, reason: impl Display) -> ArchiveError {
        match self.interruption.take() {
            Some(error) => self.target.failure(key, &error),
            None => self.target.error(key, reason),
        }
    }

    fn decrypt(
        &self,
        key: &str,
        input: impl Read + 'static,
    ) -> Result<Box<dyn Read>, ArchiveError> {
        let input = Watched {
            input,
            interruption: Rc::clone(&self.interruption),
        };

        self.keys
            .decrypt_if_needed(input)
            .map_err(|error| match error {
                DecryptionError::Keys(reason) => ArchiveError::Keys(reason),
                DecryptionError::Input(reason) => self.read_error(key, reason),
            })
    }

    pub(crate) fn open_base(
        &self,
        history: History,
        base: &Base,
    ) -> Result<Inspection<Box<dyn Read>>, ArchiveError> {
        let key = base.key(history);
        let file = self.target.storage.open(&key);
        let file = file.map_err(|error| self.target.failure(&key, &error))?;
        let reader = BackupReader::open(self.decrypt(&key, file)?);
        let reader = reader.map_err(|error| self.read_error(&key, error))?;

        let header = reader.header();
        if (header.cluster, header.index) != (history.cluster, base.point.index) {
            return Err(self.misnamed(&key));
        }
        Ok(Inspection::new(reader))
    }

    /// Passes the content of an uploaded file to `sink`. It is intact only if this succeeds. Returns `false` if the cluster did
    /// not supply it.
    ///
    /// The catalog is not asked, because a listing can have a new segment without its uploads.
    pub(crate) fn copy_file(
        &self,
        history: History,
        file: &UploadedFile,
        sink: impl FnMut(&[u8]) -> io::Result<()>,
    ) -> Result<bool, ArchiveError> {
        let key = file.key(history);
        let content = match self.target.storage.open(&key) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => {
                let mark = self.target.storage.open(&file.gone().key(history));
                return mark
                    .map(|_| false)
                    .map_err(|error| self.target.failure(&key, &error));
            }
            content => content.map_err(|error| self.target.failure(&key, &error))?,
        };

        let copied = copy_verified(self.decrypt(&key, content)?, file.hash, sink);
        copied
            .map(|()| true)
            .map_err(|error| self.read_error(&key, error))
    }

    /// The entries of each segment, in order.
    pub(crate) fn read_segments<'a>(
        &'a self,
        history: History,
        mut segments: &'a [Segment],
    ) -> impl Iterator<Item = Result<LogBatch, ArchiveError>> + 'a {
        let windows = std::iter::from_fn(move || {
            let mut bytes = 0;
            let fitting = segments
                .iter()
                .take(PARALLEL_REQUESTS)
                .take_while(|segment| {
                    bytes += segment.size;
                    bytes <= READ_AHEAD_BYTES
                });
            let count = fitting.count().max(1);
            segments.split_off(..count)
        });

        let target = &self.target;
        let fetch = move |segment: &Segment| {
            let mut bytes = Vec::new();
            let file = target.storage.open(&segment.key(history))?;
            file.take(SEGMENT_BYTES_MAX).read_to_end(&mut bytes)?;
            Ok(bytes)
        };

        windows.flat_map(move |window| {
            let fetched = window.iter().zip(target.request_all(window, fetch));
            fetched.map(move |(segment, bytes)| self.decode_segment(history, segment, bytes))
        })
    }

    fn decode_segment(
        &self,
        history: History,
        segment: &Segment,
        stored: io::Result<Vec<u8>>,
    ) -> Result<LogBatch, ArchiveError> {
        let key = segment.key(history);
        let stored = stored.map_err(|error| self.target.failure(&key, &error))?;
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

        let has_its_end = match segment.end.is_linked() {
            true => batch.entries.last().map(Point::of) == Some(segment.end),
            false => batch.last == segment.last(),
        };
        match has_its_end && (batch.cluster, batch.after) == (history.cluster, segment.before.index)
        {
            true => Ok(batch),
            false => Err(self.misnamed(&key)),
        }
    }

    fn misnamed(&self, key: &str) -> ArchiveError {
        self.target
            .error(key, "its content does not match its name")
    }
}

/// A reader that keeps a copy of its error.
struct Watched<R> {
    input: R,
    interruption: Rc<Cell<Option<io::Error>>>,
}

impl<R: Read> Read for Watched<R> {
    fn read(&mut self, buf: &mut [u8]) -> io::Result<usize> {
        self.input.read(buf).inspect_err(|error| {
            self.interruption
                .set(Some(io::Error::other(error.to_string())));
        })
    }
}

/// Passes the content to `sink`, in at least one chunk, and fails unless it has this hash.
pub(crate) fn copy_verified(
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
