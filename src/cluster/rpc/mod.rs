//! RPCs to other nodes.

pub(crate) mod batching;
pub(crate) mod client;
pub(crate) mod proposals;
pub(crate) mod traced;

use std::time::Duration;

/// The longest round trip between two nodes that the timeouts allow for.
pub(crate) const MAX_ROUND_TRIP: Duration = Duration::from_millis(400);
