//! Sends heartbeats to the leader, and holds the majority lease while they are answered.
//!
//! The leader responds only after a quorum has confirmed its leadership. A response therefore
//! proves that this node is on the majority side, which a heartbeat from the leader would not.

use std::time::Duration;

use hearth_base::clock::Timestamp;
use hearth_base::ids::process;
use hearth_transport::cluster::HeartbeatRequest;
use tokio::sync::watch;

use super::announcement::Announcer;
use crate::lease::LeaseTimer;
use crate::openraft_group::OpenraftGroup;
use crate::raft_group::{HeartbeatError, RaftMember};

const INTERVAL: Duration = Duration::from_millis(500);

/// After this many consecutive failures, a node without a lease asks the other members whether it
/// has been removed.
const FAILURE_THRESHOLD: u32 = 10;

/// The task that sends heartbeats and renews the majority lease.
pub(crate) struct HeartbeatSender<G = OpenraftGroup> {
    pub group: G,
    pub announcer: Announcer<G>,
    /// Receives the reason when the cluster removes this node or refuses this process.
    pub stopped: watch::Sender<Option<String>>,
}

impl<G: RaftMember> HeartbeatSender<G> {
    /// Runs until the node stops. An answered heartbeat renews the lease for `lease`.
    pub(crate) async fn run(self, lease: Duration) {
        let mut timer = LeaseTimer::new(lease);
        let mut failures = 0;

        loop {
            let sent_at = self.group.now();
            let limit = timer.remaining(sent_at).unwrap_or(lease);
            match self.heartbeat(limit).await {
                Ok(()) => {
                    timer.renew(sent_at);
                    failures = 0;
                }
                Err(HeartbeatError::Removed(reason)) => return self.stop(reason),
                Err(HeartbeatError::Temporary(error)) => {
                    tracing::debug!(error, "the leader did not answer a heartbeat");
                    failures += 1;
                    if failures == FAILURE_THRESHOLD && timer.end().is_some() {
                        tracing::warn!(error, "heartbeats to the leader keep failing");
                    }
                }
            }
            self.group.set_lease(timer.end());

            // Peers do not contact a node that was removed, so it has to ask them.
            if failures >= FAILURE_THRESHOLD
                && timer.remaining(self.group.now()).is_none()
                && let Some(reason) = self.announcer.check_membership().await
            {
                return self.stop(reason);
            }

            let next = timer.next_check(sent_at, sent_at + INTERVAL);
            self.group.sleep_until(next).await;
            self.group.set_lease(timer.end());
        }
    }

    fn stop(&self, reason: String) {
        self.group.set_lease(None);
        self.stopped.send_replace(Some(reason));
    }

    async fn heartbeat(&self, limit: Duration) -> Result<(), HeartbeatError> {
        let temporary = |error: &str| HeartbeatError::Temporary(error.to_owned());
        let response = async {
            match self.group.leader() {
                None => Err(temporary("no leader is known")),
                Some(leader) if leader == self.group.me() => {
                    let confirmed = self.group.read_index().await;
                    confirmed.map_err(|error| temporary(&format!("{error:?}")))
                }
                Some(leader) => self.group.heartbeat(leader, self.request()).await,
            }
        };

        let response = self.group.within(limit, response).await;
        response
            .unwrap_or_else(|| Err(temporary("the heartbeat timed out")))
            .map(drop)
    }

    fn request(&self) -> HeartbeatRequest {
        let own = &self.announcer.own;
        let (oldest_format, newest_format) = own.formats;
        HeartbeatRequest {
            node: self.group.me(),
            applied: self.group.applied(),
            oldest_format: oldest_format.into(),
            newest_format: newest_format.into(),
            version: hearth_base::version::with_commit(),
            draining: !own.may_lead(),
            process: process().into_bytes().to_vec().into(),
            zone: own.zone.clone(),
            clock: Some(Timestamp::local_now().0),
        }
    }
}
