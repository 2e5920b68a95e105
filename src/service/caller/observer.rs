//! Gives a caller the states around its writes, so that it can report what they did rather than what it asked for.

use std::sync::Arc;

use hearth_actors::Transition;
use hearth_base::sync::Mutex;
use hearth_state::State;

use super::Caller;

/// The state before a caller's first write and after its last one.
///
/// For groups, rooms and whatever else an atomic change can hold, these are the states directly around the log entry. For
/// other commands, and before format 7, they can also differ by what others have written during the request.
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
    /// This caller with an observer of its writes, for a request that has begun in `state`.
    #[must_use]
    pub fn observed(self, state: &Arc<State>) -> (Self, Arc<Observer>) {
        let observer = Arc::new(Observer {
            initial: Arc::clone(state),
            seen: Mutex::default(),
        });
        let caller = Self {
            observer: Some(Arc::clone(&observer)),
            ..self
        };
        (caller, observer)
    }
}
