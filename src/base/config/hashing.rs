//! The thread pool that hashes passwords.

use std::time::Duration;

use serde::{Deserialize, Serialize};

/// Hashing is slow on purpose, so it has its own threads and a bounded queue.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Hashing {
    /// Threads that hash passwords. 0: one for each CPU.
    pub threads: usize,
    /// How many passwords may be queued. Further requests get a 503.
    pub queue: usize,
    /// How many successful logins are cached, as keyed digests in memory. 0: every request hashes.
    pub remembered: usize,
    /// How long such a login is cached, in seconds. A changed password takes effect at once.
    pub remembered_s: u64,
}

impl Default for Hashing {
    fn default() -> Self {
        Self {
            threads: 0,
            queue: 1024,
            remembered: 10_000,
            remembered_s: 600,
        }
    }
}

impl Hashing {
    /// The number of threads, with 0 resolved to the CPU count.
    pub fn pool_threads(&self) -> usize {
        if self.threads == 0 {
            super::cpu_count()
        } else {
            self.threads
        }
    }

    pub fn cache_ttl(&self) -> Duration {
        Duration::from_secs(self.remembered_s)
    }
}
