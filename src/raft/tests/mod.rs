//! Tests of the whole Raft layer, with a small test state machine.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]

mod backup;
mod crash;
mod defragmentation;
mod journal;
mod log_reads;
mod log_repair;
mod lost_snapshot;
mod network;
mod node;
mod power_failure;
mod recovery;
mod refusals;
mod sled;
mod suite;
mod transfer;

use std::collections::BTreeMap;
use std::io;
use std::ops::Range;
use std::path::Path;
use std::sync::Arc;

use bytes::Bytes;
use hearth_actors::{Applied, BatchObserver, FatalError, FrozenState, Replica};
use hearth_base::sync::Mutex;
use hearth_state::messages::Erased;
use hearth_state::tables::{KeyRanges, RequiredKeys};
use hearth_state::{IndexKey, Reply, Table, TablePut};
use hearth_store::checked::CheckedTables;
use hearth_store::engine::{LogEngine, TableReader};
use hearth_store::expired_ranges::ExpiredRanges;
use hearth_store::index::ArchiveIndex;
use hearth_store::tables::Tables;
use hearth_store::writer::Writer;
use openraft::EntryPayload;
use tokio::sync::{oneshot, watch};

use super::compaction::{CompactionPolicy, LogGrowth};
use super::log_store::{CacheLimits, LogStore, RecoveredLog};
use super::progress::ApplyProgress;
use super::snapshot::SnapshotStore;
use super::state_machine::{Dependencies, StateMachine};
use super::types::{Entry, LeaderId, LogId, Payload, Vote};

/// Holds the newest value of each key with its log index. The first byte of a payload is the key,
/// the rest the value.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Values {
    index: u64,
    applied: u64,
    written: KeyRanges,
    map: BTreeMap<u8, (u64, Vec<u8>)>,
}

#[derive(Default)]
pub(crate) struct TestReplica {
    values: Mutex<Values>,
    published: Mutex<Values>,
    publishes: Mutex<Vec<u64>>,
    /// The next batch sends its responses, and waits for this before it returns to openraft.
    pause: Mutex<Option<oneshot::Receiver<()>>>,
}

/// The key of a payload that the replica cannot apply.
const INVALID: u8 = 255;

impl TestReplica {
    fn published(&self) -> Values {
        self.published.lock().clone()
    }

    fn apply(&self, index: u64, payload: &[u8]) -> Result<Applied, FatalError> {
        let mut values = self.values.lock();
        let (key, value) = payload
            .split_first()
            .ok_or_else(|| FatalError("empty".to_owned()))?;
        if *key == INVALID || (values.index > 0 && index <= values.index) {
            return Err(FatalError(format!("entry {index} after {}", values.index)));
        }
        values.index = index;
        values.applied += 1;
        values.written.insert(index..index + 1);
        values.map.insert(*key, (index, value.to_vec()));
        let put = |table, marks| TablePut {
            table,
            key: index,
            value: payload.to_vec(),
            index_keys: marks,
        };
        let table = vec![
            put(Table::Audit, Vec::new()),
            put(Table::Archive, vec![IndexKey([*key; 16])]),
            put(Table::Payloads, Vec::new()),
        ];
        Ok(Applied {
            outcome: Ok(Reply::Count(index)),
            events: Vec::new(),
            table,
        })
    }
}

impl FrozenState for Values {
    fn records(&self) -> Box<dyn Iterator<Item = (u8, Vec<u8>)> + Send + '_> {
        let applied = std::iter::once((1, self.applied.to_be_bytes().to_vec()));
        let values = self.map.iter().map(|(key, (index, value))| {
            let mut record = vec![*key];
            record.extend(index.to_be_bytes());
            record.extend(value);
            (2, record)
        });
        let written = self
            .written
            .iter()
            .map(|keys| (3, postcard::to_stdvec(&keys).unwrap()));
        Box::new(applied.chain(values).chain(written))
    }

    fn table_keys(&self, _: Table) -> Range<u64> {
        1..self.index + 1
    }

    fn required_keys(&self, table: Table) -> RequiredKeys {
        let (range, mut required) = (self.table_keys(table), RequiredKeys::default());
        match table {
            // Entries without a payload write no record.
            Table::Audit | Table::Archive => {
                (required.lost, required.range) = (
                    self.written.gaps(range.clone()).into_iter().collect(),
                    range,
                )
            }
            Table::Payloads => {
                required = RequiredKeys::sparse(range, self.payloads().into_iter().collect())
            }
            Table::Changes => {}
        }
        required
    }

    fn erased(&self) -> Erased {
        Erased::default()
    }

    /// Each value replaces the one before it.
    fn payloads(&self) -> Vec<u64> {
        let mut used: Vec<u64> = self.map.values().map(|(index, _)| *index).collect();
        used.sort_unstable();
        used
    }
}

