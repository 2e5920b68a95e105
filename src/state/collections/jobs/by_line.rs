//! A map from job and line number to a value, with the encoded size per job.

use std::sync::Arc;

use hearth_base::formats;
use imbl::OrdMap;
use serde::Serialize;

use crate::{FormatRules, encoding};

#[derive(Clone, Debug)]
pub(crate) struct ByLine<T> {
    values: OrdMap<(u64, u64), Arc<T>>,
    bytes: OrdMap<u64, usize>,
}

impl<T> Default for ByLine<T> {
    fn default() -> Self {
        Self {
            values: OrdMap::new(),
            bytes: OrdMap::new(),
        }
    }
}

/// The size counts towards limits, so it must be the same in every release. It is therefore measured
/// in the oldest format that has those limits and can represent the value.
fn size<T: Serialize>(value: &T) -> usize {
    let first = FormatRules::first_format(FormatRules::limits_job_failure_bytes);
    let older = (first..formats::NEWEST).find_map(|format| encoding::encode(format, value).ok());
    let newest = || formats::with_format(formats::NEWEST, || encoding::record(value));
    older.unwrap_or_else(newest).len()
}

impl<T: Serialize> ByLine<T> {
    pub(crate) fn get(&self, job: u64, line: u64) -> Option<&Arc<T>> {
        self.values.get(&(job, line))
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = ((u64, u64), &Arc<T>)> {
        self.values.iter().map(|(key, value)| (*key, value))
    }

    /// The values of one job, by line number.
    pub(crate) fn of(&self, job: u64) -> impl Iterator<Item = (u64, &Arc<T>)> {
        let all = self.values.range((job, 0)..=(job, u64::MAX));
        all.map(|((_, line), value)| (*line, value))
    }

    pub(crate) fn bytes(&self, job: u64) -> usize {
        self.bytes.get(&job).copied().unwrap_or(0)
    }

    pub(crate) fn total_bytes(&self) -> usize {
        self.bytes.values().sum()
    }

    pub(crate) fn insert(&mut self, (job, line): (u64, u64), value: Arc<T>) {
        let bytes = self.bytes(job) + size(&*value);
        let replaced = self.values.insert((job, line), value);
        let freed = replaced.map_or(0, |old| size(&*old));
        self.bytes.insert(job, bytes.saturating_sub(freed));
    }

    /// Inserts a value unless the job would then have more than `max_bytes`.
    pub(crate) fn insert_within(&mut self, key: (u64, u64), value: T, max_bytes: usize) {
        if self.bytes(key.0).saturating_add(size(&value)) <= max_bytes {
            self.insert(key, Arc::new(value));
        }
    }

    pub(crate) fn remove_job(&mut self, job: u64) {
        let lines: Vec<u64> = self.of(job).map(|(line, _)| line).collect();
        for line in lines {
            self.values.remove(&(job, line));
        }
        self.bytes.remove(&job);
    }
}
