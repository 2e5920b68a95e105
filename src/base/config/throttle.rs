//! The limits for failed logins.

use std::time::Duration;

use serde::{Deserialize, Serialize};

/// Failed logins are counted within a time window. Beyond the limit, further attempts get a 429
/// without a password check. Successful logins are never counted.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Throttle {
    /// How long failures are counted, in seconds.
    pub window_s: u64,
    /// The maximum failures from one address per window. 0: no limit.
    pub per_address: u32,
    /// The maximum failures for one name per window. 0: no limit.
    pub per_name: u32,
    /// The maximum number of addresses and names that are tracked. The oldest are evicted first.
    pub remembered: usize,
}

impl Default for Throttle {
    fn default() -> Self {
        Self {
            window_s: 60,
            per_address: 100,
            per_name: 30,
            remembered: 100_000,
        }
    }
}

impl Throttle {
    pub fn window(&self) -> Duration {
        Duration::from_secs(self.window_s)
    }
}
