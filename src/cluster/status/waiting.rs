//! Tells the other nodes that this one's start waits for a repair.
//!
//! Such a node has no status, and must count as absent in every decision. It refuses the request for one with its reason.

use std::sync::Arc;

use hearth_base::sync::Mutex;
use tonic::Status;

/// What this node's start is waiting for. Clones share it.
#[derive(Clone, Default)]
pub struct StartupWait(Arc<Mutex<Option<&'static str>>>);

impl StartupWait {
    /// The reason completes the sentence "The node is …".
    pub fn set(&self, reason: Option<&'static str>) {
        *self.0.lock() = reason;
    }

    /// Refuses a request while the node waits.
    pub(crate) fn check(&self) -> Result<(), Status> {
        let reason = *self.0.lock();
        reason.map_or(Ok(()), |reason| Err(Status::failed_precondition(reason)))
    }
}
