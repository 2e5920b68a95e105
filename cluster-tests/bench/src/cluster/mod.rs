//! Benchmarks of a cluster: throughput, capacity, failover and recovery.

pub(crate) mod capacity;
pub(crate) mod catch_up;
pub(crate) mod chat;
pub(crate) mod etcd;
pub(crate) mod failover;
mod floor;
pub(crate) mod shutdown;
