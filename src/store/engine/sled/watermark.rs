//! A small file that records how many batches of the store were synced.
//!
//! After a crash sled finds a torn tail and truncates it. That is correct, because nothing there
//! was acknowledged. After corruption it does the same, and acknowledged batches are lost. Only a
//! count outside sled's own file can distinguish the two cases.
//!
//! The file is written after each sync but need not be synced itself, since an older count is still
//! a valid lower bound. Two slots in separate sectors are written alternately, so one of them is
//! always intact.

use std::fs::{self, File, OpenOptions};
use std::io;
use std::os::unix::fs::{FileExt, MetadataExt};
use std::path::Path;

use super::integrity::is_linked;
use crate::engine::damaged;

pub(super) const FILE: &str = "synced";
const TEMP_FILE: &str = "synced.tmp";
const MAGIC: [u8; 8] = *b"hearthS1";
/// The distance between the slots, in bytes.
const SECTOR_SIZE: u64 = 4096;
/// The length of a slot: magic, count, checksum.
const SLOT_LEN: usize = 20;

/// The open watermark file.
#[derive(Debug)]
pub(super) struct DurableWatermark {
    file: File,
    inode: u64,
    next_slot: u64,
    batches: u64,
}

impl DurableWatermark {
    /// Opens the file in `dir`, if there is one.
    pub(crate) fn open(dir: &Path) -> io::Result<Option<Self>> {
        let file = match OpenOptions::new()
            .read(true)
            .write(true)
            .open(dir.join(FILE))
        {
            Ok(file) => file,
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            Err(error) => return Err(error),
        };
        let slots = [read_slot(&file, 0)?, read_slot(&file, 1)?];
        let batches = slots
            .into_iter()
            .flatten()
            .max()
            .ok_or_else(|| damaged(format_args!("the file `{FILE}` cannot be read")))?;
        Ok(Some(Self {
            inode: file.metadata()?.ino(),
            file,
            next_slot: u64::from(slots[0] == Some(batches)),
            batches,
        }))
    }

    /// Creates the file durably, for a store without batches.
    pub(crate) fn create(dir: &Path) -> io::Result<Self> {
        let unfinished = dir.join(TEMP_FILE);
        let file = OpenOptions::new()
            .read(true)
            .write(true)
            .create(true)
            .truncate(true)
            .open(&unfinished)?;
        let mut watermark = Self {
            inode: file.metadata()?.ino(),
            file,
            next_slot: 0,
            batches: 0,
        };
        watermark.set(0)?;
        watermark.set(0)?;
        watermark.sync()?;
        fs::rename(unfinished, dir.join(FILE))?;
        File::open(dir)?.sync_all()?;
        Ok(watermark)
    }

    /// Whether the open file is still the one in `dir`.
    pub(crate) fn is_linked(&self, dir: &Path) -> io::Result<bool> {
        is_linked(&dir.join(FILE), self.inode)
    }

    /// The number of the newest batch that is known to be durable; 0 before the first.
    pub(crate) fn batches(&self) -> u64 {
        self.batches
    }

    /// Records that all batches up to this one are durable.
    pub(crate) fn set(&mut self, batches: u64) -> io::Result<()> {
        let mut bytes = [0; SLOT_LEN];
        bytes[..8].copy_from_slice(&MAGIC);
        bytes[8..16].copy_from_slice(&batches.to_be_bytes());
        let sum = crc32fast::hash(&bytes[..16]);
        bytes[16..].copy_from_slice(&sum.to_be_bytes());
        self.file
            .write_all_at(&bytes, self.next_slot * SECTOR_SIZE)?;
        self.next_slot = 1 - self.next_slot;
        self.batches = batches;
        Ok(())
    }

    /// Makes the file itself durable.
    pub(crate) fn sync(&self) -> io::Result<()> {
        self.file.sync_all()
    }
}

/// The count in a slot; `None` if the slot is torn.
fn read_slot(file: &File, n: u64) -> io::Result<Option<u64>> {
    let mut bytes = [0; SLOT_LEN];
    match file.read_exact_at(&mut bytes, n * SECTOR_SIZE) {
        Ok(()) => {}
        Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => return Ok(None),
        Err(error) => return Err(error),
    }
    let is_intact =
        bytes[..8] == MAGIC && bytes[16..] == crc32fast::hash(&bytes[..16]).to_be_bytes();
    let mut batches = [0; 8];
    batches.copy_from_slice(&bytes[8..16]);
    Ok(is_intact.then(|| u64::from_be_bytes(batches)))
}

#[cfg(test)]
#[allow(clippy::unwrap_used, clippy::expect_used)]
mod tests {
    use super::*;

    fn damage(dir: &Path, at: u64) {
        let file = OpenOptions::new().write(true).open(dir.join(FILE)).unwrap();
        file.write_all_at(&[0xFF], at).unwrap();
    }

    #[test]
    fn the_newest_count_is_read_from_either_slot() {
        let dir = tempfile::tempdir().unwrap();
        assert!(DurableWatermark::open(dir.path()).unwrap().is_none());
        DurableWatermark::create(dir.path()).unwrap();
        for batches in [1, 2, 5, 6, 100] {
            let mut watermark = DurableWatermark::open(dir.path()).unwrap().unwrap();
            watermark.set(batches).unwrap();
            assert_eq!(
                DurableWatermark::open(dir.path())
                    .unwrap()
                    .unwrap()
                    .batches(),
                batches
            );
        }
    }

    #[test]
    fn a_crash_while_it_is_created_leaves_a_readable_file_or_none() {
        for _ in 0..200 {
            let dir = tempfile::tempdir().unwrap();
            std::thread::scope(|scope| {
                let create = scope.spawn(|| DurableWatermark::create(dir.path()).unwrap());
                while !create.is_finished() {
                    assert!(
                        DurableWatermark::open(dir.path())
                            .unwrap()
                            .is_none_or(|watermark| watermark.batches() == 0)
                    );
                }
            });
        }
    }

    #[test]
    fn a_torn_slot_leaves_the_older_count() {
        let dir = tempfile::tempdir().unwrap();
        let mut watermark = DurableWatermark::create(dir.path()).unwrap();
        watermark.set(7).unwrap();
        watermark.set(8).unwrap();
        damage(dir.path(), SECTOR_SIZE + 15);
        let mut watermark = DurableWatermark::open(dir.path()).unwrap().unwrap();
        assert_eq!(watermark.batches(), 7);
        watermark.set(9).unwrap();
        damage(dir.path(), 15);
        assert_eq!(
            DurableWatermark::open(dir.path())
                .unwrap()
                .unwrap()
                .batches(),
            9,
            "the torn slot was written, not the intact one"
        );
    }

    #[test]
    fn a_file_without_an_intact_slot_is_corrupt() {
        let dir = tempfile::tempdir().unwrap();
        DurableWatermark::create(dir.path()).unwrap();
        damage(dir.path(), 3);
        damage(dir.path(), SECTOR_SIZE + 3);
        assert_eq!(
            DurableWatermark::open(dir.path()).unwrap_err().kind(),
            io::ErrorKind::InvalidData
        );
    }
}
