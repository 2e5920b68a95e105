//! The log engine on disk: the embedded key-value store sled, version 0.34.7.
//!
//! sled alone does not provide the guarantees of [`LogEngine`]. This module adds what is missing:
//!
//! - *Sync.* sled's own sync is not durable on Linux. [`hearth_fsync`] replaces it.
//! - *Atomic batches.* sled writes its file in order, so a crash can only truncate it. The last
//!   record of every batch is its [`CommitRecord`]. If that is on disk, the whole batch is.
//!   [`SledEngine::open`] deletes the records of a batch without one.
//! - *Corruption detection.* sled silently truncates a tail that it cannot read.
//!   [`DurableWatermark`] counts the synced batches in a separate file. A store that has fewer
//!   batches is rejected, and so is one without the [`LastEntry`] that its commit record names.
//! - *Safe startup.* sled's recovery can destroy what it cannot read. [`mod@opening`] gives it a copy,
//!   [`trial`] limits its time and memory, [`panics`] reports its panics as damage, and [`switch`] installs the result.
//! - *Checks while it is open.* A sync first writes [`deleted_files`] again, and [`LogIntegrity`] finds damaged ones.
//! - *Bounded memory.* sled's iterators overrun its cache limit. All scans go through [`bounded_reads`].
//! - *Bounded file size.* sled reuses too little of the deleted space. [`Defragmenter`] reclaims
//!   it.
//!
//! From store format 7, most batches are synced in a [`journal`] instead, and reach sled together with later ones.
//!
//! ```text
//! writer ── Batch ──▶ Journal ──▶ WriteSet ──▶ records of at most 4 KiB, then the CommitRecord ──▶ sled
//! ```
//!
//! [`record`] describes the bytes of a record.

mod bounded_reads;
mod commit_record;
mod defragmenter;
mod deleted_files;
mod file_format;
mod integrity;
mod journal;
mod journaled;
mod last_entry;
mod open_db;
mod opening;
mod page_cache;
mod panics;
mod reader;
mod record;
mod replacement;
mod switch;
mod trial;
mod watermark;
mod write_set;

use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use arc_swap::ArcSwapOption;
use hearth_base::sync::RwLock;

use self::commit_record::CommitRecord;
use self::defragmenter::Defragmenter;
pub(super) use self::defragmenter::{DefragmentationRequests, Request};
use self::integrity::Expected;
pub use self::integrity::LogIntegrity;
use self::journal::Journal;
pub(super) use self::journal::META_JOURNAL;
use self::journaled::Journaled;
use self::last_entry::LastEntry;
use self::open_db::OpenDb;
use self::opening::StoreCopy;
use self::page_cache::PageCacheCharge;
pub use self::panics::{catch_sled_panic, report_sled_panic};
use self::reader::SledReader;
use self::replacement::Replacement;
use self::trial::TrialError;
pub use self::trial::init_recovery_trials;
use self::watermark::DurableWatermark;
use self::write_set::{RecordChanges, WriteSet};
use super::{Batch, Keyspace, LogEngine, Op, TableReader, damaged};
use crate::segments::unless_damaged;

/// sled's handle, shared with the readers. `None` once the engine is closed.
type SharedDb = Arc<ArcSwapOption<::sled::Db>>;

/// A [`LogEngine`] on top of sled.
pub struct SledEngine {
    dir: PathBuf,
    db: OpenDb,
    integrity: Arc<LogIntegrity>,
    watermark: DurableWatermark,
    /// The commit record of sled's newest batch, but with the number of the journal's newest one.
    commit: CommitRecord,
    /// `None` in a store without one, and while the engine starts or stops.
    journal: Option<Journal>,
    journaled: Journaled,
    defragmenter: Defragmenter,
    page_cache: PageCacheCharge,
    /// Readers hold it shared. The writer holds it exclusively while a batch moves values between
    /// records.
    layout: Arc<RwLock<()>>,
    /// The copy that sled has open, until it replaces the original.
    copy: Option<StoreCopy>,
    /// Whether the files may have been changed.
    is_active: bool,
}

