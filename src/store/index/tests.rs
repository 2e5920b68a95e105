//! Compares the index with a linear scan, also after its files were lost or corrupted.
#![allow(clippy::unwrap_used)]

use std::fs;
use std::path::Path;

use hearth_base::worker::run_unregistered;
use hearth_state::messages::Erased;
use hearth_state::tables::RequiredKeys;
use hearth_state::{Table, TablePut};
use tokio::task::JoinHandle;

use super::*;
use crate::engine::{LogEngine, MemoryDisk};
use crate::erasure::Eraser;
use crate::expired_ranges::ExpiredRanges;
use crate::tables::Tables;
use crate::testing::SeededRng;
use crate::writer::Writer;

/// An archive in memory, with its index on disk.
struct Archive {
    writer: Writer,
    tables: Tables,
    index: ArchiveIndex,
    indexer: JoinHandle<()>,
    /// The index keys of each message, starting at number 1.
    index_keys: Vec<Vec<IndexKey>>,
}

fn index_key(n: u64) -> IndexKey {
    IndexKey([u8::try_from(n).unwrap(); 16])
}

impl Archive {
    fn open(disk: &MemoryDisk, dir: &Path, index_keys: Vec<Vec<IndexKey>>) -> Self {
        let engine = disk.open().unwrap();
        let tables = Tables::new(engine.reader());
        let writer = Writer::start(engine).unwrap();
        let index = ArchiveIndex::new(
            dir,
            CheckedTables::new(tables.clone(), |_| RequiredKeys::default()),
        );
        let indexer = tokio::spawn(run_unregistered(Indexer::new(
            index.clone(),
            writer.clone(),
        )));
        index.set_archived(1..index_keys.len() as u64 + 1);
        Self {
            writer,
            tables,
            index,
            indexer,
            index_keys,
        }
    }

    async fn close(self) -> Vec<Vec<IndexKey>> {
        self.indexer.abort();
        let _ = self.indexer.await;
        self.index.close();
        self.writer.stop().await.unwrap();
        self.index_keys
    }

    /// Archives messages that each have a few of ten index keys.
    async fn add(&mut self, messages: u64, rng: &mut SeededRng) {
        let mut puts = Vec::new();
        for _ in 0..messages {
            let index_keys: Vec<_> = (0..rng.below(5))
                .map(|_| index_key(rng.below(10)))
                .collect();
            self.index_keys.push(index_keys.clone());
            puts.push(TablePut {
                table: Table::Archive,
                key: self.index_keys.len() as u64,
                value: vec![1; 50],
                index_keys,
            });
        }
        let staged = self.tables.stage(puts);
        self.tables.queue(&self.writer, staged).await.unwrap();
        let first = self.index.archived().borrow().start.max(1);
        self.index
            .set_archived(first..self.index_keys.len() as u64 + 1);
    }

    /// Waits until less than one batch is unindexed.
    async fn wait_for_indexer(&self) {
        let archived = self.index.archived().borrow().clone();
        let mut indexed = self.index.inner.indexed.subscribe();
        let caught_up = indexed.wait_for(|indexed| {
            let next = indexed.next.max(archived.start);
            next + indexer::BATCH_MIN > archived.end
        });
        let caught_up = tokio::time::timeout(Duration::from_secs(20), caught_up);
        caught_up.await.unwrap().unwrap();
    }

