//! Limits the guesses at the passwords of rooms. Its counters are its own, so that they never block a login.

use hearth_base::config;
use hearth_base::jid::Domain;
use hearth_state::State;
use hearth_state::rooms::{Address, JoinRequest};

use super::Throttled;
use super::throttle::{Keys, Throttle};

pub(crate) struct RoomPasswordGate(Throttle);

impl RoomPasswordGate {
    pub(crate) fn new(config: &config::Throttle) -> Self {
        Self(Throttle::new(config))
    }

    /// Lets a join go on to the state machine, which decides it, and counts its password if that is wrong in `state`.
    ///
    /// # Errors
    /// The user has tried too many passwords for this room, whether or not this one is right.
    pub(crate) fn admit(
        &self,
        state: &State,
        own: &Domain,
        address: &Address,
        entrant: &JoinRequest,
    ) -> Result<(), Throttled> {
        let room = state.rooms.get(&address.service, &address.room);
        let room = room.filter(|room| room.occupant(entrant.serial).is_none());
        let required = room.and_then(|room| room.settings.required_password());
        let Some((required, offered)) = required.zip(entrant.password.as_ref()) else {
            return Ok(());
        };

        // A guest can get another name at any time, and so can the users of another server.
        let user = &entrant.session.bare;
        let has_account = user.domain() == own.as_str() && !user.is_guest();
        let source = match has_account {
            true => user.as_str(),
            false => user.domain(),
        };

        let room = address.jid();
        let keys = Keys {
            source: self.0.digest((&room, source)),
            name: Some(self.0.digest((&room, user))),
        };
        let wrong = (offered != required).then(|| self.0.digest(offered.expose()));
        self.0.admit_guess(keys, wrong)
    }
}
