//! Reads all stored data, so that damage is found while other nodes still have a good copy.

use std::io;
use std::time::{Duration, Instant};

use hearth_actors::Replica;
use hearth_base::clock::DAY;
use hearth_base::worker::{Next, RunResult, Worker};
use hearth_store::checked::OnGap;
use hearth_store::engine::Keyspace;
use hearth_store::tables::blocking;
use tokio::time::sleep;

use super::node::RaftNode;

/// The first scrub leaves the disk to a node that has just started.
const INITIAL_DELAY: Duration = Duration::from_secs(60);
const BYTES_PER_S: u64 = 8 << 20;
/// The number of bytes that one step through the index counts as, for pacing.
const INDEX_STEP_BYTES: u64 = 2 << 20;

/// How much of the disk's time a scrub takes.
#[derive(Clone, Copy, Debug)]
pub enum ScrubPace {
    Background,
    /// Half of it, because an operator waits.
    Urgent,
}

impl ScrubPace {
    async fn pause(self, bytes: u64, started: Instant) {
        sleep(match self {
            Self::Background => Duration::from_millis(bytes * 1000 / BYTES_PER_S),
            Self::Urgent => started.elapsed(),
        })
        .await;
    }
}

impl<R: Replica> RaftNode<R> {
    pub(super) fn start_scrub(&self) {
        let node = self.clone();
        let worker = Worker::per_node("scrub").initial_delay(INITIAL_DELAY);
        self.workers()
            .spawn(worker, move || node.clone().scrub_daily());
    }

    async fn scrub_daily(self) -> RunResult {
        self.scrub(ScrubPace::Background, &|_| ()).await?;
        Ok(Next::After(DAY))
    }

    /// Verifies the snapshot, the tables, the index and the log. What it finds is left to the repair task. `on_progress` gets
    /// the size of each segment.
    ///
    /// # Errors
    /// A file cannot be opened.
    pub async fn scrub(
        &self,
        pace: ScrubPace,
        on_progress: &(dyn Fn(u64) + Sync),
    ) -> io::Result<()> {
        self.verify_identity_and_snapshot().await?;
        if let Some(segments) = self.segments().cloned() {
            blocking(move || segments.scrub_manifests()).await?;
        }

        // sled panics at some kinds of damage. The migration reads all of its tables.
        if !self.inner.tables.has_old_layout() {
            for space in Keyspace::TABLES {
                self.scrub_table(space, pace, on_progress).await?;
            }
        }

        self.scrub_index(pace).await?;
        self.verify_log().await
    }

    async fn scrub_table(
        &self,
        space: Keyspace,
        pace: ScrubPace,
        on_progress: &(dyn Fn(u64) + Sync),
    ) -> io::Result<()> {
        let mut scan = self.inner.checked.scan(space, 0..0, OnGap::Skip);
        let mut next = 0;

        while next < u64::MAX {
            let segments = self.segments().cloned();
            let started = Instant::now();

            // Checksums do not show a missing or outdated record, so the keys are also compared with the state.
            let step = move || {
                let verified = segments.map_or(Ok(None), |segments| segments.scrub(space, next))?;
                let (end, bytes) = verified.unwrap_or((u64::MAX, 0));
                scan.find_missing(next..end)?;
                Ok((scan, end, bytes))
            };
            let bytes;
            (scan, next, bytes) = blocking(step).await?;

            on_progress(bytes);
            pace.pause(bytes, started).await;
        }
        Ok(())
    }

    async fn scrub_index(&self, pace: ScrubPace) -> io::Result<()> {
        let repairs = self.archive_index().repairs();
        let mut next = Vec::new();

        loop {
            let index = self.archive_index().clone();
            let started = Instant::now();
            next = match blocking(move || index.scrub(&next)).await {
                Ok(Some(next)) => next,
                Err(error) if self.archive_index().repairs() == repairs => return Err(error),
                // The end of the index is reached, or the error has started a rebuild.
                _ => return Ok(()),
            };
            pace.pause(INDEX_STEP_BYTES, started).await;
        }
    }
}
