//! All privacy lists of one account, and how its blocklist maps onto the default list (XEP-0191 §5).

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use hearth_base::jid::{BareJid, Jid};
use serde::{Deserialize, Serialize};

use super::list::{Item, List, Peer};
use crate::sessions::Session;
use crate::{Exceeded, Refusal};

/// The maximum number of lists of one account.
pub(crate) const MAX_LISTS: usize = 32;
/// The maximum number of items in one list, and so of blocked addresses.
pub const MAX_ITEMS: usize = 1000;
/// The maximum size of all lists of one account, from format 3 on.
pub(crate) const MAX_BYTES: usize = 256 << 10;

/// The name of a default list that the blocking command has created.
const BLOCKLIST_NAME: &str = "blocked";

/// No list is empty, and `default` names a list that exists.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Lists {
    by_name: BTreeMap<Arc<str>, Arc<List>>,
    default: Option<Arc<str>>,
}

impl Lists {
    /// The lists of an account that has only used the blocking command.
    pub fn blocking<'j>(jids: impl IntoIterator<Item = &'j Jid>) -> Self {
        let mut lists = Self::default();
        lists.block(jids);
        lists
    }

    pub fn is_empty(&self) -> bool {
        self.by_name.is_empty()
    }

    pub fn iter(&self) -> impl Iterator<Item = (&Arc<str>, &Arc<List>)> {
        self.by_name.iter()
    }

    pub fn get(&self, name: &str) -> Option<&Arc<List>> {
        self.by_name.get(name)
    }

    pub fn default_name(&self) -> Option<&Arc<str>> {
        self.default.as_ref()
    }

    /// The name of the list that applies to a session, or to the account itself.
    pub fn effective_name<'a>(&'a self, session: Option<&'a Session>) -> Option<&'a Arc<str>> {
        let active = session.and_then(|session| session.privacy_list.as_ref());
        let active = active.filter(|name| self.by_name.contains_key(*name));
        active.or(self.default.as_ref())
    }

    /// See [`Lists::effective_name`].
    pub fn effective(&self, session: Option<&Session>) -> Option<&Arc<List>> {
        self.get(self.effective_name(session)?)
    }

    /// The blocklist: the addresses for which the default list denies everything.
    pub fn blocked(&self) -> BTreeSet<&Jid> {
        let default = self.effective(None).into_iter();
        default.flat_map(|list| list.blocked()).collect()
    }

    /// Whether these lists hold nothing but the blocklist.
    pub fn is_only_blocklist(&self) -> bool {
        let is_blocklist = |(name, list): (&Arc<str>, &Arc<List>)| {
            self.default.as_ref() == Some(name) && list.only_blocks()
        };
        self.iter().all(is_blocklist)
    }

    /// Whether any item matches by roster group or subscription.
    pub(crate) fn uses_roster(&self) -> bool {
        self.by_name.values().any(|list| list.uses_roster())
    }

    pub(crate) fn item_count(&self) -> usize {
        self.by_name.values().map(|list| list.items().len()).sum()
    }

    /// The bare JIDs that items name.
    pub(super) fn named_jids(&self) -> BTreeSet<&BareJid> {
        let items = self.by_name.values().flat_map(|list| list.items());
        items.filter_map(Item::jid).map(|jid| &jid.bare).collect()
    }

    /// Creates or replaces a list. An empty one is removed.
    pub fn put(&mut self, name: Arc<str>, list: impl Into<Arc<List>>) {
        let list = list.into();
        if list.items().is_empty() {
            self.default.take_if(|default| *default == name);
            self.by_name.remove(&name);
        } else {
            self.by_name.insert(name, list);
        }
    }

    /// A name without a list declines the default.
    pub fn set_default(&mut self, name: Option<Arc<str>>) {
        self.default = name.filter(|name| self.by_name.contains_key(name));
    }

    /// Adds addresses to the blocklist. Without a default list, it creates one.
    pub(super) fn block<'j>(&mut self, jids: impl IntoIterator<Item = &'j Jid>) {
        let jids: BTreeSet<&Jid> = jids.into_iter().collect();
        if jids.is_empty() {
            return;
        }
        let list = match self.effective(None) {
            Some(default) => default.with_blocked(&jids),
            None => List::blocking(jids),
        };
        let name = self.default.clone().unwrap_or_else(|| self.unused_name());
        self.put(Arc::clone(&name), list);
        self.default = Some(name);
    }

    fn unused_name(&self) -> Arc<str> {
        let (mut name, mut number) = (BLOCKLIST_NAME.to_owned(), 1);
        while self.get(&name).is_some() {
            number += 1;
            name = format!("{BLOCKLIST_NAME}-{number}");
        }
        name.into()
    }

    /// Removes the selected addresses from the blocklist. Other items stay.
    pub(super) fn unblock(&mut self, is_selected: impl Fn(&Jid) -> bool) {
        let (Some(name), Some(list)) = (self.default.clone(), self.effective(None)) else {
            return;
        };
        if list.blocked().any(&is_selected) {
            let keep =
                |item: &Item| (!item.blocked().is_some_and(&is_selected)).then(|| item.clone());
            self.put(name, list.edited(keep));
        }
    }

    /// Renames a user in all items, or removes the items that name them.
    pub(super) fn replace_user(&mut self, old: &BareJid, new: Option<&BareJid>) {
        let names_user = |item: &Item| item.jid().is_some_and(|jid| jid.bare == *old);
        let edit = |item: &Item| match item.jid().filter(|_| names_user(item)) {
            Some(jid) => new.map(|new| Item {
                peer: Peer::Jid(Jid::new(new.clone(), jid.resource.clone())),
                ..item.clone()
            }),
            None => Some(item.clone()),
        };
        for (name, list) in self.by_name.clone() {
            if list.items().iter().any(names_user) {
                self.put(name, list.edited(edit));
            }
        }
    }

    /// Adds imported lists, which replace those of the same name. Blocked addresses stay blocked.
    pub fn merged(&self, imported: &Self) -> Self {
        let mut merged = self.clone();
        for (name, list) in imported.iter() {
            merged.put(Arc::clone(name), Arc::clone(list));
        }
        merged.set_default(imported.default.clone().or_else(|| self.default.clone()));
        let mut lost = self.blocked();
        let kept = merged.blocked();
        lost.retain(|jid| !kept.contains(jid));
        merged.block(lost);
        merged
    }

    fn bytes(&self) -> usize {
        let sizes = self.iter().map(|(name, list)| name.len() + list.bytes());
        sizes.sum()
    }

    /// Checks the limits. Lists that were already too large in `before` can stay or shrink.
    ///
    /// # Errors
    /// [`Refusal::TooMany`], which names the limit.
    pub fn check_limits(&self, before: &Self) -> Result<(), Refusal> {
        let exceeded = if self.by_name.len() > MAX_LISTS {
            Exceeded::PrivacyLists
        } else if self.iter().any(|(_, list)| list.items().len() > MAX_ITEMS) {
            Exceeded::PrivacyListItems
        } else if self.bytes() > MAX_BYTES.max(before.bytes()) {
            Exceeded::PrivacyListBytes
        } else {
            return Ok(());
        };
        Err(Refusal::TooMany(exceeded))
    }
}
