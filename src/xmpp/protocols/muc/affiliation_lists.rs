//! A room's lists of owners, admins, members and outcasts, as clients read them (XEP-0045 §9, §10).
//!
//! They have each user under the effective affiliation, because clients encrypt for the users in these lists.

use std::collections::{HashMap, HashSet};

use hearth_base::jid::BareJid;
use hearth_service::rooms;
use hearth_state::State;
use hearth_state::affiliations::{Affiliate, Affiliation};
use hearth_state::rooms::{Occupant, Room};
use hearth_xml::{Element, ns};

use super::occupant::shows_jids;
use crate::foundations::rsm::RsmRequest;
use crate::foundations::sender::Sender;
use crate::foundations::stanza_error::{StanzaCondition, StanzaError};

/// The size of a page, and how many members of groups a list can have without paging.
const MAX_ITEMS: usize = 5_000;

/// Somebody who reads a room's lists.
#[derive(Clone, Copy)]
pub(super) struct Reader {
    pub affiliation: Option<Affiliation>,
    pub is_occupant: bool,
}

impl Reader {
    /// Anyone who can change a list may read it (§9.2, §9.5, §10.5, §10.8). The lists contain real JIDs, so other
    /// occupants and affiliated users get them only in a non-anonymous room, and never the ban list.
    pub(super) fn may_read(self, room: &Room, list: Affiliation) -> bool {
        match (self.affiliation, list) {
            (Some(Affiliation::Owner), _) => true,
            (Some(Affiliation::Admin), Affiliation::Member | Affiliation::Outcast) => true,
            (Some(Affiliation::Outcast), _) | (_, Affiliation::Outcast) => false,
            (own, _) => shows_jids(room) && (own.is_some() || self.is_occupant),
        }
    }

    /// Whether the lists include the members of groups. A visitor of an open room must not learn who is in a group.
    pub(super) fn sees_groups(self, room: &Room) -> bool {
        self.is_manager()
            || self.affiliation == Some(Affiliation::Member) && room.settings.members_only
    }

    fn is_manager(self) -> bool {
        matches!(
            self.affiliation,
            Some(Affiliation::Owner | Affiliation::Admin)
        )
    }
}

/// The lists of one room, for one reader.
pub(super) struct Lists<'s> {
    state: &'s State,
    room: &'s Room,
    reader: Reader,
    occupants: HashMap<&'s BareJid, &'s Occupant>,
}

impl<'s> Lists<'s> {
    pub(super) fn new(state: &'s State, room: &'s Room, sender: &Sender) -> Self {
        let reader = Reader {
            affiliation: rooms::affiliation(state, room, &sender.jid.bare),
            is_occupant: room.occupant(sender.serial).is_some(),
        };

        let mut occupants = HashMap::new();
        for one in room.iter() {
            occupants.entry(&one.session.bare).or_insert(&**one);
        }
        Self {
            state,
            room,
            reader,
            occupants,
        }
    }

    pub(super) fn is_for_manager(&self) -> bool {
        self.reader.is_manager()
    }

    /// The children of the response to `query`: a page if it asks for one, and otherwise the whole list.
    pub(super) fn read(
        &self,
        list: Affiliation,
        query: &Element,
    ) -> Result<Vec<Element>, StanzaError> {
        if !self.reader.may_read(self.room, list) {
            return Err(StanzaCondition::Forbidden.into());
        }
        let item = |user| self.item(user, list);

        if query.child("set", ns::RSM).is_some() {
            let all = self.direct(list).chain(self.inherited(list));
            let request = RsmRequest::of(query)?;
            let page = request.page(all.map(|user| (user.as_str(), user)), MAX_ITEMS, Some)?;

            let set = page.set(|user| (*user).to_owned());
            return Ok(page.items.into_values().map(item).chain([set]).collect());
        }

        let inherited = Vec::from_iter(self.inherited(list).take(MAX_ITEMS + 1));
        if inherited.len() > MAX_ITEMS {
            let text = format!(
                "the list has more than {MAX_ITEMS} users from groups; request it in pages (XEP-0059)"
            );
            return Err(StanzaError::new(StanzaCondition::PolicyViolation).with_text(text));
        }
        Ok(self.direct(list).chain(inherited).map(item).collect())
    }

