//! Asks every member what its login throttle holds against an account. Each node counts failed logins by itself.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use futures_util::future::{BoxFuture, join_all};
use hearth_base::jid::Localpart;
use hearth_raft::NodeId;
use hearth_transport::cluster::cluster_client::ClusterClient;
use hearth_transport::cluster::{LoginThrottleRequest, LoginThrottleResponse};
use tonic::Status;

use super::Cluster;
use super::raft_group::{RaftClient, RaftMember};
use super::rpc::client::within;

/// A page of the console waits for the answers.
const TIMEOUT: Duration = Duration::from_secs(1);

/// What one node's throttle holds against an account.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ThrottleStatus {
    /// The failed logins with its name in the current window.
    pub failures: u32,
    /// The seconds until the client can log in again; 0 if it is not throttled.
    pub retry_after: u32,
}

/// It gets the account and the client's address, and returns `None` once the node is shutting down.
type Inspect = dyn Fn(Localpart, Option<IpAddr>) -> Option<ThrottleStatus> + Send + Sync;

/// Reads this node's throttle. Clones share it.
#[derive(Clone, Default)]
pub(crate) struct ThrottleSource(Arc<OnceLock<Box<Inspect>>>);

impl ThrottleSource {
    /// The response to the `LoginThrottle` RPC.
    pub(crate) fn respond(
        &self,
        request: &LoginThrottleRequest,
    ) -> Result<LoginThrottleResponse, Status> {
        let name = Localpart::parse(&request.username);
        let name = name.map_err(|_| Status::invalid_argument("invalid username"))?;

        let status = self
            .0
            .get()
            .and_then(|inspect| inspect(name, request.address.parse().ok()));
        let status =
            status.ok_or_else(|| Status::unavailable("it is starting or shutting down"))?;
        Ok(LoginThrottleResponse {
            failures: status.failures,
            retry_after: status.retry_after,
        })
    }
}

impl Cluster {
    /// Sets the function that reads this node's throttle. Only the first call has an effect.
    pub fn serve_login_throttle(
        &self,
        inspect: impl Fn(Localpart, Option<IpAddr>) -> Option<ThrottleStatus> + Send + Sync + 'static,
    ) {
        let _ = self.login_throttle.0.set(Box::new(inspect));
    }

    /// Asks all members at the same time. One that does not answer has `None`.
    pub fn login_throttles(
        &self,
        name: &Localpart,
        address: Option<IpAddr>,
    ) -> BoxFuture<'_, BTreeMap<NodeId, Option<ThrottleStatus>>> {
        let request = LoginThrottleRequest {
            username: name.to_string(),
            address: address
                .map(|address| address.to_string())
                .unwrap_or_default(),
        };

        let answers = self.group.members().into_iter().map(|member| {
            let request = request.clone();
            async move { (member.id, self.request_throttle(member.id, request).await) }
        });
        let answers = join_all(answers);
        Box::pin(async move { answers.await.into_iter().collect() })
    }

    async fn request_throttle(
        &self,
        node: NodeId,
        request: LoginThrottleRequest,
    ) -> Option<ThrottleStatus> {
        let response = if node == self.group.me() {
            self.login_throttle.respond(&request).ok()?
        } else {
            let address = self.group.address_of(node)?;
            let mut client =
                ClusterClient::new(self.group.peer_client().ok()?.channel(node, &address));
            within(TIMEOUT, client.login_throttle(request)).await.ok()?
        };

        Some(ThrottleStatus {
            failures: response.failures,
            retry_after: response.retry_after,
        })
    }
}
