#![allow(clippy::unwrap_used, clippy::panic)]

use std::collections::BTreeMap;
use std::ops::Range;

use bytes::Bytes;
use hearth_base::clock::Timestamp;
use hearth_base::formats;
use hearth_base::jid::Domain;
use hearth_state::audit::NewEntry;
use hearth_state::{Collection, Context, Effect, encoding};

use super::*;

/// An in-memory audit table.
#[derive(Default)]
pub(crate) struct MemoryAuditTable(pub BTreeMap<u64, Bytes>);

impl TableReader for MemoryAuditTable {
    fn get(&self, _: Keyspace, key: u64) -> io::Result<Option<Bytes>> {
        Ok(self.0.get(&key).cloned())
    }

    fn range(
        &self,
        _: Keyspace,
        keys: Range<u64>,
        order: Order,
        limit: usize,
    ) -> io::Result<Vec<(u64, Bytes)>> {
        let found = self.0.range(keys).map(|(key, value)| (*key, value.clone()));
        Ok(match order {
            Order::Ascending => found.take(limit).collect(),
            Order::Descending => found.rev().take(limit).collect(),
        })
    }
}

/// A log of `n` entries one second apart, alternately by `ann` and `bob`.
pub(crate) fn sample_log(n: u64) -> (MemoryAuditTable, Audit) {
    let (mut table, mut audit) = (MemoryAuditTable::default(), Audit::default());
    for index in 1..=n {
        let cx = Context::new(
            index,
            Timestamp(i64::try_from(index).unwrap() * 1000),
            Domain::parse("example.org").unwrap(),
            formats::NEWEST,
        );
        let username = if index % 2 == 1 { "ann" } else { "bob" };
        let entry = NewEntry {
            username: username.into(),
            node: "here".into(),
            summary: format!("act {index}"),
            details: None,
            changes: None,
            personal: None,
            subjects: None,
        };
        let audited = Effect::Audited(Box::new(entry));
        for put in audit.on_effect(&cx, audited).table {
            table.0.insert(put.key, put.value.into());
        }
    }
    (table, audit)
}

const ALL: Query = Query {
    username: None,
    from: None,
    to: None,
    offset: 0,
    limit: 100,
};

fn ids(table: &MemoryAuditTable, last: u64, query: &Query) -> Vec<u64> {
    read(table, 1..last + 1, query)
        .unwrap()
        .into_iter()
        .map(|entry| entry.id)
        .collect()
}

#[test]
fn a_query_gets_its_entries_newest_first() {
    let (table, _) = sample_log(10);
    let ann = Some("ann".to_owned());
    let cases: &[(Query, &[u64])] = &[
        (Query { limit: 3, ..ALL }, &[10, 9, 8]),
        (Query { limit: 0, ..ALL }, &[]),
        (Query { offset: 8, ..ALL }, &[2, 1]),
        (Query { offset: 10, ..ALL }, &[]),
        (Query { offset: 99, ..ALL }, &[]),
        (
            Query {
                username: ann.clone(),
                ..ALL
            },
            &[9, 7, 5, 3, 1],
        ),
        (
            Query {
                username: ann.clone(),
                offset: 1,
                limit: 2,
                ..ALL
            },
            &[7, 5],
        ),
        (
            Query {
                username: Some(String::new()),
                ..ALL
            },
            &[],
        ),
        (
            Query {
                from: Some(9000),
                ..ALL
            },
            &[10, 9],
        ),
        (
            Query {
                to: Some(2000),
                ..ALL
            },
            &[2, 1],
        ),
        (
            Query {
                from: Some(3000),
                to: Some(5000),
                username: ann,
                ..ALL
            },
            &[5, 3],
        ),
        (
            Query {
                from: Some(3000),
                to: Some(5000),
                offset: 2,
                ..ALL
            },
            &[3],
        ),
        (
            Query {
                from: Some(i64::MAX),
                ..ALL
            },
            &[],
        ),
        (
            Query {
                to: Some(i64::MIN),
                ..ALL
            },
            &[],
        ),
    ];
    for (query, expected) in cases {
        assert_eq!(ids(&table, 10, query), *expected, "{query:?}");
    }
}

#[test]
fn entries_after_the_state_are_not_read() {
    let (table, _) = sample_log(10);
    assert_eq!(ids(&table, 4, &Query { limit: 2, ..ALL }), [4, 3]);
    assert_eq!(ids(&table, 0, &ALL), [] as [u64; 0]);
}

