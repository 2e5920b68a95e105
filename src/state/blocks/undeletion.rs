//! Puts back the privacy lists of an undeleted account, and the items of others that named it.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::{Blocks, Item, List, Lists};
use crate::Output;
use crate::undeletions::{Link, Undeletion};

impl Blocks {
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
