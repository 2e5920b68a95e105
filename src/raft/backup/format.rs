//! The backup file format.
//!
//! ```text
//! "HRTHBKUP" · container u16 · head length u32 · bitwise complement of the length
//! head (JSON) · crc32 of everything before
//! blocks with a snapshot file: state records, table records, then file chunks
//! ```
//!
//! The first two lines are the same in every container version, so that a release can report which
//! release wrote a backup that it cannot read. The container version changes with anything else
//! here, or with the snapshot file format. The records' content is versioned by the format number
//! of docs/formats.md.

use std::collections::BTreeMap;
use std::io::{self, Read, Write};

use bytes::Bytes;
use hearth_base::clock::Timestamp;
use hearth_base::formats::NEWEST;
use hearth_state::files::FileHash;
use hearth_store::engine::Keyspace;
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use super::BackupError;
use super::blocks::BlockWriter;
use crate::snapshot::format::SnapshotWriter;
use crate::snapshot::table_space;
use crate::types::SnapshotMeta;

const MAGIC: &[u8; 8] = b"HRTHBKUP";
const CONTAINER_VERSION: u16 = 1;
/// Maximum size of the header, in bytes. A larger length means corruption.
const HEADER_MAX: usize = 1024 * 1024;
/// Tag bit of table records. No collection number has it.
const TABLE: u8 = 0x80;
/// Tag of file chunks. No table has this number.
const FILE_TAG: u8 = 0xff;

/// A backup's metadata.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BackupHeader {
    /// The release that wrote it.
    pub release: String,
    /// The newest format of its records.
    pub format: u8,
    /// The cluster that it was taken from.
    pub cluster: Uuid,
    /// The last log entry that it includes.
    pub index: u64,
    /// When the backup was started.
    pub time: Timestamp,
    pub domain: String,
    /// The number of objects of each kind.
    pub counts: BTreeMap<String, u64>,
}

impl BackupHeader {
    pub fn point(&self) -> super::RestorePoint {
        super::RestorePoint {
            cluster: self.cluster,
            index: self.index,
            time: self.time,
        }
    }
}

/// One record of a backup.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Record {
    State {
        collection: u8,
        bytes: Vec<u8>,
    },
    Table {
        space: Keyspace,
        key: u64,
        value: Bytes,
    },
    /// A chunk of a file. A file's chunks are consecutive.
    File {
        hash: FileHash,
        chunk: Bytes,
    },
}

impl Record {
    /// # Errors
    /// The bytes are not a valid record.
    pub(super) fn read(number: u8, bytes: Vec<u8>) -> io::Result<Self> {
        if number < TABLE {
            return Ok(Self::State {
                collection: number,
                bytes,
            });
        }

        let mut value = Bytes::from(bytes);
        if number == FILE_TAG {
            let hash = value.first_chunk().copied();
            let hash = FileHash(hash.ok_or(io::ErrorKind::InvalidData)?);
            let chunk = value.split_off(hash.0.len());
            return Ok(Self::File { hash, chunk });
        }

        let key = value.first_chunk::<8>().copied();
        let key = key.ok_or(io::ErrorKind::InvalidData)?;
        Ok(Self::Table {
            space: table_space(number - TABLE)?,
            key: u64::from_be_bytes(key),
            value: value.split_off(key.len()),
        })
    }
}

/// Writes a backup.
pub struct BackupWriter<W: Write>(SnapshotWriter<BlockWriter<W>>);

impl<W: Write> BackupWriter<W> {
    /// # Errors
    /// The stream failed.
    pub fn begin(mut out: W, header: &BackupHeader) -> io::Result<Self> {
        let json = serde_json::to_vec(header)?;
        let length = u32::try_from(json.len()).map_err(io::Error::other)?;

        let mut bytes = [&MAGIC[..], &CONTAINER_VERSION.to_be_bytes()].concat();
        bytes.extend(length.to_be_bytes());
        bytes.extend((!length).to_be_bytes());
        bytes.extend(json);
        bytes.extend(crc32fast::hash(&bytes).to_be_bytes());
        out.write_all(&bytes)?;

        let blocks = BlockWriter::new(out);
        Ok(Self(SnapshotWriter::begin(
            blocks,
            &SnapshotMeta::default(),
        )?))
    }

    /// # Errors
    /// The stream failed, or the record is too long.
    pub fn state(&mut self, collection: u8, record: &[u8]) -> io::Result<()> {
        self.0.push(collection, record)
    }

    /// # Errors
    /// As [`BackupWriter::state`].
    pub fn table(&mut self, space: Keyspace, key: u64, value: &[u8]) -> io::Result<()> {
        let record = [&key.to_be_bytes(), value].concat();
        self.0.push(TABLE | space as u8, &record)
    }

    /// # Errors
    /// As [`BackupWriter::state`].
    pub fn file(&mut self, hash: &FileHash, chunk: &[u8]) -> io::Result<()> {
        self.0.push(FILE_TAG, &[&hash.0, chunk].concat())
    }

    /// # Errors
    /// The stream failed.
    pub fn finish(self) -> io::Result<()> {
        self.0.finish()?.0.finish()
    }
}

/// The header fields that every release can read.
#[derive(Deserialize)]
struct Writer {
    release: String,
    format: u32,
}

/// Reads the header and returns it with its length in bytes.
///
/// # Errors
/// See [`BackupError`].
pub(crate) fn read_header(input: &mut impl Read) -> Result<(BackupHeader, u64), BackupError> {
    let mut bytes = vec![0; MAGIC.len()];
    read_exactly(input, &mut bytes)?;
    if bytes != MAGIC {
        return Err(BackupError::NotABackup);
    }

    let mut container = [0; 2];
    let mut length = [0; 4];
    let mut complement = [0; 4];
    for part in [&mut container[..], &mut length, &mut complement] {
        read_exactly(input, part)?;
        bytes.extend_from_slice(part);
    }

    let json_start = bytes.len();
    let json_end = json_start + u32::from_be_bytes(length) as usize;
    if complement != length.map(|byte| !byte) || json_end > HEADER_MAX {
        return Err(BackupError::Damaged(json_start as u64));
    }

    bytes.resize(json_end + 4, 0);
    read_exactly(input, &mut bytes[json_start..])?;
    let damaged = || BackupError::Damaged(bytes.len() as u64);
    if crc32fast::hash(&bytes[..json_end]).to_be_bytes() != bytes[json_end..] {
        return Err(damaged());
    }

    // The version is checked only now, so that the error can name the release that wrote the backup.
    let json = &bytes[json_start..json_end];
    let writer: Writer = serde_json::from_slice(json).map_err(|_| damaged())?;
    if container != CONTAINER_VERSION.to_be_bytes() || writer.format > NEWEST.into() {
        return Err(BackupError::NewerFormat(writer.release));
    }

    let header = serde_json::from_slice(json).map_err(|_| damaged())?;
    Ok((header, bytes.len() as u64))
}

fn read_exactly(input: &mut impl Read, bytes: &mut [u8]) -> Result<(), BackupError> {
    input.read_exact(bytes).map_err(|error| match error.kind() {
        io::ErrorKind::UnexpectedEof => BackupError::Truncated,
        _ => error.into(),
    })
}
