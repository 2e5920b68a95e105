//! Signals changes of the leader, the vote, this node's role and the membership.
//!
//! openraft's server metrics also contain the time of the last contact with the leader, so on a
//! follower they change with every append. One task filters them for all who wait.

use openraft::alias::WatchReceiverOf;
use openraft::async_runtime::WatchReceiver;
use openraft::metrics::RaftServerMetrics;
use tokio::sync::watch;

use super::types::TypeConfig;

type Metrics = RaftServerMetrics<TypeConfig>;

/// The returned channel closes when Raft stops.
pub(crate) fn watch(mut metrics: WatchReceiverOf<TypeConfig, Metrics>) -> watch::Receiver<()> {
    let (changed, changes) = watch::channel(());
    let mut known = without_contact(&metrics.borrow_watched());
    tokio::spawn(async move {
        while metrics.changed().await.is_ok() {
            let current = without_contact(&metrics.borrow_watched());
            if current != known {
                known = current;
                changed.send_replace(());
            }
        }
    });
    changes
}

fn without_contact(metrics: &Metrics) -> Metrics {
    let mut metrics = metrics.clone();
    metrics.last_leader_contact = None;
    metrics
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use openraft::ServerState;
    use openraft::async_runtime::watch::WatchSender;
    use openraft::type_config::TypeConfigExt;

    use super::*;
    use crate::types::Vote;

    #[tokio::test]
    async fn a_new_leader_is_signalled_but_contact_with_it_is_not() {
        let mut metrics = Metrics {
            id: 1,
            vote: Vote::new_committed(1, 2),
            state: ServerState::Follower,
            current_leader: Some(2),
            last_leader_contact: None,
            membership_config: Default::default(),
            committed_membership_config: Default::default(),
        };
        let (sender, receiver) = TypeConfig::watch_channel(metrics.clone());
        let mut changes = watch(receiver);
        metrics.current_leader = Some(3);
        sender.send(metrics.clone()).unwrap();
        changes.changed().await.unwrap();

        metrics.last_leader_contact = Some(TypeConfig::now().into());
        sender.send(metrics).unwrap();
        drop(sender);
        assert!(changes.changed().await.is_err(), "closed without a change");
    }
}
