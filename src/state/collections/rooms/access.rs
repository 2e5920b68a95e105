//! Who has access to a room without presenting its password, through XMPP or the API, and which history they get.

use hearth_base::jid::BareJid;

use super::occupants::{affiliation, entry_role};
use super::{GroupchatMessage, Room};
use crate::affiliations::Affiliation;
use crate::messages::{Messages, RoomPost};
use crate::{Context, Refusal, State};

impl Room {
    /// The discussion history without the messages whose retention has ended, oldest first.
    pub fn retained_history<'a>(
        &'a self,
        messages: &'a Messages,
    ) -> impl DoubleEndedIterator<Item = &'a GroupchatMessage> {
        let all = self.history.iter().map(|message| &**message);
        all.filter(|message| !messages.has_expired(message.id))
    }

    /// Admits occupants, affiliated users, and to an open room everybody who is not banned.
    ///
    /// # Errors
    /// The refusal that a join would get.
    pub fn check_access(
        &self,
        affiliation: Option<Affiliation>,
        is_occupant: bool,
    ) -> Result<(), Refusal> {
        entry_role(affiliation, self)?;
        if affiliation.is_some() || is_occupant {
            Ok(())
        } else if self.is_locked {
            Err(Refusal::room_locked())
        } else if self.settings.required_password().is_some() {
            Err(Refusal::WrongPassword)
        } else {
            Ok(())
        }
    }
}

impl RoomPost {
    /// The additional checks for an API key that is limited to the account `from`.
    pub(crate) fn check_account_key(
        &self,
        cx: &Context,
        from: &BareJid,
        state: &State,
    ) -> Result<(), Refusal> {
        // The command itself refuses a missing or locked room.
        let Some(room) = state.rooms.at(&self.address).filter(|room| !room.is_locked) else {
            return Ok(());
        };
        room.check_access(
            affiliation(state, room, from),
            room.occupant_of(from).is_some(),
        )?;
        match &self.nick {
            Some(nick) if nick.eq_ignore_ascii_case(cx.domain.as_str()) => {
                Err(Refusal::NicknameTaken(nick.to_string()))
            }
            _ => Ok(()),
        }
    }
}
