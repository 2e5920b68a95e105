//! The rules for messages that are sent to a room through the API, without joining it.

use std::sync::Arc;

use hearth_base::jid::{BareJid, Resource};

use super::occupants::entry_role;
use super::{Occupant, Role, Room};
use crate::Refusal;
use crate::affiliations::Affiliation;

impl Room {
    /// One of a user's clients in the room.
    pub fn occupant_of(&self, user: &BareJid) -> Option<&Arc<Occupant>> {
        self.iter().find(|one| one.session.bare == *user)
    }

    /// Checks that a user has voice, or would have it after joining.
    pub(crate) fn check_voice(
        &self,
        user: &BareJid,
        affiliation: Option<Affiliation>,
    ) -> Result<(), Refusal> {
        if let Some(occupant) = self.occupant_of(user) {
            return self.speaker(occupant.serial).map(drop);
        }
        match entry_role(affiliation, self)? {
            Role::Visitor => Err(Refusal::NoVoice),
            Role::Participant | Role::Moderator => Ok(()),
        }
    }

    /// The nickname for a message of a user or of the server: `wanted`, the current or the reserved
    /// one, or else the sender's name.
    pub(crate) fn nick_for(
        &self,
        sender: &BareJid,
        wanted: Option<&Resource>,
    ) -> Result<Resource, Refusal> {
        let reserved = self.affiliations.nick(sender);
        let required = reserved.filter(|_| self.settings.login_restricted_to_nickname);
        if required.zip(wanted).is_some_and(|(own, new)| own != new) {
            return Err(Refusal::NicknameFixed);
        }
        let occupant = self.occupant_of(sender);
        let known = wanted.or(occupant.map(|one| &one.nick)).or(reserved);
        let nick = known.map_or_else(|| default_nick(sender), |nick| Ok(nick.clone()))?;
        match self.is_nick_taken(&nick, sender) {
            true => Err(Refusal::NicknameTaken(nick.to_string())),
            false => Ok(nick),
        }
    }
}

/// The username, or the domain for the server.
pub(crate) fn default_nick(sender: &BareJid) -> Result<Resource, Refusal> {
    let name = sender.split('@').next().unwrap_or_default();
    Resource::parse(name).map_err(|_| Refusal::NotAllowed)
}