impl SledEngine {
    /// Whether `dir` holds a store.
    pub fn exists(dir: &Path) -> bool {
        dir.join("db").exists()
    }

    /// Opens the store in `dir` or creates one. `cache_bytes` bounds sled's page cache. Blocks.
    ///
    /// # Errors
    /// Another process uses it ([`io::ErrorKind::ResourceBusy`]), it is corrupt
    /// ([`io::ErrorKind::InvalidData`]), or the disk is full ([`io::ErrorKind::StorageFull`]) or
    /// failed.
    pub fn open(dir: &Path, cache_bytes: u64) -> io::Result<Self> {
        let mut engine = Self::recover(dir, cache_bytes)?;
        engine.activate()?;
        Ok(engine)
    }

    /// Like [`SledEngine::open`], but an existing store is unchanged until [`LogEngine::activate`].
    pub(super) fn recover(dir: &Path, cache_bytes: u64) -> io::Result<Self> {
        let is_new = !Self::exists(dir);
        std::fs::create_dir_all(dir)?;
        if is_new && DurableWatermark::open(dir)?.is_some() {
            return Err(damaged("the log is gone, but its watermark file exists"));
        }

        let copy = opening::prepare(dir, !is_new)?;
        let watermark = DurableWatermark::open(dir)?;
        let opened = copy.as_ref().map_or(dir, |copy| &copy.dir);
        if !is_new {
            trial::run(opened)?;
        }

        let db = open_sled(opened, cache_bytes)?;
        let file = sync_files(opened, &db, is_new)?;
        let mut commit = CommitRecord::read(&db)?;
        let journaled = replay_journal(dir, &mut commit)?;
        let watermark = check_watermark(dir, watermark, &db, &commit)?;

        let db = OpenDb::new(db, file);
        let expected = Expected::of_recovered(opened, db.synced_end()?)?;
        delete_uncommitted(&db, &commit)?;

        let last_entry = LastEntry::read(&SledReader::new(db.shared(), Arc::default()), u64::MAX)?;
        if let Some(expected) = std::mem::replace(&mut commit.last_entry, last_entry) {
            expected.check(last_entry)?;
        }

        Ok(Self {
            dir: dir.to_owned(),
            integrity: LogIntegrity::new(dir, expected),
            db,
            watermark,
            commit,
            journal: None,
            journaled,
            defragmenter: Defragmenter::new(dir, cache_bytes),
            page_cache: PageCacheCharge::new(cache_bytes),
            layout: Arc::default(),
            copy,
            is_active: false,
        })
    }

    /// Lets `read` see whatever sled recovers from a damaged store, which stays unchanged. Without
    /// `uses_page_table`, sled reads nothing but its main file, and all of that. Blocks.
    ///
    /// # Errors
    /// sled cannot open it, the disk has no room for a copy, or `read` fails.
    pub fn salvage<T>(
        dir: &Path,
        cache_bytes: u64,
        uses_page_table: bool,
        read: impl FnOnce(&dyn TableReader) -> io::Result<T>,
    ) -> io::Result<T> {
        let no_room = || {
            io::Error::new(
                io::ErrorKind::StorageFull,
                "the disk has no room for a copy of the log",
            )
        };
        let new_copy = || -> io::Result<StoreCopy> {
            let copy = opening::prepare(dir, true)?.ok_or_else(no_room)?;
            if !uses_page_table {
                copy.keep_only_main_file()?;
            }
            Ok(copy)
        };

        // After any other failure, the records before it can be saved.
        if let Err(TrialError::Exceeded(error)) = trial::run(&new_copy()?.dir) {
            return Err(error);
        }

        let copy = new_copy()?;
        let db = open_sled(&copy.dir, cache_bytes)?;
        let replay = |mut commit| replay_journal(dir, &mut commit);
        let journaled = unless_damaged(CommitRecord::read(&db).and_then(replay))?;

        let sled = SledReader::new(Arc::new(ArcSwapOption::from_pointee(db)), Arc::default());
        read(&journaled.unwrap_or_default().over(sled))
    }

