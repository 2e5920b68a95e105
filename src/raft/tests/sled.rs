//! Tests of the sled engine: durability, large values, concurrent readers and corruption.

use std::fs;
use std::io;
use std::path::Path;

use bytes::Bytes;
use hearth_store::engine::{Batch, Keyspace, LogEngine, Op, Order, SledEngine, TableReader};
use hearth_store::testing::SeededRng;

use super::crash::{Run, read_all};
use super::stack;
use crate::log_store::CacheLimits;

pub(super) const CACHE: u64 = 8 << 20;

/// Copies the files of a store in use. `db` comes last: it may be newer than the files beside it,
/// but not older.
pub(super) fn copy(from: &Path, to: &Path) {
    fs::create_dir_all(to).unwrap();
    let mut names: Vec<_> = fs::read_dir(from)
        .unwrap()
        .map(|file| file.unwrap().file_name())
        .filter(|name| from.join(name).is_file())
        .collect();
    names.sort_by_key(|name| name == "db");
    for name in names {
        match fs::copy(from.join(&name), to.join(&name)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound && name != "db" => {}
            result => assert!(result.is_ok(), "{result:?}"),
        }
    }
}

pub(super) fn put(space: Keyspace, key: u64, value: impl Into<Bytes>) -> Op {
    Op::Put {
        space,
        key,
        value: value.into(),
    }
}

pub(super) fn write(engine: &mut SledEngine, ops: Vec<Op>) {
    engine.write(Batch { ops }).unwrap();
}

/// Opens the files with sled itself.
pub(super) fn with_sled<T>(dir: &Path, work: impl FnOnce(&::sled::Db) -> T) -> T {
    let db = ::sled::open(dir).unwrap();
    let result = work(&db);
    db.flush().unwrap();
    drop(db);
    // Waits until sled's threads have released the file.
    fs::File::open(dir.join("db")).unwrap().lock().unwrap();
    result
}

/// The copies are what a `kill -9` would leave.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn copied_files_of_a_running_store_hold_everything_durable() {
    for seed in 0..6 {
        let dir = tempfile::tempdir().unwrap();
        let mut run = Run::new(
            SledEngine::open(&dir.path().join("log"), CACHE).unwrap(),
            &dir.path().join("s"),
        )
        .await;
        let mut rng = SeededRng(seed);
        for round in 0..4 {
            for _ in 0..30 {
                run.step(&mut rng).await;
            }
            if round % 2 == 0 {
                assert!(run.barrier().await);
            }
            run.idle().await;
            let durable = run.durable();
            let taken = dir.path().join(format!("taken{round}"));
            copy(&dir.path().join("log"), &taken);
            let again = stack(
                SledEngine::open(&taken, CACHE).unwrap(),
                &dir.path().join("s2"),
                CacheLimits::default(),
            )
            .await
            .unwrap();
            let found = read_all(&again.log, &*again.reader).await;
            assert_eq!(
                fs::read_dir(dir.path().join("log/blobs")).unwrap().count(),
                0,
                "sled never syncs a blob"
            );
            assert!(
                run.states[durable..].contains(&found),
                "seed {seed} round {round}: {found:?}\nmatches no state since {durable}"
            );
        }
        run.stop().await;
    }
}

#[test]
fn values_of_any_size_round_trip() {
    let dir = tempfile::tempdir().unwrap();
    let mut engine = SledEngine::open(dir.path(), CACHE).unwrap();
    let reader = engine.reader();
    let big: Vec<u8> = (0..200_000u32)
        .map(|i| u8::try_from(i % 251).unwrap())
        .collect();
    for size in [4095, 4096, 4097, 8192, 200_000, 10] {
        write(
            &mut engine,
            vec![
                put(Keyspace::Archive, 5, big[..size].to_vec()),
                put(Keyspace::Archive, 6, "next"),
            ],
        );
        assert_eq!(
            reader.get(Keyspace::Archive, 5).unwrap().unwrap(),
            big[..size]
        );
        let keys = |order| {
            let found = reader.range(Keyspace::Archive, 0..10, order, 10).unwrap();
            found.into_iter().map(|(key, _)| key).collect::<Vec<_>>()
        };
        assert_eq!(keys(Order::Ascending), [5, 6]);
        assert_eq!(keys(Order::Descending), [6, 5]);
    }
}

