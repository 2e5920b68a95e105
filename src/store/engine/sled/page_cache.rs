//! Accounts for sled's page cache. sled does not report its size, so this is an estimate.

use hearth_base::memory::{Charge, Part};

pub(super) struct PageCacheCharge {
    capacity: u64,
    charge: Charge,
}

impl PageCacheCharge {
    pub(super) fn new(capacity: u64) -> Self {
        let charge = Part::LogPages.charge();
        Self { capacity, charge }
    }

    /// The cache holds no more than the file does.
    pub(super) fn set_file_length(&self, bytes: u64) {
        self.charge.set(bytes.min(self.capacity));
    }
}
