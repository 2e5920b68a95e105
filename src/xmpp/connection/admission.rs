//! Connection limits: in total, for connections without a session, and for those per client
//! address.
//!
//! The peer is untrusted until it has authenticated, so only a few such connections are allowed.

use std::collections::HashMap;
use std::net::IpAddr;
use std::sync::{Arc, Mutex, PoisonError};

use hearth_base::config::Xmpp;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

#[derive(Debug)]
pub struct Admission {
    connections: Arc<Semaphore>,
    /// Permits for connections that have no session yet.
    strangers: Arc<Semaphore>,
    most_strangers: u32,
    per_address: usize,
    by_address: Arc<Mutex<HashMap<IpAddr, usize>>>,
}

/// A permit that counts towards the total connection limit.
pub type Place = OwnedSemaphorePermit;

/// A permit for a connection that has no session yet. Dropping it releases it.
#[derive(Debug)]
pub struct Stranger {
    /// `None` until the proxy has sent the client's address.
    address: Option<IpAddr>,
    per_address: usize,
    by_address: Arc<Mutex<HashMap<IpAddr, usize>>>,
    _place: OwnedSemaphorePermit,
}

impl Admission {
    pub fn new(config: &Xmpp) -> Self {
        let places = |count: usize| Arc::new(Semaphore::new(count.min(Semaphore::MAX_PERMITS)));
        let strangers = places(config.logins);
        Self {
            connections: places(config.connections),
            most_strangers: u32::try_from(strangers.available_permits()).unwrap_or(u32::MAX),
            strangers,
            per_address: config.logins_per_address,
            by_address: Arc::default(),
        }
    }

    /// Acquires the permits for a new connection, or returns `None` if a limit is reached. Without
    /// an address, the caller must call [`Stranger::set_address`] later.
    pub fn admit(&self, address: Option<IpAddr>) -> Option<(Place, Stranger)> {
        let place = Arc::clone(&self.connections).try_acquire_owned().ok()?;
        let mut stranger = Stranger {
            _place: Arc::clone(&self.strangers).try_acquire_owned().ok()?,
            address: None,
            per_address: self.per_address,
            by_address: Arc::clone(&self.by_address),
        };
        let is_admitted = address.is_none_or(|address| stranger.set_address(address));
        is_admitted.then_some((place, stranger))
    }

    /// Waits until no client is logging in. No new connection is admitted while it waits.
    pub async fn strangers_gone(&self) {
        let all = self.strangers.acquire_many(self.most_strangers);
        let _ = all.await; // the semaphore is never closed
    }
}

impl Stranger {
    /// Counts the connection against this address. Returns false if the address has reached its
    /// limit.
    #[must_use]
    pub fn set_address(&mut self, address: IpAddr) -> bool {
        let mut by_address = lock(&self.by_address);
        let count = by_address.entry(address).or_default();
        if *count >= self.per_address {
            return false;
        }
        *count += 1;
        self.address = Some(address);
        true
    }
}

impl Drop for Stranger {
    fn drop(&mut self) {
        let Some(address) = self.address else { return };
        let mut by_address = lock(&self.by_address);
        match by_address.get_mut(&address) {
            Some(count) if *count > 1 => *count -= 1,
            _ => drop(by_address.remove(&address)),
        }
    }
}

fn lock(map: &Mutex<HashMap<IpAddr, usize>>) -> std::sync::MutexGuard<'_, HashMap<IpAddr, usize>> {
    map.lock().unwrap_or_else(PoisonError::into_inner)
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use futures_util::FutureExt;

    use super::*;

    #[test]
    fn a_client_behind_a_proxy_counts_for_its_own_address() {
        let admission = Admission::new(&Xmpp {
            logins_per_address: 1,
            ..Xmpp::default()
        });
        let [here, there] = [1, 2].map(|last| IpAddr::from([127, 0, 0, last]));
        let (_one, mut first) = admission.admit(None).unwrap();
        let (_two, mut second) = admission.admit(None).unwrap();
        assert!(first.set_address(here) && !second.set_address(here));
        assert!(second.set_address(there));
        drop((first, second));
        assert!(lock(&admission.by_address).is_empty());
    }

    #[tokio::test]
    async fn the_end_of_all_logins_can_be_awaited() {
        let admission = Admission::new(&Xmpp::default());
        let (_place, stranger) = admission.admit(None).unwrap();
        let mut gone = Box::pin(admission.strangers_gone());
        assert!(gone.as_mut().now_or_never().is_none());
        drop(stranger);
        gone.await;
        assert!(admission.admit(None).is_some());
    }

    #[test]
    fn an_address_and_all_together_have_bounds() {
        let admission = Admission::new(&Xmpp {
            connections: 4,
            logins: 3,
            logins_per_address: 2,
            ..Xmpp::default()
        });
        let [here, there] = [1, 2].map(|last| IpAddr::from([127, 0, 0, last]));
        let (place, one) = admission.admit(Some(here)).unwrap();
        let two = admission.admit(Some(here)).unwrap();
        assert!(admission.admit(Some(here)).is_none());
        let three = admission.admit(Some(there)).unwrap();
        assert!(admission.admit(Some(there)).is_none());
        drop(one);
        let four = admission.admit(Some(here)).unwrap();
        drop(three.1);
        assert!(
            admission.admit(Some(there)).is_none(),
            "all connections are taken"
        );
        drop((place, two, four, three.0));
        assert!(admission.admit(Some(there)).is_some());
        assert!(lock(&admission.by_address).is_empty());
    }
}
