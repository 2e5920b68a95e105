//! Benchmarks of a cluster: throughput, capacity, failover and shutdown.

pub(crate) mod capacity;
pub(crate) mod chat;
pub(crate) mod etcd;
pub(crate) mod failover;
mod floor;
pub(crate) mod shutdown;
