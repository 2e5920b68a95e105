//! The import receipt: a digest for each item that an import has stored or has had to skip.
//!
//! Without it, an item that was removed on purpose would look like one that was never imported. The
//! service layer decides what the digests stand for. They outlive their items, so they hold no names.

use imbl::OrdSet;
use serde::{Deserialize, Serialize};

use crate::limit::Limit;

/// How many digests the receipt holds. Each takes about 16 bytes of memory.
const MAX_DIGESTS: Limit = Limit {
    real: 10_000_000,
    reduced: 3,
};
/// How many digests share a snapshot record.
const RECORD_DIGESTS: usize = 4096;

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Receipt {
    /// The last audit entry before the cluster began to store receipts.
    starts_after: u64,
    has_overflowed: bool,
    /// Whether it had overflowed when the latest import began.
    is_incomplete: bool,
    /// They have snapshot records of their own.
    #[serde(skip)]
    digests: OrdSet<u64>,
}

impl Receipt {
    pub fn contains(&self, digest: u64) -> bool {
        self.digests.contains(&digest)
    }

    /// The imports that began with this audit entry or an earlier one have left no receipt.
    pub fn starts_after(&self) -> u64 {
        self.starts_after
    }

    /// Whether an earlier import has stored items for which there was no room here.
    pub fn is_incomplete(&self) -> bool {
        self.is_incomplete
    }

    pub(super) fn start_after(&mut self, entry: u64) {
        self.starts_after = entry;
    }

    /// An overflow affects only later imports, so that the one that causes it can finish.
    pub(super) fn begin_import(&mut self) {
        self.is_incomplete = self.has_overflowed;
    }

    pub(super) fn add(&mut self, digests: Vec<u64>) {
        for digest in digests {
            if self.digests.len() < MAX_DIGESTS.get() {
                self.digests.insert(digest);
            } else if !self.contains(digest) {
                self.has_overflowed = true;
            }
        }
    }

    pub(super) fn records(&self) -> impl Iterator<Item = Vec<u64>> {
        let mut digests = self.digests.iter().copied();
        std::iter::from_fn(move || {
            let record: Vec<u64> = digests.by_ref().take(RECORD_DIGESTS).collect();
            (!record.is_empty()).then_some(record)
        })
    }

    pub(super) fn restore(&mut self, record: Vec<u64>) {
        self.digests.extend(record);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::limit;

    #[test]
    fn a_full_receipt_is_incomplete_from_the_next_import_on() {
        let _reduced = limit::reduce();
        let mut receipt = Receipt::default();

        receipt.add(vec![1, 2, 3, 1]);
        receipt.begin_import();
        receipt.add(vec![4]);
        assert!(receipt.contains(3) && !receipt.contains(4));
        assert!(!receipt.is_incomplete());

        receipt.begin_import();
        assert!(receipt.is_incomplete());
    }
}
