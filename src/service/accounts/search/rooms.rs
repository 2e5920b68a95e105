//! Room search for XMPP clients (XEP-0433), by address, name and description.

use std::sync::Arc;

use hearth_base::jid::Localpart;
use hearth_state::State;
use hearth_state::rooms::Room;

use crate::accounts::users::lookup::SearchTerms;
use crate::common::properties::MUC_SEARCH;

/// Whether clients can search for rooms.
pub fn is_room_search_enabled(state: &State) -> bool {
    MUC_SEARCH.get(state)
}

/// A room search query. Without words, every listed room matches.
#[derive(Clone, Debug)]
pub struct RoomSearch {
    pub words: SearchTerms,
    pub in_address: bool,
    pub in_name: bool,
    pub in_description: bool,
}

impl RoomSearch {
    /// The matching rooms of a service, ordered by address.
    pub fn run<'s>(
        &'s self,
        state: &'s State,
        service: &str,
    ) -> impl Iterator<Item = (&'s Localpart, &'s Arc<Room>)> {
        let rooms = state.rooms.after(service, None);
        rooms.filter(move |(name, room)| room.is_listed() && self.matches(name, room))
    }

    fn matches(&self, address: &str, room: &Room) -> bool {
        let (name, description) = (&room.settings.natural_name, &room.settings.description);
        self.words.matches_fields([
            Some(address).filter(|_| self.in_address),
            name.as_deref().filter(|_| self.in_name),
            description.as_deref().filter(|_| self.in_description),
        ])
    }
}
