//! Slowly verifies every stored file, to find corrupt copies that nobody downloads.

use std::io::ErrorKind;
use std::sync::Arc;
use std::time::Duration;

use hearth_base::ids::random_bytes;
use hearth_base::worker::{Next, RunResult, Task};
use hearth_state::files::FileHash;

use crate::Backend;

const BYTES_PER_S: u64 = 8 * 1024 * 1024;
/// A small file counts as this many bytes, which limits the number of seeks.
const MIN_FILE_COST: u64 = 64 * 1024;

/// Verifies one file in each run. The store quarantines a bad copy, and the replication replaces it.
pub(super) struct Scrub {
    pub backend: Arc<Backend>,
    pub interval: Duration,
    /// The rest of the current pass, with the size of each file.
    pub queue: Vec<(FileHash, u64)>,
}

impl Task for Scrub {
    async fn run(&mut self) -> RunResult {
        if self.queue.is_empty() {
            let state = self.backend.local();
            let files = state.files.iter().map(|(_, file)| (file.hash, file.size));
            self.queue.extend(files);
            // A random start covers all files even if the node restarts before a pass ends.
            let start = usize::from_le_bytes(random_bytes()?) % self.queue.len().max(1);
            self.queue.rotate_left(start);
        }
        let Some((hash, size)) = self.queue.pop() else {
            return Ok(Next::After(self.interval));
        };
        let result = self.backend.cluster.files().scrub(hash).await;
        if let Err(error) = result
            && !matches!(error.kind(), ErrorKind::NotFound | ErrorKind::InvalidData)
        {
            return Err(format!("cannot verify the uploaded file {hash}: {error}").into());
        }
        let millis = size.max(MIN_FILE_COST).saturating_mul(1000) / BYTES_PER_S;
        Ok(Next::After(match self.queue.is_empty() {
            true => self.interval,
            false => Duration::from_millis(millis),
        }))
    }
}
