//! Audit log retention: expires old entries if a system property sets a retention period.

use std::ops::RangeInclusive;
use std::sync::Arc;

use hearth_base::clock::{DAY_MS, Timestamp};
use hearth_state::audit::{Audit, Command as Audited, Link};
use hearth_state::{Command, Item, Precondition, State, Tags};
use hearth_store::{Keyspace, TableReader};

use super::AuditManager;
use super::{AuditError, MAX_CLOCK_SKEW_MS, chunk, damaged, newest};
use crate::ServiceError;
use crate::common::backend::Request;
use crate::common::properties::AUDIT_DAYS;
use crate::common::retention_limits::limits_in_force;

impl AuditManager {
    /// Expires the entries that are older than the retention period at this time.
    ///
    /// # Errors
    /// The log cannot be read, or the cluster is unavailable.
    pub(crate) async fn expire(&self, at: Timestamp) -> Result<(), ServiceError> {
        let _pin = self.backend.backups.pause_deletions();
        let state = self.backend.local();
        let Some(before) = cutoff(at, limits_in_force(&self.backend, &state).audit_days) else {
            return Ok(());
        };

        let table = self.backend.tables.clone();
        let audit = state.audit.clone();
        let find = move || last_before(&*table, &audit, before, Timestamp::now());
        let found = tokio::task::spawn_blocking(find).await;
        let found = found.map_err(ServiceError::internal)?;
        let Some(upto) = found.map_err(ServiceError::internal)? else {
            return Ok(());
        };

        // The retention period may be extended concurrently, so require it to be unchanged.
        let key = self.backend.tag_key();
        let item = Item::Property(AUDIT_DAYS.key.into());
        let unchanged = Precondition {
            if_match: state.tag(&key, &item).map(|tag| Tags::These(vec![tag])),
            if_none_match: None,
            item: Some(item),
            key,
        };

        let expire = Command::Audit(Audited::Expire(upto));
        self.backend
            .execute(Request::as_node(expire).only_if(unchanged))
            .await?;
        tracing::info!(upto = upto.id, "old audit entries have expired");
        Ok(())
    }

    /// How many entries a retention of `new` days deletes at the time `at`, and one of `old` days keeps.
    ///
    /// # Errors
    /// The log cannot be read.
    pub(crate) async fn count_shortened(
        &self,
        state: &State,
        [old, new]: [u32; 2],
        at: Timestamp,
    ) -> Result<u64, ServiceError> {
        let (_pin, ids) = self.pin_entries(state);
        let table = Arc::clone(&self.backend.tables);
        let last_expired = move |days| match cutoff(at, days) {
            Some(before) => newest(
                &*table,
                ids.clone(),
                Some(before.saturating_sub(MAX_CLOCK_SKEW_MS)),
            ),
            None => Ok(ids.start.saturating_sub(1)),
        };

        let find = move || Ok::<_, AuditError>(last_expired(old)? + 1..last_expired(new)? + 1);
        let found = tokio::task::spawn_blocking(find).await;
        let expired = found
            .map_err(ServiceError::internal)?
            .map_err(ServiceError::internal)?;
        if expired.is_empty() {
            return Ok(0);
        }

        // A restore skips many ids.
        let used = state.audit.skipped().gaps(expired);
        Ok(used.iter().map(|ids| ids.end - ids.start).sum())
    }
}

/// Entries up to the returned time are older than `days` at the time `at`. 0 is no limit.
fn cutoff(at: Timestamp, days: u32) -> Option<i64> {
    (days > 0).then(|| at.0.saturating_sub(i64::from(days) * DAY_MS))
}

/// The newest entry from before that time. The next entry must chain to it, since the remaining
/// hash chain will start there. The newest entry of the log never expires.
fn last_before(
    table: &dyn TableReader,
    audit: &Audit,
    before: i64,
    now: Timestamp,
) -> Result<Option<Link>, AuditError> {
    let ids = audit.first()..audit.last() + 1;
    let last = newest(table, ids, Some(before.saturating_sub(MAX_CLOCK_SKEW_MS)))?;
    let last = last.min(audit.last().saturating_sub(1));

    // The search takes the dates to be in order. An entry from a clock that was behind would make all earlier ones look old.
    let recent = Timestamp(before.saturating_add(1))..=now;
    let first_recent = first_dated(table, audit.first()..=last, &recent)?;
    let last = first_recent.map_or(last, |id| id.saturating_sub(1));

    // Neither it nor the next entry can be a lost one.
    let kept = table.lost(Keyspace::Audit).gaps(audit.first()..last + 2);
    let last = kept
        .iter()
        .rfind(|ids| ids.end - ids.start >= 2)
        .map_or(0, |ids| ids.end - 2);
    if last < audit.first() {
        return Ok(None);
    }

    match &chunk(table, last, last + 1)?[..] {
        [next, entry] if next.follows(&entry.hash) => Ok(Some(Link {
            id: entry.id,
            hash: entry.hash,
        })),
        _ => Err(damaged(format!(
            "entry {} does not follow from the one before it",
            last + 1
        ))
        .into()),
    }
}

/// The lowest of these ids whose entry has a date in the period.
fn first_dated(
    table: &dyn TableReader,
    ids: RangeInclusive<u64>,
    period: &RangeInclusive<Timestamp>,
) -> Result<Option<u64>, AuditError> {
    let mut first = None;
    let mut newest = *ids.end();

    while newest >= *ids.start() {
        let entries = chunk(table, *ids.start(), newest)?;
        let Some(oldest) = entries.last() else {
            break;
        };

        let found = entries.iter().rfind(|entry| period.contains(&entry.at));
        first = found.map(|entry| entry.id).or(first);
        newest = oldest.id.saturating_sub(1);
    }
    Ok(first)
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use hearth_base::formats;
    use hearth_base::jid::Domain;
    use hearth_state::{Collection, Context};

    use super::*;
    use crate::chat::audit::tests::sample_log;
    use crate::chat::audit::verify;

    #[test]
    fn the_hash_chain_is_verifiable_after_expiry() {
        let (mut book, mut audit) = sample_log(1500);
        assert_eq!(
            last_before(&book, &audit, 999, Timestamp::now()).unwrap(),
            None
        );
        let upto = last_before(&book, &audit, 700_000, Timestamp::now())
            .unwrap()
            .unwrap();
        assert_eq!(upto.id, 700);
        let cx = Context::new(
            2000,
            Timestamp(0),
            Domain::parse("example.org").unwrap(),
            formats::NEWEST,
        );
        let expire = Audited::Expire(upto);
        audit.execute(&cx, expire, &State::default()).unwrap();
        assert_eq!(verify(&book, &audit).unwrap(), 800);
        book.0.retain(|id, _| *id > 700);
        assert_eq!(verify(&book, &audit).unwrap(), 800);
        let all = last_before(&book, &audit, i64::MAX, Timestamp::now())
            .unwrap()
            .unwrap();
        assert_eq!(all.id, 1499);
        book.0.remove(&701);
        assert!(verify(&book, &audit).is_err());
    }
}
