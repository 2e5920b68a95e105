//! The production Raft types, on the simulated runtime.

use std::time::Duration;

use hearth_raft::Payload;
use openraft::async_runtime::Instant;

use super::machine::Machine;
use super::runtime::{SimInstant, SimRuntime};

openraft::declare_raft_types!(
    /// See [`crate::raft::TypeConfig`].
    pub(crate) Types:
        D = Payload,
        R = (),
        AsyncRuntime = SimRuntime,
);

pub(crate) type Raft = openraft::Raft<Types, Machine>;
pub(crate) type LogId = openraft::alias::LogIdOf<Types>;
pub(crate) type Vote = openraft::alias::VoteOf<Types>;
pub(crate) type Entry = openraft::alias::EntryOf<Types>;
pub(crate) type SnapshotMeta = openraft::alias::SnapshotMetaOf<Types>;
pub(crate) type StoredMembership = openraft::alias::StoredMembershipOf<Types>;

/// The time since the simulation began.
pub(crate) fn now() -> Duration {
    SimInstant::now().since_start()
}
