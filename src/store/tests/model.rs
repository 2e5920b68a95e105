//! Model-based test: after any puts and deletes, each engine must read like a `BTreeMap`.

use std::collections::BTreeMap;
use std::ops::Range;

use bytes::Bytes;

use crate::engine::{Batch, LedgerReader, LogEngine, MemoryDisk, Op, Order, SledEngine, Space};
use crate::testing::Dice;

const CACHE: u64 = 8 << 20;

/// Few keys, so that operations often collide.
const KEYS: u64 = 120;

type Model = BTreeMap<(Space, u64), Bytes>;

fn keys(dice: &mut Dice) -> Range<u64> {
    let start = dice.roll(KEYS);
    start..start + dice.roll(30)
}

fn value(dice: &mut Dice) -> Bytes {
    let length = match dice.roll(8) {
        0 => 0,
        1 => dice.roll(9000),
        2 => dice.roll(1500),
        _ => dice.roll(60),
    };
    vec![u8::try_from(dice.roll(256)).unwrap(); usize::try_from(length).unwrap()].into()
}

/// Typical log operations (append, truncate, purge) mixed with arbitrary ones.
fn ops(dice: &mut Dice, space: Space, model: &Model) -> Vec<Op> {
    if space == Space::Meta {
        return meta_ops(dice);
    }
    let all = model.range((space, 0)..(space, u64::MAX));
    let end = all.last().map_or(0, |((_, key), _)| key + 1);
    match dice.roll(10) {
        0 => vec![Op::Delete {
            space,
            key: dice.roll(KEYS),
        }],
        1 => vec![Op::DeleteRange {
            space,
            keys: keys(dice),
        }],
        2 => vec![Op::DeleteRange {
            space,
            keys: 0..dice.roll(KEYS),
        }],
        3 => vec![Op::DeleteRange {
            space,
            keys: end.saturating_sub(dice.roll(20))..u64::MAX,
        }],
        4 => vec![Op::Put {
            space,
            key: dice.roll(KEYS),
            value: value(dice),
        }],
        5 => keys(dice)
            .map(|key| Op::Put {
                space,
                key,
                value: value(dice),
            })
            .collect(),
        // The same values again, as after a restart.
        6 => model
            .range((space, dice.roll(KEYS))..(space, u64::MAX))
            .map(|(at, value)| Op::Put {
                space,
                key: at.1,
                value: value.clone(),
            })
            .collect(),
        _ if end < 2 * KEYS => (end..end + dice.roll(30))
            .map(|key| Op::Put {
                space,
                key,
                value: value(dice),
            })
            .collect(),
        _ => vec![Op::DeleteRange {
            space,
            keys: 0..u64::MAX,
        }],
    }
}

/// Operations on the metadata keyspace.
fn meta_ops(dice: &mut Dice) -> Vec<Op> {
    let (space, key) = (Space::Meta, dice.roll(8));
    match dice.roll(4) {
        0 => vec![Op::Delete { space, key }],
        1 => vec![Op::DeleteRange {
            space,
            keys: key..key + dice.roll(4),
        }],
        _ => vec![Op::Put {
            space,
            key,
            value: vec![1; usize::try_from(dice.roll(60)).unwrap()].into(),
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

fn compare(reader: &dyn LedgerReader, model: &Model, dice: &mut Dice) {
    for space in Space::ALL {
        let some = keys(dice);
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

fn reads_like_a_map<E: LogEngine>(seed: u64, rounds: u64, open: impl Fn() -> E) {
    let (mut dice, mut model) = (Dice(seed), Model::new());
    let mut engine = open();
    for _ in 0..rounds {
        let mut batch = Batch::default();
        for _ in 0..=dice.roll(3) {
            let space = Space::ALL[usize::try_from(dice.roll(4)).unwrap()];
            for op in ops(&mut dice, space, &model) {
                apply(&mut model, &op);
                batch.ops.push(op);
            }
        }
        engine.write(batch).unwrap();
        if dice.roll(12) == 0 {
            engine.sync().unwrap();
            engine.close();
            drop(engine);
            engine = open();
        }
        compare(&*engine.reader(), &model, &mut dice);
    }
}

#[test]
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
