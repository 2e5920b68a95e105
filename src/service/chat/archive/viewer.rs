//! Which messages a caller may read: all of them, or with an API key for one account, what that account could.

use std::collections::BTreeMap;
use std::sync::Arc;

use hearth_base::jid::{BareJid, Domain, Localpart};
use hearth_state::affiliations::{Affiliate, Affiliation};
use hearth_state::messages::room_index_key;
use hearth_state::rooms::{Address, Room};
use hearth_state::{IndexKey, Refusal, State};

use super::Owner;
use super::stored::Stored;
use crate::Caller;
use crate::chat::rooms::{affiliation, may_read};

#[derive(Clone, Debug)]
pub(crate) struct Viewer {
    account: Option<(Localpart, BareJid)>,
}

pub(crate) fn room_of<'s>(state: &'s State, jid: &BareJid) -> Option<&'s Arc<Room>> {
    Address::of(jid).and_then(|at| state.rooms.get(&at.service, &at.room))
}

/// Whether a local user may read a room, and is in it or is affiliated with it.
fn belongs_to(state: &State, user: &BareJid, jid: &BareJid, room: &Room) -> bool {
    let is_occupant = state
        .sessions
        .of_jid(user)
        .any(|session| room.occupant(session.serial).is_some());
    (is_occupant || affiliation(state, room, user).is_some())
        && may_read(state, &user.to_domain(), (jid, room), user, is_occupant)
}

/// The rooms that a user belongs to, by the index key of their messages.
pub(super) fn rooms_of(state: &State, user: &BareJid) -> BTreeMap<IndexKey, BareJid> {
    let groups = state
        .groups
        .of(user)
        .map(|name| Affiliate::Group(name.to_string()));
    let affiliates: Vec<_> = groups.chain([Affiliate::User(user.clone())]).collect();
    let affiliated = affiliates.iter().flat_map(|one| state.rooms.of(one));
    let entered = state
        .sessions
        .of_jid(user)
        .flat_map(|session| state.rooms.entered_by(&session.serial));
    let addresses = affiliated.map(|(address, _)| address).chain(entered);
    let with_key = |address: &Address| {
        let room = state.rooms.get(&address.service, &address.room);
        let room = room.filter(|room| belongs_to(state, user, &address.jid(), room))?;
        Some((
            room_index_key(&address.jid(), room.since, None),
            address.jid(),
        ))
    };
    addresses.filter_map(with_key).collect()
}

impl Viewer {
    pub(crate) fn of(caller: &Caller, domain: &Domain) -> Self {
        let account = caller
            .account()
            .map(|name| (name.clone(), BareJid::new(Some(name), domain)));
        Self { account }
    }

    /// Whether the viewer may learn about this user.
    pub(crate) fn sees_user(&self, user: &BareJid) -> bool {
        self.account.as_ref().is_none_or(|(_, own)| own == user)
    }

    pub(crate) fn check_unlocked(&self, state: &State) -> Result<(), Refusal> {
        match &self.account {
            Some((name, _)) if state.lockouts.contains(name) => {
                Err(Refusal::UserLocked(name.to_string()))
            }
            _ => Ok(()),
        }
    }

    /// Checks that the viewer may read an archive.
    pub(crate) fn check(&self, state: &State, owner: &Owner) -> Result<(), Refusal> {
        let Some((name, jid)) = &self.account else {
            return Ok(());
        };
        self.check_unlocked(state)?;
        let is_own = match owner {
            Owner::User(user) => user == name,
            Owner::Room(address, since) => room_of(state, address)
                .is_some_and(|room| room.since == *since && belongs_to(state, jid, address, room)),
        };
        is_own.then_some(()).ok_or(Refusal::LimitedToAccount)
    }

    /// Whether an archive that the viewer may read has a message.
    pub(crate) fn sees(&self, state: &State, one: &Stored) -> bool {
        let Some((name, _)) = &self.account else {
            return true;
        };
        let to = &one.message().to.bare;
        let owner = match room_of(state, to).filter(|_| one.is_groupchat()) {
            Some(room) => Owner::Room(to.clone(), room.since),
            None => Owner::User(name.clone()),
        };
        owner.has(state, one) && self.check(state, &owner).is_ok()
    }

    /// Whether the viewer may learn the real JIDs of a room's occupants.
    pub(crate) fn sees_real_jids(&self, state: &State, room: &BareJid) -> bool {
        self.account.as_ref().is_none_or(|(_, jid)| {
            room_of(state, room).is_some_and(|room| {
                let affiliation = room.affiliations.effective(jid, state.groups.of(jid));
                room.settings.can_anyone_discover_jid
                    || matches!(affiliation, Some(Affiliation::Owner | Affiliation::Admin))
            })
        })
    }
}

impl Owner {
    /// Whether the archive lists a message.
    pub(crate) fn has(&self, state: &State, one: &Stored) -> bool {
        one.found.index_keys.contains(&match self {
            Self::User(user) => state.messages.archives.index_key(user, None),
            Self::Room(room, since) => room_index_key(room, *since, None),
        })
    }
}
