//! Finds out which files a node stores if its release, older than store format 3, has no
//! `Inventory` call.

use futures_util::{StreamExt, TryStreamExt, stream};
use hearth_state::files::FileHash;
use hearth_transport::files::ReadRequest;
use hearth_transport::files::files_client::FilesClient;
use tonic::transport::Channel;
use tonic::{Code, Status};

use super::inventory::RPC_TIMEOUT;
use crate::rpc::client::within;

/// How many probes are in flight to a node that lacks the `Inventory` call.
const CONCURRENT_PROBES: usize = 128;

pub(super) async fn probe_each(
    client: FilesClient<Channel>,
    hashes: &[FileHash],
) -> Result<Vec<bool>, Status> {
    let probes = stream::iter(hashes.to_vec());
    let probes = probes.map(move |hash| probe(client.clone(), hash));
    probes.buffered(CONCURRENT_PROBES).try_collect().await
}

/// Asks for an empty range of a file.
async fn probe(mut client: FilesClient<Channel>, hash: FileHash) -> Result<bool, Status> {
    let request = ReadRequest {
        name: hash.to_string(),
        from: 0,
        length: 0,
    };
    match within(RPC_TIMEOUT, client.read(request)).await {
        // Reading to the end avoids a stream reset for each file.
        Ok(mut chunks) => chunks.message().await.map(|_| true),
        Err(status) if status.code() == Code::NotFound => Ok(false),
        Err(status) => Err(status),
    }
}