    /// Compares random searches with a linear scan.
    fn check(&self, rng: &mut SeededRng) {
        let archived = self.index.archived().borrow().clone();
        let view = self.index.view(archived.clone());
        for _ in 0..200 {
            let index_key = index_key(rng.below(11));
            let start = archived.start + rng.below(archived.end - archived.start);
            let ids = start..start + rng.below(archived.end + 1 - start);
            let limit = usize::try_from(rng.below(60)).unwrap();
            let all = ids.clone().filter(|id| {
                self.index_keys[usize::try_from(*id).unwrap() - 1].contains(&index_key)
            });
            for (order, expected) in [
                (
                    Order::Ascending,
                    all.clone().take(limit).collect::<Vec<_>>(),
                ),
                (Order::Descending, all.rev().take(limit).collect()),
            ] {
                for index in [&self.index as &dyn FindByIndexKey, &view] {
                    let found = index.find(index_key, ids.clone(), order, limit).unwrap();
                    assert_eq!(found, expected, "{index_key:?} {ids:?} {order:?} {limit}");
                }
            }
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn searches_match_a_linear_scan() {
    let (disk, dir) = (MemoryDisk::new(), tempfile::tempdir().unwrap());
    let mut rng = SeededRng(7);
    let mut archive = Archive::open(&disk, dir.path(), Vec::new());
    for _ in 0..12 {
        archive.add(1 + rng.below(700), &mut rng).await;
        archive.check(&mut rng); // while the indexer works
    }
    archive.wait_for_indexer().await;
    archive.check(&mut rng);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_archive_of_few_messages_needs_no_files() {
    let (disk, dir) = (MemoryDisk::new(), tempfile::tempdir().unwrap());
    let mut rng = SeededRng(1);
    let mut archive = Archive::open(&disk, dir.path(), Vec::new());
    archive.add(200, &mut rng).await;
    archive.check(&mut rng);
    assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 0);
}

/// Damages the files of a closed index and checks that it recovers.
async fn assert_recovers_from(damage: impl Fn(&Path)) {
    let (disk, dir) = (MemoryDisk::new(), tempfile::tempdir().unwrap());
    let mut rng = SeededRng(3);
    let mut archive = Archive::open(&disk, dir.path(), Vec::new());
    archive.add(3000, &mut rng).await;
    archive.wait_for_indexer().await;
    let index_keys = archive.close().await;
    damage(dir.path());
    let mut archive = Archive::open(&disk, dir.path(), index_keys);
    archive.wait_for_indexer().await;
    archive.check(&mut rng);
    archive.add(600, &mut rng).await;
    archive.wait_for_indexer().await;
    archive.check(&mut rng);
}

/// The files below `dir` that hold data.
fn files(dir: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(dir)
        .unwrap()
        .map(|entry| entry.unwrap().path());
    let (dirs, mut files): (Vec<_>, Vec<_>) = entries.partition(|path| path.is_dir());
    files.extend(dirs.iter().flat_map(|dir| self::files(dir)));
    files.retain(|file| fs::metadata(file).unwrap().len() > 0);
    files
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_index_is_reused_after_a_restart() {
    assert_recovers_from(|_| ()).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_index_that_fails_a_query_recovers_without_new_messages() {
    let (disk, dir) = (MemoryDisk::new(), tempfile::tempdir().unwrap());
    let mut rng = SeededRng(3);
    let mut archive = Archive::open(&disk, dir.path(), Vec::new());
    archive.add(3000, &mut rng).await;
    archive.wait_for_indexer().await;
    for kind in [io::ErrorKind::InvalidData, io::ErrorKind::OutOfMemory] {
        let failed = archive.index.read_store::<()>(1, |_| Err(kind.into()));
        assert_eq!(failed.unwrap_err().kind(), io::ErrorKind::WouldBlock);
        archive.wait_for_indexer().await;
        archive.check(&mut rng);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_invalidated_index_returns_no_partial_list_of_keys() {
    let (disk, dir) = (MemoryDisk::new(), tempfile::tempdir().unwrap());
    let mut archive = Archive::open(&disk, dir.path(), Vec::new());
    archive.indexer.abort();
    archive.add(3 * UNINDEXED_MAX, &mut SeededRng(3)).await;
    archive.index.invalidate();
    let keys = archive.index.keys(index_key(0)..index_key(10), 10);
    assert_eq!(keys.unwrap_err().kind(), io::ErrorKind::WouldBlock);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_deleted_index_is_rebuilt() {
    assert_recovers_from(|dir| fs::remove_dir_all(dir.join("marks")).unwrap()).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_index_with_a_torn_journal_is_rebuilt() {
    assert_recovers_from(|dir| {
        let journal = files(dir)
            .into_iter()
            .find(|file| file.extension().is_some());
        let journal = fs::OpenOptions::new()
            .write(true)
            .open(journal.unwrap())
            .unwrap();
        journal
            .set_len(journal.metadata().unwrap().len() / 2)
            .unwrap();
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_index_with_truncated_files_is_rebuilt() {
    assert_recovers_from(|dir| {
        for file in files(dir) {
            let file = fs::OpenOptions::new().write(true).open(file).unwrap();
            file.set_len(file.metadata().unwrap().len() / 2).unwrap();
        }
    })
    .await;
}

/// As when a node gets a snapshot of a cluster that was recovered without its newest messages.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_index_of_another_history_is_rebuilt() {
    let (disk, dir) = (MemoryDisk::new(), tempfile::tempdir().unwrap());
    let mut rng = SeededRng(5);
    let mut archive = Archive::open(&disk, dir.path(), Vec::new());
    archive.add(3000, &mut rng).await;
    archive.wait_for_indexer().await;
    archive.index.invalidate();
    archive.index_keys.truncate(1000);
    archive.index.set_archived(1..1001);
    archive.check(&mut rng);
    archive.add(2500, &mut rng).await;
    archive.wait_for_indexer().await;
    archive.check(&mut rng);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn purged_messages_are_deleted() {
    let (disk, dir) = (MemoryDisk::new(), tempfile::tempdir().unwrap());
    let mut rng = SeededRng(5);
    let mut archive = Archive::open(&disk, dir.path(), Vec::new());
    archive.add(3000, &mut rng).await;
    let expiry = crate::expiry::Expiry::new(
        archive.tables.clone(),
        Keyspace::Archive,
        archive.index.archived(),
        archive.writer.clone(),
    );
    let expiry = tokio::spawn(run_unregistered(expiry));
    archive.index.set_archived(2001..3001);
    let oldest = || {
        archive
            .tables
            .range(Keyspace::Archive, 0..9999, Order::Ascending, 1)
    };
    while oldest().unwrap()[0].0 < 2001 {
        tokio::task::yield_now().await;
    }
    assert_eq!(oldest().unwrap()[0].0, 2001);
    archive.wait_for_indexer().await;
    archive.check(&mut rng);
    expiry.abort();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn erased_messages_leave_the_disk_and_the_index() {
    let (disk, dir) = (MemoryDisk::new(), tempfile::tempdir().unwrap());
    let mut rng = SeededRng(3);
    let mut archive = Archive::open(&disk, dir.path(), Vec::new());
    archive.add(1200, &mut rng).await;
    archive.wait_for_indexer().await;
    let expired = ExpiredRanges::default();
    let deletion = tokio::spawn(run_unregistered(Eraser::new(
        archive.tables.clone(),
        archive.index.clone(),
        archive.writer.clone(),
        expired.messages.subscribe(),
    )));
    // The last ones are not indexed yet.
    let erased: Vec<u64> = (1..400).chain([700]).chain(1000..1201).collect();
    let messages = Erased::of(&erased);
    expired
        .messages
        .send_modify(|known| known.erased = messages);
    let all = || {
        let tables = &archive.tables;
        tables.range(Keyspace::Archive, 0..9999, Order::Ascending, 9999)
    };
    while all().unwrap().len() > 1200 - erased.len() {
        tokio::task::yield_now().await;
    }
    for id in erased {
        archive.index_keys[usize::try_from(id).unwrap() - 1].clear();
    }
    // Indexing continues past an erased tail.
    archive.index.set_archived(1..1201);
    archive.add(600, &mut rng).await;
    archive.wait_for_indexer().await;
    let is_clean = || {
        let found = archive
            .index
            .find(index_key(1), 1..400, Order::Ascending, 1);
        found.unwrap().is_empty()
    };
    while !is_clean() {
        tokio::task::yield_now().await;
    }
    archive.check(&mut rng);
    deletion.abort();
}

#[test]
fn an_index_that_never_opens_is_deleted() {
    let dir = tempfile::tempdir().unwrap();
    let position = |dir| IndexStore::open(dir).unwrap().position().next;
    let store = IndexStore::open(dir.path()).unwrap();
    let end = super::store::IndexPosition {
        next: 7,
        checksum: 1,
    };
    store.add(&[(index_key(1), 6)], end).unwrap();
    store.flush().unwrap();
    drop(store);
    assert_eq!(position(dir.path()), 7);
    // As if the process had crashed three times while opening the store.
    fs::write(dir.path().join("attempts"), "...").unwrap();
    assert_eq!(position(dir.path()), 0);
}

#[test]
fn transient_errors_do_not_delete_the_index() {
    let dir = tempfile::tempdir().unwrap();
    let store = IndexStore::open(dir.path()).unwrap();
    let end = super::store::IndexPosition {
        next: 7,
        checksum: 1,
    };
    store.add(&[(index_key(1), 6)], end).unwrap();
    store.flush().unwrap();
    drop(store);
    let (no_room, too_many_files) = (28, 24);
    for code in [no_room, too_many_files].repeat(5) {
        let fails = |_: &std::path::Path| Err(std::io::Error::from_raw_os_error(code));
        assert!(IndexStore::open_with(dir.path(), fails).is_err());
    }
    let store = IndexStore::open(dir.path()).unwrap();
    assert_eq!(store.position(), end);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn entries_that_were_buffered_at_a_crash_are_indexed_again() {
    let (disk, dir) = (MemoryDisk::new(), tempfile::tempdir().unwrap());
    let mut rng = SeededRng(3);
    let mut archive = Archive::open(&disk, dir.path(), Vec::new());
    archive.add(5500, &mut rng).await;
    archive.wait_for_indexer().await;
    let indexed = archive.index.indexed().next;
    *archive.index.slot() = Slot::Closed;
    let index_keys = archive.close().await;
    let stored = IndexStore::open(dir.path()).unwrap().position().next;
    assert!((1..indexed).contains(&stored), "{stored} of {indexed}");

    let archive = Archive::open(&disk, dir.path(), index_keys);
    archive.wait_for_indexer().await;
    archive.check(&mut rng);
}

#[test]
fn ingested_journaled_and_buffered_entries_read_as_one_index() {
    let dir = tempfile::tempdir().unwrap();
    // Key 255 sorts after the position record, and a message can have a key twice.
    let add = |store: &IndexStore, own_key, ids: Range<u64>| {
        let (next, checksum) = (ids.end, 1);
        let entries = ids.flat_map(|id| [own_key, 255, 255].map(|key| (index_key(key), id)));
        let position = super::store::IndexPosition { next, checksum };
        store.add(&Vec::from_iter(entries), position).unwrap();
    };
    let check = |store: &IndexStore, next, keys: &[u64]| {
        assert_eq!(store.position().next, next);
        let found = store.find(index_key(255), 0..u64::MAX, Order::Descending, usize::MAX);
        assert_eq!(found.unwrap(), Vec::from_iter((2..next).rev()));
        let found = store.keys(index_key(0)..index_key(9), 2).unwrap();
        assert_eq!(found, keys.iter().copied().map(index_key).collect());
    };
    let store = IndexStore::open(dir.path()).unwrap();
    add(&store, 3, 1..10);
    store.remove(&[(index_key(255), 1)]).unwrap();
    add(&store, 2, 10..3000);
    add(&store, 1, 3000..3010);
    check(&store, 3010, &[1, 2]);
    drop(store);
    check(&IndexStore::open(dir.path()).unwrap(), 3000, &[2, 3]);
}

#[tokio::test]
async fn a_compaction_begins_only_with_room_for_a_copy() {
    let (dir, mut rng) = (tempfile::tempdir().unwrap(), SeededRng(1));
    let mut archive = Archive::open(&MemoryDisk::new(), dir.path(), Vec::new());
    archive.add(3000, &mut rng).await;
    archive.wait_for_indexer().await;
    let index = archive.index.clone();
    let size = || index.with_store(|store| Ok(store.table_bytes())).unwrap();
    index.compact().unwrap();
    let before = size();
    index.set_archived(2900..3001);
    let refused = index.compact_within(COMPACTION_MARGIN + before / 2);
    assert_eq!(refused.unwrap_err().kind(), io::ErrorKind::StorageFull);
    assert_eq!(index.repairs(), 0);
    index
        .compact_within(COMPACTION_MARGIN + before * 2)
        .unwrap();
    assert!(size() < before / 2);
    archive.check(&mut rng);
    archive.close().await;
}
