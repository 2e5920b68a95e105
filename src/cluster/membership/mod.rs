//! Cluster membership: bootstrap, joins, removals, voter promotion and leadership transfer.

pub(crate) mod admin;
pub mod bootstrap;
pub mod copies;
pub(crate) mod duplicates;
pub(crate) mod file_guard;
pub(crate) mod foreign;
pub(crate) mod heartbeats;
pub(crate) mod lineage;
pub mod plan;
pub(crate) mod reconciler;
mod seeds;
