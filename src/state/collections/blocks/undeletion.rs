//! Puts back the privacy lists of an undeleted account, and the items of others that named it.

use std::collections::BTreeMap;
use std::sync::Arc;

use hearth_base::jid::BareJid;

use super::{Blocks, Item, List, Lists, Peer};
use crate::affiliations::Affiliation;
use crate::undeletions::{Access, Digest, Link, Tombstone, Undeletion};
use crate::{Context, Effect, Output};

impl Lists {
    /// Reports whom their owner, who is being deleted, has blocked.
    pub(super) fn ending(&self, cx: &Context, owner: &BareJid) -> Option<Effect> {
        let account = Digest::user(owner);
        let items = self.iter().flat_map(|(_, list)| list.items());
        let denials = items.filter(|item| !item.allows);

        let mut tombstone = Tombstone::default();
        tombstone.access.barriers = denials
            .map(|item| account.denial(&item.peer, Digest::user))
            .collect();
        tombstone.into_effect(cx, account)
    }
}

impl Blocks {
    /// Reports who has blocked an account that is being deleted.
    pub(super) fn blocks_ending(&self, cx: &Context, jid: &BareJid) -> Option<Effect> {
        if !cx.rules().has_undeletion() {
            return None;
        }
        let (account, mut access) = (Digest::user(jid), Access::default());
        let denies = |item: &Item| {
            !item.allows && matches!(&item.peer, Peer::Jid(peer) if peer.bare == *jid)
        };
        for owner in self.owners.get(jid) {
            if self.lists(owner).is_some_and(|lists| {
                lists
                    .iter()
                    .any(|(_, list)| list.items().iter().any(denies))
            }) {
                let owner = Digest::user(&BareJid::new(Some(owner), &cx.domain));
                access.add(owner, account, Affiliation::Outcast);
            }
        }
        (access != Access::default()).then(|| Effect::AccessEnded(account, Box::new(access)))
    }

    pub(super) fn undelete(&mut self, new: &Undeletion) -> Output {
        let mut by_list = BTreeMap::<_, Vec<Item>>::new();
        for link in &new.links {
            if let Link::PrivacyItem {
                owner,
                list,
                is_default,
                item,
            } = link
            {
                by_list
                    .entry((owner, list, *is_default))
                    .or_default()
                    .push(item.clone());
            }
        }
        let mut output = Output::default();
        for ((owner, name, was_default), items) in by_list {
            let mut lists = self.copy_of(owner);
            put_back(&mut lists, name, was_default, items);
            output.append(self.commit(owner.clone(), lists));
        }
        output
    }
}

fn put_back(lists: &mut Lists, name: &Arc<str>, was_default: bool, items: Vec<Item>) {
    if was_default && lists.default_name().is_some_and(|default| default != name) {
        lists.block(items.iter().filter_map(Item::blocked));
    }
    if let Some(list) = lists.get(name) {
        return lists.put(Arc::clone(name), merged(list, items));
    }
    // The list ended with its last item.
    lists.put(Arc::clone(name), List::from(items).normalized());
    if was_default && lists.default_name().is_none() {
        lists.set_default(Some(Arc::clone(name)));
    }
}

/// The list may have been renumbered. So if an item could override a returning denial, the returning
/// items come first.
fn merged(list: &List, mut items: Vec<Item>) -> List {
    items.retain(|item| list.items().iter().all(|own| own.peer != item.peer));
    items.sort_by_key(|item| item.order);
    let overrides = |item: &Item| {
        list.items()
            .iter()
            .any(|own| own.allows && own.order <= item.order)
    };
    if items.iter().any(|item| !item.allows && overrides(item)) {
        return List::numbered(items.into_iter().chain(list.ordered().into_iter().cloned()));
    }
    let mut all = [list.items(), &items].concat();
    all.sort_by_key(|item| item.order);
    match all.is_sorted_by(|one, next| one.order < next.order) {
        true => List::from(all).normalized(),
        false => List::numbered(all).normalized(),
    }
}
