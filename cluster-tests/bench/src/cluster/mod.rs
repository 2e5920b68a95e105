//! Benchmarks of a three-node cluster: throughput, failover and recovery.

pub mod catch_up;
pub mod etcd;
pub mod failover;
pub mod shutdown;