impl Replica for TestReplica {
    type FrozenState = Values;

    async fn apply_batch<O: BatchObserver>(
        &self,
        entries: Vec<(u64, Bytes)>,
        upto: u64,
        mut observer: O,
    ) -> Result<O::Output, FatalError> {
        let applied = entries
            .iter()
            .map(|(index, payload)| self.apply(*index, payload));
        observer.applied(applied.collect::<Result<_, _>>()?, Vec::new());
        *self.published.lock() = self.values.lock().clone();
        self.publishes.lock().push(upto);

        let pause = self.pause.lock().take();
        let output = observer.published();
        if let Some(pause) = pause {
            pause.await.unwrap();
        }
        Ok(output)
    }

    fn table_keys(&self, _: Table) -> Range<u64> {
        1..self.published.lock().index + 1
    }

    fn freeze(&self) -> Values {
        self.published()
    }

    async fn restore(
        &self,
        index: u64,
        records: impl Iterator<Item = Result<(u8, Vec<u8>), FatalError>> + Send,
    ) -> Result<(), FatalError> {
        let mut restored = Values {
            index,
            ..Values::default()
        };
        for record in records {
            match record? {
                (1, record) => {
                    restored.applied = u64::from_be_bytes(record[..].try_into().unwrap())
                }
                (2, record) => {
                    let at = u64::from_be_bytes(record[1..9].try_into().unwrap());
                    restored.map.insert(record[0], (at, record[9..].to_vec()));
                }
                (3, record) => restored
                    .written
                    .insert(postcard::from_bytes(&record).unwrap()),
                (collection, _) => return Err(FatalError(format!("collection {collection}"))),
            }
        }
        *self.values.lock() = restored.clone();
        *self.published.lock() = restored;
        Ok(())
    }
}

/// Everything below openraft.
pub(crate) struct Stack {
    writer: Writer,
    reader: Arc<dyn TableReader>,
    log: LogStore,
    machine: StateMachine<TestReplica>,
}

async fn stack(engine: impl LogEngine, snapshots: &Path, limits: CacheLimits) -> io::Result<Stack> {
    let reader = engine.reader();
    let recovered = RecoveredLog::read(&*reader, limits)?;
    let writer = Writer::start(engine)?;
    let log = LogStore::open(recovered, Arc::clone(&reader), writer.clone()).await?;
    let tables = Tables::new(Arc::clone(&reader));
    let checked = CheckedTables::new(tables.clone(), |_| RequiredKeys::default());
    let machine = StateMachine::new(Dependencies {
        commit_demand: crate::CommitDemand::default(),
        replica: Arc::new(TestReplica::default()),
        writer: writer.clone(),
        index: ArchiveIndex::new(snapshots, checked.clone()),
        checked,
        tables,
        snapshots: Arc::new(SnapshotStore::open(snapshots)?),
        growth: Arc::new(LogGrowth::new(
            CompactionPolicy::new(&node::no_snapshots()),
            u64::MAX,
            &[],
        )),
        progress: ApplyProgress::default(),
        expired: ExpiredRanges::default(),
        payloads: watch::Sender::default(),
    });
    Ok(Stack {
        writer,
        reader,
        log,
        machine,
    })
}

fn log_id(term: u64, index: u64) -> LogId {
    LogId {
        leader_id: LeaderId { term, node_id: 1 },
        index,
    }
}

fn entry(term: u64, index: u64, bytes: Vec<u8>) -> Entry {
    Entry {
        log_id: log_id(term, index),
        payload: EntryPayload::Normal(Payload(bytes.into())),
    }
}

fn vote(term: u64) -> Vote {
    Vote::new_committed(term, 1)
}
