//! Shared bookmarks: rooms that appear among the bookmarks of a group's members.
//!
//! They are not copied into accounts. Readers add them to a user's own, so they follow group membership.

#[cfg(any(test, feature = "testing"))]
pub mod arbitrary;
mod patch;
#[cfg(test)]
mod tests;
mod undeletion;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use hearth_base::formats::Since;
use hearth_base::jid::{BareJid, Domain, Localpart};
use serde::{Deserialize, Serialize};

pub use self::patch::Patch;
use crate::encoding::{self, DecodeError};
use crate::groups::Groups;
use crate::rooms::Address;
use crate::{Collection, Context, Effect, Event, Exceeded, Item, Output, Records, Refusal, State};

pub const MAX_BOOKMARKS: usize = 1_000;
/// The maximum number of groups and users that one bookmark names.
pub const MAX_AUDIENCE: usize = 200;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Bookmark {
    /// Without one, clients show the room's own name.
    pub name: Option<String>,
    pub autojoin: bool,
    /// Whether all accounts have it.
    pub is_for_everyone: bool,
    pub groups: BTreeSet<Arc<str>>,
    pub users: BTreeSet<Localpart>,
}

impl Bookmark {
    pub fn is_for_nobody(&self) -> bool {
        !self.is_for_everyone && self.groups.is_empty() && self.users.is_empty()
    }

    /// Looks no further than [`MAX_AUDIENCE`], beyond which the bookmark is refused for its size.
    fn check_audience(&self, state: &State) -> Result<(), Refusal> {
        let groups = self
            .groups
            .iter()
            .map(|name| state.groups.check_exists(name));
        let users = self.users.iter().map(|name| state.users.check_exists(name));
        groups.chain(users).take(MAX_AUDIENCE).collect()
    }

    pub fn is_for(&self, user: &BareJid, domain: &Domain, groups: &Groups) -> bool {
        let is_member = |name: &Arc<str>| {
            groups
                .get(name)
                .is_some_and(|group| group.role(user).is_some())
        };
        user.local_name(domain)
            .filter(|_| !user.is_guest())
            .is_some_and(|name| {
                self.is_for_everyone
                    || self.users.contains(name)
                    || self.groups.iter().any(is_member)
            })
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Command {
    /// Creates or replaces the bookmark of a room. A room of this server must exist and be persistent.
    #[serde(serialize_with = "Since::<4>::variant")]
    Set((Address, Arc<Bookmark>)),
    #[serde(serialize_with = "Since::<4>::variant")]
    Delete(BareJid),
    #[serde(serialize_with = "Since::<7>::variant")]
    Patch((Address, Box<Patch>)),
}

/// Whose bookmarks have changed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum BookmarkChange {
    /// Those of the users who have the old or the new version of a room's bookmark.
    Edited {
        room: BareJid,
        versions: [Option<Arc<Bookmark>>; 2],
    },
    /// These users have joined or left a group that has these rooms.
    Regrouped {
        rooms: Arc<[BareJid]>,
        users: Vec<BareJid>,
    },
}

#[derive(Clone, Debug, Default)]
pub struct SharedBookmarks {
    by_room: Arc<BTreeMap<BareJid, Arc<Bookmark>>>,
}

impl SharedBookmarks {
    /// All of them, by the JID of the room.
    pub fn iter(&self) -> impl ExactSizeIterator<Item = (&BareJid, &Arc<Bookmark>)> {
        self.by_room.iter()
    }

    pub fn get(&self, room: &str) -> Option<&Arc<Bookmark>> {
        self.by_room.get(room)
    }

    fn put(&mut self, room: BareJid, new: Option<Arc<Bookmark>>) -> Output {
        if self.get(&room) == new.as_ref() {
            return Output::default();
        }
        let all = Arc::make_mut(&mut self.by_room);
        let old = match new.clone() {
            Some(new) => all.insert(room.clone(), new),
            None => all.remove(&room),
        };
        changed(BookmarkChange::Edited {
            room,
            versions: [old, new],
        })
    }

