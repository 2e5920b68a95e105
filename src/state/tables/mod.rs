//! Which records the tables on disk must have.
//!
//! A checksum shows that a file is intact, but not that a table is complete or current. Only the state knows that, so reads,
//! the scrub, repairs, transfers and backups all compare what they find with [`RequiredKeys`].

mod key_ranges;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::OnceLock;

use serde::{Deserialize, Serialize};

pub use self::key_ranges::{KeyRanges, intersection, locate};
use crate::messages::Erased;
use crate::pubsub::PubSub;
use crate::{State, Table};

/// What every tombstone contains (XEP-0424). In the text of a message, the bracket would be escaped.
const TOMBSTONE_MARKER: &[u8] = b"<retracted";

/// Records that no node has any more.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Loss {
    pub table: Table,
    pub keys: Range<u64>,
}

/// The keys of one table that must have a record. The default requires none.
#[derive(Debug, Default)]
pub struct RequiredKeys {
    /// From the oldest key that has not expired to the newest.
    pub range: Range<u64>,
    /// The losses that an operator has accepted, and the audit entries that a rewind has skipped.
    pub lost: KeyRanges,
    erased: Erased,
    retracted: Erased,
    /// For a table that needs only some keys of its range.
    referenced: Option<Box<Referenced>>,
}

/// The payloads of all items. Listing them is expensive, and a read that finds its record does not need them.
#[derive(Debug, Default)]
struct Referenced {
    pubsub: PubSub,
    keys: OnceLock<BTreeSet<u64>>,
}

impl Referenced {
    fn keys(&self) -> &BTreeSet<u64> {
        self.keys
            .get_or_init(|| self.pubsub.used_payloads().collect())
    }
}

impl State {
    pub fn required_keys(&self, table: Table) -> RequiredKeys {
        let mut required = RequiredKeys {
            range: self.table_keys(table),
            lost: self.nodes.lost(table),
            ..RequiredKeys::default()
        };
        match table {
            Table::Changes => {}
            Table::Audit => {
                for ids in self.audit.skipped().iter() {
                    required.lost.insert(ids);
                }
            }
            Table::Archive => {
                required.erased = self.messages.erased.clone();
                required.retracted = self.messages.retracted.clone();
            }
            Table::Payloads => {
                let (pubsub, keys) = (self.pubsub.clone(), OnceLock::new());
                required.referenced = Some(Box::new(Referenced { pubsub, keys }));
            }
        }
        required
    }
}

impl RequiredKeys {
    /// Requires only these keys of the range.
    pub fn sparse(range: Range<u64>, keys: BTreeSet<u64>) -> Self {
        let (pubsub, keys) = (PubSub::default(), keys.into());
        Self {
            range,
            referenced: Some(Box::new(Referenced { pubsub, keys })),
            ..Self::default()
        }
    }

    /// Accepts outdated records.
    #[must_use]
    pub fn in_any_version(self) -> Self {
        Self {
            retracted: Erased::default(),
            ..self
        }
    }

    /// Adds what a state of one snapshot record requires, so that a backup can be checked without loading its state.
    pub fn merge(&mut self, part: Self) {
        if part.range.end > self.range.end {
            self.range = part.range;
        }
        part.lost.iter().for_each(|keys| self.lost.insert(keys));
        self.erased.extend(part.erased);
        self.retracted.extend(part.retracted);
        if let Some(added) = part.referenced {
            let own = &mut self.referenced.get_or_insert_default().keys;
            let mut keys = own.take().unwrap_or_default();
            keys.extend(added.keys());
            *own = keys.into();
        }
    }

    /// `keys` from their first required key on, or `None` if they have none.
    pub fn within(&self, keys: &Range<u64>) -> Option<Range<u64>> {
        let mut keys = intersection(keys, &self.range);
        while !keys.is_empty() {
            let next = match (self.lost.locate(keys.start), &self.referenced) {
                (Ok(lost), _) => lost.end,
                (_, Some(referenced)) => *referenced.keys().range(keys.start..).next()?,
                (_, None) => self.erased.next_kept(keys.start),
            };
            if std::mem::replace(&mut keys.start, next) == next {
                return Some(keys);
            }
        }
        None
    }

    /// How many keys are required.
    pub fn count(&self) -> u64 {
        let count = |keys: Range<u64>| match &self.referenced {
            Some(referenced) => referenced.keys().range(keys).count() as u64,
            None => {
                keys.end
                    - keys.start
                    - self
                        .erased
                        .iter_from(keys.start)
                        .take_while(|key| *key < keys.end)
                        .count() as u64
            }
        };
        self.lost
            .gaps(self.range.clone())
            .into_iter()
            .map(count)
            .sum()
    }

    /// Whether the record has expired, or is erased or lost. A payload never counts as removed, because the last snapshot may need it.
    pub fn is_removed(&self, key: u64) -> bool {
        key < self.range.start || self.erased.contains(key) || self.lost.locate(key).is_ok()
    }

    /// Whether the record is a retracted message as it was before.
    pub fn is_outdated(&self, key: u64, record: &[u8]) -> bool {
        self.retracted.contains(key)
            && !record
                .windows(TOMBSTONE_MARKER.len())
                .any(|part| part == TOMBSTONE_MARKER)
    }

    /// The ranges with required records that are missing or outdated, if `records` are all that exist of `keys`, in ascending order.
    pub fn gaps<'r>(
        &self,
        keys: &Range<u64>,
        records: impl Iterator<Item = (u64, &'r [u8])>,
    ) -> Vec<Range<u64>> {
        let (mut next, mut gaps) = (keys.start, Vec::new());
        for (key, _) in records.filter(|(key, record)| !self.is_outdated(*key, record)) {
            gaps.extend(self.within(&(next..key)));
            next = key.saturating_add(1);
        }
        gaps.extend(self.within(&(next..keys.end)));
        gaps
    }
}
