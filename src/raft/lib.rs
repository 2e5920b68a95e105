//! The replicated log: connects openraft to the store, the network and the actors.
//!
//! ```text
//! openraft ── append, vote, purge ──▶ log_store ──▶ writer and engine (hearth_store)
//!          ── RPCs ──▶ network ──▶ server, on another node
//!          ── committed entries ──▶ state_machine ──▶ the replica (hearth_actors)
//!                                        ├─ table writes ──▶ tables and index (hearth_store)
//!                                        └─ frozen state ──▶ snapshot (a file)
//! ```
//!
//! ```text
//! start, node               starts the Raft node; the handle to the running node
//! data_dir, identity        opens the data directory; the node's identity in `node.json`
//! types, codec              openraft's type configuration; the encoding of its records
//! log_store                 the vote and the log entries
//! state_machine, progress   applies committed entries; lets readers wait for an index
//! snapshot                  the newest snapshot, as a file
//! compaction, retention     when to take a snapshot, and how much log to keep after it
//! network, server           Raft RPCs to and from other nodes
//! address, peer_addresses   the addresses of the members
//! role_changes              signals a new leader, vote or membership
//! election_hints            hints from vote requests that an election may be needed
//! storage, upkeep           migration and compaction; flushes and snapshots in the background
//! scrub, repair, transfer   find damaged records; replace them; store those that come with a snapshot
//! known_gaps                unrepaired damage and accepted losses, kept across a restart
//! small_file                a value in a file, with a checksum
//! log_repair                verifies the log of a running node, and rewrites a damaged one
//! set_aside                 moves damaged data out of the way
//! backup                    writes and restores backups; reads the log for a backup follower
//! recovery                  disaster recovery after the quorum or the only copy is lost
//! divergence                stops a node whose committed entries the leader does not have
//! divergence_guard          remembers that finding, also across restarts
//! crash_loop, entry_info    finds the entry at which a node keeps crashing; describes entries for
//!                           operators
//! ```

mod address;
pub mod backup;
mod codec;
mod compaction;
mod crash_loop;
mod data_dir;
mod divergence;
mod divergence_guard;
mod election_hints;
mod entry_info;
mod identity;
mod known_gaps;
mod log_repair;
mod log_store;
mod network;
mod node;
mod peer_addresses;
mod progress;
mod recovery;
mod repair;
mod retention;
mod role_changes;
mod scrub;
mod server;
mod set_aside;
pub mod small_file;
mod snapshot;
mod start;
mod state_machine;
mod storage;
#[cfg(test)]
mod tests;
mod transfer;
mod types;
mod upkeep;

pub use address::MemberAddress;
pub use data_dir::OpenError;
pub use divergence_guard::saved_divergence;
pub use election_hints::ElectionHints;
pub use entry_info::EntryInfo;
pub use hearth_store::engine::{Engine, init_recovery_trials, report_sled_panic};
pub use hearth_store::segments::Damage;
pub use identity::{Identity, Rewind, RewindCause};
pub use known_gaps::suspect_at_start;
pub use network::CommitDemand;
pub(crate) use node::RaftNode;
pub use peer_addresses::PeerAddresses;
pub use progress::{ApplyProgress, LogIndexes};
pub use recovery::{Salvage, StoppedNode, salvage};
pub use scrub::ScrubPace;
pub use server::RaftService;
pub use set_aside::{check_room_to_rejoin, set_aside};
pub use snapshot::table_space;
pub use snapshot::{FetchFailure, NeededSnapshot};
pub use start::{BOOTSTRAP_NODE_ID, StartMode, open};
pub use types::{LeaderId, LogId, NodeId, Payload, Vote};
pub use {peer_addresses::member_addresses, start::raft_config};

/// The Raft node with the real state machine.
pub type Node = RaftNode<hearth_actors::Actors>;
