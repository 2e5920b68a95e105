//! Tests that depend on the failure timers. They run apart from other load.
//!
//! A proxy accepts the connections of a killed node, so even a kill is detected only by a timer.

mod backup;
mod chaos;
mod disk;
mod membership;
mod nemesis;
mod operations;
mod partitions;
mod power;
mod recovery;
mod restarts;
mod rolling_restart;
mod seniority;
mod seniority_checker;
mod soak;

/// `fence_after_ms` in these tests.
const FENCE_AFTER_MS: u64 = 2000;

/// Shorter timeouts than the defaults, and frequent snapshots, so that slow nodes need them.
const CONFIG: &str = "[cluster]\nfence_after_ms = 2000\ndown_after_ms = 3500\ntransfer_after_ms = 4000\n\
                      [store]\nsnapshot_log_entries = 1000\nkept_log_bytes = 40000\n";
