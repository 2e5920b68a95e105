//! The presence of occupants as it is now, for a client that has missed its changes.

use std::collections::HashMap;
use std::sync::Arc;

use hearth_base::jid::{BareJid, Resource};
use hearth_service::rooms::{occupant_id, occupant_id_secret};
use hearth_state::State;
use hearth_state::rooms::{Address, Cause, Occupant};
use hearth_xml::Element;

use super::occupant::{Presence, is_broadcast, sees_jids};

pub(crate) struct CurrentOccupants<'s> {
    state: &'s State,
    /// The serial of the client's session.
    serial: u64,
    by_nick: HashMap<&'s Address, HashMap<&'s Resource, &'s Arc<Occupant>>>,
}

impl<'s> CurrentOccupants<'s> {
    pub(crate) fn new(state: &'s State, serial: u64) -> Self {
        Self {
            state,
            serial,
            by_nick: HashMap::new(),
        }
    }

    /// The presence of whoever has this nickname, or else the departure of its `former` holder. `None` if the client has left.
    pub(crate) fn presence(
        &mut self,
        address: &'s Address,
        nick: &Resource,
        former: Option<&BareJid>,
    ) -> Option<Element> {
        let state = self.state;
        let room = state.rooms.get(&address.service, &address.room)?;
        let own = room.occupant(self.serial).filter(|own| own.nick != *nick)?;
        let by_nick = self.by_nick.entry(address);
        let by_nick = by_nick.or_insert_with(|| room.iter().map(|one| (&one.nick, one)).collect());
        let holder = by_nick
            .get(nick)
            .copied()
            .or_else(|| state.rooms.lost_occupant(address, nick));
        let holder = holder.filter(|one| is_broadcast(room, one));
        let occupant = match (holder, former) {
            (Some(holder), _) => &**holder,
            // Clients update their list of members from the affiliation.
            (None, Some(user)) => &Occupant {
                session: user.clone().into(),
                nick: nick.clone(),
                affiliation: room.affiliations.effective(user, state.groups.of(user)),
                presence: Arc::default(),
                ..Occupant::clone(own)
            },
            (None, None) => return None,
        };
        let presence = Presence {
            address,
            occupant,
            id: &occupant_id(
                &occupant_id_secret(state),
                &address.jid(),
                &occupant.session.bare,
            ),
            is_available: holder.is_some(),
            payload: &occupant.presence,
            codes: &[],
            new_nick: None,
            cause: &Cause::default(),
        };
        Some(presence.write(sees_jids(room, own), false))
    }
}
