//! Turns a member whose data directory is damaged into a new node, once the others can do without it.

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use hearth_cluster::history::{self, Event};
use hearth_cluster::membership::bootstrap::JoiningNode;
use hearth_raft::{Identity, OpenError, StoppedNode};
use hearth_transport::Dialer;

use crate::node::{StartError, WAIT_LOG_INTERVAL};

const RETRY_INTERVAL: Duration = Duration::from_secs(1);

/// Handles the failure to open `dir`. Damage ends with [`StartError::SetAside`], unless there is no other seed.
pub(super) async fn after(
    error: OpenError,
    dir: &Path,
    node: &JoiningNode,
    dialer: &Dialer,
) -> StartError {
    if !error.is_damage() || node.seeds.iter().all(|seed| *seed == node.advertise) {
        return error.into();
    }
    let is_trusted = !matches!(error, OpenError::IdentityMissing(_));
    let old = Identity::read(dir).ok().flatten().filter(|_| is_trusted);
    let mut logged: Option<Instant> = None;
    loop {
        let room = hearth_raft::check_room_to_rejoin(dir);
        let Err(reason) = node.check_rejoin(dialer, old.as_ref()).await.and(room) else {
            return set_aside(dir, &error).map_or_else(StartError::Open, StartError::SetAside);
        };
        if logged.is_none_or(|at| at.elapsed() > WAIT_LOG_INTERVAL) {
            logged = Some(Instant::now());
            tracing::error!(damage = %error, "this node's data is damaged, and it cannot rejoin as a new member yet: {reason}");
        }
        tokio::time::sleep(RETRY_INTERVAL).await;
    }
}

/// Whether the identity, which the other seeds contradict, is also contradicted by the node's own log. Changes nothing.
pub(super) async fn find_damage(dir: &Path) -> Option<OpenError> {
    let opened = match StoppedNode::open(dir) {
        Ok(node) => node.close().await,
        Err(error) => Err(error),
    };
    opened
        .err()
        .filter(|error| matches!(error, OpenError::IdentityMissing(_)))
}

fn set_aside(dir: &Path, damage: &OpenError) -> Result<PathBuf, OpenError> {
    let aside = hearth_raft::set_aside(dir)?;
    let text = format!(
        "Set the damaged data aside in {}, and rejoining as a new member",
        aside.display()
    );
    tracing::warn!(event = Event::REPAIR, %damage, "{text}");
    if let Err(error) = history::record_while_stopped(dir, Event::REPAIR, text) {
        tracing::warn!(%error, "cannot record the repair in the metrics history");
    }
    Ok(aside)
}