#[test]
fn a_purge_never_hides_the_remaining_entries() {
    let dir = tempfile::tempdir().unwrap();
    let mut engine = SledEngine::open(dir.path(), CACHE).unwrap();
    let reader = engine.reader();
    for first in (0..3200).step_by(16) {
        write(
            &mut engine,
            (first..first + 16)
                .map(|key| put(Keyspace::Log, key, vec![1; 100]))
                .collect(),
        );
        let last = first + 15;
        std::thread::scope(|scope| {
            let purge = scope.spawn(|| {
                (first..last).for_each(|key| {
                    write(
                        &mut engine,
                        vec![Op::Delete {
                            space: Keyspace::Log,
                            key,
                        }],
                    )
                })
            });
            while !purge.is_finished() {
                assert!(reader.get(Keyspace::Log, last).unwrap().is_some(), "{last}");
            }
        });
    }
}

/// The larger values split the blocks that hold their neighbours.
#[test]
fn overwriting_a_value_never_hides_its_neighbours() {
    const KEYS: u64 = 256;
    let dir = tempfile::tempdir().unwrap();
    let mut engine = SledEngine::open(dir.path(), CACHE).unwrap();
    let reader = engine.reader();
    let all = (0..KEYS).map(|key| put(Keyspace::Archive, key, vec![1; 100]));
    write(&mut engine, all.collect());
    std::thread::scope(|scope| {
        let overwrite = scope.spawn(|| {
            for key in 0..KEYS {
                write(
                    &mut engine,
                    vec![put(Keyspace::Archive, key, vec![2; 1500])],
                );
            }
        });
        while !overwrite.is_finished() {
            let found = reader.range(Keyspace::Archive, 0..KEYS, Order::Ascending, usize::MAX);
            assert!(found.unwrap().into_iter().map(|(key, _)| key).eq(0..KEYS));
        }
    });
}

#[test]
fn a_reader_never_sees_a_part_of_a_value() {
    let dir = tempfile::tempdir().unwrap();
    let mut engine = SledEngine::open(dir.path(), CACHE).unwrap();
    let reader = engine.reader();
    for key in 0..40 {
        std::thread::scope(|scope| {
            let append = scope.spawn(|| {
                write(
                    &mut engine,
                    vec![put(Keyspace::Audit, key, vec![1; 400_000])],
                )
            });
            while !append.is_finished() {
                let one = reader.get(Keyspace::Audit, key).unwrap();
                let newest = reader
                    .range(Keyspace::Audit, key..u64::MAX, Order::Descending, 1)
                    .unwrap();
                assert!(
                    one.is_none_or(|value| value.len() == 400_000)
                        && newest.iter().all(|(_, value)| value.len() == 400_000)
                );
            }
        });
    }
}

/// sled never syncs its blob files. The deletions make it merge its leaves.
#[test]
fn sled_never_writes_a_blob_file() {
    let dir = tempfile::tempdir().unwrap();
    let mut engine = SledEngine::open(dir.path(), CACHE).unwrap();
    let mut rng = SeededRng(3);
    for _ in 0..300 {
        let ops = (0..20).map(|_| {
            let key = rng.below(400);
            match rng.below(4) {
                0 => Op::DeleteRange {
                    space: Keyspace::Archive,
                    keys: key..key + rng.below(40),
                },
                1 => put(
                    Keyspace::Archive,
                    key,
                    vec![1; usize::try_from(rng.below(40_000)).unwrap()],
                ),
                _ => put(Keyspace::Archive, key, vec![1; 4096]),
            }
        });
        write(&mut engine, ops.collect());
        engine.sync().unwrap();
        assert_eq!(fs::read_dir(dir.path().join("blobs")).unwrap().count(), 0);
    }
}

#[test]
fn a_batch_sees_its_own_earlier_changes() {
    let dir = tempfile::tempdir().unwrap();
    let mut engine = SledEngine::open(dir.path(), CACHE).unwrap();
    let all = || Op::DeleteRange {
        space: Keyspace::Log,
        keys: 0..u64::MAX,
    };
    write(
        &mut engine,
        vec![
            put(Keyspace::Log, 1, "stored"),
            put(Keyspace::Audit, 1, "other"),
        ],
    );
    write(
        &mut engine,
        vec![
            put(Keyspace::Log, 2, vec![1; 100_000]),
            all(),
            put(Keyspace::Log, 3, "new"),
        ],
    );
    let found = engine
        .reader()
        .range(Keyspace::Log, 0..u64::MAX, Order::Ascending, 10)
        .unwrap();
    assert_eq!(found, [(3, Bytes::from("new"))]);
    write(
        &mut engine,
        vec![
            put(Keyspace::Log, 3, "newer"),
            Op::Delete {
                space: Keyspace::Log,
                key: 3,
            },
        ],
    );
    assert_eq!(engine.reader().get(Keyspace::Log, 3).unwrap(), None);
    assert!(engine.reader().get(Keyspace::Audit, 1).unwrap().is_some());
}

