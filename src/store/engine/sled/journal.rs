//! A small write-ahead log in front of sled, which makes a batch durable with one write and one sync.
//!
//! A sync of sled passes through its thread pool and extends its file. The journal is written by the calling thread, into a
//! file of zeros, so the sync has no metadata to write.
//!
//! ```text
//! file:    record* · zeros or older records
//! record:  checksum u32 · length u32 · (keyspace, key, value)*
//! ```
//!
//! The records are the batches after the last one that sled has synced. They only store values. A batch that deletes or does not
//! fit goes to sled, after the journal's values. sled's next sync is then a *checkpoint*, which lets the journal begin again.
//!
//! The checksum also covers the number of the batch and a salt that sled has stored. So a record is valid only in its own
//! place of its own store, and no user can write a text that passes for one.

use std::fs::{self, File};
use std::io::{self, Read};
use std::os::unix::fs::{FileExt, MetadataExt};
use std::path::Path;
use std::time::{Duration, Instant};

use bytes::Bytes;

use super::commit_record::CommitRecord;
use super::integrity::is_linked;
use crate::engine::{Keyspace, Op, damaged};

/// The key of the salt in [`Keyspace::Meta`]. A store that has one uses a journal while it is open.
pub(crate) const META_JOURNAL: u64 = 102;

const FILE: &str = "journal";
const TEMP_FILE: &str = "journal.tmp";

/// The length of the file. Writes wait for a checkpoint, which takes about a millisecond at this size.
const CAPACITY: usize = 256 << 10;
const HEADER_LEN: usize = 8;

/// Nothing verifies the file while it is in use, and a defragmentation advances only while it is empty. So it takes no
/// batch once its first one has this age.
const MAX_AGE: Duration = Duration::from_secs(3);

/// The journal file, open for writing.
pub(super) struct Journal {
    file: File,
    inode: u64,
    salt: Bytes,
    /// Where the next record goes.
    end: usize,
    /// The next record, which has the values since the last sync.
    record: Vec<u8>,
    state: State,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum State {
    /// sled has synced everything.
    Empty,
    /// It has taken all writes since then.
    InUse { since: Instant },
    /// sled may have batches that are not synced, and which a record must not overtake.
    Bypassed,
}

impl Journal {
    /// Replaces any journal in `dir` with an empty one, durably. `None` if the store of this commit record has none.
    pub(super) fn create(dir: &Path, commit: &CommitRecord) -> io::Result<Option<Self>> {
        let Some(salt) = commit.meta.get(&META_JOURNAL) else {
            return Ok(None);
        };

        let unfinished = dir.join(TEMP_FILE);
        let file = File::create(&unfinished)?;
        file.write_all_at(&vec![0; CAPACITY], 0)?;
        file.sync_all()?;

        fs::rename(unfinished, dir.join(FILE))?;
        File::open(dir)?.sync_all()?;

        Ok(Some(Self {
            inode: file.metadata()?.ino(),
            file,
            salt: salt.clone(),
            end: 0,
            record: vec![0; HEADER_LEN],
            state: State::Bypassed,
        }))
    }

    /// Whether the open file is still the one in `dir`.
    pub(super) fn is_linked(&self, dir: &Path) -> io::Result<bool> {
        is_linked(&dir.join(FILE), self.inode)
    }

    /// Adds a batch to the next record. `false` if it must go to sled instead.
    pub(super) fn add(&mut self, ops: &[Op]) -> io::Result<bool> {
        let since = match self.state {
            State::Empty => Instant::now(),
            State::InUse { since } if since.elapsed() < MAX_AGE => since,
            State::InUse { .. } | State::Bypassed => return Ok(false),
        };

        // An operation takes more bytes in memory than in the file.
        let size: usize = ops.iter().map(Op::size).sum();
        let fits = self.end + self.record.len() + size <= CAPACITY;
        if !fits || !ops.iter().all(|op| matches!(op, Op::Put { .. })) {
            return Ok(false);
        }

        for op in ops {
            if let Op::Put { space, key, value } = op {
                let record = std::mem::take(&mut self.record);
                self.record = postcard::to_extend(&(*space as u8, key, value), record)
                    .map_err(io::Error::other)?;
            }
        }
        self.state = State::InUse { since };
        Ok(true)
    }

