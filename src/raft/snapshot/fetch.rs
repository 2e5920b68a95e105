//! Replaces a lost snapshot with that of any running member, before Raft starts.
//!
//! A snapshot holds only committed entries, so neither a leader nor a quorum is needed. The next start fits the log to it,
//! and finds the records that the tables lack.

use std::io::{self, Read};
use std::path::Path;
use std::time::Duration;

use futures_util::stream::{self, BoxStream, StreamExt, TryStreamExt};
use hearth_actors::Replica;
use hearth_store::tables::blocking;
use hearth_transport::raft::raft_client::RaftClient;
use hearth_transport::raft::{FetchSnapshotRequest, FetchSnapshotResponse};
use hearth_transport::{Dialer, PeerName};
use tokio::task::block_in_place;
use tokio::time::timeout;
use tonic::Status;

use super::{SnapshotReceiver, SnapshotStore, StoredSnapshot};
use crate::codec;
use crate::data_dir::{SNAPSHOTS_DIR, lock};
use crate::divergence::conflicts;
use crate::node::RaftNode;
use crate::types::LogId;

const CHUNK_BYTES: u64 = 512 * 1024;
/// The longest wait for a message. A peer that takes longer to write a snapshot has it at the next attempt.
const TIMEOUT: Duration = Duration::from_secs(30);

pub(crate) type Chunks = BoxStream<'static, Result<FetchSnapshotResponse, Status>>;

/// What a snapshot must satisfy to fit a node's log.
#[derive(Clone, Copy, Debug)]
pub struct NeededSnapshot {
    /// It must include the entry at this index.
    pub(crate) purged: u64,
    /// It must not contradict this entry.
    pub(crate) committed: LogId,
}

/// Why a peer has not supplied a snapshot.
#[derive(Debug, thiserror::Error)]
pub enum FetchFailure {
    #[error("{0}")]
    Peer(String),
    #[error("its snapshot cannot be stored: {0}")]
    Store(#[from] io::Error),
}

impl NeededSnapshot {
    /// Stores the snapshot of the member at `address` in the data directory `dir`, and returns its last index. The member
    /// checks that `dialer` has the certificate of a node of its cluster.
    ///
    /// # Errors
    /// See [`FetchFailure`]. The directory is unchanged.
    pub async fn fetch(
        self,
        dir: &Path,
        dialer: &Dialer,
        address: &str,
    ) -> Result<u64, FetchFailure> {
        let mut client = RaftClient::new(dialer.channel(address, PeerName::Member));
        let request = FetchSnapshotRequest { index: self.purged };
        let mut chunks = in_time(client.fetch_snapshot(request)).await?.into_inner();
        let head = in_time(chunks.message()).await?;
        let head = head.ok_or_else(|| FetchFailure::Peer("it has sent no snapshot".to_owned()))?;

        let meta = codec::decode_meta(&head.meta)?;
        let fits = |last: &LogId| last.index >= self.purged && !conflicts(self.committed, *last);
        let Some(last) = meta.last_log_id.filter(fits) else {
            let text = "its snapshot contradicts entries that this node has committed";
            return Err(FetchFailure::Peer(text.to_owned()));
        };

        let _lock = lock(dir).map_err(io::Error::other)?;
        let store = block_in_place(|| SnapshotStore::open(&dir.join(SNAPSHOTS_DIR)))?;
        let mut receiver = SnapshotReceiver::begin(&store, head.length)?;
        while let Some(next) = in_time(chunks.message()).await? {
            block_in_place(|| receiver.add_file_part(&next.chunk))?;
        }

        block_in_place(|| {
            let file = receiver.finish(&meta)?;
            let received = store.import(&meta, &file)?;
            store.discard_damaged()?;
            store.publish(received)
        })?;
        Ok(last.index)
    }
}

async fn in_time<T>(call: impl Future<Output = Result<T, Status>>) -> Result<T, FetchFailure> {
    match timeout(TIMEOUT, call).await {
        Ok(Ok(response)) => Ok(response),
        Ok(Err(status)) => Err(FetchFailure::Peer(status.message().to_owned())),
        Err(_) => Err(FetchFailure::Peer("no answer in time".to_owned())),
    }
}

impl<R: Replica> RaftNode<R> {
    /// Streams a snapshot that includes the entry at `index`. Takes a new one if the stored one is older or damaged.
    pub(crate) async fn stream_snapshot(&self, index: u64) -> io::Result<Chunks> {
        let applied = self.progress().applied();
        if applied < index {
            return Err(io::Error::other(format!(
                "it has applied the log up to entry {applied}, but {index} is needed"
            )));
        }

        let mut snapshot = self.intact_snapshot(index).await?;
        if snapshot.is_none() {
            self.take_snapshot().await?;
            snapshot = self.intact_snapshot(index).await?;
        }
        let StoredSnapshot { meta, file } =
            snapshot.ok_or_else(|| io::Error::other("its snapshot is damaged too"))?;

        let head = FetchSnapshotResponse {
            meta: codec::encode_meta(&meta)?,
            length: file.size(),
            ..FetchSnapshotResponse::default()
        };
        let chunks = stream::try_unfold(file.bytes(), |mut bytes| {
            blocking(move || {
                let mut chunk = Vec::new();
                let count = (&mut bytes).take(CHUNK_BYTES).read_to_end(&mut chunk)?;
                let next = FetchSnapshotResponse {
                    chunk: chunk.into(),
                    ..FetchSnapshotResponse::default()
                };
                Ok((count > 0).then_some((next, bytes)))
            })
        });
        Ok(stream::iter([Ok(head)])
            .chain(chunks.map_err(Status::from))
            .boxed())
    }

    async fn intact_snapshot(&self, index: u64) -> io::Result<Option<StoredSnapshot>> {
        let covers =
            |one: &StoredSnapshot| one.meta.last_log_id.is_some_and(|last| last.index >= index);
        let newest = self.snapshots().newest().filter(covers);
        blocking(move || {
            Ok(newest
                .inspect(|one| one.file.scrub())
                .filter(|one| !one.file.is_damaged()))
        })
        .await
    }
}
