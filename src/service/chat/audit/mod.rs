//! The security audit log: queries, search and hash chain verification.

mod account_history;
mod expiry;
mod summaries;
mod topic;

use std::collections::BTreeSet;
use std::io;
use std::ops::Range;
use std::sync::Arc;

use hearth_state::State;
use hearth_state::audit::{Audit, Entry, Link};
use hearth_store::engine::PAGE_BYTES;
use hearth_store::{Keyspace, Order, TableReader};
use tokio::sync::Semaphore;

pub(crate) use self::account_history::each_about;
pub(crate) use self::summaries::{DELETION_LABEL, Deleted, Recorded, recorded_by, rename_text};
pub use self::topic::{AccountTopic, RoomTopic, Topic};
use crate::common::blocking;
use crate::common::login_gate::is_failed_login;
use crate::{Backend, ServiceError};

/// How many entries are read from disk at once.
const CHUNK_SIZE: usize = 512;
/// The maximum number of entries that one query examines. Beyond that, the caller must narrow the
/// time range.
pub(crate) const MAX_EXAMINED: usize = 200_000;
/// The maximum number of entries that one search examines.
const MAX_SEARCHED: u64 = 20_000;
/// How many queries run at once. Each blocks a thread.
const MAX_CONCURRENT_QUERIES: usize = 4;
/// The maximum clock skew between nodes, in milliseconds. Apart from that skew, entries are in time
/// order.
const MAX_CLOCK_SKEW_MS: i64 = 3_600_000;

static QUERIES: Semaphore = Semaphore::const_new(MAX_CONCURRENT_QUERIES);

/// A filter and page for reading the audit log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Query {
    pub username: Option<String>,
    /// The earliest time, in milliseconds since the epoch.
    pub from: Option<i64>,
    /// The latest time, in milliseconds since the epoch.
    pub to: Option<i64>,
    /// How many entries are skipped.
    pub offset: usize,
    /// How many entries are returned at most.
    pub limit: usize,
}

#[derive(Debug, thiserror::Error)]
pub enum AuditError {
    #[error("more than {MAX_EXAMINED} entries would have to be read; narrow the time range")]
    TooMany,
    /// The disk failed, or the log is damaged.
    #[error("the audit log cannot be read: {0}")]
    Damaged(#[from] io::Error),
}

/// Reads, verifies and expires the audit log.
pub struct AuditManager {
    backend: Arc<Backend>,
}

impl AuditManager {
    pub(crate) fn new(backend: &Arc<Backend>) -> Arc<Self> {
        Arc::new(Self {
            backend: Arc::clone(backend),
        })
    }

    /// The entries that match a query, newest first. With `before`, only those with a lower id.
    ///
    /// # Errors
    /// The inner error means that the log cannot be read, the outer one that the query could not be
    /// run.
    pub async fn entries(
        &self,
        state: &State,
        query: Query,
        before: Option<u64>,
    ) -> Result<Result<Vec<Entry>, AuditError>, ServiceError> {
        let permit = QUERIES.acquire().await.map_err(ServiceError::internal)?;
        let (_pin, mut ids) = self.pin_entries(state);
        ids.end = before.map_or(ids.end, |before| before.clamp(ids.start, ids.end));

        let table = Arc::clone(&self.backend.tables);
        let audit = state.audit.clone();
        let read = blocking::run(permit, move || {
            let mut entries = read(table.as_ref(), ids, &query)?;
            entries.iter_mut().for_each(|entry| audit.reveal(entry));
            Ok(entries)
        });
        read.await
    }

    /// The newest entries that match a search, and the id from which the search can be resumed.
    ///
    /// # Errors
    /// The log cannot be read.
    pub async fn search(
        &self,
        state: &State,
        wanted: Search,
        limit: usize,
    ) -> Result<(Vec<Entry>, u64), ServiceError> {
        let permit = QUERIES.acquire().await.map_err(ServiceError::internal)?;
        let (_pin, ids) = self.pin_entries(state);
        let table = Arc::clone(&self.backend.tables);
        let audit = state.audit.clone();
        let search = move || search(table.as_ref(), &audit, ids, wanted, limit);
        let found = blocking::run(permit, search).await?;
        found.map_err(ServiceError::internal)
    }

