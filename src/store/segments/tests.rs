#![allow(clippy::unwrap_used)]

use std::collections::BTreeMap;

use futures_util::FutureExt;

use super::*;
use crate::testing::SeededRng;

const SPACE: Keyspace = Keyspace::Archive;

struct Store {
    root: tempfile::TempDir,
    segments: Arc<Segments>,
    model: BTreeMap<u64, Bytes>,
    rng: SeededRng,
}

impl Store {
    fn new(seed: u64) -> Self {
        let root = tempfile::tempdir().unwrap();
        let store = Self {
            segments: Segments::open(&root.path().join(TABLES_DIR), false).unwrap(),
            root,
            model: BTreeMap::new(),
            rng: SeededRng(seed),
        };
        store.lock().write_manifests().unwrap();
        store
    }

    /// Three segments of incompressible records.
    fn filled() -> Self {
        let mut store = Self::new(1);
        for first in [0, 400, 800] {
            (first..first + 400).for_each(|key| store.put(key, 1000));
            store.flush();
        }
        assert_eq!(store.files().len(), 3);
        store
    }

    fn lock(&self) -> Exclusive {
        self.segments.lock().now_or_never().unwrap()
    }

    fn put(&mut self, key: u64, length: u64) {
        let value: Bytes = (0..length)
            .map(|_| u8::try_from(self.rng.below(256)).unwrap())
            .collect();
        self.model.insert(key, value.clone());
        self.segments
            .apply(&Op::Put {
                space: SPACE,
                key,
                value,
            })
            .unwrap();
    }

    fn delete(&mut self, keys: Range<u64>) {
        self.model.retain(|key, _| !keys.contains(key));
        self.segments
            .apply(&Op::DeleteRange { space: SPACE, keys })
            .unwrap();
    }

    fn repair(&self, keys: Range<u64>) {
        for (key, value) in self.expected(keys) {
            self.segments
                .apply(&Op::Put {
                    space: SPACE,
                    key,
                    value,
                })
                .unwrap();
        }
    }

    fn flush(&self) {
        let mut exclusive = self.lock();
        exclusive.freeze(FlushScope::All);
        exclusive.flush().unwrap();
    }

    fn reopen(&mut self) {
        self.segments = Segments::open(&self.root.path().join(TABLES_DIR), true).unwrap();
    }

    fn dir(&self) -> PathBuf {
        self.root.path().join(TABLES_DIR).join(SPACE.name())
    }

    fn files(&self) -> Vec<PathBuf> {
        manifest::files(&self.dir(), segment::EXTENSION).unwrap()
    }

    fn expected(&self, keys: Range<u64>) -> Vec<(u64, Bytes)> {
        self.model
            .range(keys)
            .map(|(key, value)| (*key, value.clone()))
            .collect()
    }

    fn check(&self, keys: Range<u64>) {
        let mut expected = self.expected(keys.clone());
        for order in [Order::Ascending, Order::Descending] {
            for limit in [usize::MAX, 3] {
                let found = self
                    .segments
                    .range(SPACE, keys.clone(), order, limit)
                    .unwrap();
                assert!(
                    found.iter().eq(expected.iter().take(limit)),
                    "{keys:?} {order:?} {limit}"
                );
            }
            expected.reverse();
        }
        assert_eq!(
            self.segments.get(SPACE, keys.start).unwrap().as_ref(),
            self.model.get(&keys.start)
        );
    }

    fn scrub(&self) -> Vec<Damage> {
        let mut next = 0;
        while let Some((end, _)) = self.segments.scrub(SPACE, next).unwrap() {
            next = end;
        }
        self.segments.confirm_damage().unwrap()
    }

    fn change_at_random(&mut self) {
        let end = self.model.last_key_value().map_or(0, |(key, _)| key + 1);
        let (key, count) = (self.rng.below(end + 1), self.rng.below(60));
        match self.rng.below(8) {
            0 => self.delete(0..key / 4),
            1 => self.delete(key..key + count),
            2 => self.delete(key..key + 1),
            3 => self.put(key, count * 300),
            4 => self.put(end + count, 0),
            _ => (end..end + count).for_each(|key| self.put(key, count * 40)),
        }
    }
}

fn flip(path: &Path, at: impl FnOnce(usize) -> usize) {
    let mut bytes = fs::read(path).unwrap();
    let at = at(bytes.len());
    bytes[at] ^= 1;
    fs::write(path, bytes).unwrap();
}

#[test]
fn a_table_reads_like_a_map_before_during_and_after_flushes() {
    let mut store = Store::new(7);
    for _ in 0..120 {
        store.change_at_random();
        match store.rng.below(8) {
            0 => {
                store.flush();
                store.reopen();
            }
            choice @ (1 | 2) => {
                let mut exclusive = store.lock();
                exclusive.freeze(FlushScope::All);
                store.change_at_random();
                store.change_at_random();
                if choice == 1 {
                    exclusive.flush().unwrap();
                }
            }
            _ => {}
        }
        let start = store.rng.below(1500);
        store.check(start..start + 100);
        store.check(0..u64::MAX);
    }
    assert_eq!(store.scrub(), []);
}

