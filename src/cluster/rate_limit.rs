//! Cluster-wide rate limits: the number of requests allowed per time window, across all nodes.
//!
//! The leader grants shares of the remaining budget, and a node requests another share when it has
//! used up its own. Shares shrink with the budget, so little is stranded on other nodes. A new
//! leader starts a new window.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use hearth_transport::cluster::{ShareRequest, ShareResponse};

use super::Cluster;
use super::raft_group::{RaftClient, RaftMember};

/// Each share is the remaining budget divided by this, rounded up.
const PART: u32 = 32;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Quota {
    pub requests: u32,
    pub window: Duration,
}

/// The remainder of a quota: of the cluster-wide total on the leader, or of a share on any node.
#[derive(Clone, Copy, Debug)]
struct Left {
    quota: Quota,
    requests: u32,
    /// When the window ends, in the monotonic time of this process.
    end: Duration,
    /// Whether the leader had no budget left to grant.
    is_last: bool,
}

#[derive(Debug, PartialEq, Eq)]
enum Spent {
    Yes,
    /// The quota is exhausted for this long.
    No(Duration),
    /// The local share is used up, but the leader may have more.
    Ask,
}

/// Budgets by quota name. Expired entries are removed on insertion, so there is one entry per name
/// in use.
type Table = Arc<Mutex<HashMap<String, Left>>>;

/// This node's quota budgets. Clones share the same state.
#[derive(Clone, Debug, Default)]
pub struct Quotas {
    /// The cluster-wide budgets from which this node grants shares while it is the leader.
    whole: Table,
    shares: Table,
}

fn lock(table: &Table) -> MutexGuard<'_, HashMap<String, Left>> {
    table.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Left {
    fn is_of(&self, quota: Quota, now: Duration) -> bool {
        self.quota == quota && now < self.end
    }
}

impl Quotas {
    /// Grants a share of the cluster-wide budget. Returns its size and the time left in the window.
    fn hand_out(&self, name: &str, quota: Quota, now: Duration) -> (u32, Duration) {
        let mut whole = lock(&self.whole);
        let open = whole.get(name).filter(|left| left.is_of(quota, now));
        let mut left = open.copied().unwrap_or(Left {
            quota,
            requests: quota.requests,
            end: now + quota.window,
            is_last: false,
        });
        let share = left.requests.div_ceil(PART);
        left.requests -= share;
        whole.retain(|_, left| now < left.end);
        whole.insert(name.to_owned(), left);
        (share, left.end - now)
    }

    fn spend(&self, name: &str, quota: Quota, now: Duration) -> Spent {
        let mut shares = lock(&self.shares);
        match shares.get_mut(name).filter(|left| left.is_of(quota, now)) {
            Some(left) if left.requests > 0 => {
                left.requests -= 1;
                Spent::Yes
            }
            Some(left) if left.is_last => Spent::No(left.end - now),
            _ => Spent::Ask,
        }
    }

    /// Adds a share granted by the leader.
    fn receive(&self, name: &str, quota: Quota, now: Duration, (more, lasts): (u32, Duration)) {
        let mut shares = lock(&self.shares);
        shares.retain(|_, left| now < left.end);
        let before = shares.get(name).filter(|left| left.is_of(quota, now));
        let left = Left {
            quota,
            requests: before.map_or(0, |left| left.requests) + more,
            end: now + lasts,
            is_last: more == 0,
        };
        shares.insert(name.to_owned(), left);
    }
}

impl Cluster {
    /// Spends one request of a quota. If the quota is exhausted, returns the time until it resets.
    ///
    /// Nothing is counted while there is no leader, when a request can only read local state
    /// anyway.
    pub async fn spend(&self, name: &str, quota: Quota) -> Option<Duration> {
        loop {
            match self.quotas.spend(name, quota, self.group.now()) {
                Spent::Yes => return None,
                Spent::No(wait) => return Some(wait),
                Spent::Ask => {}
            }
            let share = self.ask_for_share(name, quota).await?;
            self.quotas.receive(name, quota, self.group.now(), share);
        }
    }

    async fn ask_for_share(&self, name: &str, quota: Quota) -> Option<(u32, Duration)> {
        let leader = self.group.leader()?;
        if leader == self.group.me() {
            return Some(self.quotas.hand_out(name, quota, self.group.now()));
        }
        let request = ShareRequest {
            name: name.to_owned(),
            requests: quota.requests,
            window_ms: millis(quota.window),
        };
        let (calls, at) = (self.group.calls().ok()?, self.group.address_of(leader)?);
        let share = calls.share(leader, &at, request).await.ok()?;
        let lasts = Duration::from_millis(share.lasts_ms);
        share.requests.map(|requests| (requests, lasts))
    }

    /// Handles another node's request for a share.
    pub(super) fn share(&self, request: &ShareRequest) -> ShareResponse {
        if self.group.leader() != Some(self.group.me()) {
            return ShareResponse::default();
        }
        let quota = Quota {
            requests: request.requests,
            window: Duration::from_millis(request.window_ms),
        };
        let now = self.group.now();
        let (requests, lasts) = self.quotas.hand_out(&request.name, quota, now);
        ShareResponse {
            requests: Some(requests),
            lasts_ms: millis(lasts),
        }
    }
}

fn millis(time: Duration) -> u64 {
    u64::try_from(time.as_millis()).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    const QUOTA: Quota = Quota {
        requests: 600,
        window: Duration::from_secs(60),
    };

    /// Returns how many requests, up to `max`, this node allows before it throttles.
    fn drain(leader: &Quotas, node: &Quotas, now: Duration, most: u32) -> u32 {
        let mut passed = 0;
        while passed < most {
            match node.spend("k", QUOTA, now) {
                Spent::Yes => passed += 1,
                Spent::No(_) => break,
                Spent::Ask => node.receive("k", QUOTA, now, leader.hand_out("k", QUOTA, now)),
            }
        }
        passed
    }

    #[test]
    fn all_nodes_together_spend_one_quota() {
        let leader = Quotas::default();
        let nodes = [Quotas::default(), Quotas::default(), leader.clone()];
        for window in 0..3 {
            let now = QUOTA.window * window;
            let mut passed = 0;
            for _ in 0..100 {
                let each = nodes.iter().map(|node| drain(&leader, node, now, 10));
                passed += each.sum::<u32>();
            }
            assert!((540..=600).contains(&passed), "{passed} in window {window}");
        }
    }

    #[test]
    fn who_has_spent_all_waits_for_the_next_window() {
        let leader = Quotas::default();
        let now = Duration::from_secs(5);
        assert_eq!(drain(&leader, &leader, now, 1000), 600);
        let later = now + Duration::from_secs(20);
        let wait = Spent::No(Duration::from_secs(40));
        assert_eq!(leader.spend("k", QUOTA, later), wait);
        assert_eq!(drain(&leader, &leader, now + QUOTA.window, 1), 1);
    }
}