    /// Verifies the hash chain of this node's copy of the log. Returns the number of entries.
    ///
    /// # Errors
    /// The inner error names the first entry that is missing, damaged or modified. The outer one
    /// means that the check could not be run.
    pub async fn verify(&self) -> Result<Result<u64, AuditError>, ServiceError> {
        let permit = QUERIES.acquire().await.map_err(ServiceError::internal)?;
        let _pin = self.backend.backups.pause_deletions();
        let table = Arc::clone(&self.backend.tables);
        let state = self.backend.local();
        let verify = move || verify(table.as_ref(), &state.audit);
        blocking::run(permit, verify).await
    }

    /// Folds the entries from id `from` onwards into a value, oldest first.
    pub(crate) async fn fold<T: Send + 'static>(
        &self,
        state: &State,
        from: u64,
        mut value: T,
        apply: impl Fn(&mut T, &Entry) + Send + 'static,
    ) -> Result<T, ServiceError> {
        let permit = QUERIES.acquire().await.map_err(ServiceError::internal)?;
        let (_pin, mut ids) = self.pin_entries(state);
        ids.start = ids.start.max(from).min(ids.end);

        let table = Arc::clone(&self.backend.tables);
        let fold = move || {
            let read = each_entry(table.as_ref(), ids, |entry| {
                apply(&mut value, entry);
                Ok(())
            });
            read.map(|()| value)
        };
        let folded = blocking::run(permit, fold).await?;
        folded.map_err(ServiceError::internal)
    }

    /// The ids of the readable entries, and a guard that keeps them from being deleted.
    fn pin_entries(&self, state: &State) -> (impl Send + use<>, Range<u64>) {
        let pin = self.backend.backups.pause_deletions();
        let first = self.backend.local().audit.first();
        (pin, first..state.audit.last() + 1)
    }
}

/// The criteria of an administrator's search in the log.
#[derive(Clone, Debug, Default)]
pub struct Search {
    /// The user who performed the action, in any letter case.
    pub by: String,
    /// An entry must be about one of these, if there are any.
    pub about: Vec<Topic>,
    /// Only entries before this id; 0 for all.
    pub before: u64,
    /// The earliest time, in milliseconds since the epoch.
    pub from: Option<i64>,
    /// The latest time, in milliseconds since the epoch.
    pub to: Option<i64>,
    pub kind: EntryKind,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum EntryKind {
    #[default]
    Any,
    /// Anything but a successful login or a logout.
    Change,
    FailedLogin,
}

impl Search {
    /// Whether the entry is about one of the topics.
    fn concerns(&self, entry: &Entry) -> bool {
        self.about.is_empty() || self.about.iter().any(|topic| topic.matches(entry))
    }

    /// Whether the entry has the wanted kind and actor.
    fn admits(&self, entry: &Entry) -> bool {
        let is_of_kind = match self.kind {
            EntryKind::Any => true,
            EntryKind::Change => !entry.text.summary.starts_with("logged "),
            EntryKind::FailedLogin => is_failed_login(entry),
        };

        is_of_kind
            && (self.by.is_empty() || entry.text.username.to_lowercase() == self.by.to_lowercase())
    }

