//! Change feed retention. Expiry goes through the log, so that all nodes drop the same entries.

use std::io;
use std::ops::{Range, RangeInclusive};
use std::sync::Arc;

use hearth_base::clock::{DAY_MS, Timestamp};
use hearth_state::Command;
use hearth_state::changes::{Changes, Command as Change, Entry, FeedEntryId};
use hearth_store::{Keyspace, Order, TableReader};

use super::Feed;
use crate::ServiceError;
use crate::common::backend::Request;
use crate::common::properties::{FEED_DAYS, FEED_ENTRIES};

/// How many entries are read at a time.
const SCAN_PAGE: usize = 64;

impl Feed {
    /// The command that expires all entries before the one with this number, without reading them.
    pub(crate) async fn expiry_before(&self, first: u64) -> Result<Command, ServiceError> {
        let (newest, table) = (
            self.backend.local().changes.newest(),
            Arc::clone(&self.backend.tables),
        );
        let stored = tokio::task::spawn_blocking(move || table.get(Keyspace::Changes, first)).await;
        let stored = stored.map_err(ServiceError::internal)?.ok().flatten();
        let upto = match stored.and_then(|bytes| Entry::decode(&bytes).ok()) {
            Some(kept) => FeedEntryId {
                number: first - 1,
                index: kept.index - u64::from(kept.offset == 0),
            },
            None => newest,
        };
        Ok(Command::Changes(Change::Expire(upto)))
    }

    /// Expires the entries that exceed the age or count limit at this time.
    ///
    /// # Errors
    /// The table cannot be read, or the cluster is unavailable.
    pub(crate) async fn expire_changes(&self, at: Timestamp) -> Result<(), ServiceError> {
        let state = self.backend.local();
        let days = Some(FEED_DAYS.get(&state)).filter(|days| *days >= 0);
        let before = days.map_or(i64::MIN, |days| {
            at.0.saturating_sub(days.saturating_mul(DAY_MS))
        });
        let max_entries = u64::try_from(FEED_ENTRIES.get(&state)).unwrap_or(u64::MAX);
        let (table, changes) = (Arc::clone(&self.backend.tables), state.changes.clone());
        let find = move || {
            last_to_expire(
                &*table,
                &changes,
                Timestamp(before)..=Timestamp::now(),
                max_entries,
            )
        };
        let found = tokio::task::spawn_blocking(find).await;
        let found = found.map_err(ServiceError::internal)?;
        if let Some(upto) = found.map_err(ServiceError::internal)? {
            self.backend
                .execute(Request::as_node(Command::Changes(Change::Expire(upto))))
                .await?;
            tracing::info!(upto = upto.index, "old changes have expired");
        }
        Ok(())
    }
}

/// The newest entry that is older than the `recent` period, or has at least `max_entries` after it.
fn last_to_expire(
    table: &dyn TableReader,
    changes: &Changes,
    recent: RangeInclusive<Timestamp>,
    max_entries: u64,
) -> io::Result<Option<FeedEntryId>> {
    let all = changes.keys();
    let beyond = all
        .end
        .saturating_sub(max_entries)
        .clamp(all.start, all.end);
    let mut left = beyond..all.end;
    while !left.is_empty() {
        let middle = left.start + (left.end - left.start) / 2;
        let stored = table.get(Keyspace::Changes, middle)?;
        let entry = stored.map(|bytes| Entry::decode(&bytes)).transpose();
        let entry = entry.map_err(io::Error::other)?;
        // It may have expired meanwhile.
        match entry.is_none_or(|entry| entry.at < *recent.start()) {
            true => left.start = middle + 1,
            false => left.end = middle,
        }
    }

    // The search takes the dates to be in order. An entry from a clock that was behind would make all earlier ones look old.
    let first_recent = first_dated(table, beyond..left.start, &recent)?;

    let expiring = all.start..first_recent.unwrap_or(left.start);
    let last = table.range(Keyspace::Changes, expiring, Order::Descending, 1)?;
    let Some((number, bytes)) = last.first() else {
        return Ok(None);
    };
    let entry = Entry::decode(bytes).map_err(io::Error::other)?;
    let (number, index) = (*number, entry.index);
    Ok(Some(FeedEntryId { number, index }))
}

/// The lowest of these numbers whose entry has a date in the period.
fn first_dated(
    table: &dyn TableReader,
    mut numbers: Range<u64>,
    period: &RangeInclusive<Timestamp>,
) -> io::Result<Option<u64>> {
    loop {
        let page = table.range(
            Keyspace::Changes,
            numbers.clone(),
            Order::Ascending,
            SCAN_PAGE,
        )?;
        if page.is_empty() {
            return Ok(None);
        }

        for (number, bytes) in page {
            let entry = Entry::decode(&bytes).map_err(io::Error::other)?;
            if period.contains(&entry.at) {
                return Ok(Some(number));
            }
            numbers.start = number + 1;
        }
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;
    use crate::automation::feed::tests::sample_feed;

    #[test]
    fn entries_expire_by_age_and_count() {
        // Entry n has log index 10n and is from second n.
        let (table, changes) = sample_feed(100);
        let upto = |before, max_entries| {
            let recent = Timestamp(before)..=Timestamp::now();
            let found = last_to_expire(&table, &changes, recent, max_entries).unwrap();
            found.map(|mark| (mark.number, mark.index))
        };
        assert_eq!(upto(0, 1000), None);
        assert_eq!(upto(40_000, 1000), Some((39, 390)));
        assert_eq!(upto(0, 30), Some((70, 700)));
        assert_eq!(upto(90_000, 30), Some((89, 890)));
        assert_eq!(upto(i64::MAX, 1000), Some((100, 1000)));
    }
}
