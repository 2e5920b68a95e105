//! The background tasks that flush the tables, and keep old data from staying on disk.

use std::time::Duration;

use hearth_actors::Replica;
use hearth_base::worker::{Next, RunResult, Task, Worker};
use hearth_state::Table;
use hearth_store::engine::TableReader;
use hearth_store::segments::FlushScope;
use hearth_store::tables::blocking;

use super::node::RaftNode;

const FLUSH_INTERVAL: Duration = Duration::from_millis(500);
/// The log holds deleted text until a snapshot covers it, and is all that a standalone node has of recent writes.
const SNAPSHOT_INTERVAL: Duration = Duration::from_secs(3600);
const INDEX_INTERVAL: Duration = Duration::from_secs(60);
/// The index is compacted when this many of its messages have expired, and they are the majority.
const MIN_EXPIRED_MESSAGES: u64 = 1000;

impl<R: Replica> RaftNode<R> {
    pub(super) fn start_upkeep(&self) {
        let node = self.clone();
        self.workers().spawn(
            Worker::per_node("table-flush").every(FLUSH_INTERVAL),
            move || node.clone().flush_due(),
        );

        let expiry = LogExpiry {
            node: self.clone(),
            due: self.progress().applied(),
            purged: 0,
        };
        let hourly = Worker::per_node("snapshots").every(SNAPSHOT_INTERVAL);
        self.workers()
            .spawn(hourly.initial_delay(SNAPSHOT_INTERVAL), expiry);

        let compaction = IndexCompaction {
            node: self.clone(),
            first: self.inner.replica.table_keys(Table::Archive).start,
        };
        self.workers().spawn(
            Worker::per_node("index-compaction").every(INDEX_INTERVAL),
            compaction,
        );

        self.start_scrub();
    }

    async fn flush_due(self) -> RunResult {
        let tables = &self.inner.tables;
        if tables.disk().is_some_and(|disk| disk.segments().is_due()) {
            tables.flush(&self.inner.writer, FlushScope::Due).await?;
        }
        Ok(Next::Idle)
    }
}

/// Takes a snapshot, and removes the entries from the disk that the previous run has seen.
struct LogExpiry<R: Replica> {
    node: RaftNode<R>,
    /// The applied index at the previous run.
    due: u64,
    purged: u64,
}

impl<R: Replica> Task for LogExpiry<R> {
    async fn run(&mut self) -> RunResult {
        let node = &self.node;
        let applied = node.progress().applied();
        if *node.inner.growth.covered_index().borrow() < applied {
            node.take_snapshot().await?;
        }

        // A purge rewrites sled's file, which in the old layout would copy the tables too.
        if self.purged < self.due && node.segments().is_some() {
            node.purge_log(self.due).await?;
            self.purged = self.due;
        }

        self.due = applied;
        Ok(Next::Idle)
    }
}

struct IndexCompaction<R: Replica> {
    node: RaftNode<R>,
    /// The first message at the last compaction.
    first: u64,
}

impl<R: Replica> Task for IndexCompaction<R> {
    async fn run(&mut self) -> RunResult {
        let kept = self.node.inner.replica.table_keys(Table::Archive);
        let expired = kept.start.saturating_sub(self.first);
        if expired > MIN_EXPIRED_MESSAGES.max(kept.end - kept.start) {
            let index = self.node.archive_index().clone();
            blocking(move || index.compact()).await?;
            self.first = kept.start;
        }
        Ok(Next::Idle)
    }
}
