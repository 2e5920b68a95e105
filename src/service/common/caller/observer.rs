//! Gives a caller the states around its writes, so that it can report what they did rather than what it asked for.

use std::sync::Arc;

use hearth_actors::Transition;
use hearth_base::sync::Mutex;
use hearth_state::State;

use super::{Caller, Destination};

/// The state before a caller's first write and after its last one.
#[derive(Debug)]
pub struct Observer {
    /// The state in which the request has begun.
    initial: Arc<State>,
    seen: Mutex<Option<Transition>>,
}

impl Observer {
    pub fn transition(&self) -> Transition {
        let seen = self.seen.lock().clone();
        seen.unwrap_or_else(|| Transition {
            before: Arc::clone(&self.initial),
            after: Arc::clone(&self.initial),
        })
    }

    /// Records a write. `before` is `None` if the state directly before it is not known.
    pub(crate) fn record(&self, before: Option<Arc<State>>, after: Arc<State>) {
        let mut seen = self.seen.lock();
        let first = seen.take().map(|earlier| earlier.before).or(before);
        let before = first.unwrap_or_else(|| Arc::clone(&self.initial));
        *seen = Some(Transition { before, after });
    }
}

impl Caller {
    /// This caller with an observer of its writes to the log, for a request that has begun in `state`.
    #[must_use]
    pub fn observed(mut self, state: &Arc<State>) -> (Self, Arc<Observer>) {
        let observer = Arc::new(Observer {
            initial: Arc::clone(state),
            seen: Mutex::default(),
        });

        if let Destination::Log(watching) = &mut self.destination {
            *watching = Some(Arc::clone(&observer));
        }
        (self, observer)
    }
}
