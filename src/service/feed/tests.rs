//! Tests that positions resolve to the right cursors in the feed.
#![allow(clippy::unwrap_used)]

use std::collections::BTreeMap;
use std::io;
use std::ops::Range;

use bytes::Bytes;
use hearth_base::clock::Timestamp;
use hearth_base::formats;
use hearth_base::jid::Domain;
use hearth_state::changes::{Command, Deed, Kind, Mark, Origin, Touch, Touched};
use hearth_state::{Collection, Context, Effect, Facts};
use uuid::Uuid;

use super::*;

/// An in-memory feed table.
pub struct Book(BTreeMap<u64, Bytes>);

impl LedgerReader for Book {
    fn get(&self, _: Space, key: u64) -> io::Result<Option<Bytes>> {
        Ok(self.0.get(&key).cloned())
    }

    fn range(
        &self,
        _: Space,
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
    Context {
        index,
        at: Timestamp(i64::try_from(index * 100).unwrap()),
        domain: Domain::parse("example.org").unwrap(),
        format: formats::NEWEST,
    }
}

/// A feed of this many entries, each touching three items. Their log indexes are 10, 20 and so on.
pub fn written(entries: u64) -> (Book, Changes) {
    let (mut book, mut changes) = (BTreeMap::new(), Changes::default());
    for number in 1..=entries {
        let touch = |name: &str| Touch {
            kind: Kind::Users,
            name: name.into(),
            deed: Deed::Updated,
        };
        let touched = Touched {
            origin: Origin::default(),
            before: 0,
            touches: ["ann", "bob", "cid"].map(touch).into(),
        };
        let output = changes.on_effect(&cx(number * 10), Effect::Touched(Box::new(touched)));
        book.extend(
            output
                .ledger
                .into_iter()
                .map(|put| (put.key, put.value.into())),
        );
    }
    (Book(book), changes)
}

fn place(book: &Book, changes: &Changes, index: u64, event: Option<u32>) -> Option<(u64, usize)> {
    let life = Life::of(Uuid::nil());
    let found = place_after(book, changes, &Position { life, index, event });
    found.unwrap().map(|place| (place.number, place.skip))
}

#[test]
fn a_reader_goes_on_behind_its_position() {
    let (book, changes) = written(50);
    let after = |index, event| place(&book, &changes, index, event).unwrap();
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
fn a_position_before_what_has_expired_is_lost() {
    let (book, mut changes) = written(50);
    let (number, index) = (20, 200);
    let expire = Command::Expire(Mark { number, index });
    changes
        .execute(&cx(900), expire, &Facts::default())
        .unwrap();
    let after = |index, event| place(&book, &changes, index, event);
    assert_eq!(after(190, None), None);
    assert_eq!(after(200, Some(1)), None);
    assert_eq!(after(200, None), Some((21, 0)));
    assert_eq!(after(205, None), Some((21, 0)));
}
