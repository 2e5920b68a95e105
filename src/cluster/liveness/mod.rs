//! Failure detection and leader failover, and the lease that stops a partitioned node from serving.

pub mod announcement;
pub mod failover;
pub mod heartbeat;
pub mod lease;
pub mod shutdown;

use std::time::Duration;

/// The longest round trip between two nodes that the timeouts allow for.
pub const MAX_ROUND_TRIP: Duration = Duration::from_millis(400);
