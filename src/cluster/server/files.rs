//! The gRPC server for transfers of uploaded files.

use std::io;
use std::sync::{Arc, OnceLock};

use futures_util::StreamExt;
use futures_util::stream::BoxStream;
use hearth_transport::files::files_server::{Files, FilesServer};
use hearth_transport::files::{
    InventoryRequest, InventoryResponse, KeepRequest, KeepResponse, Piece, ReadRequest,
    TakeRequest, TakeResponse,
};
use hearth_transport::progress;
use tonic::{Request, Response, Status};

use super::for_member;
use crate::Cluster;
use crate::files::{IDLE_TIMEOUT, handle_inventory, parse_name};

/// The gRPC service that serves files to other nodes and accepts new ones.
pub struct FileService {
    cluster: Arc<OnceLock<Cluster>>,
}

impl FileService {
    /// Serves `cluster` as soon as it is set.
    pub fn new(cluster: Arc<OnceLock<Cluster>>) -> FilesServer<Self> {
        FilesServer::new(Self { cluster })
    }
}

#[tonic::async_trait]
impl Files for FileService {
    async fn keep(&self, request: Request<KeepRequest>) -> Result<Response<KeepResponse>, Status> {
        let (cluster, from) = for_member(&self.cluster, &request)?;
        let &KeepRequest { ref name, size } = request.get_ref();
        let hash = parse_name(name)?;
        let files = &cluster.replicator;
        let store = files.store();
        if !store.touch(&hash) || store.verify(hash).await.is_err() {
            let _incoming = store.mark_incoming(hash);
            let chunks = files
                .read_file_at(from, hash, 0, size, IDLE_TIMEOUT)
                .await?;
            let stored = files.store_file(hash, size, chunks).await;
            stored.map_err(Status::unavailable)?;
        }
        Ok(Response::new(KeepResponse {}))
    }

    async fn take(&self, request: Request<TakeRequest>) -> Result<Response<TakeResponse>, Status> {
        let (cluster, from) = for_member(&self.cluster, &request)?;
        let taken = cluster
            .replicator
            .store_forwarded(from, request.get_ref())
            .await?;
        let name = taken.to_string();
        Ok(Response::new(TakeResponse { name }))
    }

    async fn inventory(
        &self,
        request: Request<InventoryRequest>,
    ) -> Result<Response<InventoryResponse>, Status> {
        let (cluster, _) = for_member(&self.cluster, &request)?;
        let response = handle_inventory(cluster.files(), request.get_ref());
        response.await.map(Response::new)
    }

    type ReadStream = BoxStream<'static, Result<Piece, Status>>;

    async fn read(
        &self,
        request: Request<ReadRequest>,
    ) -> Result<Response<Self::ReadStream>, Status> {
        let (cluster, _) = for_member(&self.cluster, &request)?;
        let ReadRequest { name, from, length } = request.get_ref();
        let name = parse_name(name)?;
        let chunks = match cluster.replicator.claim_upload(&name) {
            Some(chunks) => chunks,
            None => {
                let chunks = cluster.files().read(&name, *from, *length).await;
                let absent = |error: io::Error| Status::not_found(error.to_string());
                chunks.map_err(absent)?.boxed()
            }
        };
        let chunk = |bytes| match bytes {
            Ok(bytes) => Ok(Piece { bytes }),
            Err(error) => Err(Status::internal(format!("the disk failed: {error}"))),
        };
        Ok(Response::new(
            progress::expect_reader(chunks.map(chunk), progress::TRANSFER_DEADLINE).boxed(),
        ))
    }
}
