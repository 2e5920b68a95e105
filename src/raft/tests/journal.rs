//! The journal in front of sled. Dropping an engine leaves what a crash would.

use std::fs;
use std::io;
use std::ops::Range;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use hearth_store::engine::{Disk, Keyspace, LogEngine, Op, Order, SledEngine, TableReader};

use super::node::{SLED, no_snapshots, start};
use super::sled::{CACHE, put, with_sled, write};

fn open(dir: &Path) -> io::Result<SledEngine> {
    SledEngine::open(dir, CACHE)
}

/// A new store whose next batch goes to the journal.
pub(super) fn with_journal(dir: &Path) -> SledEngine {
    let mut engine = open(dir).unwrap();
    write(&mut engine, vec![Disk::journal_marker().unwrap()]);
    engine.sync().unwrap();
    engine
}

/// Syncs each entry on its own.
fn append(engine: &mut SledEngine, indexes: Range<u64>, size: usize) {
    for index in indexes {
        write(engine, vec![put(Keyspace::Log, index, vec![b'e'; size])]);
        engine.sync().unwrap();
    }
}

fn indexes(reader: &dyn TableReader) -> Vec<u64> {
    let entries = reader.range(Keyspace::Log, 0..u64::MAX, Order::Ascending, usize::MAX);
    entries.unwrap().iter().map(|(index, _)| *index).collect()
}

fn assert_opens_with(dir: &Path, expected: Range<u64>) {
    let found = indexes(&*open(dir).unwrap().reader());
    assert_eq!(found, Vec::from_iter(expected));
}

fn assert_damaged(dir: &Path, words: &str) {
    let error = open(dir).err().unwrap();
    assert_eq!(error.kind(), io::ErrorKind::InvalidData, "{error}");
    assert!(error.to_string().contains(words), "{error}");
}

fn salvaged(dir: &Path) -> Vec<u64> {
    SledEngine::salvage(dir, CACHE, true, |reader| Ok(indexes(reader))).unwrap()
}

/// Where the entries of [`append`] begin, if their size is 100.
fn entry_offsets(journal: &[u8]) -> Vec<usize> {
    let windows = journal.windows(100).enumerate();
    let found = windows.filter(|(at, bytes)| *bytes == [b'e'; 100] && journal[at - 1] != b'e');
    found.map(|(at, _)| at).collect()
}

#[test]
fn a_small_batch_is_durable_without_sled_until_the_node_is_idle() {
    let dir = tempfile::tempdir().unwrap();
    let sled_file = || fs::read(dir.path().join("db")).unwrap();

    let mut engine = with_journal(dir.path());
    let before = sled_file();
    append(&mut engine, 0..1, 100);
    assert!(sled_file() == before);
    drop(engine);
    assert_opens_with(dir.path(), 0..1);

    let mut engine = open(dir.path()).unwrap();
    append(&mut engine, 1..5, 100);
    engine.probe().unwrap();
    drop(engine);
    fs::write(dir.path().join("journal"), "").unwrap();
    assert_opens_with(dir.path(), 0..5);
}

/// An older release would write batches with the numbers of those in the journal.
#[test]
fn only_a_store_that_was_closed_cleanly_has_the_commit_record_of_older_releases() {
    let dir = tempfile::tempdir().unwrap();
    // The record has its kind before its format.
    let format = || with_sled(dir.path(), |db| db.get([0]).unwrap().unwrap()[1]);

    let mut engine = with_journal(dir.path());
    append(&mut engine, 0..3, 100);
    engine.prepare_close().unwrap();
    drop(engine);
    assert_eq!(format(), 1);

    fs::remove_file(dir.path().join("journal")).unwrap();
    let mut engine = open(dir.path()).unwrap();
    engine.probe().unwrap();
    append(&mut engine, 3..6, 100);
    drop(engine);
    assert_eq!(format(), 2);
    assert_opens_with(dir.path(), 0..6);
}

