//! Clustering: membership, liveness, leadership, and reads and writes from any node.
//!
//! ```text
//! handle           `Cluster`, which starts, stops and exposes all of the following
//! client           writes to the log, and linearizable reads, from any node
//! read_index       confirms leadership for a follower's read with that follower's vote
//! batcher          collects the proposals of all nodes at the leader, and appends them together
//! early_commit     lets the follower that has forwarded a write commit it, one round trip sooner
//! liveness         heartbeats, leader failover, a node's startup and shutdown
//! lease            the majority lease, which stops a partitioned node from serving
//! time             cluster time, which steps only with a majority of the clocks
//! membership       bootstrap, joins, removals, voter placement and leadership transfer
//! local_node       this node's identity as announced to its peers
//! rpc, server      RPCs to and from other nodes
//! relay            best-effort messages between nodes, outside the log
//! calls            requests to the XMPP server of another node
//! files            receipt and replication of uploaded files, which are not in the log either
//! storage          migration, repair and compaction of the nodes' stores, and their disk space
//! rate_limit       cluster-wide rate limits
//! archive_limits   derives the archive's limits from the members' configurations
//! shared_config    compares the other keys that one node applies for the whole cluster
//! raft_group       traits for what the cluster logic needs from Raft, peers and time
//! openraft_group   implements them with openraft and gRPC; the simulation in `tests` has its own
//!                  implementation
//! scheduling       runs work that requests share, and lets batches grow while the CPU is busy
//! status, gauges   the cluster's status for operators and for metrics
//! health_report    health checks for the whole cluster
//! incidents        a record of each finding from its start to its end, and what is announced of it
//! history          each node's metrics and events of the last 30 days
//! monitor          watches the peers, records the history, and shares what operators have been told
//! checksums        compares the state checksums of the nodes
//! diagnostics      collects each node's part of a bug report
//! login_throttle   asks each node about the failed logins of an account
//! quorum           whether there is a connected quorum without some nodes
//! restart          decides whether a node can be spared, and which restarts next
//! ```
//!
//! A standalone node is a Raft group with one voter, and runs the same code.

mod archive_limits;
mod batcher;
mod calls;
pub mod checksums;
mod client;
mod diagnostics;
mod early_commit;
mod files;
mod gauges;
mod handle;
pub mod health_report;
pub mod history;
pub mod incidents;
mod lease;
mod liveness;
mod local_node;
mod login_throttle;
pub mod membership;
mod monitor;
mod openraft_group;
pub mod quorum;
pub mod raft_group;
mod rate_limit;
mod read_index;
mod relay;
pub mod restart;
mod rpc;
pub mod scheduling;
mod server;
mod shared_config;
mod status;
mod storage;
#[cfg(test)]
mod tests;
mod time;

pub use archive_limits::RetentionPlan;
pub use calls::CallHandler;
pub use client::propose::Proposer;
pub use client::read::Reads;
pub use diagnostics::{DiagnosticsError, NodeDiagnostics};
pub use files::{ChunkStream, FetchError, StoreFileError};
pub use gauges::Gauges;
pub use handle::Cluster;
pub use lease::MajorityLease;
pub use liveness::exit_report::ExitReporter;
pub use local_node::LocalNode;
pub use login_throttle::ThrottleStatus;
pub use membership::admin::AdminError;
pub use monitor::lifecycle::Lifecycle;
pub use openraft_group::OpenraftGroup;
pub(crate) use raft_group::RaftCallError;
pub use rate_limit::Quota;
pub use relay::{Delivery, RelayError};
pub use rpc::client::PeerClient;
pub use server::{ClusterService, FileService, RelayService};
pub use shared_config::shared_config;
pub use status::absence::{Absence, Reason as AbsenceReason};
pub use status::capacity::{ConnectionLimits, ConnectionUsage};
pub use status::waiting::StartupWait;
pub use status::zones::{ZoneReport, ZoneStatus};
pub use status::{MemberStatus, NodeReport, Overview, Upgrade};
pub use storage::{Compaction, Scrub};

/// Why the cluster cannot serve a request right now. A write may or may not have been executed, so
/// a retry must use the same request id.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Unavailable {
    #[error("no contact with a majority")]
    NoQuorum,
    #[error("the request timed out before the cluster confirmed it")]
    TimedOut,
    #[error("this node has stopped: {0}")]
    Stopped(String),
    #[error(transparent)]
    OverBudget(hearth_state::budget::OverBudget),
    /// Some nodes run a release that does not support this. The text says what is missing.
    #[error("{0}")]
    TooOld(String),
}
