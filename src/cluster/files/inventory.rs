//! Finds out which members store which files.

use std::collections::BTreeMap;
use std::time::Duration;

use futures_util::future::join_all;
use hearth_raft::NodeId;
use hearth_state::files::{FileHash, Files};
use hearth_store::FileStore;
use hearth_transport::files::files_client::FilesClient;
use hearth_transport::files::{InventoryRequest, InventoryResponse};
use tokio::time::timeout;
use tonic::Status;
use tonic::transport::Channel;

use super::bulk_client;
use crate::OpenraftGroup;
use crate::raft_group::{GroupMember, RaftClient, RaftMember};
use crate::rpc::client::within;

/// How many hashes one request carries: 1 MiB.
const PAGE_SIZE: usize = 32 * 1024;
const HASH_BYTES: usize = 32;
/// The timeout of one request, including a new connection.
const RPC_TIMEOUT: Duration = Duration::from_secs(4);
/// The time that one node has for all of its requests. A forwarded removal waits 15 seconds.
const NODE_TIMEOUT: Duration = Duration::from_secs(10);

/// A point-in-time record of which members store which files.
#[derive(Clone, Debug, Default)]
pub struct Inventory {
    /// Sorted. Uploads with the same content share one hash.
    pub(crate) hashes: Vec<FileHash>,
    /// For each member that answered, whether it stores each of the hashes.
    pub(crate) stored: BTreeMap<NodeId, Vec<bool>>,
}

impl Inventory {
    /// Asks all members, including this node. A member that does not answer is left out.
    pub async fn collect(group: &OpenraftGroup, files: &Files) -> Self {
        let hashes: Vec<FileHash> = files.hashes().into_iter().collect();
        if hashes.is_empty() {
            return Self::default();
        }

        let members = group.members();
        let ids: Vec<NodeId> = members.iter().map(|member| member.id).collect();
        let responses = join_all(ids.iter().map(|id| query(group, *id, &hashes))).await;

        let responses = ids.into_iter().zip(responses);
        let stored = responses.filter_map(|(id, stored)| Some((id, stored?)));
        Self {
            stored: stored.collect(),
            hashes,
        }
    }

    pub(crate) fn has_answered(&self, node: NodeId) -> bool {
        self.stored.contains_key(&node)
    }

    /// Whether a node is known to store the file at this position of `hashes`.
    pub(crate) fn stores(&self, node: NodeId, file: usize) -> bool {
        let stored = self.stored.get(&node).and_then(|stored| stored.get(file));
        stored.is_some_and(|stored| *stored)
    }

    pub(crate) fn has_any_copy(&self, file: usize) -> bool {
        self.stored.keys().any(|node| self.stores(*node, file))
    }

    pub(crate) fn is_on_majority(&self, voters: &[NodeId], file: usize) -> bool {
        let copies = voters.iter().filter(|voter| self.stores(**voter, file));
        copies.count() > voters.len() / 2
    }

    /// Whether no reachable node stores this file.
    pub fn is_unavailable(&self, hash: &FileHash) -> bool {
        let file = self.hashes.binary_search(hash);
        file.is_ok_and(|file| !self.has_any_copy(file))
    }

    /// How many files are on fewer than a majority of the voters. A voter that did not answer is
    /// assumed to have its copies, because its outage is reported on its own.
    pub fn under_replicated(&self, members: &[GroupMember]) -> usize {
        let voters = members.iter().filter(|member| member.voter);
        let voters: Vec<NodeId> = voters.map(|member| member.id).collect();
        let is_under_replicated = |file: &usize| {
            let may_store = |id: &&NodeId| !self.has_answered(**id) || self.stores(**id, *file);
            voters.iter().filter(may_store).count() <= voters.len() / 2
        };
        (0..self.hashes.len()).filter(is_under_replicated).count()
    }
}

async fn query(group: &OpenraftGroup, node: NodeId, hashes: &[FileHash]) -> Option<Vec<bool>> {
    if node == group.me() {
        let store = group.node().files();
        store.rescan().await.ok()?;
        return Some(hashes.iter().map(|hash| store.has(hash)).collect());
    }

    let client = bulk_client(group, node).ok()?;
    let stored = timeout(NODE_TIMEOUT, query_peer(client, hashes)).await;
    let stored = stored.ok()?.inspect_err(|status| {
        tracing::debug!(node, %status, "a node did not report its uploaded files");
    });
    stored.ok().filter(|stored| stored.len() == hashes.len())
}

async fn query_peer(
    mut client: FilesClient<Channel>,
    hashes: &[FileHash],
) -> Result<Vec<bool>, Status> {
    let mut stored = Vec::with_capacity(hashes.len());
    for page in hashes.chunks(PAGE_SIZE) {
        let bytes: Vec<u8> = page.iter().flat_map(|hash| hash.0).collect();
        let request = InventoryRequest {
            hashes: bytes.into(),
            rescan: stored.is_empty(),
        };
        let response = within(RPC_TIMEOUT, client.inventory(request)).await?;
        stored.extend(response.stored);
    }
    Ok(stored)
}

/// Answers the `Inventory` call of another node.
pub(crate) async fn handle_inventory(
    store: &FileStore,
    request: &InventoryRequest,
) -> Result<InventoryResponse, Status> {
    let (hashes, rest) = request.hashes.as_chunks::<HASH_BYTES>();
    if !rest.is_empty() {
        return Err(Status::invalid_argument("expected hashes of 32 bytes"));
    }

    if request.rescan {
        let failed = |error| Status::internal(format!("cannot list the files: {error}"));
        store.rescan().await.map_err(failed)?;
    }
    let stored = hashes.iter().map(|hash| store.has(&FileHash(*hash)));
    Ok(InventoryResponse {
        stored: stored.collect(),
    })
}
