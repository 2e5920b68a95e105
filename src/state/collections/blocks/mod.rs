//! Privacy lists (XEP-0016) and blocklists (XEP-0191), which share one store.
//!
//! An account has named [`Lists`], one of which can be its default. The blocklist is a view of the
//! default list. The name of a session's active list is part of the session, so it moves with it.

#[cfg(any(test, feature = "testing"))]
pub mod arbitrary;
mod filter;
mod list;
pub(crate) mod lists;
mod request;
#[cfg(test)]
mod tests;
mod undeletion;

use std::collections::BTreeSet;
use std::sync::Arc;

pub use filter::Filter;
pub(crate) use filter::Filtering;
use hearth_base::formats::Since;
use hearth_base::jid::{BareJid, Domain, Jid, Localpart};
use imbl::{OrdMap, OrdSet};
pub use list::{Item, List, Peer, StanzaKind};
pub use lists::{Lists, MAX_ITEMS};
pub use request::{Change, Request};
use serde::{Deserialize, Serialize};

use crate::encoding::{self, DecodeError};
use crate::messages::Message;
use crate::util::multimap::MultiMap;
use crate::{Collection, Context, Effect, Event, Exceeded, Output, Records, Refusal, State};

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Command {
    /// Adds addresses to the blocklist of an account, which must exist.
    Block { username: Localpart, jids: Vec<Jid> },
    /// Removes addresses. One that is not in the blocklist changes nothing.
    Unblock { username: Localpart, jids: Vec<Jid> },
    /// Empties the blocklist.
    UnblockAll(Localpart),
    /// A client changes a privacy list, or which one applies.
    #[serde(serialize_with = "Since::<3>::variant")]
    Change(Request),
    /// Adds the lists that an account had on another server. See [`Lists::merged`].
    #[serde(serialize_with = "Since::<3>::variant")]
    Import((Localpart, Lists)),
}

impl Command {
    /// The name of the account whose lists change.
    pub(crate) fn owner(&self, domain: &Domain) -> Option<Localpart> {
        match self {
            Self::Block { username, .. }
            | Self::Unblock { username, .. }
            | Self::UnblockAll(username)
            | Self::Import((username, _)) => Some(username.clone()),
            Self::Change(request) => request.jid.bare.local_user(domain),
        }
    }
}

#[derive(Serialize, Deserialize)]
struct Record {
    owner: Localpart,
    /// Used if [`Lists::blocking`] restores the lists from it, as it always does before format 3.
    blocked: Vec<Jid>,
    #[serde(with = "Since::<3>")]
    lists: Option<Arc<Lists>>,
}

#[derive(Clone, Debug, Default)]
pub struct Blocks {
    by_owner: OrdMap<Localpart, Arc<Lists>>,
    /// The users that have an item for each JID. Derived from `by_owner`.
    owners: MultiMap<BareJid, Localpart>,
    /// The users with items that match by roster group or subscription. Derived from `by_owner`.
    roster_users: OrdSet<Localpart>,
}

impl Blocks {
    /// The blocklist of a user.
    pub fn of(&self, username: &str) -> impl Iterator<Item = &Jid> {
        let lists = self.lists(username).into_iter();
        lists.flat_map(|lists| lists.blocked())
    }

    /// `None` if the user has no list.
    pub fn lists(&self, username: &str) -> Option<&Arc<Lists>> {
        self.by_owner.get(username)
    }

    /// The users whose lists have an item for this JID.
    pub fn owners_with<'b>(&'b self, jid: &'b BareJid) -> impl Iterator<Item = &'b Localpart> {
        self.owners.get(jid)
    }

    /// The users whose lists depend on their rosters.
    pub fn roster_users(&self) -> &OrdSet<Localpart> {
        &self.roster_users
    }

    fn copy_of(&self, owner: &str) -> Lists {
        self.lists(owner)
            .map(Arc::as_ref)
            .cloned()
            .unwrap_or_default()
    }

    /// Stores the lists of an account, and returns those that it had.
    fn store(&mut self, owner: &Localpart, new: Lists) -> Arc<Lists> {
        let old = self.by_owner.remove(owner).unwrap_or_default();
        let (named_before, named) = (old.named_jids(), new.named_jids());
        for jid in named_before.difference(&named) {
            self.owners.remove(jid, owner);
        }
        for jid in named.difference(&named_before) {
            self.owners.insert((*jid).clone(), owner.clone());
        }
        match new.uses_roster() {
            true => self.roster_users.insert(owner.clone()),
            false => self.roster_users.remove(owner),
        };
        if !new.is_empty() {
            self.by_owner.insert(owner.clone(), Arc::new(new));
        }
        old
    }

