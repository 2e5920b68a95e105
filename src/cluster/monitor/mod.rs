//! Observes the cluster for its operators.
//!
//! ```text
//! peers           whether the other members answer and store entries
//! recorder        samples this node's metrics, and records its events
//! query           collects the history of all members
//! announcements   which incidents operators have been told about
//! ```

pub(crate) mod announcements;
pub(crate) mod peers;
mod query;
mod recorder;
