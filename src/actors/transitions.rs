//! Gives the proposer of an atomic change the state directly before and after it.
//!
//! What a change did can be too large for a reply, which every node remembers. So only the proposer's node keeps the
//! two states, and only while the request waits for them.

use std::sync::{Arc, OnceLock, Weak};

use hearth_base::sync::Mutex;
use hearth_state::{RequestId, State};

#[derive(Clone, Debug)]
pub struct Transition {
    pub before: Arc<State>,
    pub after: Arc<State>,
}

/// It stays empty if the change is a retry, or reaches this node in a snapshot.
type Slot = OnceLock<Transition>;

type Watched = Vec<(RequestId, Weak<Slot>)>;

#[derive(Clone, Debug, Default)]
pub struct Transitions(Arc<Mutex<Watched>>);

impl Transitions {
    /// Call it before the change with this id is proposed.
    pub fn watch(&self, id: RequestId) -> Arc<Slot> {
        let slot = Arc::default();

        let mut watched = self.0.lock();
        watched.retain(|(_, slot)| slot.strong_count() > 0);
        watched.push((id, Arc::downgrade(&slot)));
        slot
    }

    /// The slots that wait for this change.
    pub(crate) fn watching(&self, id: Option<RequestId>) -> Vec<Arc<Slot>> {
        let watched = self.0.lock();
        let matching = watched.iter().filter(|(own, _)| Some(*own) == id);
        matching.filter_map(|(_, slot)| slot.upgrade()).collect()
    }
}
