//! Sends heartbeats to the leader, and holds the majority lease while they are answered.
//!
//! The leader responds only after a quorum has confirmed its leadership. A response therefore
//! proves that this node is on the majority side, which a heartbeat from the leader would not.

use std::time::Duration;

use hearth_base::clock::LocalClocks;
use hearth_base::ids::process;
use hearth_transport::cluster::HeartbeatRequest;
use tokio::sync::watch;

use super::announcement::Announcer;
use crate::lease::LeaseTimer;
use crate::openraft_group::OpenraftGroup;
use crate::raft_group::{HeartbeatError, RaftMember};
use crate::time::{self, ClockReadings, Deadline};

const INTERVAL: Duration = Duration::from_millis(500);

/// After this many consecutive failures, a node without a lease asks the other members whether it
/// has been removed.
const FAILURE_THRESHOLD: u32 = 10;

/// For how many heartbeats a confirmed leader without cluster time waits for the clocks of a majority. They never arrive
/// if the other nodes cannot call it.
const MAX_UNDECIDED: u32 = 10;

/// The task that sends heartbeats and renews the majority lease.
pub(crate) struct HeartbeatSender<G = OpenraftGroup> {
    pub group: G,
    pub announcer: Announcer<G>,
    /// Used while this node is the leader.
    pub clocks: ClockReadings,
    /// Receives the reason when the cluster removes this node or refuses this process.
    pub stopped: watch::Sender<Option<String>>,
}

impl<G: RaftMember> HeartbeatSender<G> {
    /// Runs until the node stops. An answered heartbeat renews the lease for `lease`.
    pub(crate) async fn run(self, lease: Duration) {
        let mut timer = LeaseTimer::new(lease);
        let mut failures = 0;
        let mut undecided = 0;

        loop {
            let sent_at = self.group.now();
            let limit = timer.remaining(sent_at).unwrap_or(lease);
            match self.heartbeat(limit, &mut undecided).await {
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

    async fn heartbeat(&self, limit: Duration, undecided: &mut u32) -> Result<(), HeartbeatError> {
        let temporary = |error: &str| HeartbeatError::Temporary(error.to_owned());
        let response = async {
            match self.group.leader() {
                None => Err(temporary("no leader is known")),
                Some(leader) if leader == self.group.me() => {
                    let confirmed = self.group.confirm_leadership().await;
                    confirmed.map_err(|error| temporary(&format!("{error:?}")))?;
                    self.decide_time(undecided)
                }
                Some(leader) => {
                    let sent = self.group.local_clocks();
                    let response = self.group.heartbeat(leader, self.request(sent)).await?;
                    time::follow(&self.group, sent, &response);
                    Ok(())
                }
            }
        };

        let response = self.group.within(limit, response).await;
        response.unwrap_or_else(|| Err(temporary("the heartbeat timed out")))
    }

    /// Fails while the leader has no cluster time, so that it does not serve by its own clock. `undecided` counts that.
    fn decide_time(&self, undecided: &mut u32) -> Result<(), HeartbeatError> {
        let deadline = match *undecided < MAX_UNDECIDED {
            true => Deadline::Pending,
            false => Deadline::Passed,
        };

        let state = self.announcer.views.load();
        if time::decide(&self.group, &self.clocks, &state, deadline).is_none() {
            *undecided = undecided.saturating_add(1);
            return Err(HeartbeatError::Temporary(time::UNDECIDED.to_owned()));
        }

        *undecided = 0;
        Ok(())
    }

    fn request(&self, local: LocalClocks) -> HeartbeatRequest {
        let own = &self.announcer.own;
        let (oldest_format, newest_format) = own.formats;
        let (time, basis) = time::encode(self.group.cluster_clock().get(local));

        HeartbeatRequest {
            node: self.group.me(),
            applied: self.group.applied(),
            oldest_format: oldest_format.into(),
            newest_format: newest_format.into(),
            version: hearth_base::version::with_commit(),
            draining: !own.may_lead(),
            process: process().into_bytes().to_vec().into(),
            zone: own.zone.clone(),
            clock: Some(local.wall.0),
            time,
            basis,
        }
    }
}
