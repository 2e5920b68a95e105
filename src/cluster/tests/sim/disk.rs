//! A simulated disk. Writes are readable at once and durable only after a sync. A crash loses the
//! rest.

use std::collections::{BTreeMap, VecDeque};
use std::fmt::Debug;
use std::io;
use std::ops::{Bound, RangeBounds};
use std::sync::Arc;
use std::time::Duration;

use hearth_base::sync::{Mutex, MutexGuard};
use openraft::AsyncRuntime;
use openraft::storage::{IOFlushed, LogState, RaftLogReader, RaftLogStorage};
use tokio::sync::{Notify, oneshot};

use super::flag::Flag;
use super::machine::StoredSnapshot;
use super::rng::Rng;
use super::runtime::SimRuntime;
use super::types::{Entry, LogId, Types, Vote};

/// How long a sync takes, in milliseconds.
const SYNC_MS: std::ops::Range<u64> = 0..3;
/// The sync time of a slow disk.
const SLOW_SYNC_MS: std::ops::Range<u64> = 50..700;

#[derive(Clone, Default)]
struct Files {
    vote: Option<Vote>,
    committed: Option<LogId>,
    purged: Option<LogId>,
    log: BTreeMap<u64, Entry>,
    snapshot: Option<StoredSnapshot>,
}

enum Op {
    Vote(Vote),
    Committed(Option<LogId>),
    Append(Entry),
    Truncate(Option<LogId>),
    Purge(LogId),
    Snapshot(StoredSnapshot),
}

enum Completion {
    None,
    Flushed(IOFlushed<Types>),
    Reply(oneshot::Sender<()>),
}

struct DiskState {
    synced: Files,
    /// The contents with writes that are not synced yet.
    written: Files,
    waiting: VecDeque<(Op, Completion)>,
    boot: u64,
    slow: bool,
}

/// A simulated disk. Clones share the same contents.
#[derive(Clone)]
pub(crate) struct Disk {
    state: Arc<Mutex<DiskState>>,
    changed: Arc<Notify>,
    rng: Rng,
}

/// The disk for one process. After a crash its operations fail.
#[derive(Clone)]
pub(crate) struct LogStore {
    disk: Disk,
    boot: u64,
}

impl Files {
    fn apply(&mut self, op: &Op) {
        match op {
            Op::Vote(vote) => self.vote = Some(*vote),
            Op::Committed(committed) => self.committed = *committed,
            Op::Append(entry) => drop(self.log.insert(entry.log_id.index, entry.clone())),
            Op::Truncate(kept) => drop(self.log.split_off(&kept.map_or(0, |id| id.index + 1))),
            Op::Purge(upto) => {
                self.purged = self.purged.max(Some(*upto));
                self.log = self.log.split_off(&(upto.index + 1));
            }
            Op::Snapshot(kept) => self.snapshot = Some(kept.clone()),
        }
    }
}

impl Disk {
    pub(crate) fn new(rng: Rng) -> Self {
        let state = DiskState {
            synced: Files::default(),
            written: Files::default(),
            waiting: VecDeque::new(),
            boot: 0,
            slow: false,
        };
        Self {
            state: Arc::new(Mutex::new(state)),
            changed: Arc::default(),
            rng,
        }
    }

    fn state(&self) -> MutexGuard<'_, DiskState> {
        self.state.lock()
    }

    pub(crate) fn set_slow(&self, slow: bool) {
        self.state().slow = slow;
    }

    /// Opens the disk for a new process. Nothing is synced while `running` is false.
    pub(crate) fn open(&self, running: Flag) -> LogStore {
        let boot = self.state().boot;
        let store = LogStore {
            disk: self.clone(),
            boot,
        };
        drop(SimRuntime::spawn(store.clone().sync_all(running)));
        store
    }

    /// Ends the access of the current process. Some of the writes that were not synced may survive,
    /// in their order.
    pub(crate) fn crash(&self) {
        let mut state = self.state();
        let DiskState {
            synced,
            written,
            waiting,
            boot,
            ..
        } = &mut *state;
        let survived = usize::try_from(self.rng.within(0..waiting.len() as u64 + 1)).unwrap();
        waiting
            .drain(..)
            .take(survived)
            .for_each(|(op, _)| synced.apply(&op));
        *written = synced.clone();
        *boot += 1;
        self.changed.notify_one();
    }
}

fn crashed() -> io::Error {
    io::Error::other("the process has crashed")
}