#[test]
fn deleted_and_replaced_records_leave_the_disk_and_untouched_segments_stay() {
    let mut store = Store::filled();
    let (before, gone) = (
        store.files(),
        [5, 450, 451].map(|key| store.model[&key].clone()),
    );
    let is_on_disk = |store: &Store, value: &Bytes| {
        let has = |path| {
            fs::read(path)
                .unwrap()
                .windows(16)
                .any(|part| part == &value[100..116])
        };
        store.files().iter().any(has)
    };
    assert!(gone.iter().all(|value| is_on_disk(&store, value)));
    store.delete(0..400);
    store.delete(450..451);
    store.put(451, 10);
    store.flush();
    assert!(!gone.iter().any(|value| is_on_disk(&store, value)));
    assert!(store.files().len() == 2 && store.files().contains(&before[2]));
    store.check(0..u64::MAX);
}

#[test]
fn damage_to_any_part_of_a_segment_is_found_and_repaired() {
    let damages: [fn(&Path); 5] = [
        |path| flip(path, |length| length / 2),
        |path| flip(path, |length| length - 20),
        |path| flip(path, |length| length - 8),
        |path| fs::write(path, "short").unwrap(),
        |path| fs::remove_file(path).unwrap(),
    ];
    for damage in damages {
        let mut store = Store::filled();
        damage(&store.files()[1]);
        let [Damage { keys, .. }] = &store.scrub()[..] else {
            unreachable!("one range is damaged")
        };
        assert!(store.segments.get(SPACE, keys.start).is_err());
        store.check(0..keys.start);
        store.check(keys.end..u64::MAX);
        store.put(keys.start + 1, 10);
        store.delete(keys.start + 2..keys.start + 3);
        store.repair(keys.clone());
        store.check(0..u64::MAX);
        store.flush();
        store.reopen();
        assert_eq!(store.scrub(), []);
        store.check(0..u64::MAX);
    }
}

#[test]
fn records_of_a_damaged_block_stay_an_error_when_their_segment_is_rewritten() {
    let mut store = Store::filled();
    flip(&store.files()[1], |_| 10);
    store.put(401, 10);
    store.flush();
    store.reopen();
    let lost = store.segments.confirm_damage().unwrap();
    assert_eq!(
        Vec::from_iter(lost.iter().map(|one| one.keys.clone())),
        [400..401, 402..409]
    );
    assert!(store.segments.get(SPACE, 402).is_err());
    store.check(401..402);
    assert_eq!(store.segments.quarantined().unwrap().len(), 1);
    for Damage { keys, .. } in lost {
        store.repair(keys);
    }
    store.flush();
    assert!(store.scrub().is_empty() && store.segments.quarantined().unwrap().is_empty());
    store.check(0..u64::MAX);
}

#[test]
fn a_failed_flush_keeps_its_changes_and_the_old_files() {
    let mut store = Store::filled();
    let (before, obstacle) = (store.files(), store.dir().join("manifest.tmp"));
    fs::create_dir(&obstacle).unwrap();
    store.put(500, 10);
    let mut exclusive = store.lock();
    exclusive.freeze(FlushScope::All);
    assert!(exclusive.flush().is_err());
    assert_eq!(store.files(), before);
    fs::remove_dir(obstacle).unwrap();
    store.flush();
    store.reopen();
    store.check(0..u64::MAX);
}

#[test]
fn a_damaged_manifest_is_rebuilt() {
    let mut store = Store::filled();
    flip(&store.dir().join("manifest"), |length| length / 2);
    store.reopen();
    assert!(store.segments.has_damaged_manifest());
    store.flush();
    store.check(0..u64::MAX);
}

#[test]
fn an_outdated_manifest_loses_neither_new_nor_rewritten_segments() {
    let mut store = Store::filled();
    let path = store.dir().join("manifest");
    let older = fs::read(&path).unwrap();
    store.put(500, 10);
    (1200..1600).for_each(|key| store.put(key, 1000));
    store.flush();
    fs::write(path, older).unwrap();
    store.reopen();
    store.flush();
    store.check(0..u64::MAX);
    assert_eq!(store.scrub(), []);
}

#[test]
fn the_files_of_an_interrupted_flush_replace_no_listed_segment() {
    let mut store = Store::filled();
    let (model, files) = (store.model.clone(), store.files());
    let kept = [&files[1], &store.dir().join("manifest")]
        .map(|path| (path.clone(), fs::read(path).unwrap()));
    store.delete(700..800);
    store.put(1200, 1000);
    store.flush();
    flip(store.files().last().unwrap(), |_| 10);
    for (path, bytes) in kept {
        fs::write(path, bytes).unwrap();
    }
    store.model = model;
    store.reopen();
    store.flush();
    store.check(0..u64::MAX);
    assert!(store.files() == files && !store.segments.has_damaged_manifest());
}