    /// # Errors
    /// The disk lacks the room that a salvage of the store in `dir` needs.
    pub fn require_space_to_salvage(dir: &Path) -> io::Result<()> {
        opening::require_space_to_salvage(dir)
    }

    /// Atomically replaces the damaged store in `dir` with the closed one in `new`, and keeps its files in `aside`. Blocks.
    ///
    /// # Errors
    /// The disk is full or failed.
    pub fn replace(dir: &Path, new: &Path, aside: &Path) -> io::Result<()> {
        opening::replace(dir, new, aside)
    }

    /// Deletes what a recovery that has panicked has left behind.
    pub fn clean_up(dir: &Path) {
        let _ = opening::delete_copy(dir); // otherwise the next start deletes it
    }

    /// Lets the next defragmentation drop everything but the log and its metadata.
    pub(super) fn forget_tables(&mut self) {
        self.defragmenter.forget_tables();
    }

    pub(super) fn defragmentation_requests(&self) -> DefragmentationRequests {
        self.defragmenter.requests.clone()
    }

    pub(super) fn integrity(&self) -> Arc<LogIntegrity> {
        Arc::clone(&self.integrity)
    }

    #[cfg(any(test, feature = "testing"))]
    pub fn disable_defragmentation(&mut self) {
        self.defragmenter.due_at = u64::MAX;
    }

    fn sled_reader(&self) -> SledReader {
        SledReader::new(self.db.shared(), Arc::clone(&self.layout))
    }

    /// Writes the journal's values to sled, without a sync.
    fn drain_journal(&mut self) -> io::Result<()> {
        let ops = self.journaled.to_ops();
        if !ops.is_empty() {
            self.write_to_sled(Batch { ops })?;
            self.journaled.clear();
        }
        Ok(())
    }

    /// Drains the journal, and writes a commit record that does not point to it, without a sync.
    fn close_journal(&mut self) -> io::Result<()> {
        if self.journal.take().is_some() {
            self.drain_journal()?;
            self.write_to_sled(Batch::default())?;
        }
        Ok(())
    }

    /// Makes everything durable in sled, so that the journal can begin again.
    fn checkpoint(&mut self) -> io::Result<()> {
        self.drain_journal()?;
        self.db.sync()?;
        self.integrity.set_synced_end(self.db.synced_end()?);

        // The journal takes no batch before sled's commit record points to it.
        if let Some(journal) = &mut self.journal
            && self.commit.is_journaled
        {
            journal.rewind();
        }
        Ok(())
    }

    fn write_to_sled(&mut self, batch: Batch) -> io::Result<()> {
        let had_salt = self.commit.meta.contains_key(&META_JOURNAL);
        if let Some(journal) = &mut self.journal {
            journal.bypass();
        }

        let reader = self.sled_reader();
        self.commit.last_entry = LastEntry::after(self.commit.last_entry, &batch.ops, &reader)?;

        let db = self.db.db()?;
        let CommitRecord { meta, ends, .. } = &mut self.commit;
        let mut writes = WriteSet::new(&db, ends);
        for op in batch.ops {
            match op {
                // The metadata is stored inside the commit record.
                Op::Put {
                    space: Keyspace::Meta,
                    key,
                    value,
                } => drop(meta.insert(key, value)),
                Op::Delete {
                    space: Keyspace::Meta,
                    key,
                } => drop(meta.remove(&key)),
                Op::DeleteRange {
                    space: Keyspace::Meta,
                    keys,
                } => meta.retain(|key, _| !keys.contains(key)),
                Op::Put { space, key, value } => writes.put(space, key, value)?,
                Op::Delete { space, key } => writes.delete(space, key..key.saturating_add(1))?,
                Op::DeleteRange { space, keys } => writes.delete(space, keys)?,
            }
        }

        let layout = writes.moves_values().then(|| Arc::clone(&self.layout));
        let changes = writes.into_changes()?;
        let (added, removed) = changes.sizes(&db)?;
        self.defragmenter.count(added, removed);

        // The commit record may become durable at any time, so the journal that it points to must exist first.
        if !had_salt && self.commit.meta.contains_key(&META_JOURNAL) {
            self.journal = Journal::create(&self.dir, &self.commit)?;
        }
        self.commit.is_journaled = self.journal.is_some();

        let _exclusive = layout.as_deref().map(RwLock::write);
        self.commit.batch += 1;
        self.store(changes)
    }

