//! Online defragmentation, which bounds the space amplification of sled's file.
//!
//! sled reuses a segment of its file only after it has moved all pages out of it. It moves too few,
//! so under regular purges the file grows without bound.
//!
//! A thread therefore measures the live records whenever the file has grown by a third, or much
//! has been deleted. If most of the file is unused, it copies them to a new file while the writer continues. The writer then
//! adds its latest changes to that [`Replacement`] and switches to it.
//!
//! Measuring reads most of the store, so it is skipped while the bytes written and deleted show that
//! enough of the file is in use.

use std::collections::BTreeSet;
use std::io;
use std::ops::Bound;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::thread::JoinHandle;

use hearth_base::sync::{Mutex, MutexGuard};
use sled::{Db, IVec};
use tokio::sync::oneshot;

use super::opening::free_bytes;
use super::reader::record_before;
use super::record::{record_key, stored_size};
use super::replacement::{self, Replacement};
use super::{bounded_reads, commit_record};
use crate::engine::Keyspace;

/// A smaller file is never defragmented.
const MIN_LENGTH: u64 = 16 << 20;

/// A file is replaced when it is this many times the size of its records.
const MAX_AMPLIFICATION: u64 = 3;

/// The expected ratio of a new file's size to that of its records. Measured: 1.3, and up to 2.7
/// with a writer at full speed.
const EXPECTED_AMPLIFICATION: u64 = 2;

/// Disk space that a copy leaves free for the writer. Checked after each step.
const RESERVED_SPACE: u64 = 16 << 20;

/// How many records the thread copies before it applies the writer's changes. It tries to leave no
/// more changed records than this for the writer to copy.
const COPY_BATCH: usize = 256;

/// Maximum number of rounds to get that close to the writer.
const MAX_CATCH_UPS: usize = 16;

/// The thread gives up if it falls this many records behind the writer.
const MAX_CHANGED: usize = 250_000;

/// The records are measured again when this fraction of the file has been deleted.
const DELETED_DIVISOR: u64 = 8;

pub(crate) struct Request {
    /// The log entries before this index are purged, and the copy does not read them.
    pub first_entry: u64,
    pub done: oneshot::Sender<io::Result<()>>,
}

/// Who waits for a copy that begins after their request, however little it frees. Clones share the list.
#[derive(Clone, Default)]
pub(crate) struct DefragmentationRequests(Arc<Mutex<Vec<Request>>>);

impl DefragmentationRequests {
    pub(crate) fn add(&self, request: Request) {
        self.lock().push(request);
    }

    fn lock(&self) -> MutexGuard<'_, Vec<Request>> {
        self.0.lock()
    }
}

/// Starts the background copy and hands its result to the writer.
pub(super) struct Defragmenter {
    dir: PathBuf,
    cache_bytes: u64,
    /// The length of the file at which its records are measured next.
    pub due_at: u64,
    /// A lower bound on the size of all records.
    min_used: u64,
    /// The size of the records deleted since the last decision to measure.
    deleted: u64,
    /// The end of the keys that are copied.
    end: Bound<IVec>,
    pub requests: DefragmentationRequests,
    /// The requests that the running copy is for.
    waiting: Vec<Request>,
    running: Option<Running>,
}

struct Running {
    task: Arc<CopyTask>,
    thread: JoinHandle<io::Result<(u64, Option<Replacement>)>>,
    /// The size of the records deleted since the thread started, which it may have counted.
    removed: u64,
}

impl Defragmenter {
    pub(crate) fn new(dir: &Path, cache_bytes: u64) -> Self {
        Self {
            dir: dir.to_owned(),
            cache_bytes,
            due_at: MIN_LENGTH,
            min_used: 0,
            deleted: 0,
            end: Bound::Unbounded,
            requests: DefragmentationRequests::default(),
            waiting: Vec::new(),
            running: None,
        }
    }

    /// Leaves the tables out of all further copies.
    pub(crate) fn forget_tables(&mut self) {
        self.stop();
        self.end = Bound::Excluded(IVec::from(&[Keyspace::TABLES[0] as u8]));
        self.min_used = 0;
        self.due_at = MIN_LENGTH;
    }

    /// Tells those who have requested the last copy how it has ended.
    pub(crate) fn answer(&mut self, result: &io::Result<()>) {
        for request in self.waiting.drain(..) {
            let result = result.as_ref().copied();
            let result = result.map_err(|error| io::Error::new(error.kind(), error.to_string()));
            drop(request.done.send(result));
        }
    }

    /// Whether a copy is running, which must be notified of [changed](Self::changed) keys.
    pub(crate) fn is_running(&self) -> bool {
        self.running.is_some()
    }

    /// Records the keys of records that were just written or deleted.
    pub(crate) fn changed(&self, keys: Vec<Vec<u8>>) {
        if let Some(running) = &self.running {
            let mut changed = running.task.changed();
            changed.take_if(|changed| changed.len() > MAX_CHANGED);
            if let Some(changed) = &mut *changed {
                changed.extend(keys);
            }
        }
    }