/// Records of one size begin where those of the previous pass did.
#[test]
fn a_full_journal_begins_again_and_its_old_records_do_not_count() {
    let dir = tempfile::tempdir().unwrap();
    let length = || fs::metadata(dir.path().join("journal")).unwrap().len();
    let mut engine = with_journal(dir.path());
    let before = length();

    append(&mut engine, 0..70, 10_000);
    let (space, keys) = (Keyspace::Log, 55..u64::MAX);
    write(&mut engine, vec![Op::DeleteRange { space, keys }]);
    engine.sync().unwrap();
    append(&mut engine, 55..56, 10_000);
    drop(engine);

    assert_eq!(length(), before);
    assert_opens_with(dir.path(), 0..56);
}

#[test]
fn a_batch_does_not_overtake_an_unsynced_one_in_sled() {
    let dir = tempfile::tempdir().unwrap();
    let mut engine = with_journal(dir.path());
    let journal = || fs::read(dir.path().join("journal")).unwrap();
    let before = journal();

    write(&mut engine, vec![put(Keyspace::Log, 0, vec![1; 300_000])]);
    append(&mut engine, 1..2, 100);
    assert!(journal() == before);
}

#[test]
fn a_damaged_record_is_reported_and_a_salvage_keeps_those_before_it() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("journal");
    append(&mut with_journal(dir.path()), 0..5, 100);
    assert_eq!(salvaged(dir.path()), [0, 1, 2, 3, 4]);

    let mut journal = fs::read(&path).unwrap();
    let at = entry_offsets(&journal)[3];
    journal[at] ^= 1;
    fs::write(&path, journal).unwrap();
    assert_damaged(dir.path(), "the log ends at batch 4, but 6 were synced");
    assert_eq!(salvaged(dir.path()), [0, 1, 2]);

    fs::remove_file(&path).unwrap();
    assert_damaged(
        dir.path(),
        "the journal, which has the end of the log, is gone",
    );
    assert_eq!(salvaged(dir.path()), [0; 0]);
}

#[test]
fn the_journal_of_another_store_is_not_replayed() {
    let (own, other) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    drop(with_journal(own.path()));
    append(&mut with_journal(other.path()), 0..3, 100);

    fs::copy(other.path().join("journal"), own.path().join("journal")).unwrap();
    assert_opens_with(own.path(), 0..0);
}

#[test]
fn a_deleted_journal_is_written_again_before_the_next_sync_returns() {
    let dir = tempfile::tempdir().unwrap();
    let mut engine = with_journal(dir.path());
    append(&mut engine, 0..3, 100);

    fs::remove_file(dir.path().join("journal")).unwrap();
    append(&mut engine, 3..4, 100);
    drop(engine);
    assert_opens_with(dir.path(), 0..4);
}

#[test]
fn a_deleted_journal_is_replaced_without_a_copy_of_the_log() {
    let dir = tempfile::tempdir().unwrap();
    let sled_inode = || fs::metadata(dir.path().join("db")).unwrap().ino();
    let mut engine = with_journal(dir.path());
    append(&mut engine, 0..3, 100);

    let before = sled_inode();
    fs::remove_file(dir.path().join("journal")).unwrap();
    append(&mut engine, 3..7, 100);
    assert_eq!(sled_inode(), before);
    assert!(!entry_offsets(&fs::read(dir.path().join("journal")).unwrap()).is_empty());

    drop(engine);
    assert_opens_with(dir.path(), 0..7);
}

#[test]
fn a_deleted_log_is_written_again_with_the_values_of_its_journal() {
    let dir = tempfile::tempdir().unwrap();
    let log = dir.path().join("log");
    let mut engine = with_journal(&log);
    append(&mut engine, 0..3, 100);

    fs::remove_dir_all(&log).unwrap();
    append(&mut engine, 3..7, 100);
    drop(engine);
    assert_opens_with(&log, 0..7);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_compaction_leaves_no_entry_in_the_journal() {
    let dir = tempfile::tempdir().unwrap();
    let journaled = || entry_offsets(&fs::read(dir.path().join("log/journal")).unwrap()).len();
    let started = start(dir.path(), SLED, &no_snapshots()).await;
    let node = &started.node;
    node.migrate(|_| Ok(())).await.unwrap();
    node.start_journal().await.unwrap();

    for key in 0..5 {
        started.write(key, &[b'e'; 100]).await.unwrap();
    }
    assert!(journaled() > 0);

    node.compact_log().await.unwrap();
    assert_eq!(journaled(), 0);
    node.close().await.unwrap();
}
