//! The tables, checked against the records that the state requires.
//!
//! A read fails if it passes a record that is missing or outdated, and makes those keys suspected. The repair task confirms
//! the damage and fetches the records.
//!
//! ```text
//! reads    for clients: complete, or an error
//! values   the same without the index keys
//! scan     for the scrub, backups and peers: everything that remains, and the gaps
//! ```

mod reads;
mod scan;
#[cfg(test)]
mod tests;
mod values;

use std::collections::BTreeMap;
use std::io;
use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use hearth_base::sync::{Mutex, MutexGuard};
use hearth_state::Table;
use hearth_state::tables::{KeyRanges, RequiredKeys};

pub use self::scan::{OnGap, Scan};
pub use self::values::TableValues;
use crate::engine::{Keyspace, Op, TableReader};
use crate::segments::{Damage, Segments};
use crate::tables::{Tables, table_of};
use crate::writer::{Job, Writer};

/// Records of one table, in ascending order.
pub type Records = Vec<(u64, Bytes)>;

/// Clones share the tables, and what is known about their damage.
#[derive(Clone)]
pub struct CheckedTables {
    tables: Tables,
    required: Arc<dyn Fn(Table) -> RequiredKeys + Send + Sync>,
    known: Arc<Mutex<Known>>,
    /// Held during a confirmation, which takes the suspected keys.
    confirmation: Arc<Mutex<()>>,
}

#[derive(Default)]
struct Known {
    /// What the next confirmation reads.
    suspected: BTreeMap<Keyspace, KeyRanges>,
    /// What the last one has found missing or outdated.
    missing: Vec<Damage>,
    /// What the last attempt could not repair.
    unrepaired: Vec<Damage>,
}

impl CheckedTables {
    /// `required` describes the published state. Keys outside all segments are suspected, which checks the manifests without
    /// reading a segment.
    pub fn new(
        tables: Tables,
        required: impl Fn(Table) -> RequiredKeys + Send + Sync + 'static,
    ) -> Self {
        let checked = Self {
            tables,
            required: Arc::new(required),
            known: Arc::default(),
            confirmation: Arc::default(),
        };

        for space in Keyspace::TABLES {
            let Some(segments) = checked.segments() else {
                continue;
            };
            let uncovered = segments.covered(space).gaps(0..u64::MAX);
            for keys in uncovered {
                checked.suspect(space, keys);
            }
        }
        checked
    }

    /// `None` while the tables are in sled.
    pub fn segments(&self) -> Option<&Arc<Segments>> {
        let disk = self.tables.disk()?;
        disk.is_segmented().then(|| disk.segments())
    }

    pub fn required(&self, space: Keyspace) -> RequiredKeys {
        table_of(space).map_or_else(RequiredKeys::default, &*self.required)
    }

    fn known(&self) -> MutexGuard<'_, Known> {
        self.known.lock()
    }

    /// Has [`CheckedTables::confirm_damage`] read these keys.
    pub fn suspect(&self, space: Keyspace, keys: Range<u64>) {
        self.known()
            .suspected
            .entry(space)
            .or_default()
            .insert(keys);
    }

    pub fn suspects_damage(&self) -> bool {
        !self.known().suspected.is_empty()
            || self.confirmation.try_lock().is_none()
            || self
                .segments()
                .is_some_and(|segments| segments.suspects_damage())
    }

    /// Reads the suspected records again, and returns those that are damaged, which remain suspected. Unreadable ones need
    /// not be required. Blocks.
    ///
    /// # Errors
    /// A file cannot be opened.
    pub fn confirm_damage(&self) -> io::Result<Vec<Damage>> {
        let _confirming = self.confirmation.lock();
        let suspected = std::mem::take(&mut self.known().suspected);

        // The scan suspects again what it finds missing. After an error, all keys remain suspected.
        let mut damage = self.find_missing(&suspected).inspect_err(|_| {
            for (space, ranges) in &suspected {
                ranges.iter().for_each(|keys| self.suspect(*space, keys));
            }
        })?;
        self.known().missing.clone_from(&damage);

        if let Some(segments) = self.segments() {
            damage.extend(segments.confirm_damage()?);
        }
        Ok(damage)
    }

    fn find_missing(&self, suspected: &BTreeMap<Keyspace, KeyRanges>) -> io::Result<Vec<Damage>> {
        let mut missing = Vec::new();
        for (&space, ranges) in suspected {
            let mut scan = self.scan(space, 0..0, OnGap::Skip);
            for keys in ranges.iter() {
                missing.extend(
                    scan.find_missing(keys)?
                        .iter()
                        .map(|keys| Damage { space, keys }),
                );
            }
        }
        Ok(missing)
    }

    /// Whether confirmed damage is a gap between intact files.
    pub fn is_missing(&self, damage: &Damage) -> bool {
        self.known().missing.contains(damage)
    }

    /// Tells scans what is not worth waiting for.
    pub fn set_unrepaired(&self, damage: Vec<Damage>) {
        self.known().unrepaired = damage;
    }

    /// Writes records from another node, except those that this node knows to be removed or outdated. They are durable after
    /// the next flush.
    ///
    /// # Errors
    /// The disk failed.
    pub async fn store(
        &self,
        writer: &Writer,
        space: Keyspace,
        mut records: Records,
    ) -> io::Result<()> {
        let prepare = || {
            let required = self.required(space);
            records.retain(|(key, value)| {
                !required.is_removed(*key) && !required.is_outdated(*key, value)
            });
            let ops = records
                .into_iter()
                .map(|(key, value)| Op::Put { space, key, value });
            Job {
                ops: ops.collect(),
                durable: false,
                written: None,
                done: None,
            }
        };
        self.tables.submit(writer, prepare).await
    }
}

/// A record as [`RequiredKeys::gaps`] takes it.
pub fn borrowed((key, value): &(u64, Bytes)) -> (u64, &[u8]) {
    (*key, value)
}
