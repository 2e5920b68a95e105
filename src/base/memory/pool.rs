//! The memory budget for work in flight.
//!
//! A limit for each request or queue does not bound their sum, so each reserves its bytes in a [`Pool`]. The
//! pools are separate, so that one kind of work cannot starve another. Small requests and short queues reserve
//! nothing, which keeps probes and administration working while a pool is used up.

use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::pin::pin;

use tokio::sync::Notify;

use crate::sync::{Mutex, MutexGuard};
use crate::telemetry::metrics::Bound;

/// Memory that parties share by a dynamic threshold: none may hold more than is still free. So `n` greedy
/// parties get `1 / (n + 1)` each, and as much is left for everybody else.
#[derive(Debug)]
pub struct Pool {
    usage: Mutex<Usage>,
    released: Notify,
}

#[derive(Debug)]
struct Usage {
    capacity: usize,
    total: usize,
    by_party: BTreeMap<u64, usize>,
}

impl Usage {
    fn held_by(&self, party: u64) -> usize {
        self.by_party.get(&party).copied().unwrap_or_default()
    }

    fn admits(&self, party: u64, bytes: usize) -> bool {
        self.held_by(party).saturating_add(bytes) <= self.capacity.saturating_sub(self.total)
    }

    fn add(&mut self, party: u64, bytes: usize) {
        self.total += bytes;
        *self.by_party.entry(party).or_default() += bytes;
    }
}

impl Pool {
    pub const fn new(capacity: usize) -> Self {
        let usage = Usage {
            capacity,
            total: 0,
            by_party: BTreeMap::new(),
        };
        Self {
            usage: Mutex::new(usage),
            released: Notify::const_new(),
        }
    }

    pub(super) fn set_capacity(&self, bytes: usize) {
        self.lock().capacity = bytes;
    }

    pub(super) fn used(&self) -> usize {
        self.lock().total
    }

    pub(super) fn used_percent(&self) -> usize {
        let usage = self.lock();
        let percent = usage.total.saturating_mul(100).checked_div(usage.capacity);
        percent.unwrap_or(0)
    }

    /// An empty reservation of a party.
    pub fn reservation(&'static self, party: impl Hash) -> Reservation {
        let mut hasher = DefaultHasher::new();
        party.hash(&mut hasher);
        Reservation {
            pool: self,
            party: hasher.finish(),
            bytes: 0,
        }
    }

    /// Waits until the party can have these bytes. While the pool is at most half used, a party that holds
    /// nothing gets any amount, so that a request of a permitted size is never refused for good.
    pub async fn reserve(&'static self, party: impl Hash, bytes: usize) -> Reservation {
        let (mut reservation, mut has_waited) = (self.reservation(party), false);
        loop {
            let released = pin!(self.released.notified());
            {
                let (mut usage, party) = (self.lock(), reservation.party);
                if usage.admits(party, bytes)
                    || usage.held_by(party) == 0 && usage.total <= usage.capacity / 2
                {
                    usage.add(party, bytes);
                    reservation.bytes = bytes;
                    return reservation;
                }
            }
            if !std::mem::replace(&mut has_waited, true) {
                Bound::Memory.hit();
            }
            released.await;
        }
    }

    fn lock(&self) -> MutexGuard<'_, Usage> {
        self.usage.lock()
    }
}

/// Bytes of a pool. Dropping it releases them.
#[derive(Debug)]
pub struct Reservation {
    pool: &'static Pool,
    party: u64,
    bytes: usize,
}

impl Reservation {
    /// Returns false, and changes nothing, if the party cannot have that much.
    #[must_use]
    pub fn resize(&mut self, bytes: usize) -> bool {
        if bytes <= self.bytes {
            self.release(self.bytes - bytes);
            return true;
        }
        let mut usage = self.pool.lock();
        if !usage.admits(self.party, bytes - self.bytes) {
            Bound::Memory.hit();
            return false;
        }
        usage.add(self.party, bytes - self.bytes);
        self.bytes = bytes;
        true
    }

    fn release(&mut self, bytes: usize) {
        if bytes == 0 {
            return;
        }
        let mut usage = self.pool.lock();
        self.bytes -= bytes;
        usage.total -= bytes;
        match usage.by_party.get_mut(&self.party) {
            Some(held) if *held > bytes => *held -= bytes,
            _ => drop(usage.by_party.remove(&self.party)),
        }
        drop(usage);
        self.pool.released.notify_waiters();
    }
}

impl Drop for Reservation {
    fn drop(&mut self) {
        self.release(self.bytes);
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use futures_util::FutureExt;

    use super::*;

    #[test]
    fn greedy_parties_leave_room_for_another() {
        static POOL: Pool = Pool::new(1000);
        let mut greedy: Vec<_> = (0..9).map(|party| POOL.reservation(party)).collect();
        for bytes in 1..1000 {
            greedy.iter_mut().for_each(|one| _ = one.resize(bytes));
        }
        assert!(greedy.iter().all(|one| (99..=101).contains(&one.bytes)));
        assert!(POOL.reservation("other").resize(90));
        drop(greedy);
        assert!(POOL.lock().by_party.is_empty() && POOL.lock().total == 0);
    }

    #[test]
    fn a_party_waits_for_its_own_reservations_and_others_pass_it() {
        static POOL: Pool = Pool::new(1000);
        let first = POOL.reserve("ann", 400).now_or_never().unwrap();
        let mut second = pin!(POOL.reserve("ann", 400));
        assert!(second.as_mut().now_or_never().is_none());
        assert!(POOL.reserve("bob", 400).now_or_never().is_some());
        drop(first);
        assert!(second.now_or_never().is_some());
    }

    #[test]
    fn a_request_that_exceeds_the_pool_runs_alone() {
        static POOL: Pool = Pool::new(1000);
        let large = POOL.reserve("ann", 5000).now_or_never();
        assert!(large.is_some() && POOL.reserve("bob", 1).now_or_never().is_none());
    }
}
