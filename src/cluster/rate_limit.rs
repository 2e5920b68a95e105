//! Cluster-wide rate limits: the number of requests allowed per time window, across all nodes.
//!
//! The leader grants shares of the remaining budget, and a node requests another share when it has
//! used up its own. Shares shrink with the budget, so little is stranded on other nodes. A new
//! leader starts a new window.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use hearth_base::sync::{Mutex, MutexGuard};
use hearth_transport::cluster::{ShareRequest, ShareResponse};

use super::openraft_group::OpenraftGroup;
use super::raft_group::{RaftClient, RaftMember};

/// Each share is the remaining budget divided by this, rounded up.
const SHARE_DIVISOR: u32 = 32;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Quota {
    pub requests: u32,
    pub window: Duration,
}

/// The remainder of a quota: of the cluster-wide total on the leader, or of a share on any node.
#[derive(Clone, Copy, Debug)]
struct Budget {
    quota: Quota,
    requests: u32,
    /// When the window ends, in the monotonic time of this process.
    end: Duration,
    /// Whether the leader had no budget left to grant.
    is_last: bool,
}

#[derive(Debug, PartialEq, Eq)]
enum SpendResult {
    Allowed,
    /// The quota is exhausted for this long.
    Exhausted(Duration),
    /// The local share is used up, but the leader may have more.
    NeedsShare,
}

/// Budgets by quota name. Expired entries are removed on insertion, so there is one entry per name
/// in use.
type Budgets = Arc<Mutex<HashMap<String, Budget>>>;

/// This node's quota budgets. Clones share the same state.
#[derive(Clone, Debug, Default)]
struct Quotas {
    /// The cluster-wide budgets from which this node grants shares while it is the leader.
    totals: Budgets,
    shares: Budgets,
}

fn lock(table: &Budgets) -> MutexGuard<'_, HashMap<String, Budget>> {
    table.lock()
}

impl Budget {
    fn is_current(&self, quota: Quota, now: Duration) -> bool {
        self.quota == quota && now < self.end
    }
}

impl Quotas {
    /// Grants a share of the cluster-wide budget. Returns its size and the time left in the window.
    fn grant_share(&self, name: &str, quota: Quota, now: Duration) -> (u32, Duration) {
        let mut totals = lock(&self.totals);
        let open = totals
            .get(name)
            .filter(|budget| budget.is_current(quota, now));
        let mut budget = open.copied().unwrap_or(Budget {
            quota,
            requests: quota.requests,
            end: now + quota.window,
            is_last: false,
        });

        let share = budget.requests.div_ceil(SHARE_DIVISOR);
        budget.requests -= share;

        totals.retain(|_, budget| now < budget.end);
        totals.insert(name.to_owned(), budget);
        (share, budget.end - now)
    }

    fn spend(&self, name: &str, quota: Quota, now: Duration) -> SpendResult {
        let mut shares = lock(&self.shares);
        match shares
            .get_mut(name)
            .filter(|budget| budget.is_current(quota, now))
        {
            Some(budget) if budget.requests > 0 => {
                budget.requests -= 1;
                SpendResult::Allowed
            }
            Some(budget) if budget.is_last => SpendResult::Exhausted(budget.end - now),
            _ => SpendResult::NeedsShare,
        }
    }

    /// Adds a share granted by the leader.
    fn add_share(
        &self,
        name: &str,
        quota: Quota,
        now: Duration,
        (granted, valid_for): (u32, Duration),
    ) {
        let mut shares = lock(&self.shares);
        shares.retain(|_, budget| now < budget.end);

        let before = shares
            .get(name)
            .filter(|budget| budget.is_current(quota, now));
        let budget = Budget {
            quota,
            requests: before.map_or(0, |budget| budget.requests) + granted,
            end: now + valid_for,
            is_last: granted == 0,
        };
        shares.insert(name.to_owned(), budget);
    }
}

/// Enforces quotas across the cluster. Clones share the budgets.
#[derive(Clone)]
pub(crate) struct RateLimiter {
    group: OpenraftGroup,
    quotas: Quotas,
}

impl RateLimiter {
    pub(crate) fn new(group: OpenraftGroup) -> Self {
        Self {
            group,
            quotas: Quotas::default(),
        }
    }

    /// Spends one request of a quota. If the quota is exhausted, returns the time until it resets.
    ///
    /// Nothing is counted while there is no leader, when a request can only read local state
    /// anyway.
    pub(crate) async fn spend(&self, name: &str, quota: Quota) -> Option<Duration> {
        loop {
            match self.quotas.spend(name, quota, self.group.now()) {
                SpendResult::Allowed => return None,
                SpendResult::Exhausted(wait) => return Some(wait),
                SpendResult::NeedsShare => {}
            }
            let share = self.request_share(name, quota).await?;
            self.quotas.add_share(name, quota, self.group.now(), share);
        }
    }

    async fn request_share(&self, name: &str, quota: Quota) -> Option<(u32, Duration)> {
        let leader = self.group.leader()?;
        if leader == self.group.me() {
            return Some(self.quotas.grant_share(name, quota, self.group.now()));
        }

        let request = ShareRequest {
            name: name.to_owned(),
            requests: quota.requests,
            window_ms: millis(quota.window),
        };
        let peer_client = self.group.peer_client().ok()?;
        let address = self.group.address_of(leader)?;
        let share = peer_client.share(leader, &address, request).await.ok()?;

        let valid_for = Duration::from_millis(share.lasts_ms);
        share.requests.map(|requests| (requests, valid_for))
    }

    /// Handles another node's request for a share.
    pub(crate) fn share(&self, request: &ShareRequest) -> ShareResponse {
        if self.group.leader() != Some(self.group.me()) {
            return ShareResponse::default();
        }

        let quota = Quota {
            requests: request.requests,
            window: Duration::from_millis(request.window_ms),
        };
        let now = self.group.now();
        let (requests, valid_for) = self.quotas.grant_share(&request.name, quota, now);
        ShareResponse {
            requests: Some(requests),
            lasts_ms: millis(valid_for),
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
    fn drain(leader: &Quotas, node: &Quotas, now: Duration, max: u32) -> u32 {
        let mut passed = 0;
        while passed < max {
            match node.spend("k", QUOTA, now) {
                SpendResult::Allowed => passed += 1,
                SpendResult::Exhausted(_) => break,
                SpendResult::NeedsShare => {
                    node.add_share("k", QUOTA, now, leader.grant_share("k", QUOTA, now))
                }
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
    fn an_exhausted_quota_resets_with_the_next_window() {
        let leader = Quotas::default();
        let now = Duration::from_secs(5);
        assert_eq!(drain(&leader, &leader, now, 1000), 600);
        let later = now + Duration::from_secs(20);
        let wait = SpendResult::Exhausted(Duration::from_secs(40));
        assert_eq!(leader.spend("k", QUOTA, later), wait);
        assert_eq!(drain(&leader, &leader, now + QUOTA.window, 1), 1);
    }
}
