//! Replacing sled's file while the store is being written and read.

use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::time::{Duration, Instant};

use hearth_store::engine::{Batch, Keyspace, LogEngine, MemoryDisk, Op, SledEngine};
use hearth_store::testing::SeededRng;

use super::sled::{CACHE, copy, everything, put, write};

/// The initial number of archive records: enough for several copy steps.
const ARCHIVED: u64 = 1000;

/// A store, and an in-memory model that gets the same batches.
struct Store<'a> {
    dir: &'a Path,
    engine: SledEngine,
    model: Box<dyn LogEngine>,
    rng: SeededRng,
    next: u64,
}

impl<'a> Store<'a> {
    fn new(dir: &'a Path) -> Self {
        let mut store = Self {
            dir,
            engine: SledEngine::open(dir, CACHE).unwrap(),
            model: Box::new(MemoryDisk::new().open().unwrap()),
            rng: SeededRng(1),
            next: 0,
        };
        for key in 0..ARCHIVED {
            store.write(vec![put(Keyspace::Archive, key, key.to_string())]);
        }
        store
    }

    fn write(&mut self, ops: Vec<Op>) {
        self.model.write(Batch { ops: ops.clone() }).unwrap();
        write(&mut self.engine, ops);
    }

    /// Appends, purges, and changes any record except the first of the archive.
    fn write_until(&mut self, is_done: impl Fn() -> bool) {
        while !is_done() {
            let next = self.next;
            assert!(next < 20_000, "the condition was never met");
            self.next += 1;
            self.write(vec![
                put(Keyspace::Log, next, vec![1; 60_000]),
                put(Keyspace::Audit, next, next.to_string()),
                put(Keyspace::Changes, next, next.to_string()),
            ]);
            let [replaced, key] = [(); 2].map(|()| 1 + self.rng.below(ARCHIVED));
            let space = Keyspace::Archive;
            self.write(vec![
                put(space, replaced, next.to_string()),
                Op::Delete { space, key },
                Op::DeleteRange {
                    space: Keyspace::Log,
                    keys: 0..next / 30 * 30,
                },
                put(Keyspace::Meta, 1, next.to_string()),
            ]);
        }
    }

    fn write_until_replaced(&mut self) {
        let (dir, before) = (self.dir, file(self.dir).ino());
        self.write_until(|| file(dir).ino() != before);
    }

    #[track_caller]
    fn check(&self) {
        assert!(everything(&*self.engine.reader()) == everything(&*self.model.reader()));
    }

    fn restart(&mut self) {
        self.engine.close();
        assert!(!self.dir.join("copy").exists());
        self.engine = SledEngine::open(self.dir, CACHE).unwrap();
    }
}

fn file(dir: &Path) -> fs::Metadata {
    fs::metadata(dir.join("db")).unwrap()
}

#[test]
fn the_new_file_includes_writes_made_during_the_copy() {
    let dir = tempfile::tempdir().unwrap();
    let mut store = Store::new(dir.path());
    for _ in 0..2 {
        let reader = store.engine.reader();
        std::thread::scope(|scope| {
            let writer = scope.spawn(|| store.write_until_replaced());
            while !writer.is_finished() {
                assert_eq!(reader.get(Keyspace::Archive, 0).unwrap().unwrap(), "0");
                std::thread::sleep(Duration::from_micros(200));
            }
        });
        store.check();
        store.restart();
        store.check();
    }
}

/// The next batch would hide an old commit record.
#[test]
fn a_new_file_is_complete_before_the_next_batch() {
    let dir = tempfile::tempdir().unwrap();
    let mut store = Store::new(dir.path());
    let copied = dir.path().join("copy/db");
    store.write_until(|| fs::metadata(&copied).is_ok_and(|file| file.len() > 100_000));
    store.write(vec![put(Keyspace::Meta, 2, "last")]);
    let started = Instant::now();
    while copied.exists() {
        assert!(started.elapsed() < Duration::from_secs(60));
        std::thread::sleep(Duration::from_millis(1));
        store.engine.defragment().unwrap();
    }
    store.restart();
    store.check();
}

#[test]
fn a_failed_copy_is_harmless_and_is_retried() {
    let dir = tempfile::tempdir().unwrap();
    let mut store = Store::new(dir.path());
    let obstacle = dir.path().join("copy");
    fs::write(&obstacle, "no directory").unwrap();
    store.write_until(|| file(dir.path()).len() > 20 << 20);
    store.check();
    fs::remove_file(&obstacle).unwrap();
    store.write_until_replaced();
    store.check();
}

#[test]
fn closing_during_a_copy_deletes_the_copy() {
    let dir = tempfile::tempdir().unwrap();
    let mut store = Store::new(dir.path());
    store.write_until(|| dir.path().join("copy").exists());
    store.restart();
    store.check();
}

#[test]
fn startup_completes_or_rolls_back_a_replacement() {
    let root = tempfile::tempdir().unwrap();
    let [old, new] = ["old", "new"].map(|name| {
        let dir = root.path().join(name);
        let open = || SledEngine::open(&dir, CACHE).unwrap();
        write(&mut open(), vec![put(Keyspace::Log, 1, name)]);
        // sled writes its page table snapshot at startup.
        drop(open());
        dir
    });
    let steps = [
        ("copy/db", true, "old"),
        ("db.new", true, "old"),
        ("db.new", false, "new"),
        ("db", false, "new"),
    ];
    for (step, (destination, has_page_table, expected)) in steps.into_iter().enumerate() {
        let left = root.path().join(step.to_string());
        copy(&old, &left);
        fs::create_dir(left.join("copy")).unwrap();
        fs::copy(new.join("db"), left.join(destination)).unwrap();
        for file in fs::read_dir(&left).unwrap().flatten() {
            if !has_page_table && file.file_name().to_string_lossy().starts_with("snap.") {
                fs::remove_file(file.path()).unwrap();
            }
        }
        let engine = SledEngine::open(&left, CACHE).unwrap();
        let found = engine.reader().get(Keyspace::Log, 1).unwrap().unwrap();
        assert_eq!(found, expected, "step {step}");
        assert!(!left.join("copy").exists() && !left.join("db.new").exists());
    }
}
