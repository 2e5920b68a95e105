//! Cluster membership: bootstrap, joins, removals, voter promotion and leadership transfer.

pub mod admin;
pub mod bootstrap;
pub mod duplicates;
pub(crate) mod file_guard;
pub mod heartbeats;
pub mod plan;
pub mod reconciler;
