//! Checks that the files of an open store still hold what was synced.
//!
//! sled rarely reads its file, and goes on writing to one that is deleted. Without these checks, only the next start
//! would notice, when the data is no longer in memory.

use std::collections::HashSet;
use std::ffi::OsString;
use std::fs::{self, File};
use std::io::{self, Read};
use std::ops::Range;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicI64, Ordering};

use arc_swap::ArcSwapOption;
use rustix::fs::{Advice, AtFlags, CWD, StatxFlags, fadvise, statx};

use super::file_format::{SEGMENT, intact_range};
use super::switch::page_tables;
use crate::engine::damaged;

/// Whether `path` still names the file with this inode.
pub(super) fn is_linked(path: &Path, inode: u64) -> io::Result<bool> {
    // Asking for its times too would make the next write update the inode, and its sync slower.
    let found = statx(CWD, path, AtFlags::empty(), StatxFlags::INO).map(|found| found.stx_ino);
    match found.or_else(|_| fs::metadata(path).map(|found| found.ino())) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(false),
        found => Ok(found? == inode),
    }
}

/// What is known about one version of sled's file. A defragmentation begins the next.
pub(super) struct Expected {
    inode: u64,
    /// The names and checksums of the files beside it, which never change.
    others: Vec<(OsString, u32)>,
    /// Its segments after sled's recovery, which zeroes the free ones and leaves the last one unfinished.
    recovered: Vec<Option<Range<i64>>>,
    /// The position after those segments.
    recovered_end: i64,
    /// The position after the last synced byte.
    synced_end: AtomicI64,
    is_damaged: AtomicBool,
}

impl Expected {
    /// For a store that this process has written from its beginning.
    pub(super) fn of_new(dir: &Path) -> io::Result<Self> {
        let mut others = Vec::new();
        for path in page_tables(dir)?.into_iter().chain([dir.join("conf")]) {
            let name = path.file_name().unwrap_or_default().to_owned();
            others.push((name, checksum(&path)?));
        }
        Ok(Self {
            inode: fs::metadata(dir.join("db"))?.ino(),
            others,
            recovered: Vec::new(),
            recovered_end: 0,
            synced_end: AtomicI64::new(0),
            is_damaged: AtomicBool::new(false),
        })
    }

    /// For a store that sled has just recovered up to the position `end`.
    pub(super) fn of_recovered(dir: &Path, end: i64) -> io::Result<Self> {
        let segments = segments(File::open(dir.join("db"))?);
        Ok(Self {
            recovered: segments
                .map(|bytes| Ok(intact_range(&bytes?)))
                .collect::<io::Result<_>>()?,
            recovered_end: end,
            synced_end: AtomicI64::new(end),
            ..Self::of_new(dir)?
        })
    }

    /// Where the segment in `slot`, which begins at the position `start`, must be intact up to.
    fn end_of(&self, slot: usize, start: i64, synced_end: i64) -> i64 {
        match self.recovered.get(slot) {
            Some(Some(old)) if old.start == start && start + SEGMENT <= self.recovered_end => {
                old.end
            }
            _ => synced_end.min(start + SEGMENT),
        }
    }

    fn check(&self, dir: &Path, is_wanted: impl Fn() -> bool) -> io::Result<()> {
        let synced_end = self.synced_end.load(Ordering::SeqCst);
        self.check_other_files(dir)?;
        self.check_segments(dir, synced_end, is_wanted)
    }

    fn check_other_files(&self, dir: &Path) -> io::Result<()> {
        for (name, expected) in &self.others {
            if checksum(&dir.join(name))? != *expected {
                return Err(damaged(format_args!(
                    "the file {} has changed",
                    name.display()
                )));
            }
        }
        Ok(())
    }

    /// Checks that sled's main file is intact up to the position `synced_end`.
    fn check_segments(
        &self,
        dir: &Path,
        synced_end: i64,
        is_wanted: impl Fn() -> bool,
    ) -> io::Result<()> {
        let corrupt = |slot| damaged(format_args!("segment {slot} of the log is corrupt"));
        let mut end = self.recovered_end;
        // The first zeroed segment that the recovery did not leave that way.
        let mut hole = None;

        let segments = segments(open_uncached(&dir.join("db"))?);
        for (slot, bytes) in segments.take_while(|_| is_wanted()).enumerate() {
            let bytes = bytes?;
            let Some(intact) = intact_range(&bytes) else {
                if bytes.iter().any(|byte| *byte != 0) {
                    return Err(corrupt(slot));
                }
                if self.recovered.get(slot) != Some(&None) {
                    hole.get_or_insert(slot);
                }
                continue;
            };

            // sled may not have written a new segment yet, but then no later one in the file is synced.
            if let Some(hole) = hole.filter(|_| intact.start < synced_end) {
                return Err(corrupt(hole));
            }
            if intact.end < self.end_of(slot, intact.start, synced_end) {
                return Err(damaged(format_args!(
                    "segment {slot} of the log is corrupt at position {}",
                    intact.end
                )));
            }
            end = end.max(intact.end);
        }

        if end < synced_end {
            return Err(damaged("the end of the log is missing"));
        }
        Ok(())
    }
}