#[test]
fn a_damaged_record_is_an_error_and_not_a_value() {
    let dir = tempfile::tempdir().unwrap();
    let mut engine = SledEngine::open(dir.path(), CACHE).unwrap();
    let value = |key: u64| Bytes::from(vec![7; [40, 5000][usize::from(key == 9)]]);
    let keys = 0..10;
    let puts = keys
        .clone()
        .map(|key| put(Keyspace::Audit, key, value(key)))
        .collect();
    write(&mut engine, puts);
    drop(engine);
    let records = with_sled(dir.path(), |db| db.len());
    for nth in 0..records {
        let flip_bit = |db: &::sled::Db| {
            #[allow(clippy::disallowed_methods)]
            let (key, value) = db.iter().nth(nth).unwrap().unwrap();
            let mut value = value.to_vec();
            value[2] ^= 1;
            db.insert(key, value).unwrap();
        };
        with_sled(dir.path(), flip_bit);
        match SledEngine::open(dir.path(), CACHE) {
            Err(error) => assert_eq!(error.kind(), io::ErrorKind::InvalidData, "{error}"),
            Ok(engine) => {
                let reader = engine.reader();
                let read = keys
                    .clone()
                    .map(|key| (key, reader.get(Keyspace::Audit, key)));
                let (good, bad): (Vec<_>, Vec<_>) = read.partition(|(_, read)| read.is_ok());
                assert!(
                    good.iter()
                        .all(|(key, read)| *read.as_ref().unwrap() == Some(value(*key)))
                );
                assert!(!bad.is_empty(), "record {nth}");
            }
        }
        with_sled(dir.path(), flip_bit);
    }
}

#[test]
fn only_one_engine_uses_the_files_until_it_is_closed() {
    let dir = tempfile::tempdir().unwrap();
    let mut engine = SledEngine::open(dir.path(), CACHE).unwrap();
    let error = SledEngine::open(dir.path(), CACHE).err().unwrap();
    assert_eq!(error.kind(), io::ErrorKind::ResourceBusy);
    assert!(
        error.to_string().ends_with("is in use by another process"),
        "{error}"
    );
    let reader = engine.reader();
    engine.close();
    assert!(reader.get(Keyspace::Log, 1).is_err());
    assert!(engine.write(Batch::default()).is_err());
    assert!(
        SledEngine::open(dir.path(), CACHE).is_ok(),
        "close releases the files even if there are readers"
    );
}

pub(super) fn everything(reader: &dyn TableReader) -> Vec<(Keyspace, u64, Bytes)> {
    let of = |space| {
        reader
            .range(space, 0..u64::MAX, Order::Ascending, usize::MAX)
            .unwrap()
            .into_iter()
    };
    Keyspace::ALL
        .into_iter()
        .flat_map(|space| of(space).map(move |(key, value)| (space, key, value)))
        .collect()
}

/// A kill or a full disk during startup leaves such a file behind.
#[test]
fn an_unfinished_page_table_snapshot_is_not_corruption() {
    let dir = tempfile::tempdir().unwrap();
    let open = || SledEngine::open(dir.path(), CACHE).unwrap();
    write(&mut open(), vec![put(Keyspace::Log, 1, "written")]);
    for left in [&b""[..], b"the beginning of a list"] {
        fs::write(dir.path().join("snap.00000000000FFFFF.generating"), left).unwrap();
        assert!(open().reader().get(Keyspace::Log, 1).unwrap().is_some());
    }
}

/// The node has acted on such a batch after the restart, so it must not disappear later.
#[test]
fn an_unsynced_batch_counts_as_durable_after_a_restart() {
    let (dir, older) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let open = |dir: &tempfile::TempDir| SledEngine::open(dir.path(), CACHE);
    drop(open(&dir).unwrap());
    copy(dir.path(), older.path());
    write(
        &mut open(&dir).unwrap(),
        vec![put(Keyspace::Log, 1, "written")],
    );
    drop(open(&dir).unwrap());
    fs::copy(dir.path().join("synced"), older.path().join("synced")).unwrap();
    let error = open(&older).err().unwrap();
    assert!(
        error
            .to_string()
            .contains("the log ends at batch 0, but 1 were synced"),
        "{error}"
    );
}

#[test]
fn the_metadata_keyspace_is_bounded() {
    let dir = tempfile::tempdir().unwrap();
    let mut engine = SledEngine::open(dir.path(), CACHE).unwrap();
    let error = engine
        .write(Batch {
            ops: vec![put(Keyspace::Meta, 1, vec![1; 4096])],
        })
        .unwrap_err();
    assert_eq!(error.kind(), io::ErrorKind::InvalidInput);
}
