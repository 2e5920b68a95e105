//! A lazy merge of several sorted JID lists, without duplicates.
//!
//! Thousands of clients may iterate over a group of thousands at the same time, so nothing is
//! copied: the iterator shares the groups as they were and keeps a cursor into each.

use std::ops::Bound;
use std::sync::Arc;

use hearth_base::jid::BareJid;

use super::Group;

#[derive(Clone, Debug, Default)]
pub struct MergedJids(Vec<ListCursor>);

/// One of the lists and its next JID.
#[derive(Clone, Debug)]
struct ListCursor {
    list: JidList,
    next: Option<BareJid>,
}

#[derive(Clone, Debug)]
enum JidList {
    Group(Arc<Group>),
    /// Sorted.
    Sorted(Arc<[BareJid]>),
}

impl MergedJids {
    #[must_use]
    pub fn with_group(self, group: &Arc<Group>) -> Self {
        self.with(JidList::Group(Arc::clone(group)))
    }

    /// Adds a sorted list of JIDs.
    #[must_use]
    pub fn with_jids(self, list: Arc<[BareJid]>) -> Self {
        self.with(JidList::Sorted(list))
    }

    /// Adds all lists of another iterator, each from its start.
    #[must_use]
    pub fn merge(self, other: Self) -> Self {
        let list = other.0.into_iter().map(|cursor| cursor.list);
        list.fold(self, Self::with)
    }

    fn with(mut self, list: JidList) -> Self {
        if !self.0.iter().any(|cursor| cursor.list.is_same(&list)) {
            let next = list.after(None).cloned();
            self.0.push(ListCursor { list, next });
        }
        self
    }
}

impl Iterator for MergedJids {
    type Item = BareJid;

    fn next(&mut self) -> Option<BareJid> {
        let next = self
            .0
            .iter()
            .filter_map(|cursor| cursor.next.as_ref())
            .min();
        let next = next?.clone();
        for cursor in &mut self.0 {
            if cursor.next.as_ref() == Some(&next) {
                cursor.next = cursor.list.after(Some(&next)).cloned();
            }
        }
        Some(next)
    }
}

impl JidList {
    fn is_same(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Group(one), Self::Group(other)) => Arc::ptr_eq(one, other),
            (Self::Sorted(one), Self::Sorted(other)) => Arc::ptr_eq(one, other),
            _ => false,
        }
    }

    fn after(&self, last: Option<&BareJid>) -> Option<&BareJid> {
        match self {
            Self::Group(group) => {
                let from = last.map_or(Bound::Unbounded, Bound::Excluded);
                let mut list = group.members.range::<_, BareJid>((from, Bound::Unbounded));
                list.next().map(|(jid, _)| jid)
            }
            Self::Sorted(list) => {
                let passed = |last| list.partition_point(|jid| jid <= last);
                list.get(last.map_or(0, passed))
            }
        }
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;
    use crate::groups::Role;

    #[test]
    fn each_jid_is_yielded_once_and_in_order() {
        let jid = |name: &&str| BareJid::parse(&format!("{name}@x")).unwrap();
        let group = |names: &[&str]| {
            let list = names.iter().map(|name| (jid(name), Role::Member));
            Arc::new(Group {
                members: list.collect(),
                ..Group::default()
            })
        };
        let merged = |lists: &[&[&str]]| {
            let groups = lists.iter().map(|names| group(names));
            groups.fold(MergedJids::default(), |merged, group| {
                merged.with_group(&group)
            })
        };
        let own = ["ann", "dan"].iter().map(jid).collect();
        let others = merged(&[&["eve"], &[]]);
        let all = merged(&[&["bob", "cyd"], &["ann", "cyd", "eve"]]);
        let all = all.with_jids(own).merge(others);
        let expected: Vec<_> = ["ann", "bob", "cyd", "dan", "eve"]
            .iter()
            .map(jid)
            .collect();
        assert_eq!(all.collect::<Vec<_>>(), expected);
        assert_eq!(MergedJids::default().next(), None);
    }
}
