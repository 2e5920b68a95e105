//! Finds damaged records.
//!
//! A failed read only makes its keys suspected. They are damaged if they fail again when they are read from the disk itself.

use std::io;
use std::ops::Range;
use std::sync::atomic::Ordering;
use std::thread;
use std::time::Duration;

use hearth_state::tables::{KeyRanges, Loss};
use rustix::fs::{Advice, fadvise};
use rustix::io::Errno;

use super::manifest::Manifest;
use super::segment::Segment;
use super::table::{Table, Version};
use crate::engine::Keyspace;
use crate::tables::table_of;

/// A block counts as damaged after this many read errors in a row, with this pause between them.
const READ_ATTEMPTS: u32 = 3;
const RETRY_PAUSE: Duration = Duration::from_secs(1);
/// How many ranges a message names.
const MAX_NAMED: usize = 8;

/// Records of a table that are unreadable, missing or outdated.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Damage {
    pub space: Keyspace,
    pub keys: Range<u64>,
}

impl std::fmt::Display for Damage {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.space.describe(&self.keys))
    }
}

#[derive(Debug, thiserror::Error)]
#[error("cannot read {damage}: {cause}")]
struct ReadError {
    damage: Damage,
    cause: io::Error,
}

impl Damage {
    /// The error of a read that needs these records.
    pub(crate) fn into_error(self, cause: io::Error) -> io::Error {
        io::Error::new(
            cause.kind(),
            ReadError {
                damage: self,
                cause,
            },
        )
    }

    /// The records that made a read fail. `None` if the error says nothing about the data.
    pub fn of(error: &io::Error) -> Option<&Self> {
        let ReadError { damage, cause } = error.get_ref()?.downcast_ref()?;
        (cause.kind() == io::ErrorKind::InvalidData || is_read_error(cause)).then_some(damage)
    }

    /// `None` if the keyspace is not a table.
    pub fn as_loss(&self) -> Option<Loss> {
        Some(Loss {
            table: table_of(self.space)?,
            keys: self.keys.clone(),
        })
    }

    /// Names the first few for an operator.
    pub fn summary(all: &[Self]) -> String {
        let named = Vec::from_iter(all.iter().take(MAX_NAMED).map(Self::to_string)).join(", ");
        match all.len().saturating_sub(MAX_NAMED) {
            0 => named,
            more => format!("{named} and {more} more ranges"),
        }
    }
}

/// `None` if the data is corrupt.
///
/// # Errors
/// Any other error.
pub fn unless_damaged<T>(read: io::Result<T>) -> io::Result<Option<T>> {
    match read {
        Err(error) if error.kind() == io::ErrorKind::InvalidData => Ok(None),
        read => read.map(Some),
    }
}

/// Whether the device has failed, or the file system has found its own structures corrupt.
fn is_read_error(error: &io::Error) -> bool {
    matches!(
        Errno::from_io_error(error),
        Some(Errno::IO | Errno::UCLEAN | Errno::BADMSG)
    )
}

/// Repeats a read after a read error. `None` if the data is damaged.
pub(super) fn read_unless_damaged<T>(read: impl Fn() -> io::Result<T>) -> io::Result<Option<T>> {
    for attempt in 1..=READ_ATTEMPTS {
        match read() {
            Err(error) if error.kind() == io::ErrorKind::InvalidData => break,
            Err(error) if is_read_error(&error) => {
                if attempt < READ_ATTEMPTS {
                    thread::sleep(RETRY_PAUSE);
                }
            }
            read => return read.map(Some),
        }
    }
    Ok(None)
}

/// The result of reading from the disk.
#[derive(Default)]
struct Failures {
    keys: KeyRanges,
    has_read_errors: bool,
}

impl Failures {
    /// Errors that say nothing about the data, such as a lack of file descriptors, are returned.
    fn record<T>(&mut self, keys: &Range<u64>, read: io::Result<T>) -> io::Result<Option<T>> {
        match read {
            Ok(read) => return Ok(Some(read)),
            Err(error) if is_read_error(&error) => self.has_read_errors = true,
            Err(error) if error.kind() == io::ErrorKind::InvalidData => {}
            Err(error) => return Err(error),
        }
        self.keys.insert(keys.clone());
        Ok(None)
    }

    /// Reads the blocks of a segment that have any of `keys`, bypassing all caches.
    fn verify(&mut self, segment: &Segment, keys: &KeyRanges) -> io::Result<()> {
        let opened = segment.open().and_then(|file| {
            let _ = fadvise(&file, 0, None, Advice::DontNeed); // only advice
            Ok((segment.read_index(&file)?, file))
        });
        if let Some((index, file)) = self.record(&segment.info.keys, opened)? {
            for block in index.iter().filter(|block| keys.overlaps(&block.keys)) {
                self.record(&block.keys, block.read(&file))?;
            }
        }
        Ok(())
    }

    fn of(version: &Version, keys: &KeyRanges) -> io::Result<Self> {
        let mut failures = Self::default();
        let mut segments = version
            .manifest
            .segments
            .iter()
            .filter(|one| keys.overlaps(&one.info.keys));
        segments.try_for_each(|segment| failures.verify(segment, keys))?;
        Ok(failures)
    }
}

impl Table {
    /// Verifies the first segment that has keys from `from` on. Returns the key after it and its size.
    pub(super) fn scrub(&self, from: u64) -> io::Result<Option<(u64, u64)>> {
        let version = self.version();
        let Some(segment) = version
            .manifest
            .segments
            .iter()
            .find(|one| one.info.keys.end > from)
        else {
            return Ok(None);
        };

        let keys = std::iter::once(segment.info.keys.clone()).collect();
        let failures = Failures::of(&version, &keys)?;
        for keys in failures.keys.iter() {
            self.suspected().insert(keys);
        }
        Ok(Some((segment.info.keys.end, segment.info.bytes)))
    }

    pub(super) fn scrub_manifest(&self) -> io::Result<()> {
        let is_damaged = read_unless_damaged(|| Manifest::read(&self.dir, self.space))?.is_none();
        self.has_damaged_manifest
            .store(is_damaged, Ordering::Relaxed);
        Ok(())
    }

    /// Which of the suspected keys are damaged. They remain suspected.
    pub(super) fn confirm_damage(&self) -> io::Result<Vec<Damage>> {
        let suspected = self.suspected().clone();
        let version = self.version();

        let mut failures = Failures::of(&version, &suspected)?;
        for _ in 1..READ_ATTEMPTS {
            if failures.has_read_errors {
                thread::sleep(RETRY_PAUSE);
                failures = Failures::of(&version, &failures.keys)?;
            }
        }

        let unreadable = failures.keys.iter().chain(version.manifest.lost.iter());
        let damaged: KeyRanges = unreadable
            .flat_map(|keys| version.memtable.deleted.gaps(keys))
            .collect();

        // Keys that have become suspected in the meantime must stay so.
        let mut current = self.suspected();
        suspected.iter().for_each(|keys| current.remove(&keys));
        damaged.iter().for_each(|keys| current.insert(keys));

        let space = self.space;
        Ok(damaged.iter().map(|keys| Damage { space, keys }).collect())
    }
}
