//! Finds the log entry at which a node keeps crashing.
//!
//! A failed allocation or the OOM killer runs no code of ours, so the node records what it is about
//! to apply in the file `applying`, and reads the file at the next start. The file is never synced:
//! the page cache outlives the process.
//!
//! A node in a crash loop dies while it replays its log, or just after. So only the replay is recorded,
//! and after a crash also the next [`TRACKED_AFTER_CRASH`] entries. Otherwise a running node pays
//! nothing. Entries are applied in batches; those that are suspected are applied one at a time, so
//! that the next crash identifies a single entry.

use std::fs::{self, File, OpenOptions};
use std::io;
use std::ops::RangeInclusive;
use std::os::unix::fs::{FileExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use openraft::storage::RaftLogReader;

use super::entry_info::EntryInfo;
use super::log_store::LogStore;

/// Exists while a node runs, and after it has crashed.
const FILE: &str = "applying";

/// An entry can be applied before it is on the local disk, so it may be missing from the log after
/// the crash and arrive again from the leader.
const TRACKED_AFTER_CRASH: u64 = 4096;

/// After a crash, this many entries at the end of the log are suspects.
const SUSPECTED_TAIL: u64 = 256;

/// A kill or a power cut can hit any entry once.
const MIN_REPORTED_CRASHES: u64 = 2;

/// The entries that a node was applying when its process ended.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Crash {
    pub entries: RangeInclusive<u64>,
    /// How many runs in a row are known to have ended there.
    pub count: u64,
}

impl Crash {
    /// The last crash in a data directory, if it happened while entries were applied.
    pub(super) fn read(dir: &Path) -> Option<Self> {
        let text = fs::read_to_string(dir.join(FILE)).ok()?;
        let mut numbers = text.split_whitespace().map(|word| word.parse().ok());
        let first = numbers.next()??;
        let last = numbers.next()??;
        let count = numbers.next()??;

        (count > 0).then_some(Self {
            entries: first..=last,
            count,
        })
    }

    /// Forgets the last crash, after a repair.
    pub(super) fn clear(dir: &Path) -> io::Result<()> {
        match fs::remove_file(dir.join(FILE)) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
            _ => Ok(()),
        }
    }

    /// Whether it is unlikely to be a coincidence.
    pub(crate) const fn is_repeated(&self) -> bool {
        self.count >= MIN_REPORTED_CRASHES
    }

    /// The index, if the crash is narrowed down to one entry.
    pub fn index(&self) -> Option<u64> {
        Some(*self.entries.start()).filter(|first| first == self.entries.end())
    }
}

/// Records which entries are being applied. The default records nothing.
#[derive(Debug, Default)]
pub(crate) struct ApplyTracker {
    dir: PathBuf,
    file: Option<File>,
    previous: Option<Crash>,
    /// The end of the log, if the previous run did not shut down cleanly.
    suspected_tail: Option<RangeInclusive<u64>>,
    tracked_until: u64,
    is_applying: AtomicBool,
}

impl ApplyTracker {
    /// `log_end` is the index of the last entry at startup. A node starts even if the file cannot
    /// be written.
    pub(crate) fn open(dir: &Path, log_end: u64) -> Self {
        let path = dir.join(FILE);
        let has_crashed = path.exists();
        let previous = Crash::read(dir);

        let mut options = OpenOptions::new();
        options.write(true).create(true).truncate(false).mode(0o600);
        let file = options.open(&path).inspect_err(|error| {
            tracing::warn!(%error, "cannot open {}; a crash loop will not be reported", path.display());
        });

        Self {
            dir: dir.to_owned(),
            file: file.ok(),
            previous,
            suspected_tail: has_crashed.then(|| log_end.saturating_sub(SUSPECTED_TAIL)..=log_end),
            tracked_until: match has_crashed {
                true => log_end.saturating_add(TRACKED_AFTER_CRASH),
                false => log_end,
            },
            is_applying: AtomicBool::new(false),
        }
    }

