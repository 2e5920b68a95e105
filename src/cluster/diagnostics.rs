//! Collects what a bug report needs from every member. It needs no quorum.
//!
//! The service layer produces a node's own diagnostics, so that secrets are masked before they
//! leave the node.

use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use futures_util::future::{BoxFuture, join_all};
use hearth_raft::NodeId;
use hearth_transport::cluster::cluster_client::ClusterClient;
use hearth_transport::cluster::{DiagnosticsRequest, DiagnosticsResponse};
use tokio::sync::Mutex;
use tokio::time::timeout;
use tonic::{Code, Status};

use super::Cluster;
use super::raft_group::{RaftClient, RaftMember};
use super::rpc::client::{MAX_MESSAGE_BYTES, within};

/// How long a node may take to produce and send its diagnostics.
const TIMEOUT: Duration = Duration::from_secs(5);

/// What one node contributes to a bug report.
#[derive(Clone, Debug)]
pub struct NodeDiagnostics {
    /// The effective configuration in TOML.
    pub configuration: String,
    /// In the Prometheus text format.
    pub metrics: String,
    /// Recent warnings and errors as log lines, oldest first.
    pub warnings: Vec<String>,
    /// Facts about the machine and the process.
    pub system: BTreeMap<String, String>,
}

/// Why a member's diagnostics are missing.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum DiagnosticsError {
    #[error("the node did not respond within {} seconds", TIMEOUT.as_secs())]
    TimedOut,
    #[error("the node is unavailable: {0}")]
    Unavailable(String),
}

impl From<Status> for DiagnosticsError {
    fn from(status: Status) -> Self {
        match status.code() {
            Code::DeadlineExceeded => Self::TimedOut,
            _ => Self::Unavailable(status.message().to_owned()),
        }
    }
}

type Produce = dyn Fn() -> Result<NodeDiagnostics, String> + Send + Sync;

/// Produces this node's diagnostics. Clones share it.
#[derive(Clone, Default)]
pub(crate) struct DiagnosticsSource {
    produce: Arc<OnceLock<Arc<Produce>>>,
    /// Held while `produce` runs, so that a hanging disk ties up only one thread.
    running: Arc<Mutex<()>>,
}

impl DiagnosticsSource {
    /// The response to the `Diagnostics` RPC.
    pub(crate) async fn respond(&self) -> Result<DiagnosticsResponse, Status> {
        let produce = self.produce.get().cloned();
        let produce = produce.ok_or_else(|| Status::unavailable("it is still starting"))?;
        let run = async {
            let running = Arc::clone(&self.running).lock_owned().await;
            tokio::task::spawn_blocking(move || {
                let _running = running;
                produce()
            })
            .await
        };
        let own = timeout(TIMEOUT, run)
            .await
            .map_err(|_| Status::deadline_exceeded("no answer in time"))?
            .map_err(|error| Status::internal(error.to_string()))?
            .map_err(Status::unavailable)?;
        Ok(DiagnosticsResponse {
            configuration: own.configuration,
            metrics: own.metrics,
            warnings: own.warnings,
            system: own.system.into_iter().collect(),
        })
    }
}

impl Cluster {
    /// Sets the function that produces this node's diagnostics, or the reason why it cannot. It may
    /// block. Only the first call has an effect.
    pub fn serve_diagnostics(
        &self,
        produce: impl Fn() -> Result<NodeDiagnostics, String> + Send + Sync + 'static,
    ) {
        let _ = self.diagnostics.produce.set(Arc::new(produce));
    }

    /// Asks all members for their diagnostics at the same time.
    pub fn diagnostics(
        &self,
    ) -> BoxFuture<'_, BTreeMap<NodeId, Result<NodeDiagnostics, DiagnosticsError>>> {
        Box::pin(async move {
            let members = self.group.members().into_iter();
            let requests = members.map(|member| async move {
                (member.id, self.request_diagnostics(member.id).await)
            });
            join_all(requests).await.into_iter().collect()
        })
    }

    async fn request_diagnostics(&self, node: NodeId) -> Result<NodeDiagnostics, DiagnosticsError> {
        let response = if node == self.group.me() {
            self.diagnostics.respond().await?
        } else {
            let (Ok(calls), Some(address)) =
                (self.group.peer_client(), self.group.address_of(node))
            else {
                let reason = "its address is not known".to_owned();
                return Err(DiagnosticsError::Unavailable(reason));
            };
            // A separate connection, so that the large response delays no heartbeat or proposal.
            let mut client = ClusterClient::new(calls.channel(node, &address))
                .max_decoding_message_size(MAX_MESSAGE_BYTES);
            within(TIMEOUT, client.diagnostics(DiagnosticsRequest {})).await?
        };
        Ok(NodeDiagnostics {
            configuration: response.configuration,
            metrics: response.metrics,
            warnings: response.warnings,
            system: response.system.into_iter().collect(),
        })
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;

    #[test]
    fn a_timeout_is_told_apart_from_a_failure() {
        let late = DiagnosticsError::from(Status::deadline_exceeded(""));
        assert_eq!(late, DiagnosticsError::TimedOut);
    }

    #[tokio::test]
    async fn a_node_that_is_still_starting_says_so() {
        let status = DiagnosticsSource::default().respond().await.unwrap_err();
        assert_eq!(
            DiagnosticsError::from(status).to_string(),
            "the node is unavailable: it is still starting"
        );
    }
}
