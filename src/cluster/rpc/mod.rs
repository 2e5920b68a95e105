//! RPCs to other nodes.

pub mod batching;
pub mod client;
pub mod proposals;

use std::time::Duration;

/// The longest round trip between two nodes that the timeouts allow for.
pub const MAX_ROUND_TRIP: Duration = Duration::from_millis(400);
