//! The serialised presence of sessions, so that a wave of logins serialises each one once.

use std::collections::HashMap;
use std::sync::Arc;

use hearth_base::sync::{Mutex, MutexGuard};
use hearth_state::State;
use hearth_state::sessions::{Presence, Session};

use super::stanza::write;
use crate::foundations::delivery::outbox::Outgoing;

struct Entry {
    presence: Presence,
    avatar: Option<Arc<str>>,
    stanza: Outgoing,
}

/// By the serial of the session. It is cleared periodically, so it is no larger than the state's own presence.
#[derive(Default)]
pub(crate) struct PresenceCache(Mutex<HashMap<u64, Entry>>);

impl PresenceCache {
    /// The same as [`write()`].
    pub(crate) fn get(&self, state: &State, session: &Session) -> Outgoing {
        let avatar = state.vcards.photo(session.username());
        if let Some(entry) = self.lock().get(&session.serial)
            && entry.presence == session.presence
            && entry.avatar.as_ref() == avatar
        {
            return entry.stanza.clone();
        }
        let stanza = Outgoing::from(write(state, session));
        let entry = Entry {
            presence: session.presence.clone(),
            avatar: avatar.cloned(),
            stanza: stanza.clone(),
        };
        self.lock().insert(session.serial, entry);
        stanza
    }

    pub(crate) fn clear(&self) {
        drop(std::mem::take(&mut *self.lock()));
    }

    fn lock(&self) -> MutexGuard<'_, HashMap<u64, Entry>> {
        self.0.lock()
    }
}
