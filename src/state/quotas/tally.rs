//! Usage that follows from the stored data itself, so snapshots do not contain it.

use std::sync::Arc;

use imbl::OrdMap;

/// A counter for each account. Counters at zero take no memory.
#[derive(Clone, Debug, Default)]
pub(crate) struct Tally(OrdMap<Arc<str>, u64>);

impl Tally {
    pub(crate) fn get(&self, account: &str) -> u64 {
        self.0.get(account).copied().unwrap_or_default()
    }

    /// Replaces something that cost `old` with something that costs `new`.
    pub(crate) fn update(&mut self, account: &str, old: u64, new: u64) {
        if old == new {
            return;
        }
        match self.0.get_mut(account) {
            Some(total) if *total + new > old => *total = *total + new - old,
            Some(_) => drop(self.0.remove(account)),
            None if new > old => drop(self.0.insert(account.into(), new - old)),
            None => {}
        }
    }
}
