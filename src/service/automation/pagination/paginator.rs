//! Ties the pages of a list to one snapshot of the state.

use std::sync::Arc;

use hearth_state::State;

use super::cache::SortCache;
use super::cursor::Cursor;
use crate::Backend;
use crate::automation::feed::Feed;

/// Issues cursors, and pins the snapshots that they refer to.
pub struct Paginator {
    backend: Arc<Backend>,
    feed: Arc<Feed>,
    /// Sorted rows that are kept for the following pages.
    pub sort_cache: SortCache,
}

impl Paginator {
    pub(crate) fn new(backend: &Arc<Backend>, feed: &Arc<Feed>) -> Arc<Self> {
        Arc::new(Self {
            backend: Arc::clone(backend),
            feed: Arc::clone(feed),
            sort_cache: SortCache::default(),
        })
    }

    /// The token that continues a list in the snapshot of this log index.
    pub fn cursor_token(&self, index: u64, position: Cursor, digest: &str) -> String {
        position.into_token(self.epoch(), index, digest)
    }

    /// The snapshot of the previous page, if this node still has it. Reading it keeps it pinned.
    pub fn snapshot_of(&self, cursor: &Cursor) -> Option<Arc<State>> {
        let index = cursor.snapshot_index(&self.epoch())?;
        self.backend.cluster.pinned_snapshot(index)
    }

    /// Pins a snapshot on every node, for a list with more than one page. It is `newest` or a later
    /// state. `None` if the Raft log is unavailable.
    pub async fn pin_snapshot(&self, newest: &State) -> Option<Arc<State>> {
        let cluster = &self.backend.cluster;
        match cluster.recent_pinned_snapshot(newest.index) {
            Some(snapshot) => Some(snapshot),
            None => cluster.pin_snapshot().await,
        }
    }

    fn epoch(&self) -> String {
        self.feed.position(0).epoch.to_string()
    }
}
