//! Model-based test: after any puts and deletes, each engine must read like a `BTreeMap`.

use std::collections::BTreeMap;
use std::ops::Range;

use bytes::Bytes;

use crate::engine::{
    Batch, Disk, Keyspace, LogEngine, MemoryDisk, Op, Order, SledEngine, TableReader,
};
use crate::testing::SeededRng;

const CACHE: u64 = 8 << 20;

/// Few keys, so that operations often collide.
const KEYS: u64 = 120;

type Model = BTreeMap<(Keyspace, u64), Bytes>;

fn keys(rng: &mut SeededRng) -> Range<u64> {
    let start = rng.below(KEYS);
    start..start + rng.below(30)
}

fn value(rng: &mut SeededRng) -> Bytes {
    let length = match rng.below(8) {
        0 => 0,
        1 => rng.below(9000),
        2 => rng.below(1500),
        _ => rng.below(60),
    };
    vec![u8::try_from(rng.below(256)).unwrap(); usize::try_from(length).unwrap()].into()
}

/// Typical log operations (append, truncate, purge) mixed with arbitrary ones.
fn ops(rng: &mut SeededRng, space: Keyspace, model: &Model) -> Vec<Op> {
    if space == Keyspace::Meta {
        return meta_ops(rng);
    }
    let all = model.range((space, 0)..(space, u64::MAX));
    let end = all.last().map_or(0, |((_, key), _)| key + 1);
    match rng.below(10) {
        0 => vec![Op::Delete {
            space,
            key: rng.below(KEYS),
        }],
        1 => vec![Op::DeleteRange {
            space,
            keys: keys(rng),
        }],
        2 => vec![Op::DeleteRange {
            space,
            keys: 0..rng.below(KEYS),
        }],
        3 => vec![Op::DeleteRange {
            space,
            keys: end.saturating_sub(rng.below(20))..u64::MAX,
        }],
        4 => vec![Op::Put {
            space,
            key: rng.below(KEYS),
            value: value(rng),
        }],
        5 => keys(rng)
            .map(|key| Op::Put {
                space,
                key,
                value: value(rng),
            })
            .collect(),
        // The same values again, as after a restart.
        6 => model
            .range((space, rng.below(KEYS))..(space, u64::MAX))
            .map(|(at, value)| Op::Put {
                space,
                key: at.1,
                value: value.clone(),
            })
            .collect(),
        _ if end < 2 * KEYS => (end..end + rng.below(30))
            .map(|key| Op::Put {
                space,
                key,
                value: value(rng),
            })
            .collect(),
        _ => vec![Op::DeleteRange {
            space,
            keys: 0..u64::MAX,
        }],
    }
}

/// Operations on the metadata keyspace.
fn meta_ops(rng: &mut SeededRng) -> Vec<Op> {
    let (space, key) = (Keyspace::Meta, rng.below(8));
    match rng.below(4) {
        0 => vec![Op::Delete { space, key }],
        1 => vec![Op::DeleteRange {
            space,
            keys: key..key + rng.below(4),
        }],
        _ => vec![Op::Put {
            space,
            key,
            value: vec![1; usize::try_from(rng.below(60)).unwrap()].into(),
        }],
    }
}

fn apply(model: &mut Model, op: &Op) {
    match op {
        Op::Put { space, key, value } => drop(model.insert((*space, *key), value.clone())),
        Op::Delete { space, key } => drop(model.remove(&(*space, *key))),
        Op::DeleteRange { space, keys } => {
            model.retain(|(at, key), _| at != space || !keys.contains(key))
        }
    }
}

fn compare(reader: &dyn TableReader, model: &Model, rng: &mut SeededRng) {
    for space in Keyspace::ALL {
        let some = keys(rng);
        for keys in [0..u64::MAX, some] {
            let expected: Vec<(u64, Bytes)> = model
                .range((space, keys.start)..(space, keys.end))
                .map(|((_, key), value)| (*key, value.clone()))
                .collect();
            for limit in [usize::MAX, 7] {
                let ascending = reader
                    .range(space, keys.clone(), Order::Ascending, limit)
                    .unwrap();
                assert!(
                    ascending.iter().eq(expected.iter().take(limit)),
                    "{space:?} {keys:?}: {ascending:?}"
                );
                let descending = reader
                    .range(space, keys.clone(), Order::Descending, limit)
                    .unwrap();
                assert!(
                    descending.iter().eq(expected.iter().rev().take(limit)),
                    "{space:?} {keys:?}: {descending:?}"
                );
            }
        }
        for key in 0..KEYS {
            assert_eq!(
                reader.get(space, key).unwrap().as_ref(),
                model.get(&(space, key)),
                "{space:?} {key}"
            );
        }
    }
}

/// With an odd seed, the store has a journal.
fn reads_like_a_map<E: LogEngine>(seed: u64, rounds: u64, open: impl Fn() -> E) {
    let (mut rng, mut model) = (SeededRng(seed), Model::new());
    let mut engine = open();
    if seed % 2 == 1 {
        let marker = Disk::journal_marker().unwrap();
        apply(&mut model, &marker);
        engine.write(Batch { ops: vec![marker] }).unwrap();
    }

    for _ in 0..rounds {
        let mut batch = Batch::default();
        for _ in 0..=rng.below(3) {
            let space = Keyspace::ALL[usize::try_from(rng.below(4)).unwrap()];
            for op in ops(&mut rng, space, &model) {
                apply(&mut model, &op);
                batch.ops.push(op);
            }
        }
        engine.write(batch).unwrap();
        // After a deletion, only a sync lets batches into the journal again.
        if rng.below(2) == 0 {
            engine.sync().unwrap();
        }
        if rng.below(12) == 0 {
            engine.sync().unwrap();
            engine.close();
            drop(engine);
            engine = open();
        }
        compare(&*engine.reader(), &model, &mut rng);
    }
}

#[test]
#[ignore = "long"]
fn sled_reads_like_a_map() {
    for seed in 0..4 {
        let dir = tempfile::tempdir().unwrap();
        reads_like_a_map(seed, 150, || SledEngine::open(dir.path(), CACHE).unwrap());
    }
}

#[test]
fn memory_reads_like_a_map() {
    let disk = MemoryDisk::new();
    reads_like_a_map(1, 300, || disk.open().unwrap());
}
