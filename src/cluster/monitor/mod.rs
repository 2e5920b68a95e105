//! Observes the cluster for its operators.
//!
//! ```text
//! lifecycle       this node's crashes and failed backups
//! peers           whether the other members answer and store entries
//! recorder        samples this node's metrics, and records its events
//! query           collects the history and the incidents of all members
//! ```

pub(crate) mod lifecycle;
pub(crate) mod peers;
mod query;
mod recorder;
