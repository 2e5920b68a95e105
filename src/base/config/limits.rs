//! Limits for requests. A request beyond one gets an error and changes nothing.

use std::time::Duration;

use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Limits {
    /// The largest body of a request, in bytes.
    pub body_bytes: usize,
    /// The largest body of a bulk request, in bytes.
    pub bulk_body_bytes: usize,
    /// How deep XML elements and JSON values may be nested.
    pub depth: usize,
    /// The maximum number of JSON values or XML elements in a request body.
    pub body_values: usize,
    /// The maximum number of audit log entries in one response, regardless of `limit`.
    pub audit_entries: usize,
    /// The time allowed from the first byte of a request to the response headers, in seconds.
    pub request_timeout_s: u64,
    /// How long a connection may be idle, in seconds.
    pub idle_s: u64,
    /// The maximum number of open connections. On further ones, only liveness and readiness probes are answered.
    pub connections: usize,
    /// The memory from which caches and the budget are sized, if that is less than the detected limit. 0 is unset.
    pub available_memory_bytes: usize,
    /// The memory for work in flight, in bytes. 0 derives it from the available memory.
    pub memory_bytes: usize,
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            body_bytes: 1 << 20,
            bulk_body_bytes: 16 << 20,
            depth: 64,
            body_values: 200_000,
            audit_entries: 10_000,
            request_timeout_s: 30,
            idle_s: 75,
            connections: 10_000,
            available_memory_bytes: 0,
            memory_bytes: 0,
        }
    }
}

impl Limits {
    pub fn request_timeout(&self) -> Duration {
        Duration::from_secs(self.request_timeout_s)
    }

    pub fn idle(&self) -> Duration {
        Duration::from_secs(self.idle_s)
    }
}
