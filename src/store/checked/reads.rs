//! Reads that never present a gap as complete.
//!
//! A record is written before the state that requires it is published, and deleted after the state that does not. So it is
//! missing only if the state requires it both before and after the read.

use std::io;
use std::ops::Range;

use bytes::Bytes;
use hearth_base::panics::failpoint;
use hearth_state::tables::{KeyRanges, intersection};

use super::{CheckedTables, Records, borrowed};
use crate::engine::{Keyspace, Order, TableReader, damaged};
use crate::segments::Damage;

pub(super) fn missing(space: Keyspace, keys: Range<u64>) -> io::Error {
    Damage { space, keys }.into_error(damaged("they are missing or outdated"))
}

impl CheckedTables {
    /// Fails if the state still requires a key of these gaps.
    fn check(&self, space: Keyspace, gaps: &[Range<u64>]) -> io::Result<()> {
        if gaps.is_empty() {
            return Ok(());
        }
        let required = self.required(space);
        let Some(keys) = gaps.iter().find_map(|gap| required.within(gap)) else {
            return Ok(());
        };
        self.suspect(space, keys.clone());
        Err(missing(space, keys))
    }

    /// Reads the archive's index with `find`. Fails if that passes messages that are known to be missing, because an older
    /// release may have indexed the archive without them.
    pub(crate) fn find_indexed(
        &self,
        (ids, order, limit): (Range<u64>, Order, usize),
        find: impl Fn(Range<u64>, usize) -> io::Result<Vec<u64>>,
    ) -> io::Result<Vec<u64>> {
        let space = Keyspace::Archive;
        around_losses(&self.lost(space), (ids, order, limit), |part, limit| {
            let found = find(part.clone(), limit)?;
            let passed = passed(part, order, found.get(limit - 1).copied());
            let gap = |one: &Damage| (one.space == space).then(|| intersection(&one.keys, &passed));
            let gaps = Vec::from_iter(self.known().missing.iter().filter_map(gap));
            self.check(space, &gaps).map(|()| found)
        })
    }
}

/// Reads the parts of a range that are not lost, until `limit` items are found.
fn around_losses<T>(
    lost: &KeyRanges,
    (keys, order, limit): (Range<u64>, Order, usize),
    read: impl Fn(Range<u64>, usize) -> io::Result<Vec<T>>,
) -> io::Result<Vec<T>> {
    let mut parts = lost.gaps(keys);
    if order == Order::Ascending {
        parts.reverse();
    }

    let mut found = Vec::new();
    while found.len() < limit
        && let Some(part) = parts.pop()
    {
        found.extend(read(part, limit - found.len())?);
    }
    Ok(found)
}

/// The keys that a read has passed, if it stopped at `last`.
pub(super) fn passed(keys: Range<u64>, order: Order, last: Option<u64>) -> Range<u64> {
    match (last, order) {
        (None, _) => keys,
        (Some(last), Order::Ascending) => keys.start..last + 1,
        (Some(last), Order::Descending) => last..keys.end,
    }
}

impl TableReader for CheckedTables {
    fn get(&self, space: Keyspace, key: u64) -> io::Result<Option<Bytes>> {
        let required = self.required(space);
        if required.lost.locate(key).is_ok() {
            return Ok(None);
        }
        let found = self.tables.get(space, key)?;
        let record = found.iter().map(|value| (key, &value[..]));
        self.check(space, &required.gaps(&(key..key.saturating_add(1)), record))?;
        Ok(found)
    }

    fn range(
        &self,
        space: Keyspace,
        keys: Range<u64>,
        order: Order,
        limit: usize,
    ) -> io::Result<Records> {
        failpoint("table-read");

        let required = self.required(space);
        around_losses(&required.lost, (keys, order, limit), |part, limit| {
            let found = self.tables.range(space, part.clone(), order, limit)?;
            let passed = passed(part, order, found.get(limit - 1).map(|(key, _)| *key));
            let gaps = match order {
                Order::Ascending => required.gaps(&passed, found.iter().map(borrowed)),
                Order::Descending => required.gaps(&passed, found.iter().rev().map(borrowed)),
            };
            self.check(space, &gaps).map(|()| found)
        })
    }

    fn page(
        &self,
        space: Keyspace,
        keys: Range<u64>,
        limit: usize,
        max_bytes: usize,
    ) -> io::Result<Records> {
        let required = self.required(space);
        for part in required.lost.gaps(keys) {
            let found = self.tables.page(space, part.clone(), limit, max_bytes)?;
            let passed = passed(part, Order::Ascending, found.last().map(|(key, _)| *key));
            self.check(space, &required.gaps(&passed, found.iter().map(borrowed)))?;
            if !found.is_empty() {
                return Ok(found);
            }
        }
        Ok(Vec::new())
    }

    fn lost(&self, space: Keyspace) -> KeyRanges {
        self.required(space).lost
    }
}
