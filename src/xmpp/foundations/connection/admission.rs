//! Connection limits: in total, for connections without a session, and for those per client
//! address.
//!
//! The peer is untrusted until it has authenticated, so only a few such connections are allowed.

use std::collections::HashMap;
use std::net::IpAddr;
use std::sync::Arc;

use hearth_base::addresses::client_network;
use hearth_base::config::Xmpp;
use hearth_base::sync::Mutex;
use hearth_base::telemetry::Usage;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

#[derive(Debug)]
pub(crate) struct Admission {
    connections: Arc<Semaphore>,
    max_connections: usize,
    /// Permits for connections that have no session yet.
    pre_auth: Arc<Semaphore>,
    max_pre_auth: u32,
    per_address: usize,
    by_address: Arc<Mutex<HashMap<IpAddr, usize>>>,
}

/// A permit that counts towards the total connection limit.
pub(crate) type ConnectionPermit = OwnedSemaphorePermit;

/// A permit for a connection that has no session yet. Dropping it releases it.
#[derive(Debug)]
pub(crate) struct PreAuthPermit {
    /// `None` until the proxy has sent the client's address.
    address: Option<IpAddr>,
    per_address: usize,
    by_address: Arc<Mutex<HashMap<IpAddr, usize>>>,
    _permit: OwnedSemaphorePermit,
}

impl Admission {
    pub(crate) fn new(config: &Xmpp) -> Self {
        let semaphore = |count: usize| Arc::new(Semaphore::new(count.min(Semaphore::MAX_PERMITS)));
        let connections = semaphore(config.connections);
        let pre_auth = semaphore(config.logins);
        Self {
            max_connections: connections.available_permits(),
            connections,
            max_pre_auth: u32::try_from(pre_auth.available_permits()).unwrap_or(u32::MAX),
            pre_auth,
            per_address: config.logins_per_address,
            by_address: Arc::default(),
        }
    }

    /// Acquires the permits for a new connection, or returns `None` if a limit is reached. Without
    /// an address, the caller must call [`PreAuthPermit::set_address`] later.
    pub(crate) fn admit(
        &self,
        address: Option<IpAddr>,
    ) -> Option<(ConnectionPermit, PreAuthPermit)> {
        let permit = Arc::clone(&self.connections).try_acquire_owned().ok()?;
        let mut pre_auth_permit = PreAuthPermit {
            _permit: Arc::clone(&self.pre_auth).try_acquire_owned().ok()?,
            address: None,
            per_address: self.per_address,
            by_address: Arc::clone(&self.by_address),
        };
        let is_admitted = address.is_none_or(|address| pre_auth_permit.set_address(address));
        is_admitted.then_some((permit, pre_auth_permit))
    }

    pub(crate) fn usage(&self) -> Usage {
        Usage::of_slots(self.connections.available_permits(), self.max_connections)
    }

    /// The connections that have no session yet.
    pub(crate) fn pre_auth_usage(&self) -> Usage {
        let free = self.pre_auth.available_permits();
        Usage::of_slots(free, self.max_pre_auth as usize)
    }

    /// Whether the limit on all connections, or on those without a session, is reached.
    pub(crate) fn is_full(&self) -> bool {
        self.usage().is_full() || self.pre_auth_usage().is_full()
    }

    /// Waits until no client is logging in. No new connection is admitted while it waits.
    pub(crate) async fn wait_for_logins(&self) {
        let all = self.pre_auth.acquire_many(self.max_pre_auth);
        let _ = all.await; // the semaphore is never closed
    }
}

impl PreAuthPermit {
    /// Counts the connection against the network of this address. Returns false if that has reached its
    /// limit.
    #[must_use]
    pub(crate) fn set_address(&mut self, address: IpAddr) -> bool {
        let address = client_network(address.to_canonical());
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

impl Drop for PreAuthPermit {
    fn drop(&mut self) {
        let Some(address) = self.address else { return };
        let mut by_address = lock(&self.by_address);
        match by_address.get_mut(&address) {
            Some(count) if *count > 1 => *count -= 1,
            _ => drop(by_address.remove(&address)),
        }
    }
}

fn lock(
    map: &Mutex<HashMap<IpAddr, usize>>,
) -> hearth_base::sync::MutexGuard<'_, HashMap<IpAddr, usize>> {
    map.lock()
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use futures_util::FutureExt;

    use super::*;

    #[test]
    fn a_proxied_client_counts_against_its_own_address() {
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
    async fn pending_logins_can_be_awaited() {
        let admission = Admission::new(&Xmpp::default());
        let (_permit, pre_auth_permit) = admission.admit(None).unwrap();
        let mut gone = Box::pin(admission.wait_for_logins());
        assert!(gone.as_mut().now_or_never().is_none());
        drop(pre_auth_permit);
        gone.await;
        assert!(admission.admit(None).is_some());
    }

    #[test]
    fn per_address_and_total_limits_are_enforced() {
        let admission = Admission::new(&Xmpp {
            connections: 4,
            logins: 3,
            logins_per_address: 2,
            ..Xmpp::default()
        });
        let [here, there] = [1, 2].map(|last| IpAddr::from([127, 0, 0, last]));
        let (permit, one) = admission.admit(Some(here)).unwrap();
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
        drop((permit, two, four, three.0));
        assert!(admission.admit(Some(there)).is_some());
        assert!(lock(&admission.by_address).is_empty());
    }

    #[test]
    fn an_ipv6_network_is_one_client() {
        let admission = Admission::new(&Xmpp {
            logins_per_address: 1,
            ..Xmpp::default()
        });
        let addresses = [
            "2001:db8::1",
            "2001:db8::2",
            "2001:db8:0:1::1",
            "::ffff:192.0.2.1",
            "::ffff:192.0.2.2",
        ];

        let permits = addresses.map(|address| admission.admit(address.parse().ok()));
        assert_eq!(
            permits.map(|permit| permit.is_some()),
            [true, false, true, true, true]
        );
    }
}