    /// Counts the sizes of the records that a batch has written, and of those it has replaced or deleted.
    pub(crate) fn count(&mut self, added: u64, removed: u64) {
        self.min_used = self.min_used.saturating_sub(removed) + added;
        self.deleted += removed;
        if let Some(running) = &mut self.running {
            running.removed += removed;
        }
    }

    /// Call between batches, with the length of the file. A returned replacement is durable and has
    /// all records of `db`. It must be installed before the next batch.
    ///
    /// A failure does not affect `db`, so it is only logged.
    pub(crate) fn poll(&mut self, db: &Arc<Db>, length: u64) -> Option<Replacement> {
        self.advance(db, length).unwrap_or_else(|error| {
            tracing::warn!(%error, "cannot defragment the store; its file keeps growing");
            self.due_at = length + length / 8;
            self.delete_copy();
            self.answer(&Err(error));
            None
        })
    }

    fn advance(&mut self, db: &Arc<Db>, length: u64) -> io::Result<Option<Replacement>> {
        if self.running.is_none() {
            self.start_if_due(db, length)?;
        }

        match self.running.take_if(|running| running.thread.is_finished()) {
            Some(ended) => self.finish(ended, length),
            None => Ok(None),
        }
    }

    fn start_if_due(&mut self, db: &Arc<Db>, length: u64) -> io::Result<()> {
        // A requested copy is made however little it frees.
        self.waiting = std::mem::take(&mut self.requests.lock());
        if !self.waiting.is_empty() {
            self.running = Some(self.start(db, u64::MAX)?);
            return Ok(());
        }

        let is_enabled = self.due_at != u64::MAX;
        let has_shrunk = length >= MIN_LENGTH && self.deleted >= length / DELETED_DIVISOR;
        let is_due = length >= self.due_at || (has_shrunk && is_enabled);
        if !is_due {
            return Ok(());
        }
        self.due_at = due_after(length);
        self.deleted = 0;

        // Measuring reads most of the store, so it is skipped if the lower bound already exceeds the limit.
        let limit = length / MAX_AMPLIFICATION;
        if self.min_used <= limit {
            self.running = Some(self.start(db, limit)?);
        }
        Ok(())
    }

    /// Like [`Self::poll`], but makes a new copy and waits for it.
    pub(crate) fn copy_now(&mut self, db: &Arc<Db>, length: u64) -> io::Result<Replacement> {
        self.requests.lock().append(&mut self.waiting);
        self.stop();
        let running = self.start(db, u64::MAX)?;
        let copy = self.finish(running, length)?;
        copy.ok_or_else(|| io::Error::other("the records were not copied"))
    }

    fn finish(&mut self, ended: Running, length: u64) -> io::Result<Option<Replacement>> {
        let panicked = |_| io::Error::other("the defragmentation thread panicked");
        let (used, copy) = ended.thread.join().map_err(panicked)??;
        self.min_used = self.min_used.max(used.saturating_sub(ended.removed));
        let Some(copy) = copy else {
            return Ok(None);
        };

        ended.task.catch_up(&copy)?;
        let after = copy.length()?;
        self.due_at = due_after(after);
        tracing::info!(before = length, after, "defragmented the store");
        Ok(Some(copy))
    }

    /// Starts a copy that is made only if the records are no larger than `limit`.
    fn start(&mut self, db: &Arc<Db>, limit: u64) -> io::Result<Running> {
        let start = match self.waiting.iter().map(|request| request.first_entry).max() {
            None | Some(0) => Bound::Unbounded,
            Some(first) => {
                self.min_used = 0;
                // The entry may be in a block that begins before it.
                let block = record_before(db, Keyspace::Log, first)?;
                Bound::Included(
                    record_key(Keyspace::Log, block.map_or(first, |(key, _)| key)).into(),
                )
            }
        };
        let task = Arc::new(CopyTask {
            start,
            db: Arc::clone(db),
            dir: self.dir.clone(),
            end: self.end.clone(),
            changed: Mutex::new(Some(BTreeSet::new())),
        });

        let shared = Arc::clone(&task);
        let cache_bytes = self.cache_bytes;
        let thread =
            hearth_base::threads::spawn("defragmenter", move || shared.run(limit, cache_bytes))?;
        Ok(Running {
            task,
            thread,
            removed: 0,
        })
    }

    /// Stops the thread after its current step, and deletes its copy.
    pub(crate) fn stop(&mut self) {
        if let Some(running) = self.running.take() {
            *running.task.changed() = None;
            drop(running.thread.join());
            self.delete_copy();
            self.waiting.clear();
        }
    }

    fn delete_copy(&self) {
        if let Err(error) = replacement::delete_unfinished(&self.dir) {
            tracing::warn!(%error, "cannot delete an unfinished copy of the store");
        }
    }
}

fn due_after(length: u64) -> u64 {
    (length + length / 3).max(MIN_LENGTH)
}

