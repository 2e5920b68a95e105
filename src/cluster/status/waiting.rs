//! Tells a member whose start waits for a repair from one that is down.
//!
//! Such a node has no status, and must count as absent in every decision. It refuses the request for one with its reason.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use hearth_base::sync::{Mutex, MutexGuard};
use hearth_raft::{MemberAddress, NodeId};
use hearth_transport::cluster::{StatusRequest, StatusResponse};
use tokio::time::Instant;
use tonic::{Code, Status};

use crate::PeerClient;

/// A member is asked again by its address only if it has failed within this time, and then gets as long.
const RETRY_TIMEOUT: Duration = Duration::from_millis(800);

/// What this node's start is waiting for. Clones share it.
#[derive(Clone, Default)]
pub struct StartupWait(Arc<Mutex<Option<&'static str>>>);

impl StartupWait {
    /// The reason completes the sentence "The node is …".
    pub fn set(&self, reason: Option<&'static str>) {
        *lock(&self.0) = reason;
    }

    /// Refuses a request while the node waits.
    pub(crate) fn check(&self) -> Result<(), Status> {
        lock(&self.0).map_or(Ok(()), |reason| Err(Status::failed_precondition(reason)))
    }
}

/// The reasons with which other members have refused the last request for their status.
#[derive(Default)]
pub(crate) struct WaitingMembers(Mutex<BTreeMap<NodeId, String>>);

impl WaitingMembers {
    pub(crate) fn reason(&self, id: NodeId) -> Option<String> {
        lock(&self.0).get(&id).cloned()
    }

    /// Asks a member for its status, and remembers whether it is waiting.
    pub(crate) async fn request_status(
        &self,
        calls: &PeerClient,
        id: NodeId,
        address: &MemberAddress,
        request: StatusRequest,
        limit: Duration,
    ) -> Option<StatusResponse> {
        let is_waiting = |status: &Status| status.code() == Code::FailedPrecondition;
        let started = Instant::now();
        let (response, refusal) = match calls.status(id, address, request, limit).await {
            Ok(response) => (Some(response), None),
            // A node that has lost its identity does not have the member's certificate.
            Err(status) if !is_waiting(&status) && started.elapsed() < RETRY_TIMEOUT => (
                None,
                calls
                    .status_at(&address.host_port, RETRY_TIMEOUT)
                    .await
                    .err(),
            ),
            Err(status) => (None, Some(status)),
        };
        match refusal.filter(is_waiting) {
            Some(status) => lock(&self.0).insert(id, status.message().to_owned()),
            None => lock(&self.0).remove(&id),
        };
        response
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock()
}
