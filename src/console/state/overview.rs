//! The cached cluster overview, and the display names of nodes.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use hearth_base::sync::MutexGuard;
use hearth_service::cluster::{MemberStatus, Overview};
use hearth_state::State;
use tokio::task::JoinHandle;
use tokio::time::timeout;
use uuid::Uuid;

use super::Console;

/// A cached overview older than this is refreshed in the background.
const OVERVIEW_REFRESH_AGE: Duration = Duration::from_secs(1);
/// A cached overview older than this is not used.
const OVERVIEW_MAX_AGE: Duration = Duration::from_secs(5);
/// How long the banner waits for a new overview, and how old a cached one may be after that.
const BANNER_TIMEOUT: Duration = Duration::from_millis(250);
const BANNER_MAX_AGE: Duration = Duration::from_secs(30);

/// The last cluster overview, and when it was fetched.
pub(super) type CachedOverview = Option<(Instant, Arc<Overview>)>;

impl Console {
    /// The cluster overview, at most a few seconds old. A caller waits for the other nodes only if
    /// there is no recent one in the cache, or if this node has lost or regained its quorum since.
    pub(crate) async fn overview(self: &Arc<Self>) -> Arc<Overview> {
        let cached_overview = self.cached_overview().clone();
        let is_current = |(since, overview): &(Instant, Arc<Overview>)| {
            since.elapsed() < OVERVIEW_MAX_AGE
                && had_quorum(overview) == Some(self.service.lease().is_valid())
        };
        let Some((since, overview)) = cached_overview.filter(is_current) else {
            return self.fetch_overview().await;
        };
        if since.elapsed() > OVERVIEW_REFRESH_AGE {
            self.fetch_in_background();
        }
        overview
    }

    /// The overview for the banner of every page, which must not wait for a node that hangs.
    pub(crate) async fn banner_overview(self: &Arc<Self>) -> Option<Arc<Overview>> {
        let younger_than = |age: Duration| {
            let (since, overview) = self.cached_overview().clone()?;
            (since.elapsed() < age).then_some(overview)
        };
        if younger_than(OVERVIEW_REFRESH_AGE).is_none()
            && let Some(fetch) = self.fetch_in_background()
        {
            let _ = timeout(BANNER_TIMEOUT, fetch).await; // a live update brings a late result
        }
        younger_than(BANNER_MAX_AGE)
    }

    /// `None` if a fetch is already running.
    fn fetch_in_background(self: &Arc<Self>) -> Option<JoinHandle<Arc<Overview>>> {
        let console = Arc::clone(self);
        let is_running = self.is_refreshing.swap(true, Ordering::Relaxed);
        (!is_running).then(|| tokio::spawn(async move { console.fetch_overview().await }))
    }

    async fn fetch_overview(&self) -> Arc<Overview> {
        let overview = Arc::new(self.service.cluster.overview(false).await);
        *self.cached_overview() = Some((Instant::now(), Arc::clone(&overview)));
        self.is_refreshing.store(false, Ordering::Relaxed);
        overview
    }

    fn cached_overview(&self) -> MutexGuard<'_, CachedOverview> {
        self.overview.lock()
    }

    /// Invalidates the cached overview after a cluster change.
    pub(crate) fn refresh(&self) {
        *self.cached_overview() = None;
    }

    /// A node's display name.
    pub(crate) fn node_name(&self, state: &State, node: Uuid) -> String {
        let cached_overview = self.cached_overview();
        let members = cached_overview
            .iter()
            .flat_map(|(_, overview)| &overview.members);
        let named = members
            .filter(|member| member.uuid == node)
            .map(display_name)
            .next();
        let host = || state.nodes.get(node).map(|node| node.host.clone());
        named.or_else(host).unwrap_or_else(|| "–".into())
    }
}

/// Whether the node that collected the overview had contact with a quorum.
fn had_quorum(overview: &Overview) -> Option<bool> {
    let mut members = overview.members.iter();
    let own = members.find(|member| member.id == overview.queried_node)?;
    own.report.as_ref()?.in_contact
}

/// A node's display name.
pub(crate) fn display_name(member: &MemberStatus) -> String {
    member.name.clone()
}
