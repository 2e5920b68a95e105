//! Benchmarks of a three-node cluster: throughput, failover and recovery.

pub(crate) mod catch_up;
pub(crate) mod etcd;
pub(crate) mod failover;
pub(crate) mod shutdown;
