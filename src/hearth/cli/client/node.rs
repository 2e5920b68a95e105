//! A node that the client can call, and whether it responds at all.
//!
//! A timeout on a request cannot tell a frozen node from a slow request, and leaves the outcome of a write unknown. A
//! liveness probe is always quick, and can be abandoned.

use std::sync::Arc;
use std::time::{Duration, Instant};

use hearth_base::sync::Mutex;
use ureq::Agent;

use super::Address;

pub(super) const PROBE_PATH: &str = "/plugins/restapi/v1/system/liveness/deadlock";
const PROBE_TIMEOUT: Duration = Duration::from_secs(2);
/// How long the result of a probe is reused, for the pages of a list or the frames of a live view.
const RESPONSIVE_TTL: Duration = Duration::from_secs(1);
const UNRESPONSIVE_TTL: Duration = Duration::from_secs(60);

#[derive(Clone)]
pub(super) struct Node {
    pub address: Address,
    pub agent: Agent,
    /// The result of the last probe, and when it expires.
    probed: Arc<Mutex<Option<(bool, Instant)>>>,
}

impl Node {
    pub(super) fn new(agent: Agent, address: Address) -> Self {
        Self {
            address,
            agent,
            probed: Arc::default(),
        }
    }

    /// False if a probe times out. An error status or a refused connection costs no time, and is left to the request.
    pub(super) fn is_responsive(&self) -> bool {
        let mut probed = self.probed.lock();
        if let Some((is_responsive, expiry)) = *probed
            && Instant::now() < expiry
        {
            return is_responsive;
        }
        let probe = self.agent.get(self.address.url(PROBE_PATH)).config();
        let (is_responsive, ttl) = match probe.timeout_global(Some(PROBE_TIMEOUT)).build().call() {
            Err(ureq::Error::Timeout(_)) => (false, UNRESPONSIVE_TTL),
            _ => (true, RESPONSIVE_TTL),
        };
        *probed = Some((is_responsive, Instant::now() + ttl));
        is_responsive
    }
}
