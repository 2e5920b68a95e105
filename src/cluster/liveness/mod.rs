//! Heartbeats, failure detection and leader failover, and a node's startup and shutdown.

pub(crate) mod announcement;
pub(crate) mod exit_report;
pub(crate) mod failover;
pub(crate) mod heartbeat;
pub(crate) mod shutdown;
