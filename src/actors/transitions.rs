//! Gives the proposer of an entry the state directly before and after it.
//!
//! What an entry did can be too large for a reply, which every node remembers. So only the proposer's node keeps the
//! two states, and only while the request waits for them.

use std::sync::{Arc, OnceLock, Weak};

use hearth_base::sync::Mutex;
use hearth_state::{RequestId, State};

#[derive(Clone, Debug)]
pub struct Transition {
    pub before: Arc<State>,
    pub after: Arc<State>,
}

/// It stays empty if the entry is a retry, or reaches this node in a snapshot.
pub(crate) type Slot = OnceLock<Transition>;

pub(crate) type Watched = Vec<(RequestId, Weak<Slot>)>;

#[derive(Clone, Debug, Default)]
pub struct Transitions(Arc<Mutex<Watched>>);

impl Transitions {
    /// Call it before the request with this id is proposed.
    pub fn watch(&self, id: RequestId) -> Arc<Slot> {
        let slot = Arc::default();

        let mut watched = self.0.lock();
        watched.retain(|(_, slot)| slot.strong_count() > 0);
        watched.push((id, Arc::downgrade(&slot)));
        slot
    }

    /// The requests that are watched now. That includes every watched entry that is already committed.
    pub(crate) fn watched(&self) -> Watched {
        let mut watched = self.0.lock();
        watched.retain(|(_, slot)| slot.strong_count() > 0);
        watched.clone()
    }
}