    fn accounts(&mut self) -> impl Iterator<Item = &mut AccountTopic> {
        self.about.iter_mut().filter_map(|topic| match topic {
            Topic::Account(account) => Some(account),
            _ => None,
        })
    }
}

fn each_entry(
    table: &dyn TableReader,
    mut ids: Range<u64>,
    mut visit: impl FnMut(&Entry) -> io::Result<()>,
) -> io::Result<()> {
    loop {
        let found = table.page(Keyspace::Audit, ids.clone(), CHUNK_SIZE, PAGE_BYTES)?;
        let Some((last, _)) = found.last() else {
            return Ok(());
        };
        ids.start = last + 1;
        for (id, stored) in found {
            visit(&decode(id, &stored).map_err(io::Error::other)?)?;
        }
    }
}

/// The newest matching entries, and the id of the last entry examined.
fn search(
    table: &dyn TableReader,
    audit: &Audit,
    ids: Range<u64>,
    mut search: Search,
    limit: usize,
) -> Result<(Vec<Entry>, u64), AuditError> {
    let period = Query {
        username: None,
        from: search.from,
        to: search.to,
        offset: 0,
        limit,
    };
    let last = newest(table, ids.clone(), period.to)?;
    let mut next = match search.before {
        0 => last,
        before => last.min(before - 1),
    };

    let end = search_floor(table, ids.start, next);
    for account in search.accounts() {
        account_history::rewind(table, (next + 1).max(ids.start)..ids.end, account)?;
    }

    let mut found = Vec::new();
    let mut undone = BTreeSet::new();
    while next > end {
        for mut entry in chunk(table, end + 1, std::mem::replace(&mut next, end))? {
            audit.reveal(&mut entry);
            next = entry.id - 1;
            if period.is_before(&entry) {
                return Ok((found, ids.start));
            }

            for account in search.accounts() {
                if let Some(names) = account.rename_in(&entry) {
                    account.undo_rename(names);
                }
            }

            // A deletion leaves no subject behind, so it is found through the entry that has undone it.
            let is_concerned = search.concerns(&entry) || undone.contains(&entry.id);
            if is_concerned && let Some(Recorded::Undeleted(_, deletion)) = recorded_by(&entry) {
                undone.insert(deletion);
            }

            if is_concerned && period.matches(&entry) && search.admits(&entry) {
                found.push(entry);
            }
            if found.len() >= limit {
                return Ok((found, next + 1));
            }
        }
    }
    Ok((found, next + 1))
}

/// The highest id that is beyond the reach of a search from `newest` down to `first`. Ids without an
/// entry do not count towards [`MAX_SEARCHED`].
fn search_floor(table: &dyn TableReader, first: u64, newest: u64) -> u64 {
    let existing = table.lost(Keyspace::Audit).gaps(first..newest + 1);
    let mut budget = MAX_SEARCHED;
    for part in existing.iter().rev() {
        if part.end - part.start >= budget {
            return part.end - 1 - budget;
        }
        budget -= part.end - part.start;
    }
    first - 1
}

/// The entries in `ids` that match a query, newest first.
///
/// # Errors
/// See [`AuditError`].
pub fn read(
    table: &dyn TableReader,
    ids: Range<u64>,
    query: &Query,
) -> Result<Vec<Entry>, AuditError> {
    read_within(MAX_EXAMINED, table, ids, query)
}

fn read_within(
    max_examined: usize,
    table: &dyn TableReader,
    ids: Range<u64>,
    query: &Query,
) -> Result<Vec<Entry>, AuditError> {
    let first = ids.start;
    let mut next = newest(table, ids, query.to)?;
    let mut skip = query.offset;

    // Without a filter, the entries before the offset are skipped without being read.
    if query.is_unfiltered() {
        let kept = table.lost(Keyspace::Audit).gaps(first..next + 1);
        next = kept.into_iter().flatten().nth_back(skip).unwrap_or(0);
        skip = 0;
    }

    let mut found = Vec::new();
    let mut examined = 0;
    while next >= first && found.len() < query.limit {
        for entry in chunk(table, first, std::mem::replace(&mut next, 0))? {
            next = entry.id - 1;
            if query.is_before(&entry) || found.len() == query.limit {
                return Ok(found);
            }

            examined += 1;
            if examined > max_examined {
                return Err(AuditError::TooMany);
            }

            if !query.matches(&entry) {
                continue;
            }
            match skip {
                0 => found.push(entry),
                _ => skip -= 1,
            }
        }
    }
    Ok(found)
}

impl Query {
    fn is_unfiltered(&self) -> bool {
        self.username.is_none() && self.from.is_none() && self.to.is_none()
    }

    fn matches(&self, entry: &Entry) -> bool {
        let at = entry.at.millis();
        let by = &entry.text.username;
        self.username.as_ref().is_none_or(|name| name == by)
            && self.from.is_none_or(|from| at >= from)
            && self.to.is_none_or(|to| at <= to)
    }

