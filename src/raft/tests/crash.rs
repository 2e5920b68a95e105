//! Model-based crash test: the log store runs on a disk that fails at an arbitrary point and then
//! loses power.

use std::sync::Arc;

use hearth_base::sync::Mutex;
use hearth_state::{Table, TablePut};
use hearth_store::engine::{Keyspace, LogEngine, MemoryDisk, Order, TableReader};
use hearth_store::tables::Tables;
use hearth_store::testing::SeededRng;
use hearth_store::writer::Job;
use openraft::storage::{IOFlushed, RaftLogReader, RaftLogStorage};
use openraft::type_config::TypeConfigExt;

use super::{Stack, entry, log_id, stack, vote};
use crate::log_store::{CacheLimits, LogStore};
use crate::types::{Entry, LogId, TypeConfig, Vote};

/// Everything that a store holds.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Model {
    vote: Option<Vote>,
    committed: Option<LogId>,
    purged: Option<LogId>,
    last: Option<LogId>,
    entries: Vec<Entry>,
    audit: Vec<(u64, Vec<u8>)>,
}

impl Model {
    fn next(&self) -> u64 {
        self.last.map_or(0, |id| id.index + 1)
    }

    fn first(&self) -> u64 {
        self.purged.map_or(0, |id| id.index + 1)
    }

    fn term(&self) -> u64 {
        self.vote.map_or(1, |vote| vote.leader_id.term)
    }
}

/// Reads everything from a store.
pub(crate) async fn read_all(log: &LogStore, reader: &dyn TableReader) -> Model {
    let mut log = log.clone();
    let state = log.get_log_state().await.unwrap();
    let audit = reader
        .range(Keyspace::Audit, 0..u64::MAX, Order::Ascending, usize::MAX)
        .unwrap();
    Model {
        vote: log.read_vote().await.unwrap(),
        committed: log.read_committed().await.unwrap(),
        purged: state.last_purged_log_id,
        last: state.last_log_id,
        entries: log.try_get_log_entries(..).await.unwrap(),
        audit: audit
            .into_iter()
            .map(|(key, value)| (key, value.to_vec()))
            .collect(),
    }
}

/// A store under random operations, with the model after each step.
pub(crate) struct Run {
    stack: Stack,
    tables: Tables,
    model: Model,
    pub states: Vec<Model>,
    /// The last step that the store reported as durable.
    durable: Arc<Mutex<usize>>,
}

impl Run {
    pub(crate) async fn new(engine: impl LogEngine, snapshots: &std::path::Path) -> Self {
        let stack = stack(
            engine,
            snapshots,
            CacheLimits {
                entries: 3,
                bytes: 1 << 20,
            },
        )
        .await
        .unwrap();
        let model = read_all(&stack.log, &*stack.reader).await;
        let tables = Tables::new(Arc::clone(&stack.reader));
        Self {
            stack,
            tables,
            states: vec![model.clone()],
            model,
            durable: Arc::default(),
        }
    }

    /// Performs one random step. `false` once the store has failed.
    pub(crate) async fn step(&mut self, rng: &mut SeededRng) -> bool {
        let number = self.states.len();
        let ok = match rng.below(10) {
            0 => self.vote().await,
            1 => self.commit().await,
            2 => self.purge(rng).await,
            3 => self.truncate(rng).await,
            4 | 5 => self.table(rng).await,
            _ => self.append(rng, number).await,
        };
        if let Some(durable) = ok
            && durable
        {
            self.mark_durable(number);
        }
        ok.is_some()
    }

    fn mark_durable(&self, number: usize) {
        let mut durable = self.durable.lock();
        *durable = (*durable).max(number);
    }

    pub(crate) fn durable(&self) -> usize {
        *self.durable.lock()
    }

    pub(crate) async fn barrier(&self) -> bool {
        let number = self.states.len() - 1;
        let ok = self.stack.writer.barrier().await.is_ok();
        if ok {
            self.mark_durable(number);
        }
        ok
    }

    /// Waits until the writer's queue is empty, without a sync.
    pub(crate) async fn idle(&self) {
        let (sender, receiver) = tokio::sync::oneshot::channel();
        let done = Box::new(move |_| sender.send(()).unwrap());
        self.stack
            .writer
            .submit(Job {
                ops: Vec::new(),
                durable: false,
                written: None,
                done: Some(done),
            })
            .await
            .unwrap();
        receiver.await.unwrap();
    }

    /// Reads the running store.
    pub(crate) async fn read(&self) -> Model {
        read_all(&self.stack.log, &self.tables).await
    }

    pub(crate) async fn stop(self) {
        let _ = self.stack.writer.stop().await;
    }

    fn change(&mut self, change: impl FnOnce(&mut Model)) {
        change(&mut self.model);
        self.states.push(self.model.clone());
    }

    async fn vote(&mut self) -> Option<bool> {
        let next = vote(self.model.term() + 1);
        self.change(|m| m.vote = Some(next));
        self.stack.log.save_vote(&next).await.ok().map(|()| true)
    }

    async fn commit(&mut self) -> Option<bool> {
        let committed = self.model.last;
        self.change(|m| m.committed = committed);
        self.stack
            .log
            .save_committed(committed)
            .await
            .ok()
            .map(|()| false)
    }

    async fn purge(&mut self, rng: &mut SeededRng) -> Option<bool> {
        let index = self.model.first() + rng.below(5);
        let upto = self
            .model
            .entries
            .iter()
            .map(|e| e.log_id)
            .find(|id| id.index == index)?;
        self.change(|m| {
            m.purged = Some(upto);
            m.entries.retain(|e| e.log_id.index > index);
        });
        self.stack.log.purge(upto).await.ok().map(|()| false)
    }

