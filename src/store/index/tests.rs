//! Compares the index with a linear scan, also after its files were lost or corrupted.
#![allow(clippy::unwrap_used)]

use std::fs;
use std::path::Path;

use hearth_base::worker::run_unregistered;
use hearth_state::messages::Erased;
use hearth_state::{Ledger, LedgerPut};
use tokio::task::JoinHandle;

use super::*;
use crate::engine::{LogEngine, MemoryDisk};
use crate::erasure::Eraser;
use crate::expired_ranges::GivenUp;
use crate::testing::Dice;
use crate::writer::Writer;

/// An archive in memory, with its index on disk.
struct Archive {
    writer: Writer,
    ledgers: Ledgers,
    index: ArchiveIndex,
    indexer: JoinHandle<()>,
    /// The index keys of each message, starting at number 1.
    marks: Vec<Vec<Mark>>,
}

fn mark(n: u64) -> Mark {
    Mark([u8::try_from(n).unwrap(); 16])
}

impl Archive {
    fn open(disk: &MemoryDisk, dir: &Path, marks: Vec<Vec<Mark>>) -> Self {
        let engine = disk.open().unwrap();
        let ledgers = Ledgers::new(engine.reader());
        let writer = Writer::start(engine).unwrap();
        let index = ArchiveIndex::new(dir, ledgers.clone());
        let indexer = tokio::spawn(run_unregistered(Indexer::new(
            index.clone(),
            writer.clone(),
        )));
        index.set_archived(1..marks.len() as u64 + 1);
        Self {
            writer,
            ledgers,
            index,
            indexer,
            marks,
        }
    }

    async fn close(self) -> Vec<Vec<Mark>> {
        self.indexer.abort();
        let _ = self.indexer.await;
        self.index.close();
        self.writer.stop().await.unwrap();
        self.marks
    }

    /// Archives messages that each have a few of ten index keys.
    async fn add(&mut self, messages: u64, dice: &mut Dice) {
        let mut puts = Vec::new();
        for _ in 0..messages {
            let marks: Vec<_> = (0..dice.roll(5)).map(|_| mark(dice.roll(10))).collect();
            self.marks.push(marks.clone());
            puts.push(LedgerPut {
                ledger: Ledger::Archive,
                key: self.marks.len() as u64,
                value: vec![1; 50],
                marks,
            });
        }
        let staged = self.ledgers.stage(puts);
        self.ledgers.queue(&self.writer, staged).await.unwrap();
        let first = self.index.archived().borrow().start.max(1);
        self.index.set_archived(first..self.marks.len() as u64 + 1);
    }

    /// Waits until less than one batch is unindexed.
    async fn wait_for_indexer(&self) {
        let archived = self.index.archived().borrow().clone();
        let mut indexed = self.index.inner.indexed.subscribe();
        let caught_up = indexed.wait_for(|indexed| {
            let next = indexed.next.max(archived.start);
            next + indexer::GROUP > archived.end
        });
        let caught_up = tokio::time::timeout(Duration::from_secs(20), caught_up);
        caught_up.await.unwrap().unwrap();
    }

