//! Per-account quotas: the limits in effect, and who uses how much.
//!
//! The replicated state does the accounting and the enforcement; see [`hearth_state::quotas`].

use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::sync::Arc;

use hearth_base::clock::Timestamp;
use hearth_base::jid::{BareJid, Domain, Localpart};
use hearth_base::telemetry::trace;
use hearth_state::pubsub::Revision;
use hearth_state::quotas::Quota;
use hearth_state::{Context, Refusal, State};

pub use crate::common::backend::quota_limits::limit;
use crate::common::backend::quota_limits::{is_exempt, limits};
use crate::{Backend, ServiceError};

/// The maximum number of accounts in a list of the largest consumers.
pub const TOP_MAX: usize = 1000;

/// One account's use of one quota.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Usage {
    pub account: Localpart,
    pub used: u64,
    /// Administrators are metered, but never refused.
    pub is_exempt: bool,
}

/// The `top` accounts that use the most of a quota, largest first and then by name.
fn rank(state: &State, domain: &Domain, quota: Quota, top: usize) -> Vec<Usage> {
    let (now, mut largest) = (Timestamp::now(), BinaryHeap::new());
    for (name, _) in state.users.after(None) {
        let used = state.quota_usage(domain, &BareJid::new(Some(name), domain), quota, now);
        if used > 0 {
            largest.push((Reverse(used), name));
        }
        if largest.len() > top {
            largest.pop();
        }
    }
    let usage = |(Reverse(used), name): (Reverse<u64>, &Localpart)| Usage {
        account: name.clone(),
        used,
        is_exempt: is_exempt(state, domain, name),
    };
    largest.into_sorted_vec().into_iter().map(usage).collect()
}

/// Reports and checks the quota usage of accounts.
pub struct QuotaManager {
    backend: Arc<Backend>,
}

impl QuotaManager {
    pub(crate) fn new(backend: &Arc<Backend>) -> Arc<Self> {
        Arc::new(Self {
            backend: Arc::clone(backend),
        })
    }

    pub fn usage(&self, state: &State, account: &Localpart, quota: Quota) -> Usage {
        let jid = self.backend.jid(account);
        Usage {
            account: account.clone(),
            used: state.quota_usage(self.backend.domain(), &jid, quota, Timestamp::now()),
            is_exempt: is_exempt(state, self.backend.domain(), account),
        }
    }

    /// The `top` accounts that use the most of a quota, largest first. Accounts that use none of it
    /// are left out. It visits every account, so it runs on a blocking thread.
    ///
    /// # Errors
    /// [`ServiceError::Internal`] if the node is shutting down.
    pub async fn largest_consumers(
        &self,
        state: &Arc<State>,
        quota: Quota,
        top: usize,
    ) -> Result<Vec<Usage>, ServiceError> {
        let (state, domain) = (Arc::clone(state), self.backend.domain().clone());
        let ranked = trace::spawn_blocking(move || rank(&state, &domain, quota, top));
        ranked.await.map_err(ServiceError::internal)
    }

    /// The context of an entry that would follow `state`, for checks before a proposal.
    pub(crate) fn next_context(&self, state: &State) -> Context {
        Context::new(
            state.index + 1,
            Timestamp::now(),
            self.backend.domain().clone(),
            state.nodes.format(),
        )
    }

    /// Checks the PEP items that a client writes through a legacy protocol: bookmarks in private
    /// storage, and the photo in a vCard.
    pub(crate) fn check_revision(
        &self,
        state: &State,
        account: &Localpart,
        revision: &Revision,
    ) -> Result<(), Refusal> {
        let (jid, quota) = (self.backend.jid(account), Quota::PubSubBytes);
        let cx = self.next_context(state);
        let before = state.quota_usage(&cx.domain, &jid, quota, cx.at);
        let after = state.pubsub.bytes_after(&cx, account, revision);
        limits(state, &cx.domain, &jid, &[quota]).check(quota, before, after)
    }
}