    /// Writes the records of a batch, its commit record last.
    fn store(&mut self, changes: RecordChanges) -> io::Result<()> {
        let (commit_key, commit) = self.commit.encode()?;
        let keys = self.defragmenter.is_running().then(|| changes.keys());

        match changes {
            // Cheaper than a sled batch, and as safe: after a crash nothing reads beyond the ends
            // in the commit record.
            RecordChanges::Append(records) => {
                for (key, record) in records {
                    self.db.insert(&key, record)?;
                }
                self.db.insert(commit_key, commit)?;
            }
            RecordChanges::Update(mut records) => {
                records.insert(commit_key.to_vec(), Some(commit));
                self.db.apply(records)?;
            }
        }

        if let Some(mut keys) = keys {
            keys.push(commit_key.to_vec());
            self.defragmenter.changed(keys);
        }
        Ok(())
    }

    /// Starts a defragmentation copy if one is due, and switches to one that is ready. Called
    /// before each batch that bypasses the journal, and while the engine is idle.
    pub fn defragment(&mut self) -> io::Result<()> {
        self.drain_journal()?;

        let length = self.db.length()?;
        self.page_cache.set_file_length(length);
        let ready = self.defragmenter.poll(&self.db.db()?, length);
        match ready {
            // If the files were deleted, the copy may be gone too. The next sync then makes another.
            Some(replacement) if self.has_files()? => self.switch_to(replacement),
            _ => Ok(()),
        }
    }

    /// The replacement must have the journal's values. The journal is replaced too, because its old records may have erased text.
    fn switch_to(&mut self, replacement: Replacement) -> io::Result<()> {
        self.integrity.set_expected(None);
        let (db, file) = replacement.install()?;
        self.db.replace(db, file);
        self.journal = Journal::create(&self.dir, &self.commit)?;

        self.integrity
            .set_expected(Some(Expected::of_new(&self.dir)?));
        self.integrity.set_synced_end(self.db.synced_end()?);
        self.defragmenter.answer(&Ok(()));
        Ok(())
    }
}

impl LogEngine for SledEngine {
    fn activate(&mut self) -> io::Result<()> {
        if std::mem::replace(&mut self.is_active, true) {
            return Ok(());
        }

        self.db.verify_sync()?;
        if let Some(copy) = self.copy.take() {
            copy.install()?;
        }

        // A new file, because a record after a torn one would become valid again once its predecessor is written.
        self.checkpoint()?;
        self.journal = Journal::create(&self.dir, &self.commit)?;

        self.watermark.set(self.commit.batch)
    }

    fn write(&mut self, batch: Batch) -> io::Result<()> {
        self.activate()?;

        if let Some(journal) = &mut self.journal
            && journal.add(&batch.ops)?
        {
            self.journaled.extend(batch.ops);
            return Ok(());
        }

        self.defragment()?;
        self.write_to_sled(batch)
    }

    fn sync(&mut self) -> io::Result<()> {
        self.activate()?;

        match self
            .journal
            .as_mut()
            .filter(|journal| !journal.is_bypassed())
        {
            Some(journal) => self.commit.batch = journal.sync(self.commit.batch)?,
            None => self.checkpoint()?,
        }

        self.restore_if_deleted()?;
        self.watermark.set(self.commit.batch)
    }

