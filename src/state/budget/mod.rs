//! The cost budget of one log entry.
//!
//! Every node applies a committed entry, replays it at each start, and applies nothing else
//! meanwhile. So an expensive entry must be rejected before it reaches the log. [`Cost::of`]
//! estimates what a command will cost in a given state, without executing it, and [`Budget::check`]
//! compares that with a limit.
//!
//! The estimate is not a rule of the replicated state: it may change between releases, and it also
//! protects a cluster that still writes an older format. The state can change before the entry is
//! applied, so collections keep hard limits of their own.

mod accounts;
mod estimate;
mod growth;
mod messages;
mod pubsub;
mod rooms;
mod sizes;
#[cfg(test)]
mod tests;

use std::iter::Sum;
use std::ops::{Add, Mul};

pub use growth::adds_data;
pub use messages::{affordable_inbound, affordable_messages};

const KIB: usize = 1 << 10;
const MIB: usize = 1 << 20;

/// What one log entry costs each node.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Cost {
    /// The encoded entry.
    pub entry_bytes: usize,
    /// Bytes written to tables, or rendered for clients and held in memory.
    pub stored_bytes: usize,
    /// Bytes written to the sockets of all clients together.
    pub sent_bytes: usize,
    /// CPU time to apply the entry and dispatch its events, in microseconds of a release build.
    pub work: usize,
}

/// The maximum cost of an entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Budget(pub Cost);

impl Budget {
    /// For entries caused by XMPP clients, and for a node's own housekeeping.
    pub const CLIENT: Self = Self(Cost {
        entry_bytes: 2 * MIB,
        stored_bytes: 4 * MIB,
        sent_bytes: 64 * MIB,
        work: 25_000,
    });

    /// For the API, the console, imports and directory sync. It admits the largest documented requests.
    pub const ADMINISTRATIVE: Self = Self(Cost {
        entry_bytes: 32 * MIB,
        stored_bytes: 128 * MIB,
        sent_bytes: 1024 * MIB,
        work: 5_000_000,
    });

    /// # Errors
    /// The first resource whose limit `cost` exceeds.
    pub fn check(&self, cost: Cost) -> Result<(), OverBudget> {
        let Self(max) = self;
        let resources = [
            (Resource::Entry, cost.entry_bytes, max.entry_bytes),
            (Resource::Stored, cost.stored_bytes, max.stored_bytes),
            (Resource::Sent, cost.sent_bytes, max.sent_bytes),
            (Resource::Work, cost.work, max.work),
        ];
        match resources.into_iter().find(|(_, needed, max)| needed > max) {
            None => Ok(()),
            Some((resource, needed, limit)) => Err(OverBudget {
                resource,
                needed,
                limit,
            }),
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Resource {
    Entry,
    Stored,
    Sent,
    Work,
}

/// A request that costs more than one log entry may.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct OverBudget {
    pub resource: Resource,
    pub needed: usize,
    pub limit: usize,
}

impl std::fmt::Display for OverBudget {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let (verb, unit, scale) = match self.resource {
            Resource::Entry => ("replicate", "KiB", KIB),
            Resource::Stored => ("store", "KiB", KIB),
            Resource::Sent => ("send clients", "KiB", KIB),
            Resource::Work => ("take", "ms", 1000),
        };
        let (needed, limit) = (self.needed.div_ceil(scale), self.limit / scale);
        write!(
            f,
            "the request would {verb} about {needed} {unit}, and the limit is {limit} {unit}; \
             shorten its text or split it into several requests"
        )
    }
}

impl std::error::Error for OverBudget {}

impl Cost {
    fn work(work: usize) -> Self {
        Self {
            work,
            ..Self::default()
        }
    }

    /// Copying, hashing and escaping run at about 500 bytes a microsecond.
    fn stored(bytes: usize) -> Self {
        Self {
            stored_bytes: bytes,
            ..Self::work(bytes / 500)
        }
    }

    /// One stanza that is queued for `clients`. They share its text.
    fn sent(bytes: usize, clients: usize) -> Self {
        Self {
            sent_bytes: bytes.saturating_mul(clients),
            ..Self::work(clients / 4)
        }
    }
}

impl Add for Cost {
    type Output = Self;

    fn add(self, other: Self) -> Self {
        Self {
            entry_bytes: self.entry_bytes.saturating_add(other.entry_bytes),
            stored_bytes: self.stored_bytes.saturating_add(other.stored_bytes),
            sent_bytes: self.sent_bytes.saturating_add(other.sent_bytes),
            work: self.work.saturating_add(other.work),
        }
    }
}

impl Mul<usize> for Cost {
    type Output = Self;

    fn mul(self, times: usize) -> Self {
        Self {
            entry_bytes: self.entry_bytes.saturating_mul(times),
            stored_bytes: self.stored_bytes.saturating_mul(times),
            sent_bytes: self.sent_bytes.saturating_mul(times),
            work: self.work.saturating_mul(times),
        }
    }
}

impl Sum for Cost {
    fn sum<I: Iterator<Item = Self>>(costs: I) -> Self {
        costs.fold(Self::default(), Add::add)
    }
}