    /// Logs the entry at which the previous run ended. The node then tries that entry again: it may
    /// have more memory now, or the crash may have had another cause.
    pub(crate) async fn report(&self, log: &mut LogStore) -> io::Result<()> {
        let Some(crash) = &self.previous else {
            return Ok(());
        };

        let entry = match crash.index() {
            Some(index) => log.try_get_log_entries(index..=index).await?.pop(),
            None => None,
        };
        let Some(entry) = entry.as_ref().map(EntryInfo::of) else {
            let first = crash.entries.start();
            let last = crash.entries.end();
            tracing::warn!(
                "the previous run ended while applying log entries {first} to {last}; applying them one at a time"
            );
            return Ok(());
        };

        if entry.needs_newer_release() {
            return Ok(());
        }
        if !crash.is_repeated() {
            tracing::info!("the previous run ended while applying log {entry}");
            return Ok(());
        }

        let index = entry.index;
        tracing::error!(
            index,
            command = entry.command.as_str(),
            author = entry.author.as_deref(),
            crashes = crash.count,
            "the previous run ended while applying log {entry}; if this repeats, stop all nodes and run `hearth recover --data-dir {} --skip-entry {index}` on each (see \"Crash loop\" in the troubleshooting guide)",
            self.dir.display()
        );
        Ok(())
    }

    /// Whether this entry must be applied in a batch of its own.
    pub(crate) fn is_suspect(&self, index: u64) -> bool {
        let crashed = self.previous.as_ref().map(|crash| &crash.entries);
        let mut suspects = crashed.into_iter().chain(&self.suspected_tail);
        suspects.any(|entries| entries.contains(&index))
    }

    /// Records that these entries are being applied, if they are tracked. Returns whether they are;
    /// then [`ApplyTracker::finish`] must follow.
    pub(crate) async fn begin(self: &Arc<Self>, first: u64, last: u64) -> bool {
        if self.file.is_none() || first > self.tracked_until {
            return false;
        }

        let earlier = self.previous.as_ref();
        let earlier = earlier.filter(|crash| crash.entries.contains(&first));
        let count = earlier.map_or(0, |crash| crash.count).saturating_add(1);

        self.is_applying.store(true, Ordering::Relaxed);
        self.write(first, last, count).await;
        true
    }

    /// Records that the process has survived the entries.
    pub(crate) async fn finish(self: &Arc<Self>) {
        self.write(0, 0, 0).await;
        self.is_applying.store(false, Ordering::Relaxed);
    }

    /// Records a clean shutdown, unless an entry has failed or is still being applied.
    pub(crate) fn close(&self) {
        if self.file.is_some() && !self.is_applying.load(Ordering::Relaxed) {
            // If the file stays, the next start only applies some entries more slowly.
            let _ = Crash::clear(&self.dir);
        }
    }

    /// All records have the same length, so one write replaces the previous record. A stalled file system blocks it.
    async fn write(self: &Arc<Self>, first: u64, last: u64, count: u64) {
        let tracker = Arc::clone(self);
        let record = format!("{first:20} {last:20} {count:20}\n");
        let write = move || {
            tracker
                .file
                .as_ref()
                .map(|file| file.write_all_at(record.as_bytes(), 0))
        };
        if let Ok(Some(Err(error))) = tokio::task::spawn_blocking(write).await {
            tracing::debug!(%error, "cannot record the entries that are being applied");
        }
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_crash_in_a_batch_is_narrowed_down_to_one_entry() {
        let dir = tempfile::tempdir().unwrap();
        let start = || Arc::new(ApplyTracker::open(dir.path(), 10_000));
        let first = start();
        assert!(!first.is_suspect(10_000));
        assert!(first.begin(1, 1024).await);
        let second = start();
        assert_eq!(Crash::read(dir.path()).unwrap().index(), None);
        assert!(second.is_suspect(700) && !second.is_suspect(1025) && second.is_suspect(10_000));
        second.begin(700, 700).await;
        let crash = Crash::read(dir.path()).unwrap();
        assert_eq!((crash.index(), crash.count), (Some(700), 2));
    }

    #[tokio::test]
    async fn a_running_node_records_nothing_and_a_clean_stop_leaves_no_suspects() {
        let dir = tempfile::tempdir().unwrap();
        let tracker = Arc::new(ApplyTracker::open(dir.path(), 10));
        assert!(tracker.begin(1, 10).await);
        tracker.finish().await;
        assert!(!tracker.begin(11, 11).await);
        assert_eq!(Crash::read(dir.path()), None);
        tracker.close();
        assert!(!ApplyTracker::open(dir.path(), 10).is_suspect(10));
    }

    #[tokio::test]
    async fn after_a_crash_the_entries_beyond_the_log_are_recorded_for_a_while() {
        let dir = tempfile::tempdir().unwrap();
        drop(ApplyTracker::open(dir.path(), 10));

        let tracker = Arc::new(ApplyTracker::open(dir.path(), 10));
        let last = 10 + TRACKED_AFTER_CRASH;
        assert!(tracker.begin(last, last).await);
        assert!(!tracker.begin(last + 1, last + 1).await);
    }
}
