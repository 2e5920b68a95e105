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
//! election_hints            hints from vote requests that an election may be needed
//! backup                    writes and restores backups
//! recovery                  disaster recovery after quorum is permanently lost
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
mod log_store;
mod network;
mod node;
mod peer_addresses;
mod progress;
mod recovery;
mod retention;
mod server;
mod snapshot;
mod start;
mod state_machine;
#[cfg(test)]
mod tests;
mod types;

pub use address::MemberAddress;
pub use data_dir::OpenError;
pub use election_hints::ElectionHints;
pub use entry_info::EntryInfo;
pub use identity::Identity;
pub(crate) use node::RaftNode;
pub use peer_addresses::PeerAddresses;
pub use recovery::StoppedNode;
pub use server::RaftService;
pub use start::{BOOTSTRAP_NODE_ID, StartMode, open};
pub use types::{LogId, NodeId, Payload};
pub use {peer_addresses::member_addresses, progress::ApplyProgress, start::raft_config};

/// The Raft node with the real state machine.
pub type Node = RaftNode<hearth_actors::Actors>;
