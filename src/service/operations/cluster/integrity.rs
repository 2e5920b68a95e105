//! Scrubs on request, and the acceptance of records that no node has any more.

use std::sync::Arc;
use std::time::Duration;

use hearth_base::addresses::ClientAddress;
use hearth_base::worker::{Next, RunResult, Worker};
use hearth_cluster::Scrub;
use hearth_raft::Damage;
use hearth_state::tables::Loss;
use hearth_state::{Command, Table, nodes};
use hearth_store::tables::{blocking, keyspace_of};

use super::ClusterManager;
use crate::common::backend::Request;
use crate::{AuditText, Caller, ServiceError};

const WORKER: &str = "recorded-losses";
const INTERVAL: Duration = Duration::from_secs(5);

fn damage_of(Loss { table, keys }: Loss) -> Damage {
    Damage {
        space: keyspace_of(table),
        keys,
    }
}

impl ClusterManager {
    /// Verifies the disks of all nodes. `index` returns the progress of the scrub that an earlier call has begun.
    ///
    /// # Errors
    /// The cluster is unavailable.
    pub async fn scrub(&self, caller: &Caller, index: Option<u64>) -> Result<Scrub, ServiceError> {
        match index {
            Some(_) => drop(self.backend.read().await?),
            None => {
                self.write_audit_entry(caller, "began to scrub the stores of all nodes")
                    .await?
            }
        }
        Ok(self.backend.cluster.scrub_all(index).await)
    }

    /// The known losses, each with whether it is accepted.
    ///
    /// # Errors
    /// A node does not answer.
    pub async fn losses(&self) -> Result<Vec<(Damage, bool)>, ServiceError> {
        let state = self.backend.read().await?;
        let open = self
            .backend
            .cluster
            .find_losses()
            .await?
            .into_iter()
            .map(|damage| (damage, false));
        Ok(open
            .chain(state.nodes.losses().map(|loss| (damage_of(loss), true)))
            .collect())
    }

    /// Accepts the loss of the records that no node has, and returns them.
    ///
    /// # Errors
    /// A node does not answer, or the cluster is unavailable.
    pub async fn accept_losses(&self, caller: &Caller) -> Result<Vec<Damage>, ServiceError> {
        // Losses that were accepted through another node must not be found again.
        self.backend.read().await?;

        let lost = self.backend.cluster.find_losses().await?;
        for loss in Vec::from_iter(lost.iter().filter_map(Damage::as_loss)) {
            // A retry finds other losses, so their position in the list cannot identify them.
            let number = loss.keys.start * Table::ALL.len() as u64 + loss.table as u64;
            let step = caller.nth(usize::try_from(number).map_err(ServiceError::internal)?);
            self.accept(&step, loss).await?;
        }

        self.backend
            .cluster
            .repair_now()
            .await
            .map_err(ServiceError::Temporary)?;
        Ok(lost)
    }

    async fn accept(&self, caller: &Caller, loss: Loss) -> Result<(), ServiceError> {
        let text = AuditText::new(format!("accepted the loss of {}", damage_of(loss.clone())));
        let command = match loss.table {
            // The feed promises every change after a cursor, so earlier cursors must end.
            Table::Changes => self.feed.expiry_before(loss.keys.end).await?,
            _ => Command::Nodes(nodes::Command::AcceptLoss(loss)),
        };
        self.backend
            .execute(Request::audited(caller, text, command))
            .await
    }

    pub(crate) fn start_recording_losses(self: &Arc<Self>) {
        self.backend.spawn_worker(
            Worker::per_node(WORKER).every(INTERVAL),
            self,
            Self::record_losses,
        );
    }

    /// Lets the only node of a new cluster finish a recovery or a restore before it serves. The workers retry what fails.
    pub async fn settle_losses(&self) {
        let _ = self.backend.cluster.repair_now().await;
        let _ = self.backend.workers().run_to_completion(WORKER).await;
    }

    /// Writes to the log what a restore or a recovery has left out.
    async fn record_losses(self: Arc<Self>) -> RunResult {
        let cluster = &self.backend.cluster;
        let state = self.backend.local();

        // Backups do not include the feed.
        if let Some(gap) = cluster.feed_before_restore()
            && gap.keys.end > state.changes.keys().start
        {
            tracing::info!("no node has the {gap}, as after a restore; they expire");
            let expiry = self.feed.expiry_before(gap.keys.end).await?;
            self.backend.execute(Request::as_node(expiry)).await?;
        }

        // `hearth recover` runs on a stopped node, so it leaves the losses that it accepts in a file.
        let node = cluster.group().node().clone();
        let (losses, node) = blocking(move || Ok((node.unrecorded_losses()?, node))).await?;
        if !losses.is_empty() {
            for loss in losses {
                let caller = Caller::new("hearth recover", ClientAddress::LOCALHOST, "recovery");
                self.accept(&caller, loss).await?;
            }
            blocking(move || node.clear_unrecorded_losses()).await?;
        }
        Ok(Next::Idle)
    }
}
