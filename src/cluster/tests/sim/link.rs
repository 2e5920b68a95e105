//! Implements openraft's network traits on the simulated network.

use std::future::Future;
use std::sync::Arc;
use std::time::Duration;

use hearth_raft::{MemberAddress, NodeId, PeerAddresses};
use openraft::errors::{RPCError, RaftError, ReplicationClosed, StreamingError, Unreachable};
use openraft::impls::BasicNode;
use openraft::network::{RPCOption, RaftNetworkFactory, RaftNetworkV2};
use openraft::raft::{
    AppendEntriesRequest, AppendResult, SnapshotResponse, TransferLeaderRequest,
    TransferLeaderResponse, VoteRequest, VoteResponse,
};

use super::machine::Records;
use super::net::Net;
use super::server::Server;
use super::types::{Types, Vote};

type Error = RPCError<Types>;

/// The timeout for sending a snapshot. It is longer than for other calls, but still detects a dead
/// connection.
const SNAPSHOT_TIMEOUT: Duration = Duration::from_secs(10);

/// Creates a link to each node.
#[derive(Clone)]
pub(crate) struct Links {
    pub net: Net,
    pub from: usize,
    pub peer_addresses: PeerAddresses,
}

/// The link to one node.
pub(crate) struct Link {
    links: Links,
    target: NodeId,
    /// The address that openraft was given.
    at: String,
}

impl RaftNetworkFactory<Types> for Links {
    type Network = Link;

    async fn new_client(&mut self, target: NodeId, node: &BasicNode) -> Link {
        Link {
            links: self.clone(),
            target,
            at: MemberAddress::of(node).map_or_else(String::new, |address| address.host_port),
        }
    }
}

fn unreachable() -> Unreachable<Types> {
    Unreachable::from_string("no answer")
}

impl Link {
    /// Calls another node. A node whose Raft has stopped counts as unreachable.
    async fn call<T, E, W, F>(&self, limit: Duration, work: W) -> Result<T, Error>
    where
        T: Send + 'static,
        E: Send + 'static,
        W: Fn(Arc<Server>) -> F + Send + 'static,
        F: Future<Output = Result<T, E>> + Send + 'static,
    {
        let Links {
            net,
            from,
            peer_addresses,
        } = &self.links;
        let at = peer_addresses
            .get(self.target)
            .unwrap_or_else(|| self.at.clone());
        let response = match net.host_at(self.target, &at) {
            Some(to) => net.call_within(limit, *from, to, work).await,
            None => None,
        };
        if response.is_none() {
            peer_addresses.forget_report(self.target);
        }
        response
            .and_then(Result::ok)
            .ok_or_else(|| RPCError::Unreachable(unreachable()))
    }
}

impl RaftNetworkV2<Types> for Link {
    type SnapshotData = Records;

    async fn append_entries(
        &mut self,
        rpc: AppendEntriesRequest<Types>,
        option: RPCOption,
    ) -> Result<AppendResult<Types>, Error> {
        let leader = self.links.from;
        let append = move |server: Arc<Server>| {
            let rpc = rpc.clone();
            async move {
                let process = &server.process;
                let has_entries = !rpc.entries.is_empty();
                let result = process.raft().append_entries(rpc).await;

                // Heartbeats have a connection of their own, so they confirm a read meanwhile.
                if has_entries {
                    process
                        .net
                        .delay_acknowledgement(process.host, leader)
                        .await;
                }
                result
            }
        };
        self.call(option.soft_ttl(), append).await
    }

    async fn vote(
        &mut self,
        rpc: VoteRequest<Types>,
        option: RPCOption,
    ) -> Result<VoteResponse<Types>, Error> {
        let vote = move |server: Arc<Server>| {
            let mut rpc = rpc.clone();
            async move {
                // As the real server does.
                let own = server
                    .process
                    .raft()
                    .with_raft_state(|state| *state.vote_ref())
                    .await?;
                rpc.leadership_transfer_from = rpc.leadership_transfer_from.and(Some(own));
                let (term, last) = (rpc.vote.leader_id.term, rpc.last_log_id);
                let response = server.process.raft().vote(rpc).await?;
                if !response.vote_granted && response.last_log_id > last {
                    server.process.election_hints.candidate_refused(term);
                }
                Ok::<_, RaftError<Types>>(response)
            }
        };
        self.call(option.soft_ttl(), vote).await
    }

    async fn pre_vote(
        &mut self,
        rpc: VoteRequest<Types>,
        option: RPCOption,
    ) -> Result<VoteResponse<Types>, Error> {
        let vote = move |server: Arc<Server>| {
            let rpc = rpc.clone();
            async move { server.process.raft().pre_vote(rpc).await }
        };
        self.call(option.soft_ttl(), vote).await
    }

    async fn transfer_leader(
        &mut self,
        req: TransferLeaderRequest<Types>,
        option: RPCOption,
    ) -> Result<TransferLeaderResponse<Types>, Error> {
        let transfer = move |server: Arc<Server>| {
            let req = req.clone();
            async move { server.process.raft().handle_transfer_leader(req).await }
        };
        self.call(option.soft_ttl(), transfer).await
    }

    async fn full_snapshot(
        &mut self,
        vote: Vote,
        snapshot: openraft::alias::SnapshotOf<Types, Records>,
        cancel: impl Future<Output = ReplicationClosed> + Send + 'static,
        _: RPCOption,
    ) -> Result<SnapshotResponse<Types>, StreamingError<Types>> {
        let install = move |server: Arc<Server>| {
            let snapshot = snapshot.clone();
            async move {
                server
                    .process
                    .raft()
                    .install_full_snapshot(vote, snapshot)
                    .await
            }
        };
        tokio::select! {
            biased;
            closed = cancel => Err(StreamingError::Closed(closed)),
            sent = self.call(SNAPSHOT_TIMEOUT, install) => sent.map_err(|_| unreachable().into()),
        }
    }
}