impl LogStore {
    fn state(&self) -> io::Result<MutexGuard<'_, DiskState>> {
        let state = self.disk.state();
        if state.boot == self.boot {
            Ok(state)
        } else {
            Err(crashed())
        }
    }

    fn write(&self, ops: impl IntoIterator<Item = Op>, done: Completion) -> io::Result<()> {
        let mut state = self.state()?;
        let mut ops = ops.into_iter().peekable();
        let mut done = Some(done);
        while let Some(op) = ops.next() {
            state.written.apply(&op);
            let done = if ops.peek().is_none() {
                done.take()
            } else {
                None
            };
            state
                .waiting
                .push_back((op, done.unwrap_or(Completion::None)));
        }
        if let Some(Completion::Flushed(callback)) = done {
            callback.io_completed(Ok(())); // nothing to write
        }
        self.disk.changed.notify_one();
        Ok(())
    }

    async fn write_through(&self, op: Op) -> io::Result<()> {
        let (reply, synced) = oneshot::channel();
        self.write([op], Completion::Reply(reply))?;
        synced.await.map_err(|_| crashed())
    }

    /// Writes a snapshot. It is durable when this returns.
    pub(crate) async fn save_snapshot(&self, load_snapshot: StoredSnapshot) -> io::Result<()> {
        self.write_through(Op::Snapshot(load_snapshot)).await
    }

    pub(crate) fn load_snapshot(&self) -> io::Result<Option<StoredSnapshot>> {
        Ok(self.state()?.written.snapshot.clone())
    }

    /// Syncs all waiting writes together (group commit), and completes them in order.
    async fn sync_all(self, running: Flag) {
        loop {
            running.until(true).await;
            let Ok((count, time)) = self
                .state()
                .map(|state| (state.waiting.len(), self.sync_time(state.slow)))
            else {
                return;
            };
            if count == 0 {
                self.disk.changed.notified().await;
                continue;
            }
            SimRuntime::sleep(time).await;
            let Ok(mut state) = self.state() else {
                return;
            };
            let done: Vec<_> = state.waiting.drain(..count).collect();
            done.iter().for_each(|(op, _)| state.synced.apply(op));
            drop(state);
            for (_, done) in done {
                match done {
                    Completion::Flushed(callback) => callback.io_completed(Ok(())),
                    Completion::Reply(reply) => drop(reply.send(())),
                    Completion::None => {}
                }
            }
        }
    }

    fn sync_time(&self, slow: bool) -> Duration {
        self.disk
            .rng
            .time(if slow { SLOW_SYNC_MS } else { SYNC_MS })
    }
}

impl RaftLogReader<Types> for LogStore {
    async fn try_get_log_entries<R: RangeBounds<u64> + Clone + Debug + Send>(
        &mut self,
        range: R,
    ) -> io::Result<Vec<Entry>> {
        let bounds = (range.start_bound().cloned(), range.end_bound().cloned());
        if let (Bound::Included(start), Bound::Excluded(end)) = bounds
            && start >= end
        {
            return Ok(Vec::new());
        }
        Ok(self
            .state()?
            .written
            .log
            .range(bounds)
            .map(|(_, entry)| entry.clone())
            .collect())
    }

    async fn read_vote(&mut self) -> io::Result<Option<Vote>> {
        Ok(self.state()?.written.vote)
    }
}

impl RaftLogStorage<Types> for LogStore {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> io::Result<LogState<Types>> {
        let state = self.state()?;
        let last = state
            .written
            .log
            .last_key_value()
            .map(|(_, entry)| entry.log_id);
        Ok(LogState {
            last_purged_log_id: state.written.purged,
            last_log_id: last.or(state.written.purged),
        })
    }

    async fn get_log_reader(&mut self) -> Self {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &Vote) -> io::Result<()> {
        self.write_through(Op::Vote(*vote)).await
    }

    async fn save_committed(&mut self, committed: Option<LogId>) -> io::Result<()> {
        self.write([Op::Committed(committed)], Completion::None)
    }

    async fn read_committed(&mut self) -> io::Result<Option<LogId>> {
        Ok(self.state()?.written.committed)
    }

    async fn append<I>(&mut self, entries: I, callback: IOFlushed<Types>) -> io::Result<()>
    where
        I: IntoIterator<Item = Entry> + Send,
        I::IntoIter: Send,
    {
        let entries: Vec<Op> = entries.into_iter().map(Op::Append).collect();
        self.write(entries, Completion::Flushed(callback))
    }

    async fn truncate_after(&mut self, load_snapshot: Option<LogId>) -> io::Result<()> {
        self.write_through(Op::Truncate(load_snapshot)).await
    }

    async fn purge(&mut self, upto: LogId) -> io::Result<()> {
        self.write([Op::Purge(upto)], Completion::None)
    }
}
