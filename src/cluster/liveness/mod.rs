//! Heartbeats, failure detection and leader failover, and a node's startup and shutdown.

pub mod announcement;
pub mod failover;
pub mod heartbeat;
pub mod shutdown;
