//! Makes a starting node wait for the log entries that the service layer needs, and logs what holds them back.
//!
//! The service layer knows no store format below [`OLDEST_SERVED`], and needs the cluster's bootstrap. The node already
//! takes part in Raft meanwhile, and its probes say that it is live but not ready.

use std::time::Duration;

use hearth_actors::Views;
use hearth_base::config::Config;
use hearth_base::formats::OLDEST_SERVED;
use hearth_cluster::Cluster;
use hearth_raft::{BOOTSTRAP_NODE_ID, Node};
use hearth_state::State;
use tokio::time::sleep;

use super::StartError;
use super::bootstrap::domain;

/// How often a waiting node logs what it is waiting for.
pub(super) const WAIT_LOG_INTERVAL: Duration = Duration::from_secs(10);

#[derive(Clone, Copy)]
enum Missing {
    Bootstrap,
    Format,
}

impl Missing {
    fn of(raft: &Node, state: &State) -> Option<Self> {
        // The founder writes the bootstrap itself, once the format is raised.
        let is_founder = raft.identity().node_id == BOOTSTRAP_NODE_ID;
        if !is_founder && !domain::is_initialized(state) {
            return Some(Self::Bootstrap);
        }
        (state.nodes.format() < OLDEST_SERVED).then_some(Self::Format)
    }
}

/// Waits, without a time limit, until the state has a format that is served. Except on the founder, it is then initialized.
///
/// # Errors
/// The node has to stop.
pub(super) async fn until_servable(
    config: &Config,
    raft: &Node,
    cluster: &Cluster,
    views: &Views,
) -> Result<(), StartError> {
    let missing = || Missing::of(raft, &views.load());

    let servable = async {
        let mut applied = 0;
        while missing().is_some() {
            raft.progress().wait(applied + 1).await;
            applied = raft.progress().applied();
        }
    };

    let log = async {
        // Every new node waits a moment for the bootstrap, which is not worth a line.
        if matches!(missing(), Some(Missing::Bootstrap)) {
            sleep(WAIT_LOG_INTERVAL).await;
        }
        while let Some(missing) = missing() {
            let what = describe(missing, config, cluster).await;
            tracing::info!(applied = raft.progress().applied(), "waiting for {what}");
            sleep(WAIT_LOG_INTERVAL).await;
        }
    };

    tokio::select! {
        biased;
        () = servable => Ok(()),
        reason = raft.stopped() => Err(StartError::Bootstrap(reason)),
        reason = cluster.stopped() => Err(StartError::Join(reason)),
        () = log => Ok(()),
    }
}

async fn describe(missing: Missing, config: &Config, cluster: &Cluster) -> String {
    if let Missing::Bootstrap = missing {
        let advertised = config.cluster.advertised().unwrap_or_default();
        return format!("log replication; the leader must be able to reach {advertised}");
    }

    let overview = cluster.overview(false).await;
    let upgrade = format!(
        "the upgrade from store format {} to {OLDEST_SERVED}, for which a majority must run this release, and older releases must be stopped",
        overview.format
    );
    let members = overview
        .not_ready_for(OLDEST_SERVED.into())
        .map(|(member, reason)| format!("{}: {reason}", member.name));
    Vec::from_iter(std::iter::once(upgrade).chain(members)).join("; ")
}
