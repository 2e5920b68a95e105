//! The production Raft types, on the simulated runtime.

use std::time::Duration;

use hearth_raft::Payload;
use openraft::async_runtime::Instant;
use openraft_rt_sim::{SimInstant, SimRuntime};

use super::machine::Machine;

openraft::declare_raft_types!(
    /// See [`crate::raft::TypeConfig`].
    pub Types:
        D = Payload,
        R = (),
        AsyncRuntime = SimRuntime,
);

pub type Raft = openraft::Raft<Types, Machine>;
pub type LogId = openraft::alias::LogIdOf<Types>;
pub type Vote = openraft::alias::VoteOf<Types>;
pub type Entry = openraft::alias::EntryOf<Types>;
pub type SnapshotMeta = openraft::alias::SnapshotMetaOf<Types>;
pub type StoredMembership = openraft::alias::StoredMembershipOf<Types>;

/// The time since the simulation began.
pub fn now() -> Duration {
    SimInstant::now().elapsed_since_start()
}
