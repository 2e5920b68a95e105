//! Records cluster time, warns when it is in doubt, and takes an administrator's confirmation of it.

use std::sync::Arc;
use std::time::Duration;

use hearth_base::clock::{self, Timestamp};
use hearth_base::telemetry::health::Check;
use hearth_base::worker::{Next, RunResult, Task, Worker};
use hearth_state::Command;
use hearth_state::nodes::{Command as Nodes, DeletionHold};

use super::ClusterManager;
use crate::common::backend::Request;
use crate::{AuditText, Backend, Caller, ServiceError};

const INTERVAL: Duration = Duration::from_secs(1);

impl ClusterManager {
    pub(super) fn start_time_worker(&self) {
        let worker = Worker::leader_only("cluster-time")
            .checks(&[Check::ClusterTime])
            .every(INTERVAL);
        let task = TimeCheck(Arc::clone(&self.backend));
        self.backend.workers().spawn(worker, task);
    }

    /// Vouches for the current cluster time, which ends a hold on deletions. Returns that time.
    ///
    /// # Errors
    /// The caller is no administrator, or the cluster is unavailable.
    pub async fn confirm_time(&self, caller: &Caller) -> Result<Timestamp, ServiceError> {
        let now = Timestamp::now();
        let text = AuditText::new(format!("confirmed the cluster time {}", now.to_stamp()));
        let command = Command::Nodes(Nodes::ConfirmTime);
        self.backend
            .execute(Request::audited(caller, text, command))
            .await?;
        Ok(now)
    }
}

struct TimeCheck(Arc<Backend>);

impl TimeCheck {
    fn describe_dispute(&self) -> Option<String> {
        let cluster = &self.0.cluster;
        let describe = |(node, ahead)| {
            let name = cluster.name_of(node);
            match clock::is_skewed(ahead) {
                true => format!("{name} is {} it", clock::describe_offset(ahead)),
                false => format!("{name} has that time"),
            }
        };

        let clocks = Vec::from_iter(cluster.disputed_clocks()?.into_iter().map(describe));
        Some(format!(
            "no majority of the voters' clocks agrees, so the cluster goes by the earliest plausible time: {}",
            clocks.join(", ")
        ))
    }
}

fn describe_hold(hold: DeletionHold) -> String {
    format!(
        "cluster time has jumped forward from {} to {}, because a clock is wrong or the cluster was down; deletions by age are held until {}",
        hold.from.to_stamp(),
        hold.to.to_stamp(),
        hold.until().to_stamp()
    )
}

impl Task for TimeCheck {
    async fn run(&mut self) -> RunResult {
        self.0.cluster.record_time().await?;

        let checkpoint = self.0.local().nodes.time_checkpoint();
        let hold = checkpoint.and_then(|checkpoint| checkpoint.hold);
        let doubts = [hold.map(describe_hold), self.describe_dispute()];
        let doubts = Vec::from_iter(doubts.into_iter().flatten());

        let warning = (!doubts.is_empty()).then(|| doubts.join("; "));
        self.0.findings().set_warning(Check::ClusterTime, warning);
        Ok(Next::Idle)
    }
}
