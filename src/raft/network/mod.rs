//! The client side of Raft RPCs.
//!
//! There are three connections to each node, so that neither log entries nor a snapshot can delay a
//! heartbeat.

mod commit_delay;
mod connection;
pub(crate) mod convert;
mod heartbeat;
mod snapshot;

use std::collections::HashMap;
use std::sync::Arc;

use hearth_base::sync::Mutex;
use hearth_state::messages::Erased;
use hearth_store::checked::CheckedTables;
use hearth_transport::raft::raft_client::RaftClient;
use hearth_transport::{Dialer, NodeName, PeerName};
use openraft::impls::BasicNode;
use openraft::network::RaftNetworkFactory;
use tokio::sync::watch;
use tonic::transport::Channel;
use uuid::Uuid;

pub use self::commit_delay::CommitDemand;
use self::connection::RaftConnection;
use super::address::MemberAddress;
use super::peer_addresses::PeerAddresses;
use super::types::{NodeId, TypeConfig};

/// Maximum message size in bytes. A batch of entries is at most 4 MiB, but a single entry may be
/// larger.
pub(crate) const MAX_MESSAGE_BYTES: usize = 64 * 1024 * 1024;

/// What a connection is used for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum ChannelPurpose {
    /// Entries and votes.
    Log,
    Heartbeat,
    Snapshot,
}

/// Creates connections to the other nodes. A standalone node has none.
#[derive(Clone, Default)]
pub(crate) struct Network {
    channels: Option<Arc<Channels>>,
}

struct Channels {
    dialer: Dialer,
    cluster: Uuid,
    tables: CheckedTables,
    retracted: watch::Receiver<Erased>,
    peer_addresses: PeerAddresses,
    commit_demand: CommitDemand,
    /// The open channels, each with its address.
    open: Mutex<HashMap<(NodeId, ChannelPurpose), (String, Channel)>>,
}

impl Network {
    pub(crate) fn none() -> Self {
        Self::default()
    }

    /// Snapshots are accompanied by the tables' new records, and by the `retracted` ones again.
    pub(crate) fn new(
        cluster: Uuid,
        dialer: Dialer,
        tables: CheckedTables,
        retracted: watch::Receiver<Erased>,
        peer_addresses: PeerAddresses,
        commit_demand: CommitDemand,
    ) -> Self {
        Self {
            channels: Some(Arc::new(Channels {
                dialer,
                cluster,
                tables,
                retracted,
                peer_addresses,
                commit_demand,
                open: Mutex::default(),
            })),
        }
    }

    fn connect(
        &self,
        node: NodeId,
        address: &BasicNode,
        purpose: ChannelPurpose,
    ) -> RaftConnection {
        let Some((channels, address)) = self.channels.as_ref().zip(MemberAddress::of(address))
        else {
            return RaftConnection::standalone();
        };
        RaftConnection::to(Target {
            channels: Arc::clone(channels),
            node,
            first_address: address.host_port,
            purpose,
        })
    }
}

/// The other end of a connection.
struct Target {
    channels: Arc<Channels>,
    node: NodeId,
    /// The address when openraft opened the connection. openraft keeps the connection when the node
    /// moves.
    first_address: String,
    purpose: ChannelPurpose,
}

impl Target {
    fn client(&self) -> RaftClient<Channel> {
        let host_port = self
            .channels
            .peer_addresses
            .get(self.node)
            .unwrap_or_else(|| self.first_address.clone());
        let channel = self.channels.channel(self.node, host_port, self.purpose);
        RaftClient::new(channel)
            .max_decoding_message_size(MAX_MESSAGE_BYTES)
            .max_encoding_message_size(MAX_MESSAGE_BYTES)
    }
}

impl Channels {
    fn channel(&self, node: NodeId, host_port: String, purpose: ChannelPurpose) -> Channel {
        let mut open = self.open.lock();
        if let Some((known, channel)) = open.get(&(node, purpose))
            && *known == host_port
        {
            return channel.clone();
        }
        let channel = self.dialer.channel(
            &host_port,
            PeerName::Node(NodeName {
                cluster: self.cluster,
                node,
            }),
        );
        open.insert((node, purpose), (host_port, channel.clone()));
        channel
    }
}

impl RaftNetworkFactory<TypeConfig> for Network {
    type Network = RaftConnection;

    async fn new_client(&mut self, target: NodeId, node: &BasicNode) -> RaftConnection {
        self.connect(target, node, ChannelPurpose::Log)
    }

    async fn new_heartbeat_client(&mut self, target: NodeId, node: &BasicNode) -> RaftConnection {
        self.connect(target, node, ChannelPurpose::Heartbeat)
    }

    async fn new_snapshot_client(&mut self, target: NodeId, node: &BasicNode) -> RaftConnection {
        self.connect(target, node, ChannelPurpose::Snapshot)
    }
}