fn open_uncached(path: &Path) -> io::Result<File> {
    let file = File::open(path)?;
    let _ = fadvise(&file, 0, None, Advice::DontNeed); // only advice
    Ok(file)
}

fn checksum(path: &Path) -> io::Result<u32> {
    let mut hasher = crc32fast::Hasher::new();
    for bytes in segments(open_uncached(path)?) {
        hasher.update(&bytes?);
    }
    Ok(hasher.finalize())
}

/// Ends after a short segment, because a file that grows would be read from the middle of that one.
fn segments(file: File) -> impl Iterator<Item = io::Result<Vec<u8>>> {
    let size = usize::try_from(SEGMENT).unwrap_or(0);
    let mut is_at_end = false;
    std::iter::from_fn(move || {
        if is_at_end {
            return None;
        }
        let mut bytes = Vec::with_capacity(size);
        let read = (&file).take(size as u64).read_to_end(&mut bytes);
        is_at_end = bytes.len() < size;
        read.map(|count| (count > 0).then_some(bytes)).transpose()
    })
}

/// Verifies the files of the log from any thread, and remembers the result until they are replaced.
pub struct LogIntegrity {
    dir: PathBuf,
    /// `None` while the files are being replaced, and once the store is closed.
    expected: ArcSwapOption<Expected>,
    was_restored: AtomicBool,
}

impl LogIntegrity {
    pub(super) fn new(dir: &Path, expected: Expected) -> Arc<Self> {
        Arc::new(Self {
            dir: dir.to_owned(),
            expected: ArcSwapOption::from_pointee(expected),
            was_restored: AtomicBool::new(false),
        })
    }

    /// Also ends a verification that is running.
    pub(super) fn set_expected(&self, expected: Option<Expected>) {
        self.expected.store(expected.map(Arc::new));
    }

    pub(super) fn set_synced_end(&self, end: i64) {
        if let Some(expected) = &*self.expected.load() {
            expected.synced_end.store(end, Ordering::SeqCst);
        }
    }

    /// Whether sled's open file is the one in the directory.
    pub(super) fn is_linked(&self) -> io::Result<bool> {
        match &*self.expected.load() {
            Some(expected) => is_linked(&self.dir.join("db"), expected.inode),
            None => Ok(true),
        }
    }

    pub(super) fn set_restored(&self) {
        self.was_restored.store(true, Ordering::Relaxed);
    }

    /// Whether deleted files have been written again since the last call.
    pub fn take_restored(&self) -> bool {
        self.was_restored.swap(false, Ordering::Relaxed)
    }

    /// Reads the files from the disk, and remembers whether they are damaged. Blocks.
    ///
    /// # Errors
    /// They cannot be opened for another reason than damage, such as a lack of file descriptors.
    pub fn verify(&self) -> io::Result<()> {
        let Some(expected) = self.expected.load_full() else {
            return Ok(());
        };

        let is_current = || {
            self.expected
                .load()
                .as_ref()
                .is_some_and(|now| Arc::ptr_eq(now, &expected))
        };

        match confirm_failure(|| expected.check(&self.dir, is_current)) {
            Err(error) if is_current() && is_damage(&error) => {
                tracing::error!(%error, "the log is damaged on this node's disk");
                expected.is_damaged.store(true, Ordering::Relaxed);
                Ok(())
            }
            Err(error) if is_current() => Err(error),
            _ => Ok(()),
        }
    }

    /// Whether the present files have failed a verification.
    pub fn is_damaged(&self) -> bool {
        let expected = self.expected.load();
        expected
            .as_ref()
            .is_some_and(|one| one.is_damaged.load(Ordering::Relaxed))
    }
}

/// Fails only if `check` fails twice in the same way.
///
/// A read that overlaps sled's reuse of a segment looks like damage, and under load so can the next, in another place.
/// Real damage stays where it is. If no failure repeats, the next verification decides.
fn confirm_failure(mut check: impl FnMut() -> io::Result<()>) -> io::Result<()> {
    const ATTEMPTS: usize = 5;

    let mut seen = HashSet::new();
    for _ in 0..ATTEMPTS {
        let Err(error) = check() else { break };
        if !seen.insert(error.to_string()) {
            return Err(error);
        }
    }
    Ok(())
}