    /// Whether this entry and all older ones are too old.
    fn is_before(&self, entry: &Entry) -> bool {
        let at = entry.at.millis();
        self.from
            .is_some_and(|from| at < from.saturating_sub(MAX_CLOCK_SKEW_MS))
    }
}

/// The id of the newest entry that can date from `to` or earlier, found by binary search;
/// `ids.start - 1` if there is none.
fn newest(table: &dyn TableReader, ids: Range<u64>, to: Option<i64>) -> Result<u64, AuditError> {
    let mut low = ids.start - 1;
    let mut high = ids.end - 1;
    let Some(to) = to else { return Ok(high) };

    while low < high {
        let middle = low + (high - low).div_ceil(2);
        // A lost entry counts as being as old as the one before it.
        let id = table
            .lost(Keyspace::Audit)
            .locate(middle)
            .map_or(middle, |lost| lost.start.saturating_sub(1));
        if id <= low || read_entry(table, id)?.at.millis() <= to.saturating_add(MAX_CLOCK_SKEW_MS) {
            low = middle;
        } else {
            high = middle - 1;
        }
    }
    Ok(low)
}

fn read_entry(table: &dyn TableReader, id: u64) -> Result<Entry, AuditError> {
    let bytes = table.get(Keyspace::Audit, id)?.ok_or_else(|| missing(id))?;
    decode(id, &bytes)
}

/// Reads one chunk of entries, from id `newest` down to `first` at most, newest first. It is empty only
/// if all of them are lost.
fn chunk(table: &dyn TableReader, first: u64, newest: u64) -> Result<Vec<Entry>, AuditError> {
    let Some(kept) = table.lost(Keyspace::Audit).gaps(first..newest + 1).pop() else {
        return Ok(Vec::new());
    };
    let newest = kept.end - 1;
    let oldest = newest.saturating_sub(CHUNK_SIZE as u64 - 1).max(kept.start);
    let records = table.range(
        Keyspace::Audit,
        oldest..newest + 1,
        Order::Descending,
        CHUNK_SIZE,
    )?;
    entries((oldest..=newest).rev(), records)
}

/// Decodes the entries with these ids. Fails if any is missing.
fn entries<B: AsRef<[u8]>>(
    ids: impl Iterator<Item = u64>,
    records: Vec<(u64, B)>,
) -> Result<Vec<Entry>, AuditError> {
    let mut records = records.into_iter();
    let entry = |id| match records.next() {
        Some((key, bytes)) if key == id => decode(id, bytes.as_ref()),
        _ => Err(missing(id).into()),
    };
    ids.map(entry).collect()
}

fn decode(id: u64, bytes: &[u8]) -> Result<Entry, AuditError> {
    let entry = Entry::decode(bytes).map_err(|e| damaged(format!("entry {id}: {e}")))?;
    if entry.id == id {
        Ok(entry)
    } else {
        Err(damaged(format!("entry {id} has the number {}", entry.id)).into())
    }
}

fn missing(id: u64) -> io::Error {
    damaged(format!("entry {id} is missing"))
}

fn damaged(what: String) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, what)
}

/// Verifies the hash chain from the oldest entry to the newest, against the hashes of the newest
/// entry and the last expired one in the replicated state. Returns the number of entries.
///
/// # Errors
/// The first entry that is missing, damaged or changed, or else the first accepted loss: the chain cannot prove anything
/// across it.
pub fn verify(table: &dyn TableReader, head: &Audit) -> Result<u64, AuditError> {
    let mut previous = head.expired();
    let mut first_loss = None;

    let existing = table
        .lost(Keyspace::Audit)
        .gaps(head.first()..head.last() + 1);
    for mut ids in existing {
        while !ids.is_empty() {
            for entry in take_oldest_chunk(table, &mut ids)? {
                let id = entry.id;
                let gap = previous.id + 1..id;
                if !gap.is_empty() && !head.skipped().covers(&gap) {
                    first_loss.get_or_insert(gap);
                } else if !entry.follows(&previous.hash) {
                    let reason = format!("entry {id} does not follow from the one before it");
                    return Err(damaged(reason).into());
                }
                previous = Link {
                    id,
                    hash: entry.hash,
                };
            }
        }
    }

    if previous.hash != *head.head() {
        return Err(damaged(format!("entry {} is not the head of the log", head.last())).into());
    }
    if let Some(ids) = first_loss {
        let lost = Keyspace::Audit.describe(&ids);
        let reason = format!("{lost} are an accepted loss; the remaining entries are intact");
        return Err(damaged(reason).into());
    }
    Ok(head.count())
}

/// Reads one chunk of entries from the start of `ids`, oldest first, and removes it from the range.
fn take_oldest_chunk(
    table: &dyn TableReader,
    ids: &mut Range<u64>,
) -> Result<Vec<Entry>, AuditError> {
    let part = ids.start..ids.end.min(ids.start + CHUNK_SIZE as u64);
    ids.start = part.end;

    let records = table.range(Keyspace::Audit, part.clone(), Order::Ascending, CHUNK_SIZE)?;
    entries(part, records)
}

#[cfg(test)]
mod tests;
