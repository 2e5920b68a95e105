//! Tests that positions resolve to the right cursors in the feed.
#![allow(clippy::unwrap_used)]

use std::collections::BTreeMap;
use std::io;
use std::ops::Range;

use bytes::Bytes;
use hearth_base::clock::Timestamp;
use hearth_base::formats;
use hearth_base::jid::Domain;
use hearth_state::changes::{
    ChangeKind, ChangeSet, Command, FeedEntryId, ItemChange, Kind, Origin,
};
use hearth_state::{Collection, Context, Effect, State};
use uuid::Uuid;

use super::*;

/// An in-memory feed table.
pub(crate) struct MemoryFeedTable(BTreeMap<u64, Bytes>);

impl TableReader for MemoryFeedTable {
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

fn cx(index: u64) -> Context {
    Context::new(
        index,
        Timestamp(i64::try_from(index * 100).unwrap()),
        Domain::parse("example.org").unwrap(),
        formats::NEWEST,
    )
}

/// A feed of this many entries, each touching three items. Their log indexes are 10, 20 and so on.
pub(crate) fn sample_feed(entries: u64) -> (MemoryFeedTable, Changes) {
    let (mut table, mut changes) = (BTreeMap::new(), Changes::default());
    for number in 1..=entries {
        let touch = |name: &str| ItemChange {
            kind: Kind::Users,
            name: name.into(),
            change_kind: ChangeKind::Updated,
        };
        let touched = ChangeSet {
            origin: Origin::default(),
            offset: 0,
            touches: ["ann", "bob", "cid"].map(touch).into(),
        };
        let output = changes.on_effect(&cx(number * 10), Effect::Touched(Box::new(touched)));
        table.extend(
            output
                .table
                .into_iter()
                .map(|put| (put.key, put.value.into())),
        );
    }
    (MemoryFeedTable(table), changes)
}

fn cursor(
    table: &MemoryFeedTable,
    changes: &Changes,
    index: u64,
    event: Option<u32>,
) -> Option<(u64, usize)> {
    let epoch = Epoch::of(Uuid::nil());
    let found = cursor_after(
        table,
        changes,
        &Position {
            epoch,
            index,
            event,
        },
    );
    found.unwrap().map(|cursor| (cursor.number, cursor.skip))
}

#[test]
fn a_reader_resumes_after_its_position() {
    let (table, changes) = sample_feed(50);
    let after = |index, event| cursor(&table, &changes, index, event).unwrap();
    assert_eq!(after(0, None), (1, 0));
    assert_eq!(after(10, None), (2, 0));
    assert_eq!(after(15, None), (2, 0));
    assert_eq!(after(200, Some(0)), (20, 1));
    assert_eq!(after(200, Some(1)), (20, 2));
    assert_eq!(after(200, Some(2)), (21, 0));
    assert_eq!(after(500, None), (51, 0));
    assert_eq!(after(500, Some(1)), (50, 2));
    assert_eq!(after(900, None), (51, 0));
}

#[test]
fn an_expired_position_is_rejected() {
    let (table, mut changes) = sample_feed(50);
    let (number, index) = (20, 200);
    let expire = Command::Expire(FeedEntryId { number, index });
    changes
        .execute(&cx(900), expire, &State::default())
        .unwrap();
    let after = |index, event| cursor(&table, &changes, index, event);
    assert_eq!(after(190, None), None);
    assert_eq!(after(200, Some(1)), None);
    assert_eq!(after(200, None), Some((21, 0)));
    assert_eq!(after(205, None), Some((21, 0)));
}
