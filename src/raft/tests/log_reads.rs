//! How much of the log its readers fetch from the engine.

use std::io;
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use bytes::Bytes;
use futures_util::{StreamExt, TryStreamExt, stream};
use hearth_store::engine::{Engine, Keyspace, LogEngine, MemoryDisk, Order, TableReader};
use hearth_store::writer::Writer;
use openraft::EntryPayload;
use openraft::storage::{RaftLogReader, RaftLogStorage, RaftLogStorageExt};

use super::{entry, log_id};
use crate::log_store::{CacheLimits, LogStore, RecoveredLog};
use crate::types::Entry;

/// Counts the records of the pages that it returns.
struct Counting(Arc<dyn TableReader>, AtomicUsize);

impl TableReader for Counting {
    fn get(&self, space: Keyspace, key: u64) -> io::Result<Option<Bytes>> {
        self.0.get(space, key)
    }

    fn range(
        &self,
        space: Keyspace,
        keys: Range<u64>,
        order: Order,
        limit: usize,
    ) -> io::Result<Vec<(u64, Bytes)>> {
        self.0.range(space, keys, order, limit)
    }

    fn page(
        &self,
        space: Keyspace,
        keys: Range<u64>,
        limit: usize,
        max_bytes: usize,
    ) -> io::Result<Vec<(u64, Bytes)>> {
        let page = self.0.page(space, keys, limit, max_bytes)?;
        self.1.fetch_add(page.len(), Ordering::Relaxed);
        Ok(page)
    }
}

/// A log without a cache, and its reader.
async fn open() -> (LogStore, Arc<Counting>) {
    let engine = Engine::Memory(MemoryDisk::new()).open("".as_ref()).unwrap();
    let reader = Arc::new(Counting(engine.reader(), AtomicUsize::new(0)));
    let limits = CacheLimits {
        entries: 0,
        bytes: 0,
    };
    let recovered = RecoveredLog::read(&*reader, limits).unwrap();
    let log = LogStore::open(recovered, reader.clone(), Writer::start(engine).unwrap());
    (log.await.unwrap(), reader)
}

/// The entries as the state machine gets them from openraft.
async fn applied(log: &mut LogStore, range: Range<u64>) -> Vec<Entry> {
    let listed: Vec<_> = log.entries_stream(range).await.collect().await;
    let entries = log.with_payloads(stream::iter(listed).map_ok(|entry| (entry, ())));
    entries
        .map_ok(|(entry, ())| entry)
        .try_collect()
        .await
        .unwrap()
}

#[tokio::test]
async fn replay_catch_up_and_replication_each_read_an_entry_once() {
    let (mut log, reader) = open().await;
    let sizes = [10, 3 << 20, 900_000, 5 << 20, 20_000].into_iter().cycle();
    let entries: Vec<Entry> = (0..20)
        .zip(sizes)
        .map(|(index, size)| entry(1, index, vec![1; size]))
        .collect();
    log.blocking_append(entries.clone()).await.unwrap();
    let reads = || reader.1.swap(0, Ordering::Relaxed);

    let replayed: Vec<Entry> = log.entries(0..20).try_collect().await.unwrap();
    assert!(replayed == entries);
    assert_eq!(reads(), 20);

    let caught_up = [
        applied(&mut log, 0..6).await,
        applied(&mut log, 6..20).await,
    ]
    .concat();
    assert!(caught_up == entries);
    assert_eq!(reads(), 20);

    let mut sent = Vec::new();
    while sent.len() < 20 {
        sent.extend(
            log.limited_get_log_entries(sent.len() as u64, 20)
                .await
                .unwrap(),
        );
    }
    assert!(sent == entries);
    assert_eq!(reads(), 20);
}

#[tokio::test]
async fn the_entries_to_apply_follow_truncation_and_purging() {
    let (mut log, _) = open().await;
    let term = |term, indexes: Range<u64>| indexes.map(move |index| entry(term, index, vec![1]));
    let blank = Entry {
        log_id: log_id(2, 4),
        payload: EntryPayload::Blank,
    };
    log.blocking_append(
        term(1, 0..4)
            .chain([blank])
            .chain(term(2, 5..7))
            .chain(term(3, 7..9)),
    )
    .await
    .unwrap();
    for purged in [1, 4, 5] {
        log.purge(log_id(1 + purged / 4, purged)).await.unwrap();
        let stored = log.try_get_log_entries(..).await.unwrap();
        assert_eq!(applied(&mut log, 0..99).await, stored);
    }
    log.truncate_after(Some(log_id(2, 6))).await.unwrap();
    log.blocking_append(term(2, 7..8).chain(term(4, 8..10)))
        .await
        .unwrap();
    let expected: Vec<Entry> = term(2, 6..8).chain(term(4, 8..10)).collect();
    assert_eq!(applied(&mut log, 0..99).await, expected);
}