#[test]
fn only_entries_near_the_wanted_time_are_read() {
    let (mut table, _) = sample_log(20_000);
    let expected: Vec<u64> = (4901..=5000).rev().collect();
    assert_eq!(
        ids(
            &table,
            20_000,
            &Query {
                to: Some(5_000_000),
                ..ALL
            }
        ),
        expected
    );
    // An old entry may be missing, because this query does not read it.
    table.0.remove(&10_000);
    assert_eq!(
        ids(
            &table,
            20_000,
            &Query {
                from: Some(19_999_000),
                ..ALL
            }
        ),
        [20_000, 19_999]
    );
}

#[test]
fn a_query_that_examines_too_many_entries_is_refused() {
    let (table, _) = sample_log(1001);
    let nobody = Query {
        username: Some("nobody".into()),
        ..ALL
    };
    assert!(matches!(
        read_within(1000, &table, 1..1002, &nobody),
        Err(AuditError::TooMany)
    ));
    assert_eq!(read_within(1000, &table, 1..1001, &nobody).unwrap(), []);
}

#[test]
fn a_missing_or_damaged_entry_is_an_error() {
    let (mut missing, audit) = sample_log(10);
    missing.0.remove(&7);
    assert!(matches!(
        read(&missing, 1..11, &ALL),
        Err(AuditError::Damaged(_))
    ));
    assert!(matches!(
        verify(&missing, &audit),
        Err(AuditError::Damaged(_))
    ));
    let (mut damaged, _) = sample_log(10);
    damaged.0.insert(7, Bytes::from_static(b"\x01nonsense"));
    assert!(matches!(
        read(&damaged, 1..11, &ALL),
        Err(AuditError::Damaged(_))
    ));
}

#[test]
fn the_hash_chain_reveals_every_change() {
    let (whole, audit) = sample_log(1500);
    assert_eq!(verify(&whole, &audit).unwrap(), 1500);
    assert_eq!(
        verify(&MemoryAuditTable::default(), &Audit::default()).unwrap(),
        0
    );
    let error_of = |table: &MemoryAuditTable| match verify(table, &audit) {
        Err(AuditError::Damaged(error)) => error.to_string(),
        other => panic!("{other:?}"),
    };
    let mut changed = sample_log(1500).0;
    let mut entry = Entry::decode(&changed.0[&700]).unwrap();
    entry.text.username = "eve".into();
    changed.0.insert(700, encoding::record(&entry).into());
    assert!(error_of(&changed).starts_with("entry 700 does not follow"));
    assert!(error_of(&sample_log(1499).0).starts_with("entry 1500 is missing"));
    let mut moved = sample_log(1500).0;
    let other = moved.0[&3].clone();
    moved.0.insert(4, other);
    assert!(error_of(&moved).starts_with("entry 4 has the number 3"));
}

/// A table in which the loss of the entries 4 to 6 is accepted.
struct WithLoss(MemoryAuditTable);

impl TableReader for WithLoss {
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

    fn lost(&self, _: Keyspace) -> hearth_state::tables::KeyRanges {
        std::iter::once(4..7).collect()
    }
}

#[test]
fn queries_pass_an_accepted_loss_and_the_verification_names_it() {
    let (mut table, audit) = sample_log(9);
    table.0.retain(|id, _| !(4..7).contains(id));
    let table = WithLoss(table);
    let ids = |first, query| {
        Vec::from_iter(
            read(&table, first..10, &query)
                .unwrap()
                .iter()
                .map(|entry| entry.id),
        )
    };
    assert_eq!(ids(1, ALL), [9, 8, 7, 3, 2, 1]);
    assert_eq!(ids(4, ALL), [9, 8, 7]);
    assert_eq!(ids(1, Query { offset: 4, ..ALL }), [2, 1]);
    assert_eq!(
        ids(
            1,
            Query {
                to: Some(5000),
                ..ALL
            }
        ),
        [3, 2, 1]
    );
    assert_eq!(
        search(&table, &audit, 4..10, Search::default(), 9)
            .unwrap()
            .0
            .len(),
        3
    );
    assert!(
        verify(&table, &audit)
            .unwrap_err()
            .to_string()
            .contains("entries 4 to 6 are an accepted loss")
    );
}
