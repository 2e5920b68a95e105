//! RPCs to other nodes.

pub mod batching;
pub mod client;
pub mod proposals;
