//! The gRPC server for relayed messages and calls.

use std::sync::{Arc, OnceLock};

use hearth_transport::progress::{TRANSFER_DEADLINE, stalled};
use hearth_transport::relay::relay_server::{Relay as Receives, RelayServer};
use hearth_transport::relay::{Content, Delivered, Parcels};
use tokio::time::timeout;
use tonic::{Request, Response, Status, Streaming};

use super::for_member;
use crate::Cluster;
use crate::rpc::client::MAX_MESSAGE_BYTES;

/// Accepts parcels from other nodes.
pub struct RelayService {
    cluster: Arc<OnceLock<Cluster>>,
}

impl RelayService {
    /// Serves `cluster` as soon as it is set.
    pub fn new(cluster: Arc<OnceLock<Cluster>>) -> RelayServer<Self> {
        RelayServer::new(Self { cluster }).max_decoding_message_size(MAX_MESSAGE_BYTES)
    }
}

#[tonic::async_trait]
impl Receives for RelayService {
    async fn deliver(
        &self,
        request: Request<Streaming<Parcels>>,
    ) -> Result<Response<Delivered>, Status> {
        let (cluster, from) = for_member(&self.cluster, &request)?;
        let mut incoming = request.into_inner();
        while let Some(parcels) = incoming.message().await? {
            // Parcels for an earlier incarnation of this node are dropped.
            if cluster.announced().await == Some(parcels.incarnation) {
                // It waits for this node to apply the log, which a hung disk prevents.
                let accepted =
                    timeout(TRANSFER_DEADLINE, cluster.relay.accept(from, parcels)).await;
                accepted.map_err(|_| stalled())?;
            }
        }
        Ok(Response::new(Delivered {}))
    }

    async fn call(&self, request: Request<Content>) -> Result<Response<Content>, Status> {
        let (cluster, _) = for_member(&self.cluster, &request)?;
        let unavailable = || Status::unavailable("the XMPP server is not running");
        let handler = cluster.calls.handler.get().ok_or_else(unavailable)?;
        let content = handler(request.into_inner().content).await;
        Ok(Response::new(Content {
            content: content.ok_or_else(unavailable)?,
        }))
    }
}
