//! The presence of occupants as it is now, for a client that has missed its changes.

use std::collections::HashMap;
use std::sync::Arc;

use hearth_base::jid::Resource;
use hearth_service::rooms::{occupant_id, occupant_id_secret};
use hearth_state::State;
use hearth_state::rooms::{Address, Cause, Occupant};
use hearth_xml::Element;

use super::occupant::{Presence, is_broadcast, sees_jids};
use crate::foundations::catch_up::OccupantKey;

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

    /// The user's departure, if the client may know of them, and the presence of whoever has the nickname now. Nothing if the
    /// client has left.
    pub(crate) fn presence(&mut self, key: &'s OccupantKey, may_know: bool) -> Vec<Element> {
        let (state, address, nick, user) = (self.state, &key.room, &key.nick, &key.user);
        let room = state.rooms.get(&address.service, &address.room);
        let own = room.and_then(|room| room.occupant(self.serial));
        let Some((room, own)) = room.zip(own).filter(|(_, own)| own.nick != *nick) else {
            return Vec::new();
        };
        let by_nick = self.by_nick.entry(address);
        let by_nick = by_nick.or_insert_with(|| room.iter().map(|one| (&one.nick, one)).collect());
        let holder = by_nick
            .get(nick)
            .copied()
            .or_else(|| state.rooms.lost_occupant(address, nick));
        let holder = holder.filter(|one| is_broadcast(room, one));
        let mut stanzas = Vec::new();
        if may_know && holder.is_none_or(|one| one.session.bare != *user) {
            let former = Occupant {
                session: user.clone().into(),
                nick: nick.clone(),
                // Clients update their list of members from it.
                affiliation: room.affiliations.effective(user, state.groups.of(user)),
                ..Occupant::clone(own)
            };
            stanzas.push(write(state, address, &former, None, key.shows_jid));
        }
        stanzas.extend(holder.map(|one| available(state, address, one, sees_jids(room, own))));
        stanzas
    }
}

pub(super) fn available(
    state: &State,
    address: &Address,
    occupant: &Occupant,
    with_jid: bool,
) -> Element {
    write(state, address, occupant, Some(&occupant.presence), with_jid)
}

/// Without a payload, it is unavailable presence.
fn write(
    state: &State,
    address: &Address,
    occupant: &Occupant,
    payload: Option<&str>,
    with_jid: bool,
) -> Element {
    let presence = Presence {
        address,
        occupant,
        id: &occupant_id(
            &occupant_id_secret(state),
            &address.jid(),
            &occupant.session.bare,
        ),
        is_available: payload.is_some(),
        payload: payload.unwrap_or_default(),
        codes: &[],
        new_nick: None,
        cause: &Cause::default(),
    };
    presence.write(with_jid, false)
}