    /// Compares random searches with a linear scan.
    fn check(&self, dice: &mut Dice) {
        let archived = self.index.archived().borrow().clone();
        for _ in 0..200 {
            let mark = mark(dice.roll(11));
            let start = archived.start + dice.roll(archived.end - archived.start);
            let ids = start..start + dice.roll(archived.end + 1 - start);
            let limit = usize::try_from(dice.roll(60)).unwrap();
            let all = ids
                .clone()
                .filter(|id| self.marks[usize::try_from(*id).unwrap() - 1].contains(&mark));
            for (order, expected) in [
                (
                    Order::Ascending,
                    all.clone().take(limit).collect::<Vec<_>>(),
                ),
                (Order::Descending, all.rev().take(limit).collect()),
            ] {
                let found = self.index.find(mark, ids.clone(), order, limit).unwrap();
                assert_eq!(found, expected, "{mark:?} {ids:?} {order:?} {limit}");
            }
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn searches_find_what_a_plain_search_finds() {
    let (disk, dir) = (MemoryDisk::new(), tempfile::tempdir().unwrap());
    let mut dice = Dice(7);
    let mut archive = Archive::open(&disk, dir.path(), Vec::new());
    for _ in 0..12 {
        archive.add(1 + dice.roll(700), &mut dice).await;
        archive.check(&mut dice); // while the indexer works
    }
    archive.wait_for_indexer().await;
    archive.check(&mut dice);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_archive_of_few_messages_needs_no_files() {
    let (disk, dir) = (MemoryDisk::new(), tempfile::tempdir().unwrap());
    let mut dice = Dice(1);
    let mut archive = Archive::open(&disk, dir.path(), Vec::new());
    archive.add(200, &mut dice).await;
    archive.check(&mut dice);
    assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 0);
}

/// Damages the files of a closed index and checks that it recovers.
async fn survives(damage: impl Fn(&Path)) {
    let (disk, dir) = (MemoryDisk::new(), tempfile::tempdir().unwrap());
    let mut dice = Dice(3);
    let mut archive = Archive::open(&disk, dir.path(), Vec::new());
    archive.add(3000, &mut dice).await;
    archive.wait_for_indexer().await;
    let marks = archive.close().await;
    damage(dir.path());
    let mut archive = Archive::open(&disk, dir.path(), marks);
    archive.wait_for_indexer().await;
    archive.check(&mut dice);
    archive.add(600, &mut dice).await;
    archive.wait_for_indexer().await;
    archive.check(&mut dice);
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
async fn an_index_is_used_again() {
    survives(|_| ()).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_deleted_index_is_made_again() {
    survives(|dir| fs::remove_dir_all(dir.join("marks")).unwrap()).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_torn_index_is_made_again() {
    survives(|dir| {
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
async fn an_index_with_cut_files_is_made_again() {
    survives(|dir| {
        for file in files(dir) {
            let file = fs::OpenOptions::new().write(true).open(file).unwrap();
            file.set_len(file.metadata().unwrap().len() / 2).unwrap();
        }
    })
    .await;
}

/// As when a node gets a snapshot of a cluster that was recovered without its newest messages.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_index_of_another_history_is_made_again() {
    let (disk, dir) = (MemoryDisk::new(), tempfile::tempdir().unwrap());
    let mut dice = Dice(5);
    let mut archive = Archive::open(&disk, dir.path(), Vec::new());
    archive.add(3000, &mut dice).await;
    archive.wait_for_indexer().await;
    archive.index.distrust();
    archive.marks.truncate(1000);
    archive.index.set_archived(1..1001);
    archive.check(&mut dice);
    archive.add(2500, &mut dice).await;
    archive.wait_for_indexer().await;
    archive.check(&mut dice);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn purged_messages_are_deleted() {
    let (disk, dir) = (MemoryDisk::new(), tempfile::tempdir().unwrap());
    let mut dice = Dice(5);
    let mut archive = Archive::open(&disk, dir.path(), Vec::new());
    archive.add(3000, &mut dice).await;
    let expiry = crate::expiry::Expiry::new(
        archive.ledgers.clone(),
        Space::Archive,
        archive.index.archived(),
        archive.writer.clone(),
    );
    let expiry = tokio::spawn(run_unregistered(expiry));
    archive.index.set_archived(2001..3001);
    let oldest = || {
        archive
            .ledgers
            .range(Space::Archive, 0..9999, Order::Ascending, 1)
    };
    while oldest().unwrap()[0].0 < 2001 {
        tokio::task::yield_now().await;
    }
    assert_eq!(oldest().unwrap()[0].0, 2001);
    archive.wait_for_indexer().await;
    archive.check(&mut dice);
    expiry.abort();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn erased_messages_leave_the_disk_and_the_index() {
    let (disk, dir) = (MemoryDisk::new(), tempfile::tempdir().unwrap());
    let mut dice = Dice(3);
    let mut archive = Archive::open(&disk, dir.path(), Vec::new());
    archive.add(1200, &mut dice).await;
    archive.wait_for_indexer().await;
    let given_up = GivenUp::default();
    let deletion = tokio::spawn(run_unregistered(Eraser::new(
        archive.ledgers.clone(),
        archive.index.clone(),
        archive.writer.clone(),
        given_up.messages.subscribe(),
    )));
    // The last ones are not indexed yet.
    let erased: Vec<u64> = (1..400).chain([700]).chain(1000..1201).collect();
    let messages = Erased::of(&erased);
    given_up
        .messages
        .send_modify(|known| known.erased = messages);
    let all = || {
        let ledgers = &archive.ledgers;
        ledgers.range(Space::Archive, 0..9999, Order::Ascending, 9999)
    };
    while all().unwrap().len() > 1200 - erased.len() {
        tokio::task::yield_now().await;
    }
    for id in erased {
        archive.marks[usize::try_from(id).unwrap() - 1].clear();
    }
    // Indexing continues past an erased tail.
    archive.index.set_archived(1..1201);
    archive.add(600, &mut dice).await;
    archive.wait_for_indexer().await;
    let is_clean = || {
        let found = archive.index.find(mark(1), 1..400, Order::Ascending, 1);
        found.unwrap().is_empty()
    };
    while !is_clean() {
        tokio::task::yield_now().await;
    }
    archive.check(&mut dice);
    deletion.abort();
}

#[test]
fn an_index_that_never_opens_is_deleted() {
    let dir = tempfile::tempdir().unwrap();
    let position = |dir| IndexStore::open(dir).unwrap().position().unwrap().next;
    let store = IndexStore::open(dir.path()).unwrap();
    let end = super::store::Position {
        next: 7,
        checksum: 1,
    };
    store.add(&[(mark(1), 6)], end).unwrap();
    drop(store);
    assert_eq!(position(dir.path()), 7);
    // As if the process had crashed three times while opening the store.
    fs::write(dir.path().join("attempts"), "...").unwrap();
    assert_eq!(position(dir.path()), 0);
}

#[test]
fn a_full_disk_or_too_many_open_files_delete_no_index() {
    let dir = tempfile::tempdir().unwrap();
    let store = IndexStore::open(dir.path()).unwrap();
    let end = super::store::Position {
        next: 7,
        checksum: 1,
    };
    store.add(&[(mark(1), 6)], end).unwrap();
    drop(store);
    let (no_room, too_many_files) = (28, 24);
    for code in [no_room, too_many_files].repeat(5) {
        let fails = |_: &std::path::Path| Err(std::io::Error::from_raw_os_error(code));
        assert!(IndexStore::open_with(dir.path(), fails).is_err());
    }
    let store = IndexStore::open(dir.path()).unwrap();
    assert_eq!(store.position().unwrap(), end);
}
