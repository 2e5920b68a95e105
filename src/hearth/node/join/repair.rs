//! Repairs a member that cannot open its data directory. A lost snapshot is fetched from a seed. Any other damage turns the
//! member into a new node, once the others can do without it.

use std::path::Path;
use std::time::{Duration, Instant};

use hearth_cluster::StartupWait;
use hearth_cluster::history::{self, Event};
use hearth_cluster::membership::bootstrap::JoiningNode;
use hearth_raft::{Identity, NeededSnapshot, OpenError, StoppedNode};
use hearth_transport::Dialer;

use crate::node::StartError;
use crate::node::waiting::WAIT_LOG_INTERVAL;

const RETRY_INTERVAL: Duration = Duration::from_secs(1);

/// What the cluster's status says about this node.
const AWAITS_SNAPSHOT: &str = "waiting for a snapshot from another node";
pub(super) const AWAITS_REJOIN: &str = "damaged, and waiting to rejoin as a new member";

pub(super) struct Repair<'a> {
    pub dir: &'a Path,
    pub node: &'a JoiningNode,
    pub dialer: &'a Dialer,
    pub wait: &'a StartupWait,
}

impl Repair<'_> {
    /// Handles the failure to open the directory. After a success it can be opened again.
    pub(super) async fn handle_open_error(&self, error: OpenError) -> Result<(), StartError> {
        match &error {
            OpenError::SnapshotMissing { needed, reason, .. }
                if self.other_seeds().next().is_some() =>
            {
                self.fetch_snapshot(*needed, reason).await;
                Ok(())
            }
            _ => Err(self.rejoin(error).await),
        }
    }

    fn other_seeds(&self) -> impl Iterator<Item = &String> {
        self.node
            .seeds
            .iter()
            .filter(|seed| **seed != self.node.advertise)
    }

    async fn fetch_snapshot(&self, needed: NeededSnapshot, damage: &str) {
        self.wait.set(Some(AWAITS_SNAPSHOT));

        let mut last_logged = None;
        loop {
            let mut reasons = Vec::new();
            for seed in self.other_seeds() {
                match needed.fetch(self.dir, self.dialer, seed).await {
                    Ok(index) => {
                        let text = format!("Fetched the snapshot at entry {index} from {seed}");
                        record_repair(self.dir, damage, text);
                        self.wait.set(None);
                        return;
                    }
                    Err(failure) => reasons.push(format!("{seed}: {failure}")),
                }
            }

            if is_log_due(&mut last_logged) {
                tracing::error!(
                    damage,
                    "this node has lost its snapshot, and cannot fetch one yet: {}",
                    reasons.join("; ")
                );
            }
            tokio::time::sleep(RETRY_INTERVAL).await;
        }
    }

    /// Waits until the cluster can do without this member, sets its data aside and returns
    /// [`StartError::SetAside`]. Returns `error` itself if that is no damage, or there is no other seed.
    pub(super) async fn rejoin(&self, error: OpenError) -> StartError {
        if !error.is_damage() || self.other_seeds().next().is_none() {
            return error.into();
        }

        self.wait.set(Some(AWAITS_REJOIN));
        let mut last_logged = None;
        while let Err(reason) = self.check_rejoin(&error).await {
            if is_log_due(&mut last_logged) {
                tracing::error!(damage = %error, "this node's data is damaged, and it cannot rejoin as a new member yet: {reason}");
            }
            tokio::time::sleep(RETRY_INTERVAL).await;
        }

        self.set_aside(&error)
    }

    /// Checks that the cluster can do without this node's data, and that the disk has room to rejoin.
    async fn check_rejoin(&self, error: &OpenError) -> Result<(), String> {
        // With this error, an identity that can be read belongs to another node.
        let is_own = !matches!(error, OpenError::IdentityMissing(_));
        let identity = Identity::read(self.dir).ok().flatten().filter(|_| is_own);

        self.node
            .check_rejoin(self.dialer, identity.as_ref())
            .await?;
        hearth_raft::check_room_to_rejoin(self.dir)
    }

    fn set_aside(&self, damage: &OpenError) -> StartError {
        hearth_raft::set_aside(self.dir).map_or_else(StartError::Open, |aside| {
            let text = format!(
                "Set the damaged data aside in {}, and rejoining as a new member",
                aside.display()
            );
            record_repair(self.dir, &damage.to_string(), text);
            StartError::SetAside(aside)
        })
    }
}

fn is_log_due(last_logged: &mut Option<Instant>) -> bool {
    let is_due = last_logged.is_none_or(|at| at.elapsed() > WAIT_LOG_INTERVAL);
    if is_due {
        *last_logged = Some(Instant::now());
    }
    is_due
}

/// Checks that the directory is not in use, and that the saved identity belongs to the log beside it. Changes nothing.
pub(super) async fn check_store(dir: &Path) -> Result<(), OpenError> {
    StoppedNode::open(dir)?.close().await
}

fn record_repair(dir: &Path, damage: &str, text: String) {
    tracing::warn!(event = Event::REPAIR, %damage, "{text}");
    if let Err(error) = history::record_while_stopped(dir, Event::REPAIR, text) {
        tracing::warn!(%error, "cannot record the repair in the metrics history");
    }
}