fn is_damage(error: &io::Error) -> bool {
    matches!(
        error.kind(),
        io::ErrorKind::InvalidData | io::ErrorKind::NotFound
    ) || rustix::io::Errno::from_io_error(error) == Some(rustix::io::Errno::IO)
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use std::os::unix::fs::FileExt;

    use super::*;
    use crate::engine::{Batch, Keyspace, LogEngine, Op, Order, SledEngine};

    const CACHE_BYTES: u64 = 8 << 20;

    fn append(engine: &mut SledEngine, keys: Range<u64>) {
        let put = |key| Op::Put {
            space: Keyspace::Log,
            key,
            value: vec![7; 3000].into(),
        };
        engine
            .write(Batch {
                ops: keys.map(put).collect(),
            })
            .unwrap();
        engine.sync().unwrap();
    }

    fn is_damaged(engine: &SledEngine) -> bool {
        engine.integrity.verify().unwrap();
        engine.integrity.is_damaged()
    }

    #[test]
    fn writes_purges_and_restarts_are_not_taken_for_damage() {
        let dir = tempfile::tempdir().unwrap();
        for start in (0..1600).step_by(400) {
            let mut engine = SledEngine::open(dir.path(), CACHE_BYTES).unwrap();
            let integrity = engine.integrity();
            let writer = std::thread::spawn(move || {
                for first in (start..start + 400).step_by(20) {
                    let (space, keys) = (Keyspace::Log, 0..u64::saturating_sub(first, 100));
                    engine
                        .write(Batch {
                            ops: vec![Op::DeleteRange { space, keys }],
                        })
                        .unwrap();
                    append(&mut engine, first..first + 20);
                }
                engine
            });
            while !writer.is_finished() {
                integrity.verify().unwrap();
                assert!(!integrity.is_damaged());
            }
            assert!(!is_damaged(&writer.join().unwrap()));
        }
    }

    #[test]
    fn only_a_failure_that_repeats_counts() {
        let confirm = |failures: &[&str]| {
            let mut failures = failures.iter();
            confirm_failure(|| failures.next().map_or(Ok(()), |text| Err(damaged(text))))
        };

        assert!(confirm(&["segment 1", "segment 2"]).is_ok());
        assert!(confirm(&["segment 2", "segment 1", "segment 2"]).is_err());
    }

    #[test]
    fn each_kind_of_damage_is_found() {
        let size = SEGMENT.unsigned_abs();
        let zeros = vec![0; usize::try_from(size).unwrap()];
        let faults: [(&str, u64, &[u8]); 7] = [
            ("db", 6, b"header"),
            ("db", 5000, b"before the restart"),
            ("db", size + 5000, b"after it"),
            ("db", size, &zeros),
            ("db", size, b""),
            ("db", 0, b""),
            ("conf", 3, b"?"),
        ];
        for (name, at, bytes) in faults {
            let dir = tempfile::tempdir().unwrap();
            append(
                &mut SledEngine::open(dir.path(), CACHE_BYTES).unwrap(),
                0..20,
            );
            let mut engine = SledEngine::open(dir.path(), CACHE_BYTES).unwrap();
            append(&mut engine, 20..150);
            assert!(!is_damaged(&engine));
            let file = File::options()
                .write(true)
                .open(dir.path().join(name))
                .unwrap();
            match bytes {
                [] => file.set_len(at).unwrap(),
                _ => file.write_all_at(bytes, at).unwrap(),
            }
            assert!(
                is_damaged(&engine),
                "{} bytes at {at} of {name}",
                bytes.len()
            );
        }
    }

    #[test]
    fn a_sync_writes_deleted_or_replaced_files_again() {
        let faults: [fn(&Path) -> io::Result<()>; 4] = [
            |log| fs::remove_dir_all(log),
            |log| fs::remove_file(log.join("db")),
            |log| fs::remove_file(log.join("synced")),
            |log| fs::rename(log.join("conf"), log.join("db")),
        ];
        for fault in faults {
            let dir = tempfile::tempdir().unwrap();
            let log = dir.path().join("log");
            let mut engine = SledEngine::open(&log, CACHE_BYTES).unwrap();
            append(&mut engine, 0..10);
            fault(&log).unwrap();
            append(&mut engine, 10..20);
            assert!(engine.integrity.take_restored() && !is_damaged(&engine));
            drop(engine);
            let engine = SledEngine::open(&log, CACHE_BYTES).unwrap();
            let all = engine
                .reader()
                .range(Keyspace::Log, 0..99, Order::Ascending, 99);
            assert_eq!(all.unwrap().len(), 20);
        }
    }

    #[test]
    fn a_sync_fails_if_the_whole_data_directory_is_gone() {
        let dir = tempfile::tempdir().unwrap();
        let mut engine = SledEngine::open(&dir.path().join("log"), CACHE_BYTES).unwrap();
        drop(dir);
        assert!(
            engine
                .sync()
                .unwrap_err()
                .to_string()
                .contains("were deleted")
        );
    }
}
