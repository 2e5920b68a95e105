//! Service discovery of a chat service's rooms and of a room's occupants (XEP-0045 §6.3, §6.5).

use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;

use hearth_base::jid::{Jid, Localpart};
use hearth_state::State;
use hearth_state::rooms::{Address, Room};
use hearth_xml::Element;
use hearth_xml::ns;

use super::{address, is_open};
use crate::foundations::rsm::{self, RsmRequest};
use crate::foundations::sender::Sender;
use crate::foundations::stanza_error::{StanzaCondition, StanzaError};

/// The maximum number of rooms or occupants in one response.
const MAX_ITEMS: usize = 1_000;

/// Lists the public rooms of a service, or the occupants of a room. Only a public, open room lists
/// its occupants to outsiders.
pub(crate) fn items(
    sender: &Sender,
    state: &State,
    to: &Jid,
    request: &Element,
) -> Result<Element, StanzaError> {
    match address(to) {
        Ok(address) => Ok(occupants(sender, state, &address)),
        Err(_) => rooms(state, to.domain(), &RsmRequest::of(request)?),
    }
}

fn occupants(sender: &Sender, state: &State, address: &Address) -> Element {
    let room = state.rooms.get(&address.service, &address.room);
    let is_shown = |room: &&Arc<Room>| {
        (is_open(room) && room.settings.public) || room.occupant(sender.serial).is_some()
    };
    let nicks = room.filter(is_shown).into_iter();
    let nicks: BTreeSet<_> = nicks
        .flat_map(|room| room.iter())
        .map(|one| &one.nick)
        .collect();
    let items = nicks.into_iter().take(MAX_ITEMS).map(|nick| {
        let jid = Jid::new(address.jid(), Some(nick.clone()));
        Element::new("item", ns::DISCO_ITEMS).with_attr("jid", jid.to_string())
    });
    Element::new("query", ns::DISCO_ITEMS).with_children(items)
}

/// One page of the room list, with localparts as result set ids (XEP-0059). A truncated list
/// includes `<set/>` even if the client did not request paging, so that it knows there are more.
fn rooms(state: &State, service: &str, wanted: &RsmRequest) -> Result<Element, StanzaError> {
    let name = |id: &Option<String>| id.as_deref().map(Localpart::parse).transpose();
    let after = name(&wanted.after).map_err(|_| StanzaCondition::ItemNotFound)?;
    let before = name(&wanted.before).map_err(|_| StanzaCondition::ItemNotFound)?;
    let limit = wanted.max.unwrap_or(MAX_ITEMS).min(MAX_ITEMS);
    let rooms = state.rooms.after(service, after.as_ref());
    let rooms = rooms.take_while(|(name, _)| before.as_ref().is_none_or(|before| *name < before));
    let public = rooms.filter(|(_, room)| room.is_listed());
    let mut page = VecDeque::new();
    for room in public {
        page.push_back(room);
        if page.len() > limit {
            match wanted.from_end {
                true => drop(page.pop_front()),
                false => break,
            }
        }
    }
    let is_partial = page.len() > limit || *wanted != RsmRequest::default();
    page.truncate(limit);
    let id = |room: Option<&(&Localpart, &Arc<Room>)>| room.map(|(name, _)| name.to_string());
    let ends = id(page.front()).zip(id(page.back()));
    let items = page.into_iter().map(|(name, room)| {
        let shown = room.settings.natural_name.as_deref().unwrap_or(name);
        Element::new("item", ns::DISCO_ITEMS)
            .with_attr("jid", format!("{name}@{service}"))
            .with_attr("name", shown)
    });
    Ok(Element::new("query", ns::DISCO_ITEMS)
        .with_children(items)
        .with_children(is_partial.then(|| rsm::ends(ends))))
}
