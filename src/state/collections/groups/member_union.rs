//! A lazy merge of several sorted JID lists, without duplicates.
//!
//! Thousands of clients may iterate over a group of thousands at the same time, so the iterator
//! shares the groups as they were, and reads only a few JIDs of each ahead.

use std::collections::VecDeque;
use std::ops::Bound;
use std::sync::Arc;

use hearth_base::jid::BareJid;

use super::Group;

/// How many JIDs one search of a list yields.
const READ_AHEAD: usize = 32;

#[derive(Clone, Debug, Default)]
pub struct MergedJids(Vec<ListCursor>);

#[derive(Clone, Debug)]
struct ListCursor {
    list: JidList,
    /// Its next JIDs. Empty at the end of the list.
    next: VecDeque<BareJid>,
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

    fn with(mut self, list: JidList) -> Self {
        if !self.0.iter().any(|cursor| cursor.list.is_same(&list)) {
            let next = list.after(None);
            self.0.push(ListCursor { list, next });
        }
        self
    }
}

impl Iterator for MergedJids {
    type Item = BareJid;

    fn next(&mut self) -> Option<BareJid> {
        let first = self.0.iter_mut().filter(|cursor| !cursor.next.is_empty());
        let next = first
            .min_by(|a, b| a.next.front().cmp(&b.next.front()))?
            .advance()?;
        for cursor in &mut self.0 {
            if cursor.next.front() == Some(&next) {
                cursor.advance();
            }
        }
        Some(next)
    }
}

impl ListCursor {
    fn advance(&mut self) -> Option<BareJid> {
        let next = self.next.pop_front()?;
        if self.next.is_empty() {
            self.next = self.list.after(Some(&next));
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

    fn after(&self, last: Option<&BareJid>) -> VecDeque<BareJid> {
        match self {
            Self::Group(group) => {
                let from = last.map_or(Bound::Unbounded, Bound::Excluded);
                let list = group.members.range::<_, BareJid>((from, Bound::Unbounded));
                list.take(READ_AHEAD).map(|(jid, _)| jid.clone()).collect()
            }
            Self::Sorted(list) => {
                let passed = |last| list.partition_point(|jid| jid <= last);
                list.iter()
                    .skip(last.map_or(0, passed))
                    .take(READ_AHEAD)
                    .cloned()
                    .collect()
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
        let all = merged(&[&["bob", "cyd"], &["ann", "cyd", "eve"], &["eve"], &[]]);
        let all = all.with_jids(own);
        let expected: Vec<_> = ["ann", "bob", "cyd", "dan", "eve"]
            .iter()
            .map(jid)
            .collect();
        assert_eq!(all.collect::<Vec<_>>(), expected);
        assert_eq!(MergedJids::default().next(), None);
        let many: Vec<String> = (100..200).map(|number| format!("user{number}")).collect();
        let many: Vec<&str> = many.iter().map(String::as_str).collect();
        let all = merged(&[&many[..70]]).with_jids(many[5..].iter().map(jid).collect());
        assert!(all.eq(many.iter().map(jid)));
    }
}