    async fn truncate(&mut self, rng: &mut SeededRng) -> Option<bool> {
        let kept = self
            .model
            .entries
            .len()
            .saturating_sub(1 + usize::try_from(rng.below(4)).unwrap());
        // Truncating nothing does not touch the disk, so it makes nothing durable.
        let touches = kept < self.model.entries.len();
        let last = kept
            .checked_sub(1)
            .map_or(self.model.purged, |at| Some(self.model.entries[at].log_id));
        self.change(|m| {
            m.entries.truncate(kept);
            m.last = last;
        });
        self.stack
            .log
            .truncate_after(last)
            .await
            .ok()
            .map(|()| touches)
    }

    async fn table(&mut self, rng: &mut SeededRng) -> Option<bool> {
        let key = rng.below(20);
        let value = vec![u8::try_from(rng.below(256)).unwrap(); 3];
        let put = TablePut {
            table: Table::Audit,
            key,
            value: value.clone(),
            index_keys: Vec::new(),
        };
        self.change(|m| {
            m.audit.retain(|(k, _)| *k != key);
            m.audit.push((key, value));
            m.audit.sort();
        });
        self.tables
            .queue(&self.stack.writer, self.tables.stage(vec![put]))
            .await
            .ok()
            .map(|()| false)
    }

    async fn append(&mut self, rng: &mut SeededRng, number: usize) -> Option<bool> {
        let (term, first) = (self.model.term(), self.model.next());
        let count = 1 + rng.below(4);
        let size = if rng.below(20) == 0 { 150_000 } else { 10 };
        let entries: Vec<_> = (first..first + count)
            .map(|index| entry(term, index, vec![u8::try_from(index % 251).unwrap(); size]))
            .collect();
        self.change(|m| {
            m.last = Some(log_id(term, first + count - 1));
            m.entries.extend(entries.clone());
        });
        let (sender, receiver) = TypeConfig::oneshot();
        self.stack
            .log
            .append(entries, IOFlushed::signal(sender))
            .await
            .ok()?;
        if rng.below(2) == 0 {
            // Waits for this append. Others complete later.
            return receiver.await.unwrap().ok().map(|()| true);
        }
        let durable = Arc::clone(&self.durable);
        tokio::spawn(async move {
            if matches!(receiver.await, Ok(Ok(()))) {
                let mut durable = durable.lock();
                *durable = (*durable).max(number);
            }
        });
        Some(false)
    }
}

/// Any number of unsynced batches may survive the crash. The store must equal the model after some
/// step, no earlier than the last one reported as durable.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_crash_loses_nothing_that_was_durable() {
    let dir = tempfile::tempdir().unwrap();
    let mut failures = 0;
    for seed in 0..12 {
        for nth in 0..40 {
            let disk = MemoryDisk::new();
            let mut run = Run::new(disk.open().unwrap(), dir.path()).await;
            if nth % 2 == 0 {
                disk.fail_sync(nth / 2)
            } else {
                disk.fail_write(nth / 2)
            }
            let mut rng = SeededRng(seed * 1000 + nth);
            for _ in 0..60 {
                let now = run.read().await;
                assert_eq!(
                    now,
                    *run.states.last().unwrap(),
                    "seed {seed} nth {nth}: a running store shows every change at once"
                );
                if !run.step(&mut rng).await && disk.syncs().max(disk.writes()) > nth / 2 {
                    break;
                }
            }
            failures += usize::from(!run.barrier().await);
            disk.crash(usize::try_from(rng.below(4)).unwrap());
            let (states, durable) = (run.states.clone(), run.durable());
            run.stop().await;

            let again = stack(disk.open().unwrap(), dir.path(), CacheLimits::default())
                .await
                .unwrap();
            let found = read_all(&again.log, &*again.reader).await;
            assert!(
                states[durable..].contains(&found),
                "seed {seed} nth {nth}: found {found:?}\nwhich matches no state since the last durable one, {:?}",
                states[durable]
            );
        }
    }
    assert!(
        failures > 100,
        "the disk failed only {failures} times: the test would prove little"
    );
}

#[tokio::test]
async fn a_log_with_a_hole_or_a_damaged_entry_is_refused() {
    use hearth_store::engine::{Batch, Op};
    let dir = tempfile::tempdir().unwrap();
    let error_after = |bad: Op| async {
        let disk = MemoryDisk::new();
        let mut stack = stack(disk.open().unwrap(), dir.path(), CacheLimits::default())
            .await
            .unwrap();
        let entries: Vec<_> = (0..10).map(|index| entry(1, index, vec![7])).collect();
        stack.log.append(entries, IOFlushed::noop()).await.unwrap();
        stack.writer.stop().await.unwrap();
        let mut engine = disk.open().unwrap();
        engine.write(Batch { ops: vec![bad] }).unwrap();
        crate::log_store::RecoveredLog::read(&*engine.reader(), CacheLimits::default())
            .err()
            .map(|e| e.to_string())
    };
    let hole = error_after(Op::Delete {
        space: Keyspace::Log,
        key: 4,
    })
    .await
    .unwrap();
    assert!(hole.contains("entries 4 to 4 are missing"), "{hole}");
    let bad = error_after(Op::Put {
        space: Keyspace::Log,
        key: 4,
        value: "rubbish".into(),
    })
    .await
    .unwrap();
    assert!(bad.contains("damaged"), "{bad}");
    assert_eq!(
        error_after(Op::Delete {
            space: Keyspace::Audit,
            key: 4
        })
        .await,
        None
    );
}
