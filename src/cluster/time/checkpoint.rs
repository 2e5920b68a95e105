//! Records cluster time in the log, so that the state machine notices a jump, also across a restart of all nodes.
//! See [`TimeCheckpoint`](hearth_state::nodes::TimeCheckpoint).

use std::sync::Arc;

use hearth_actors::Views;
use hearth_base::clock::Timestamp;
use hearth_base::sync::Mutex;
use hearth_state::nodes::{Command as Nodes, TimeReport};
use uuid::Uuid;

use crate::RaftCallError;
use crate::local_node;
use crate::raft_group::RaftMember;

/// Clones share what they have recorded.
#[derive(Clone, Default)]
pub(crate) struct TimeRecorder {
    /// The last checkpoint that this process knows of, and since when, on its monotonic clock.
    last: Arc<Mutex<Option<(Timestamp, i64)>>>,
    writing: Arc<tokio::sync::Mutex<()>>,
}

impl TimeRecorder {
    /// Writes a checkpoint if one is due, and this node is a leader that serves. Only then does it have cluster time.
    pub(crate) async fn record_if_due(
        &self,
        group: &impl RaftMember,
        views: &Views,
    ) -> Result<(), RaftCallError> {
        let _writing = self.writing.lock().await;
        if group.leader() != Some(group.me()) || !group.has_lease() {
            return Ok(());
        }

        let local = group.local_clocks();
        let now = group.cluster_clock().now(local);
        let checkpoint = views.load().nodes.time_checkpoint();

        let previous = checkpoint.map(|checkpoint| checkpoint.at);
        let elapsed_ms = previous.map_or(0, |at| self.elapsed_since(at, local.monotonic));
        if checkpoint.is_some_and(|checkpoint| !checkpoint.is_due(now)) {
            return Ok(());
        }

        let report = TimeReport {
            time: now,
            previous,
            elapsed_ms,
        };
        let payload = local_node::encode(group, views, Uuid::new_v4(), Nodes::RecordTime(report))?;
        group.write(payload).await?;

        *self.last.lock() = Some((now, local.monotonic));
        Ok(())
    }

    /// For how long this process has known of the checkpoint. At least that much time has really passed since then.
    fn elapsed_since(&self, checkpoint: Timestamp, monotonic: i64) -> u64 {
        let mut last = self.last.lock();
        let known = last.filter(|(at, _)| *at == checkpoint);
        let (_, since) = last.insert(known.unwrap_or((checkpoint, monotonic)));
        monotonic.abs_diff(*since)
    }
}