    fn probe(&mut self) -> io::Result<()> {
        if !self.is_active {
            return Ok(());
        }

        self.defragment()?;
        self.checkpoint()?;
        self.restore_if_deleted()?;

        self.watermark.set(self.commit.batch)?;
        self.watermark.sync()
    }

    fn prepare_close(&mut self) -> io::Result<()> {
        self.close_journal()?;
        self.probe()
    }

    fn reader(&self) -> Arc<dyn TableReader> {
        Arc::new(self.journaled.over(self.sled_reader()))
    }

    /// Returns once the files are released.
    fn close(&mut self) {
        if self.db.db().is_err() {
            return;
        }

        self.integrity.set_expected(None);
        self.defragmenter.stop();
        if let Err(error) = self.watermark.sync() {
            tracing::warn!(%error, "cannot sync the log's watermark file");
        }
        if let Err(error) = self.db.close() {
            tracing::warn!(%error, "cannot tell whether the log engine has released its files");
        }
        self.copy = None;
        self.journal = None;
        self.journaled.clear();
    }
}

impl Drop for SledEngine {
    fn drop(&mut self) {
        self.close();
    }
}

fn open_sled(dir: &Path, cache_bytes: u64) -> io::Result<::sled::Db> {
    let opened = ::sled::Config::new()
        .path(dir)
        .cache_capacity(cache_bytes)
        .mode(::sled::Mode::HighThroughput)
        .flush_every_ms(None)
        .use_compression(false)
        .open();
    opened.map_err(|error| match error {
        ::sled::Error::Io(e) if e.to_string().contains("could not acquire lock") => in_use(dir),
        other => to_io_error(other),
    })
}

fn in_use(dir: &Path) -> io::Error {
    let text = format!("{} is in use by another process", dir.display());
    io::Error::new(io::ErrorKind::ResourceBusy, text)
}

/// Syncs whatever a crash left in the page cache, because new batches build on it. Returns sled's
/// file.
fn sync_files(dir: &Path, db: &::sled::Db, is_new: bool) -> io::Result<File> {
    let file = File::open(dir.join("db"))?;
    file.sync_data()?;
    if is_new {
        db.flush().map_err(to_io_error)?;
        file.sync_all()?;
        File::open(dir)?.sync_all()?;
    }
    Ok(file)
}

/// Reads the journal's batches after `commit`, and counts them in it.
fn replay_journal(dir: &Path, commit: &mut CommitRecord) -> io::Result<Journaled> {
    let journaled = Journaled::default();
    for ops in journal::read(dir, commit)? {
        journaled.extend(ops);
        commit.batch += 1;
    }
    Ok(journaled)
}

/// Checks that sled and the journal have every batch that was synced. An empty store gets a new watermark.
fn check_watermark(
    dir: &Path,
    watermark: Option<DurableWatermark>,
    db: &::sled::Db,
    commit: &CommitRecord,
) -> io::Result<DurableWatermark> {
    let watermark = match watermark {
        Some(watermark) => watermark,
        None if db.is_empty() => DurableWatermark::create(dir)?,
        None => {
            return Err(damaged(
                "the watermark file, which records how much of the log was synced, is gone",
            ));
        }
    };

    if commit.batch < watermark.batches() {
        return Err(damaged(format_args!(
            "the log ends at batch {}, but {} were synced",
            commit.batch,
            watermark.batches()
        )));
    }
    Ok(watermark)
}

/// Deletes what an unfinished batch appended.
fn delete_uncommitted(db: &OpenDb, commit: &CommitRecord) -> io::Result<()> {
    let stored = db.db()?;
    for space in Keyspace::ALL {
        let uncommitted = record::key_range(space, commit.end_of(space)..u64::MAX);
        for found in bounded_reads::scan(&stored, uncommitted) {
            db.remove(&found?.0)?;
        }
    }
    Ok(())
}

fn to_io_error(error: ::sled::Error) -> io::Error {
    match error {
        ::sled::Error::Io(e) => e,
        ::sled::Error::Corruption { .. } => damaged("the log engine found corrupt pages"),
        other => damaged(other),
    }
}
