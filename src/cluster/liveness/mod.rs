//! Notices nodes that are gone, and stops a node from serving when it is cut off.

pub mod announcement;
pub mod failover;
pub mod heartbeat;
pub mod lease;
pub mod shutdown;

use std::time::Duration;

/// The longest round trip between two nodes that the timeouts allow for.
pub const MAX_ROUND_TRIP: Duration = Duration::from_millis(400);
