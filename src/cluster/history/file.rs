//! The history file: an array of fixed-size slots, each with a CRC-32 and one record.
//!
//! The file is written in full once, and after that only changed slots are overwritten. It never
//! grows, so a full disk does not affect it on most file systems, and damage costs only the slots
//! that it hits. Updates are not synced, so that they do not compete with the Raft log: they survive
//! the death of the process, and a power loss costs what the kernel has not yet written back.
//!
//! The layout has no version. A release that changes it must use another file name.

use std::fs::{self, File, OpenOptions};
use std::io::{self, ErrorKind, Read, Write};
use std::os::unix::fs::{FileExt, OpenOptionsExt};
use std::path::{Path, PathBuf};

use hearth_base::telemetry::metrics::process;

use super::store::{Record, SLOTS};

pub(super) const FILE_NAME: &str = "metrics-history-2";
/// Room for 18 series.
pub(super) const SLOT_BYTES: usize = 232;
/// The file of releases before 0.6. It is read until the new one exists, and stays for a rollback.
const OLD_FILE_NAME: &str = "metrics-history";
const OLD_SLOT_BYTES: usize = 208;
const CHECKSUM_BYTES: usize = 4;
/// The longest text of an event that fits into a slot.
const MAX_TEXT_BYTES: usize = 170;
pub(super) const FILE_BYTES: usize = SLOTS * SLOT_BYTES;
/// With less free space the file is not created, because the Raft log needs it more.
const MIN_FREE_BYTES: u64 = 4 * FILE_BYTES as u64;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Condition {
    Intact,
    /// Missing or damaged: it has to be written in full.
    Incomplete,
    /// It has to be renamed first, because its content may still be recoverable.
    Unreadable,
}

pub(super) struct HistoryFile {
    dir: PathBuf,
    condition: Condition,
}

/// What was found in a data directory.
pub(super) struct Loaded {
    pub file: HistoryFile,
    pub records: Vec<Record>,
    /// What was lost, if anything.
    pub damage: Option<String>,
}

impl HistoryFile {
    /// Reads all records that are intact. Changes nothing on disk.
    pub(super) fn load(dir: &Path) -> Loaded {
        let (condition, records, damage) = match read(&dir.join(FILE_NAME)) {
            Ok(bytes) => {
                let slots = bytes.chunks(SLOT_BYTES).take(SLOTS);
                let records: Vec<_> = slots.map(|slot| decode(slot, SLOT_BYTES)).collect();
                match SLOTS - records.iter().flatten().count() {
                    0 if bytes.len() == FILE_BYTES => (Condition::Intact, records, None),
                    lost => {
                        let damage = format!(
                            "The history file was damaged: {lost} of its {SLOTS} records were lost"
                        );
                        (Condition::Incomplete, records, Some(damage))
                    }
                }
            }
            Err(error) if error.kind() == ErrorKind::NotFound => {
                let old = read(&dir.join(OLD_FILE_NAME)).unwrap_or_default();
                let slots = old.chunks(OLD_SLOT_BYTES).take(SLOTS);
                let records = slots.map(|slot| decode(slot, OLD_SLOT_BYTES)).collect();
                (Condition::Incomplete, records, None)
            }
            Err(error) => {
                let damage = format!(
                    "The history file could not be read ({}); it is kept as {FILE_NAME}.unreadable",
                    error.kind()
                );
                (Condition::Unreadable, Vec::new(), Some(damage))
            }
        };
        let dir = dir.to_owned();
        let records = records.into_iter();
        Loaded {
            file: Self { dir, condition },
            records: records.map(|read| read.unwrap_or(Record::Empty)).collect(),
            damage,
        }
    }

    pub(super) fn path(&self) -> PathBuf {
        self.dir.join(FILE_NAME)
    }

    /// Whether [`HistoryFile::update`] is enough. The file may have been deleted or truncated.
    pub(super) fn is_intact(&self) -> bool {
        self.condition == Condition::Intact
            && fs::metadata(self.path()).is_ok_and(|found| found.len() == FILE_BYTES as u64)
    }

    /// Overwrites some slots.
    pub(super) fn update(&self, changed: &[(usize, Record)]) -> io::Result<()> {
        let file = OpenOptions::new().write(true).open(self.path())?;
        for (slot, record) in changed {
            file.write_all_at(&encode(record), (slot * SLOT_BYTES) as u64)?;
        }
        Ok(())
    }

    /// Replaces the file atomically.
    pub(super) fn replace(&mut self, records: &[Record]) -> io::Result<()> {
        let path = self.path();
        if process::disk(&self.dir).is_some_and(|[free, _]| free < MIN_FREE_BYTES) {
            return Err(ErrorKind::StorageFull.into());
        }
        if self.condition == Condition::Unreadable && path.try_exists()? {
            fs::rename(&path, path.with_extension("unreadable"))?;
        }
        self.condition = Condition::Incomplete;
        let temporary = path.with_extension("new");
        let written = write(&temporary, records).and_then(|()| fs::rename(&temporary, &path));
        match written {
            Ok(()) => self.condition = Condition::Intact,
            Err(_) => drop(fs::remove_file(&temporary)), // the first error is the one to report
        }
        written
    }
}

/// Reads one byte more than the file should have, to notice if it is too long.
fn read(path: &Path) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::with_capacity(FILE_BYTES + 1);
    let mut file = File::open(path)?.take(FILE_BYTES as u64 + 1);
    file.read_to_end(&mut bytes)?;
    Ok(bytes)
}

fn write(path: &Path, records: &[Record]) -> io::Result<()> {
    let slots: Vec<_> = records.iter().map(encode).collect();
    let mut file = OpenOptions::new()
        .write(true)
        .create(true)
        .truncate(true)
        .mode(0o600)
        .open(path)?;
    file.write_all(slots.as_flattened())?;
    file.sync_all()
}

fn encode(record: &Record) -> [u8; SLOT_BYTES] {
    let mut record = record.clone();
    if let Record::Event { event, .. } = &mut record
        && event.text.len() > MAX_TEXT_BYTES
    {
        let mut ends = 0..=MAX_TEXT_BYTES - '…'.len_utf8();
        let end = ends.rfind(|at| event.text.is_char_boundary(*at));
        event.text.truncate(end.unwrap_or(0));
        event.text.push('…');
    }
    let mut slot = [0; SLOT_BYTES];
    let (checksum, content) = slot.split_at_mut(CHECKSUM_BYTES);
    // A record that does not fit gets no checksum, so the next start reports it as lost.
    if postcard::to_slice(&record, &mut *content).is_ok() {
        checksum.copy_from_slice(&crc32fast::hash(content).to_le_bytes());
    }
    slot
}

fn decode(slot: &[u8], length: usize) -> Option<Record> {
    let (checksum, content) = slot.split_first_chunk::<CHECKSUM_BYTES>()?;
    if slot.len() != length || crc32fast::hash(content) != u32::from_le_bytes(*checksum) {
        return None;
    }
    postcard::from_bytes(content).ok()
}
