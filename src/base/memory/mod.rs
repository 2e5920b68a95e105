//! Divides the memory of the process among its large holders, and accounts for what they hold.
//!
//! ```text
//! limit        how much memory the process may have
//! pool         the budget for work in flight, which makes a party wait or refuses it
//! caches       the capacity of each cache
//! accounting   what each part holds, and the unexplained rest
//! ```
//!
//! Like the resident memory, all of this belongs to the process. Nodes that a test runs in one process share it.

mod accounting;
mod caches;
mod limit;
mod pool;

pub use self::accounting::{Breakdown, Charge, Part};
pub use self::caches::CacheSize;
pub use self::limit::available;
pub use self::pool::{Pool, Reservation};
use crate::config::Limits;

/// The default budget is a quarter of the available memory, within these bounds.
pub const MIN_BUDGET: usize = 64 << 20;
const MAX_DEFAULT_BUDGET: usize = 1 << 30;
/// What a node with 1 GiB gets. It applies until [`configure`] is called.
const INITIAL_BUDGET: usize = 256 << 20;
/// More memory would not make logins faster.
const MAX_ANONYMOUS: usize = 32 << 20;

/// Request bodies of parties that have not logged in, by address.
pub static ANONYMOUS: Pool = Pool::new(INITIAL_BUDGET / 8);
/// The bodies of API requests until they are answered, by caller.
pub static REQUESTS: Pool = Pool::new(INITIAL_BUDGET / 4);
/// Proposals with what they will store, until they are applied, by caller.
pub static PROPOSALS: Pool = Pool::new(INITIAL_BUDGET / 8);
/// Stanzas that wait to be written, by client or link.
pub static OUTGOING: Pool = Pool::new(INITIAL_BUDGET / 2);

static POOLS: [(&Pool, &str); 4] = [
    (&ANONYMOUS, "anonymous_requests"),
    (&REQUESTS, "requests"),
    (&PROPOSALS, "proposals"),
    (&OUTGOING, "outgoing"),
];

/// Sizes the pools, and the caches that are created afterwards.
pub fn configure(limits: &Limits) {
    let (available, budget) = available_and_budget(limits, limit::available());
    caches::set_available(available);
    ANONYMOUS.set_capacity((budget / 8).min(MAX_ANONYMOUS));
    REQUESTS.set_capacity(budget / 4);
    PROPOSALS.set_capacity(budget / 8);
    OUTGOING.set_capacity(budget / 2);
    tracing::debug!(available, budget, "sized the caches and the memory budget");
    if budget > available {
        tracing::warn!(
            available,
            budget,
            "the memory budget exceeds the available memory: check limits.memory_bytes and limits.available_memory_bytes, which are in bytes"
        );
    }
}

fn available_and_budget(limits: &Limits, detected: Option<usize>) -> (usize, usize) {
    let configured = Some(limits.available_memory_bytes).filter(|bytes| *bytes > 0);
    let smallest = configured.into_iter().chain(detected).min();
    let available = smallest.unwrap_or(4 * INITIAL_BUDGET);
    let budget = match limits.memory_bytes {
        0 => (available / 4).clamp(MIN_BUDGET, MAX_DEFAULT_BUDGET),
        bytes => bytes,
    };
    (available, budget)
}

/// How much of the fullest pool is in use, in percent.
pub fn used_percent() -> usize {
    let percents = POOLS.iter().map(|(pool, _)| pool.used_percent());
    percents.max().unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_configuration_lowers_the_available_memory_and_replaces_the_budget() {
        let in_mib = |available: usize, budget: usize, detected: Option<usize>| {
            let limits = Limits {
                available_memory_bytes: available << 20,
                memory_bytes: budget << 20,
                ..Limits::default()
            };
            let (available, budget) = available_and_budget(&limits, detected.map(|mib| mib << 20));
            (available >> 20, budget >> 20)
        };
        assert_eq!(in_mib(0, 0, None), (1024, 256));
        assert_eq!(in_mib(0, 0, Some(8192)), (8192, 1024));
        assert_eq!(in_mib(2048, 0, Some(8192)), (2048, 512));
        assert_eq!(in_mib(2048, 0, Some(128)), (128, 64));
        assert_eq!(in_mib(2048, 100, None), (2048, 100));
    }
}
