//! Requests to the XMPP server of another node, which may take long to answer.
//!
//! Unlike a relayed parcel, a call has a response or an error, and the other node notices when it is
//! cancelled.

use std::collections::HashMap;
use std::sync::{Arc, OnceLock};

use bytes::Bytes;
use futures_util::future::BoxFuture;
use hearth_base::sync::Mutex;
use hearth_transport::relay::Content;
use hearth_transport::relay::relay_client::RelayClient;
use tonic::transport::Channel;
use uuid::Uuid;

use super::openraft_group::OpenraftGroup;
use super::raft_group::RaftMember;
use super::relay::RelayError;
use super::rpc::client::MAX_MESSAGE_BYTES;

/// Answers the calls of other nodes. `None` if it cannot.
pub type CallHandler = Box<dyn Fn(Bytes) -> BoxFuture<'static, Option<Bytes>> + Send + Sync>;

pub(crate) struct Calls {
    group: OpenraftGroup,
    /// One connection for each node, with the address that it leads to.
    clients: Mutex<HashMap<Uuid, (String, RelayClient<Channel>)>>,
    pub(crate) handler: OnceLock<CallHandler>,
}

impl Calls {
    pub(crate) fn new(group: OpenraftGroup) -> Arc<Self> {
        Arc::new(Self {
            group,
            clients: Mutex::default(),
            handler: OnceLock::new(),
        })
    }

    pub(crate) async fn call(&self, node: Uuid, content: Bytes) -> Result<Bytes, RelayError> {
        let mut client = self.client(node).ok_or(RelayError::Gone)?;
        let response = client.call(Content { content }).await.map_err(|status| {
            tracing::debug!(%node, %status, "a call to another node failed");
            RelayError::Gone
        })?;
        Ok(response.into_inner().content)
    }

    fn client(&self, node: Uuid) -> Option<RelayClient<Channel>> {
        let id = self.group.id_of(node)?;
        let address = self.group.address_of(id)?;
        let mut clients = self.clients.lock();
        if let Some((_, client)) = clients
            .get(&node)
            .filter(|(at, _)| *at == address.host_port)
        {
            return Some(client.clone());
        }
        clients.retain(|node, _| self.group.id_of(*node).is_some());
        let channel = self.group.peer_client().ok()?.channel(id, &address);
        let client = RelayClient::new(channel).max_decoding_message_size(MAX_MESSAGE_BYTES);
        clients.insert(node, (address.host_port.clone(), client.clone()));
        Some(client)
    }
}
