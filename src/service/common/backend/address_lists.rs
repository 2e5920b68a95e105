//! Checks clients against the lists of allowed addresses, and finds the proxies that keep their clients from matching.

use std::collections::BTreeMap;
use std::net::IpAddr;

use hearth_base::addresses::{AddressList, ClientAddress};
use hearth_base::clock::{self, Timestamp};
use hearth_base::sync::Mutex;
use hearth_state::State;
use hearth_state::permissions::Permissions;

use super::Backend;
use crate::common::properties::API_ALLOWED_IPS;

/// How long a proxy is reported after its last request.
const REPORT_MS: i64 = 10 * 60 * 1000;
/// How many proxies are reported. Further ones wait for a place, so that a flood displaces none.
const MAX_PROXIES: usize = 8;

impl Backend {
    /// Whether this client may use the API and the console.
    pub(crate) fn allows_address(&self, state: &State, client: ClientAddress) -> bool {
        let list = API_ALLOWED_IPS.get(state).as_str();
        self.unlisted_proxies.observe(list, client);
        AddressList::parse(list).allows(client)
    }

    /// Whether this client can use these permissions now.
    pub(crate) fn allows_use(&self, permissions: &Permissions, client: ClientAddress) -> bool {
        self.unlisted_proxies
            .observe(&permissions.addresses, client);
        permissions.is_valid(Timestamp::now(), client)
    }
}

/// The evidence for the health check `unlisted_proxy`: each proxy, with the monotonic time of its last request.
#[derive(Default)]
pub struct UnlistedProxies(Mutex<BTreeMap<IpAddr, i64>>);

impl UnlistedProxies {
    /// Anybody can send a proxy's headers, so only a peer that is itself on the list is recorded.
    fn observe(&self, list: &str, client: ClientAddress) {
        let ClientAddress::BehindProxy(proxy) = client else {
            return;
        };
        if !AddressList::parse(list).contains(proxy) {
            return;
        }

        let now = clock::monotonic();
        let mut proxies = self.0.lock();
        proxies.retain(|_, seen| now - *seen < REPORT_MS);
        if proxies.len() < MAX_PROXIES || proxies.contains_key(&proxy) {
            proxies.insert(proxy, now);
        }
    }

    pub(crate) fn warning(&self) -> Option<String> {
        let now = clock::monotonic();
        let proxies = self.0.lock();
        let recent = proxies.iter().filter(|(_, seen)| now - **seen < REPORT_MS);
        let names = Vec::from_iter(recent.map(|(proxy, _)| proxy.to_string())).join(", ");

        (!names.is_empty()).then(|| {
            format!("requests forwarded by {names} match no list of allowed addresses, because no trusted proxy names their client")
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_flood_of_addresses_displaces_no_proxy() {
        let proxies = UnlistedProxies::default();
        for last in (0..=255).rev() {
            proxies.observe(
                "10.0.0.0/8",
                ClientAddress::BehindProxy([10, 0, 0, last].into()),
            );
        }

        assert_eq!(proxies.0.lock().len(), MAX_PROXIES);
        assert!(
            proxies
                .warning()
                .is_some_and(|text| text.contains("10.0.0.255"))
        );
    }
}