/// What the thread and the writer share.
struct CopyTask {
    db: Arc<Db>,
    dir: PathBuf,
    /// The keys that are copied besides that of the commit record.
    start: Bound<IVec>,
    end: Bound<IVec>,
    /// The keys of records that may differ in the copy. `None` stops the thread.
    changed: Mutex<Option<BTreeSet<Vec<u8>>>>,
}

impl CopyTask {
    /// Copies the records unless their size exceeds `limit`. Also returns the size that it has measured.
    fn run(&self, limit: u64, cache_bytes: u64) -> io::Result<(u64, Option<Replacement>)> {
        let used = self.measure(limit)?;
        if used > limit {
            return Ok((used, None));
        }

        self.require_free_space(used * EXPECTED_AMPLIFICATION)?;
        let copy = Replacement::create(&self.dir, cache_bytes)?;
        self.copy_keys(&copy, std::iter::once(commit_record::KEY.to_vec()))?;

        let mut from = self.start.clone();
        while let Some(last) = self.copy_step(&copy, from)? {
            self.require_free_space(0)?;
            // Later steps read the other keys.
            let changed = self.take_changed()?.into_iter();
            self.copy_keys(&copy, changed.take_while(|key| **key <= *last))?;
            from = Bound::Excluded(last);
        }

        for _ in 0..MAX_CATCH_UPS {
            self.require_free_space(0)?;
            self.catch_up(&copy)?;
            if self.changed().as_ref().map_or(0, BTreeSet::len) <= COPY_BATCH {
                break;
            }
        }
        Ok((used, Some(copy)))
    }

    /// The total size of all records. Stops counting once it exceeds `limit`.
    fn measure(&self, limit: u64) -> io::Result<u64> {
        let mut used = 0;
        for found in bounded_reads::scan(&self.db, (self.start.clone(), self.end.clone())) {
            used += stored_size(&found?.1);
            if used > limit {
                break;
            }
            // Nothing is copied yet.
            self.take_changed()?;
        }
        Ok(used)
    }

    /// Copies the next records and returns the last key. Each step uses a new iterator, because an
    /// iterator keeps the version of a page that it first saw.
    fn copy_step(&self, copy: &Replacement, from: Bound<IVec>) -> io::Result<Option<IVec>> {
        let next = bounded_reads::scan(&self.db, (from, self.end.clone())).take(COPY_BATCH);
        let records: Vec<_> = next.collect::<io::Result<_>>()?;
        copy.append(&records)?;
        Ok(records.last().map(|(key, _)| key.clone()))
    }

    /// Copies what has changed, and makes the copy durable.
    fn catch_up(&self, copy: &Replacement) -> io::Result<()> {
        self.copy_keys(copy, self.take_changed()?.into_iter())?;
        copy.sync()
    }

    fn copy_keys(
        &self,
        copy: &Replacement,
        mut keys: impl Iterator<Item = Vec<u8>>,
    ) -> io::Result<()> {
        keys.try_for_each(|key| copy.set(&key, bounded_reads::get(&self.db, &key)?))
    }

    fn require_free_space(&self, bytes: u64) -> io::Result<()> {
        let free = free_bytes(&self.dir)? >> 20;
        let needed = (bytes + RESERVED_SPACE) >> 20;
        if free < needed {
            let reason = format!("the disk has {free} MiB free, but a copy needs {needed} MiB");
            return Err(io::Error::new(io::ErrorKind::StorageFull, reason));
        }
        Ok(())
    }

    fn take_changed(&self) -> io::Result<BTreeSet<Vec<u8>>> {
        let taken = self.changed().as_mut().map(std::mem::take);
        taken.ok_or_else(|| io::Error::other("the copy cannot keep up with the write rate"))
    }

    fn changed(&self) -> MutexGuard<'_, Option<BTreeSet<Vec<u8>>>> {
        self.changed.lock()
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use crate::engine::{Batch, Keyspace, LogEngine, Op, SledEngine};

    #[test]
    fn a_store_that_has_only_grown_is_not_measured() {
        let dir = tempfile::tempdir().unwrap();
        let mut engine = SledEngine::open(dir.path(), 8 << 20).unwrap();
        let mut is_measured_after = |ops| {
            engine.write(Batch { ops }).unwrap();
            let db = engine.db.db().unwrap();
            engine.defragmenter.due_at = 0;
            engine.defragmenter.poll(&db, 600_000);
            let is_measured = engine.defragmenter.is_running();
            engine.defragmenter.stop();
            is_measured
        };
        let space = Keyspace::Audit;
        let put = |key| Op::Put {
            space,
            key,
            value: vec![1; 1000].into(),
        };
        assert!(!is_measured_after((0..300).map(put).collect()));
        assert!(!is_measured_after(vec![Op::DeleteRange {
            space,
            keys: 0..50
        }]));
        engine
            .write(Batch {
                ops: vec![Op::DeleteRange {
                    space,
                    keys: 50..201,
                }],
            })
            .unwrap();
        let min_used = engine.defragmenter.min_used;
        assert!((90_000..=101_000).contains(&min_used), "{min_used}");
    }
}