    /// Call before sled gets a batch. The values that were added must be part of it, or of an earlier one.
    pub(super) fn bypass(&mut self) {
        self.record.truncate(HEADER_LEN);
        self.state = State::Bypassed;
    }

    /// Whether only a sync of sled makes the last writes durable.
    pub(super) fn is_bypassed(&self) -> bool {
        self.state == State::Bypassed
    }

    /// Call when sled has synced everything.
    pub(super) fn rewind(&mut self) {
        self.end = 0;
        self.state = State::Empty;
    }

    /// Makes what was added durable, as the batch after the one of this number. Returns the number of the last batch.
    pub(super) fn sync(&mut self, last_batch: u64) -> io::Result<u64> {
        let (header, body) = self.record.split_at_mut(HEADER_LEN);
        if body.is_empty() {
            return Ok(last_batch);
        }

        let batch = last_batch + 1;
        let length = u32::try_from(body.len()).map_err(io::Error::other)?;
        header[..4].copy_from_slice(&checksum(&self.salt, batch, body).to_be_bytes());
        header[4..].copy_from_slice(&length.to_be_bytes());

        self.file.write_all_at(&self.record, self.end as u64)?;
        self.file.sync_data()?;

        self.end += self.record.len();
        self.record.truncate(HEADER_LEN);
        Ok(batch)
    }
}

/// The batches in the journal of `dir` that follow this commit record.
///
/// They end at the first invalid record. Only the watermark can tell whether that is damage, or what a crash has left.
pub(super) fn read(dir: &Path, commit: &CommitRecord) -> io::Result<Vec<Vec<Op>>> {
    let salt = commit.meta.get(&META_JOURNAL);
    let Some(salt) = salt.filter(|_| commit.is_journaled) else {
        return Ok(Vec::new());
    };

    let path = dir.join(FILE);
    let mut bytes = Vec::with_capacity(CAPACITY);
    File::open(&path)
        .and_then(|file| file.take(CAPACITY as u64).read_to_end(&mut bytes))
        .map_err(|error| match error.kind() {
            io::ErrorKind::NotFound => {
                damaged("the journal, which has the end of the log, is gone")
            }
            kind => io::Error::new(kind, format!("cannot read {}: {error}", path.display())),
        })?;

    let mut batches = Vec::new();
    let mut rest = &bytes[..];
    while let Some((body, after)) = record(rest, salt, commit.batch + 1 + batches.len() as u64) {
        batches.push(decode(body)?);
        rest = after;
    }
    Ok(batches)
}

/// The body of the first record and the bytes after it, if it is intact and of this batch.
fn record<'a>(bytes: &'a [u8], salt: &[u8], batch: u64) -> Option<(&'a [u8], &'a [u8])> {
    let (stored, bytes) = bytes.split_first_chunk()?;
    let (length, bytes) = bytes.split_first_chunk()?;
    let length = usize::try_from(u32::from_be_bytes(*length)).ok()?;
    let (body, rest) = bytes.split_at_checked(length)?;

    let is_valid = length > 0 && u32::from_be_bytes(*stored) == checksum(salt, batch, body);
    is_valid.then_some((body, rest))
}

fn decode(mut body: &[u8]) -> io::Result<Vec<Op>> {
    let mut puts = Vec::new();
    while !body.is_empty() {
        let ((number, key, value), rest): ((u8, u64, Bytes), _) =
            postcard::take_from_bytes(body).map_err(damaged)?;
        let space = Keyspace::ALL
            .into_iter()
            .find(|space| *space as u8 == number)
            .ok_or_else(|| damaged(format_args!("the journal names the keyspace {number}")))?;

        puts.push(Op::Put { space, key, value });
        body = rest;
    }
    Ok(puts)
}

fn checksum(salt: &[u8], batch: u64, body: &[u8]) -> u32 {
    let mut hasher = crc32fast::Hasher::new();
    hasher.update(salt);
    hasher.update(&batch.to_be_bytes());
    hasher.update(body);
    hasher.finalize()
}
