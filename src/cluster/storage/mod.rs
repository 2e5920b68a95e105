//! The parts of a node's storage that depend on the other nodes.
//!
//! ```text
//! migration    moves the tables out of sled, one node at a time
//! repair       replaces damaged records with a peer's, and a damaged snapshot
//! rejoin       lets a node with a damaged log become a new member
//! space        decides whether enough voters have disk space for more data
//! compaction   removes deleted data from the disks of all nodes
//! ```

mod compaction;
mod migration;
mod rejoin;
mod repair;
mod space;

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU32};

pub use compaction::Compaction;
pub(crate) use repair::damaged_members;

use crate::Cluster;

/// What the tasks of this module share.
#[derive(Default)]
pub(crate) struct Storage {
    /// As in a status response.
    pub migration: AtomicU32,
    is_out_of_space: AtomicBool,
    /// Whether the migration has found damage in the old layout.
    has_damaged_old_layout: AtomicBool,
    /// The applied index at the beginning of the last complete compaction. Locked during one.
    compacted: Arc<tokio::sync::Mutex<Option<u64>>>,
}

impl Cluster {
    /// Starts the background tasks of this module.
    pub fn start_storage_tasks(&self) {
        self.start_migration();
        self.start_repair();
        self.start_space_checks();
    }
}
