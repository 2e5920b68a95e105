//! Fetches the files that this node lacks, many at a time and from all other members.

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use futures_util::{StreamExt, stream};
use hearth_state::files::{File, FileHash};
use hearth_store::ReceiveError;
use hearth_transport::files::files_client::FilesClient;
use tokio::sync::Semaphore;
use tonic::Code;
use tonic::transport::Channel;

use super::{FileReplicator, IDLE_TIMEOUT, bulk_client, read_range, verified};
use crate::raft_group::{RaftClient, RaftMember};

/// Small files are bound by round trips and `fsync`, so many are fetched at once.
const CONCURRENT_FILES: usize = 32;
/// Large files are bound by bandwidth, and a peer hashes each one before it sends the first byte.
const BYTES_IN_FLIGHT: u32 = 64 * 1024 * 1024;

/// Why a file could not be fetched.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum FetchError {
    #[error("no reachable node has an intact copy")]
    Unavailable,
    #[error("cannot store it: {0}")]
    Local(String),
}

/// Another member, for the duration of one catch-up.
struct Source {
    client: FilesClient<Channel>,
    /// Set after a connection failure, so that a frozen node costs one timeout and not one per file.
    is_unreachable: AtomicBool,
}

impl FileReplicator {
    /// Fetches files in the given order, and returns the ones that failed.
    pub(crate) async fn fetch_files(&self, files: Vec<Arc<File>>) -> HashMap<FileHash, FetchError> {
        let sources = &self.sources();
        let budget = &Semaphore::new(BYTES_IN_FLIGHT as usize);

        let wanted: Vec<(FileHash, u64)> = files.iter().map(|f| (f.hash, f.size)).collect();
        let mut fetches = stream::iter(wanted)
            .map(|(hash, size)| async move {
                let bytes = u32::try_from(size).unwrap_or(u32::MAX);
                let _permit = budget.acquire_many(bytes.min(BYTES_IN_FLIGHT)).await;
                (hash, self.fetch_file(sources, hash, size).await)
            })
            .buffer_unordered(CONCURRENT_FILES)
            .boxed();

        let mut failed = HashMap::new();
        while let Some((hash, result)) = fetches.next().await {
            failed.extend(result.err().map(|error| (hash, error)));
        }
        failed
    }

    fn sources(&self) -> Vec<Source> {
        let mut sources = Vec::new();
        for member in self.group.members() {
            if member.id != self.group.me()
                && let Ok(client) = bulk_client(&self.group, member.id)
            {
                sources.push(Source {
                    client,
                    is_unreachable: AtomicBool::new(false),
                });
            }
        }
        sources
    }

    async fn fetch_file(
        &self,
        sources: &[Source],
        hash: FileHash,
        size: u64,
    ) -> Result<(), FetchError> {
        let store = self.store();
        if store.has(&hash) {
            return Ok(());
        }
        if !store.has_space(size) {
            return Err(FetchError::Local("the disk is too full".to_owned()));
        }

        // The hash picks the first source, which spreads the load evenly.
        let first = usize::from(hash.0[0]) % sources.len().max(1);
        for source in sources[first..].iter().chain(&sources[..first]) {
            if source.is_unreachable.load(Ordering::Relaxed) {
                continue;
            }

            let chunks = match read_range(source.client.clone(), hash, 0, size, IDLE_TIMEOUT).await
            {
                Ok(chunks) => verified(chunks, hash, size),
                Err(status) if status.code() == Code::NotFound => continue,
                Err(status) => {
                    tracing::debug!(%status, "cannot fetch files from a node");
                    source.is_unreachable.store(true, Ordering::Relaxed);
                    continue;
                }
            };

            match store.receive(size, chunks).await {
                Ok(_) => return Ok(()),
                Err(error @ (ReceiveError::NoSpace | ReceiveError::Disk(_))) => {
                    return Err(FetchError::Local(error.to_string()));
                }
                Err(error) => tracing::debug!(%hash, %error, "a node sent a bad copy of a file"),
            }
        }
        Err(FetchError::Unavailable)
    }
}