    /// Whether an item of a request only repeats one of a list, so that nothing is to be stored. A ban is always stored, because
    /// it has to outlast the user's membership in a banned group.
    pub(super) fn is_restated_by(&self, item: &Element) -> bool {
        let Some(user) = item.attr("jid").and_then(|jid| BareJid::parse(jid).ok()) else {
            return false;
        };
        let is_listed = |list: &Affiliation| {
            *list != Affiliation::Outcast
                && self.reader.may_read(self.room, *list)
                && (self.is_direct(&user) || self.granting_group(&user).is_some())
        };
        let Some(list) = self.effective(&user).filter(is_listed) else {
            return false;
        };

        // Without a role, an occupant's nickname is a request to reserve it.
        let listed = self.item(&user, list);
        let nick = match item.attr("role") {
            Some(_) => listed.attr("nick"),
            None => self.room.affiliations.nick(&user).map(|nick| nick.as_str()),
        };
        item.attr("affiliation") == Some(list.as_str())
            && item
                .attr("role")
                .is_none_or(|role| Some(role) == listed.attr("role"))
            && item
                .attr("nick")
                .is_none_or(|requested| Some(requested) == nick)
    }

    /// # Errors
    /// The user is in a list only through a group, so a removal would have no effect.
    pub(super) fn check_removable(&self, user: &BareJid) -> Result<(), StanzaError> {
        let is_readable = self
            .effective(user)
            .is_some_and(|list| self.reader.may_read(self.room, list));

        match self.granting_group(user) {
            Some(group) if is_readable && !self.is_direct(user) => {
                let text = format!(
                    "{user} has this affiliation through the group {group}, which a server administrator manages"
                );
                Err(StanzaError::new(StanzaCondition::NotAllowed).with_text(text))
            }
            _ => Ok(()),
        }
    }

    /// The users in a list who have an entry of their own, in the order of those entries.
    fn direct(&self, list: Affiliation) -> impl Iterator<Item = &'s BareJid> {
        let entries = self.room.affiliations.in_order().into_iter();
        let users = entries.filter_map(|(affiliate, _)| match affiliate {
            Affiliate::User(user) => Some(user),
            Affiliate::Group(_) => None,
        });
        users.filter(move |user| self.effective(user) == Some(list))
    }

    /// The other users in a list, as far as the reader sees them.
    fn inherited(&self, list: Affiliation) -> impl Iterator<Item = &'s BareJid> {
        let (state, affiliations) = (self.state, &self.room.affiliations);
        let groups = affiliations
            .list(list)
            .into_iter()
            .filter_map(|affiliate| match affiliate {
                Affiliate::Group(name) => state.groups.get(name),
                Affiliate::User(_) => None,
            });
        let presumed = affiliations
            .presumed_outcasts()
            .take_while(move |_| list == Affiliation::Outcast);
        let members = groups.flat_map(|group| group.members()).chain(presumed);

        let mut seen = HashSet::new();
        let visible = self
            .reader
            .sees_groups(self.room)
            .then_some(members)
            .into_iter()
            .flatten();
        visible.filter(move |user| {
            seen.insert(*user) && !self.is_direct(user) && self.effective(user) == Some(list)
        })
    }

    fn effective(&self, user: &BareJid) -> Option<Affiliation> {
        rooms::affiliation(self.state, self.room, user)
    }

    fn is_direct(&self, user: &BareJid) -> bool {
        self.room
            .affiliations
            .of(&Affiliate::User(user.clone()))
            .is_some()
    }

    /// A group that gives the user their effective affiliation.
    fn granting_group(&self, user: &BareJid) -> Option<String> {
        let effective = self.effective(user)?;
        let mut groups = self.state.groups.of(user).map(ToString::to_string);
        groups.find(|name| {
            self.room.affiliations.of(&Affiliate::Group(name.clone())) == Some(effective)
        })
    }

    fn item(&self, user: &BareJid, list: Affiliation) -> Element {
        let occupant = self.occupants.get(user);
        let nick = self
            .room
            .affiliations
            .nick(user)
            .or(occupant.map(|one| &one.nick));

        Element::new("item", ns::MUC_ADMIN)
            .with_attr("affiliation", list.as_str())
            .with_attr("jid", user.to_string())
            .with_optional_attr("nick", nick.map(ToString::to_string))
            .with_optional_attr("role", occupant.map(|one| one.role.as_str()))
    }
}