    fn edit(
        &mut self,
        is_affected: impl Fn(&Bookmark) -> bool,
        edit: impl Fn(&mut Bookmark),
    ) -> Output {
        if self.by_room.values().any(|one| is_affected(one)) {
            let affected = Arc::make_mut(&mut self.by_room)
                .values_mut()
                .filter(|one| is_affected(one));
            affected.for_each(|one| edit(Arc::make_mut(one)));
        }
        Output::default()
    }

    fn replace_user(&mut self, old: &Localpart, new: Option<&Localpart>) -> Output {
        self.edit(
            |one| one.users.contains(old),
            |one| {
                one.users.remove(old);
                one.users.extend(new.cloned());
            },
        )
    }

    fn replace_group(&mut self, old: &str, new: Option<&Arc<str>>) -> Output {
        self.edit(
            |one| one.groups.contains(old),
            |one| {
                one.groups.remove(old);
                one.groups.extend(new.cloned());
            },
        )
    }

    fn regrouped(&self, group: &str, users: Vec<BareJid>) -> Output {
        let of_group = self
            .iter()
            .filter(|(_, one)| !one.is_for_everyone && one.groups.contains(group));
        let rooms: Arc<[BareJid]> = of_group.map(|(room, _)| room.clone()).collect();
        if rooms.is_empty() {
            return Output::default();
        }
        changed(BookmarkChange::Regrouped { rooms, users })
    }
}

fn changed(change: BookmarkChange) -> Output {
    Output::with_event(Event::SharedBookmarksChanged(Arc::new(change)))
}

impl Collection for SharedBookmarks {
    type Command = Command;

    fn content(&self, item: &Item) -> Option<Vec<u8>> {
        match item {
            Item::Bookmark(room) => self.get(room).map(encoding::tag_content),
            _ => None,
        }
    }

    fn execute(&mut self, _: &Context, command: Command, state: &State) -> Result<Output, Refusal> {
        let (address, bookmark) = match command {
            Command::Set((address, bookmark)) => {
                bookmark.check_audience(state)?;
                (address, bookmark)
            }
            Command::Patch((address, patch)) => {
                let bookmark = self.patched(&address.jid(), &patch)?;
                patch.check_audience(state)?;
                (address, Arc::new(bookmark))
            }
            Command::Delete(room) if self.get(&room).is_some() => return Ok(self.put(room, None)),
            Command::Delete(room) => return Err(Refusal::SharedBookmarkNotFound(room.to_string())),
        };

        let jid = address.jid();
        // Otherwise the first client to join would create the room, and own it.
        match state.rooms.at(&address) {
            None if state.services.get(&address.service).is_some() => {
                return Err(Refusal::RoomNotFound(jid.to_string()));
            }
            Some(room) if !room.settings.persistent => {
                return Err(Refusal::RoomNotPersistent(jid.to_string()));
            }
            _ => {}
        }
        if bookmark.groups.len() + bookmark.users.len() > MAX_AUDIENCE {
            return Err(Refusal::TooMany(Exceeded::BookmarkAudience));
        }
        if self.by_room.len() >= MAX_BOOKMARKS && self.get(&jid).is_none() {
            return Err(Refusal::TooMany(Exceeded::SharedBookmarks));
        }
        Ok(self.put(jid, Some(bookmark)))
    }

    fn on_effect(&mut self, cx: &Context, effect: Effect) -> Output {
        match effect {
            Effect::Undeleted(new) => self.undelete(cx, &new),
            Effect::UserDeleted(name) => self.replace_user(&name, None),
            Effect::UserRenamed { from, to } => self.replace_user(&from, Some(&to)),
            Effect::GroupDeleted { name, .. } => self.replace_group(&name, None),
            Effect::GroupRenamed { from, to, .. } => self.replace_group(&from, Some(&to)),
            Effect::GroupChanged { name, joined, left } => {
                self.regrouped(&name, joined.into_iter().chain(left).collect())
            }
            Effect::RoomEnded(address) => self.put(address.jid(), None),
            _ => Output::default(),
        }
    }

    fn records(&self) -> Records<'_> {
        Box::new(self.iter().map(|entry| encoding::record(&entry)))
    }

    fn restore(&mut self, record: &[u8]) -> Result<(), DecodeError> {
        let (room, bookmark) = encoding::decode(record)?;
        Arc::make_mut(&mut self.by_room).insert(room, bookmark);
        Ok(())
    }
}
