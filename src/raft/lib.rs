//! The replicated log: Raft, its storage, and applying committed entries to the replicated state.
//!
//! ```text
//! openraft ── append, vote, committed, purge ──▶ log_store ──▶ writer (one thread) ──▶ storage
//!          ── committed entries ──▶ state_machine ──▶ the replica (see `actors`)
//!                                        ├─ table writes ───▶ tables ───▶ writer
//!                                        │                       └─ messages by user ──▶ index
//!                                        └─ frozen state ──▶ snapshot (a file)
//! ```

mod address;
pub mod backup;
mod codec;
mod compaction;
mod crash_loop;
mod data_dir;
mod divergence;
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
pub use node::RaftNode;
pub use peer_addresses::PeerAddresses;
pub use recovery::StoppedNode;
pub use server::RaftService;
pub use start::{BOOTSTRAP_NODE_ID, StartMode, open};
pub use types::{LogId, NodeId, Payload};
pub use {peer_addresses::member_addresses, progress::ApplyProgress, start::raft_config};

/// The Raft node with the real state machine.
pub type Node = RaftNode<hearth_actors::Actors>;
