//! The parts of a node's storage that depend on the other nodes.
//!
//! ```text
//! migration    moves the tables out of sled, one node at a time
//! repair       replaces damaged records with a peer's, and a damaged snapshot
//! log          has the damaged log of a running node rewritten
//! scrub        verifies the disks of all nodes
//! losses       finds the records that no node has
//! rejoin       lets a node with a damaged log become a new member
//! space        decides whether enough voters have disk space for more data
//! compaction   removes deleted data from the disks of all nodes
//! ```

mod compaction;
mod log;
mod losses;
mod migration;
mod rejoin;
mod repair;
mod scrub;
mod space;

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU32, AtomicU64};

pub use compaction::Compaction;
use hearth_raft::{Damage, MemberAddress};
pub(crate) use repair::damaged_members;
pub use scrub::Scrub;
use tokio::sync::watch;
use tonic::{Code, Status};

use crate::raft_group::GroupMember;
use crate::{Cluster, PeerClient};

const UNREACHABLE: &str = "it cannot be reached";

/// What the tasks of this module share.
#[derive(Default)]
pub(crate) struct Storage {
    /// As in a status response.
    pub migration: AtomicU32,
    is_out_of_space: AtomicBool,
    /// Whether any member is below its reserve.
    is_short_of_space: AtomicBool,
    /// Whether the migration has found damage in the old layout.
    has_damaged_old_layout: AtomicBool,
    /// The applied index at the beginning of the last complete compaction. Locked during one.
    compacted: Arc<tokio::sync::Mutex<Option<u64>>>,
    scrub: watch::Sender<scrub::ScrubStatus>,
    /// How many repairs this process has made.
    repairs: AtomicU64,
    /// The damage that no member could repair in the last attempt.
    lost: watch::Sender<Vec<Damage>>,
    /// See [`Cluster::feed_before_restore`].
    restored_feed: watch::Sender<Option<Damage>>,
}

/// Why a request to a member has failed, for an operator.
fn member_error(status: &Status) -> String {
    match status.code() {
        Code::Internal => status.message(),
        _ => UNREACHABLE,
    }
    .to_owned()
}

impl Cluster {
    fn route_to<'m>(
        &self,
        member: &'m GroupMember,
    ) -> Result<(&PeerClient, &'m MemberAddress), &'static str> {
        self.group
            .peer_client()
            .ok()
            .zip(member.address.as_ref())
            .ok_or(UNREACHABLE)
    }

    /// Starts the background tasks of this module. The format must be one that is served, because
    /// the releases of older ones cannot read a migrated store.
    pub fn start_storage_tasks(&self) {
        self.start_migration();
        self.start_repair();
        self.start_requested_scrubs();
        self.group.node().start_log_checks();
        self.start_space_checks();
    }
}