    /// Stores the lists of an account, and reports the difference in terms of both protocols.
    fn commit(&mut self, owner: Localpart, new: Lists) -> Output {
        let old = self.store(&owner, new.clone());
        let mut output = Output::default();
        if *old == new {
            return output;
        }
        let (was_blocked, is_blocked) = (old.blocked(), new.blocked());
        if was_blocked != is_blocked {
            let only_in = |one: &BTreeSet<&Jid>, other: &BTreeSet<&Jid>| -> Vec<Jid> {
                let jids = one.iter().filter(|jid| !other.contains(**jid));
                jids.map(|jid| (*jid).clone()).collect()
            };
            output.events.push(Event::BlocksChanged {
                owner: owner.clone(),
                blocked: only_in(&is_blocked, &was_blocked),
                unblocked: only_in(&was_blocked, &is_blocked),
            });
        }
        let names: BTreeSet<_> = old.iter().chain(new.iter()).map(|(name, _)| name).collect();
        let edited = names
            .into_iter()
            .filter(|name| old.get(name) != new.get(name));
        let edited: Vec<Arc<str>> = edited.cloned().collect();
        for name in edited.iter().filter(|name| new.get(name).is_none()) {
            output.effects.push(Effect::PrivacyListRemoved {
                owner: owner.clone(),
                name: Arc::clone(name),
            });
        }
        output.events.push(Event::PrivacyChanged { owner, edited });
        output
    }

    fn commit_within_limits(
        &mut self,
        cx: &Context,
        owner: Localpart,
        new: Lists,
    ) -> Result<Output, Refusal> {
        if cx.rules().has_privacy_lists() {
            new.check_limits(&self.copy_of(&owner))?;
        }
        Ok(self.commit(owner, new))
    }

    fn block(&mut self, cx: &Context, owner: Localpart, jids: &[Jid]) -> Result<Output, Refusal> {
        let mut lists = self.copy_of(&owner);
        lists.block(jids);
        if lists.blocked().len() > MAX_ITEMS {
            return Err(Refusal::TooMany(Exceeded::BlockedAddresses));
        }
        self.commit_within_limits(cx, owner, lists)
    }

    fn unblock(&mut self, owner: Localpart, is_selected: impl Fn(&Jid) -> bool) -> Output {
        let mut lists = self.copy_of(&owner);
        lists.unblock(is_selected);
        self.commit(owner, lists)
    }

    /// Removes a user from everybody's lists, or gives the items the new name.
    fn replace_user(&mut self, old: &BareJid, new: Option<&BareJid>) -> Output {
        let owners: Vec<_> = self.owners.get(old).cloned().collect();
        let mut output = Output::default();
        for owner in owners {
            let mut lists = self.copy_of(&owner);
            lists.replace_user(old, new);
            output.append(self.commit(owner, lists));
        }
        output
    }

    /// Passes on a message of a room or the server, unless its recipient denies it.
    fn offer(&self, cx: &Context, message: Arc<Message>) -> Output {
        let lists = cx
            .username(&message.to.bare)
            .and_then(|name| self.lists(&name));
        let filter = Filter::new(&message.to.bare, lists, &message.from);
        if cx.rules().has_privacy_lists() && lists.is_some() {
            return Filtering::start(message, filter);
        }
        match filter.allows(None, StanzaKind::Message) {
            true => Output::with_effect(Effect::MessageSent(message)),
            false => Output::default(),
        }
    }
}

impl Collection for Blocks {
    type Command = Command;

    fn execute(
        &mut self,
        cx: &Context,
        command: Command,
        state: &State,
    ) -> Result<Output, Refusal> {
        match command {
            Command::Block { username, .. } | Command::Import((username, _))
                if !state.users.contains(&username) =>
            {
                Err(Refusal::UserNotFound(username.to_string()))
            }
            Command::Block { username, jids } => self.block(cx, username, &jids),
            Command::Unblock { username, jids } => {
                let jids = BTreeSet::from_iter(jids);
                Ok(self.unblock(username, |jid| jids.contains(jid)))
            }
            Command::UnblockAll(username) => Ok(self.unblock(username, |_| true)),
            Command::Change(request) => self.change(cx, request, state),
            Command::Import((username, imported)) => {
                let merged = self.copy_of(&username).merged(&imported);
                self.commit_within_limits(cx, username, merged)
            }
        }
    }

    fn on_effect(&mut self, cx: &Context, effect: Effect) -> Output {
        let jid = |name| BareJid::new(Some(name), &cx.domain);
        match effect {
            Effect::Undeleted(new) => self.undelete(&new),
            Effect::UserDeleted(name) => {
                let own = self.store(&name, Lists::default());
                let ending = self.blocks_ending(cx, &jid(&name));
                let mut output = self.replace_user(&jid(&name), None);
                output.effects.extend(ending);
                output.effects.extend(own.ending(cx, &jid(&name)));
                output
            }
            Effect::UserRenamed { from, to } => {
                let lists = self.store(&from, Lists::default());
                self.store(&to, Arc::unwrap_or_clone(lists));
                self.replace_user(&jid(&from), Some(&jid(&to)))
            }
            Effect::MessageOffered(message) => self.offer(cx, message),
            _ => Output::default(),
        }
    }

    fn records(&self) -> Records<'_> {
        Box::new(self.by_owner.iter().map(|(owner, lists)| {
            let is_blocklist = **lists == Lists::blocking(lists.blocked());
            let blocked = lists.blocked().into_iter().filter(|_| is_blocklist);
            encoding::record(&Record {
                owner: owner.clone(),
                blocked: blocked.cloned().collect(),
                lists: (!is_blocklist).then(|| Arc::clone(lists)),
            })
        }))
    }

    fn restore(&mut self, record: &[u8]) -> Result<(), DecodeError> {
        let record: Record = encoding::decode(record)?;
        let blocklist = || Lists::blocking(&record.blocked);
        let lists = record.lists.map_or_else(blocklist, Arc::unwrap_or_clone);
        self.store(&record.owner, lists);
        Ok(())
    }
}
