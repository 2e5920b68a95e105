//! A lazy merge of several sorted JID lists, without duplicates.
//!
//! Thousands of clients may iterate over a group of thousands at the same time, so nothing is
//! copied: the iterator shares the groups as they were and keeps a cursor into each.

use std::ops::Bound;
use std::sync::Arc;

use hearth_base::jid::BareJid;

use super::Group;

#[derive(Clone, Debug, Default)]
pub struct Crowd(Vec<Line>);

/// One of the lists and its next JID.
#[derive(Clone, Debug)]
struct Line {
    people: People,
    next: Option<BareJid>,
}

#[derive(Clone, Debug)]
enum People {
    Of(Arc<Group>),
    /// Sorted.
    These(Arc<[BareJid]>),
}

impl Crowd {
    #[must_use]
    pub fn with_group(self, group: &Arc<Group>) -> Self {
        self.with(People::Of(Arc::clone(group)))
    }

    /// Adds a sorted list of JIDs.
    #[must_use]
    pub fn with_people(self, people: Arc<[BareJid]>) -> Self {
        self.with(People::These(people))
    }

    /// Adds all lists of another iterator, each from its start.
    #[must_use]
    pub fn and(self, other: Self) -> Self {
        let people = other.0.into_iter().map(|line| line.people);
        people.fold(self, Self::with)
    }

    fn with(mut self, people: People) -> Self {
        if !self.0.iter().any(|line| line.people.is_same(&people)) {
            let next = people.after(None).cloned();
            self.0.push(Line { people, next });
        }
        self
    }
}

impl Iterator for Crowd {
    type Item = BareJid;

    fn next(&mut self) -> Option<BareJid> {
        let next = self.0.iter().filter_map(|line| line.next.as_ref()).min();
        let next = next?.clone();
        for line in &mut self.0 {
            if line.next.as_ref() == Some(&next) {
                line.next = line.people.after(Some(&next)).cloned();
            }
        }
        Some(next)
    }
}

impl People {
    fn is_same(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Of(one), Self::Of(other)) => Arc::ptr_eq(one, other),
            (Self::These(one), Self::These(other)) => Arc::ptr_eq(one, other),
            _ => false,
        }
    }

    fn after(&self, last: Option<&BareJid>) -> Option<&BareJid> {
        match self {
            Self::Of(group) => {
                let from = last.map_or(Bound::Unbounded, Bound::Excluded);
                let mut people = group.people.range::<_, BareJid>((from, Bound::Unbounded));
                people.next().map(|(jid, _)| jid)
            }
            Self::These(people) => {
                let passed = |last| people.partition_point(|jid| jid <= last);
                people.get(last.map_or(0, passed))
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
    fn everybody_comes_once_and_in_order() {
        let jid = |name: &&str| BareJid::parse(&format!("{name}@x")).unwrap();
        let group = |names: &[&str]| {
            let people = names.iter().map(|name| (jid(name), Role::Member));
            Arc::new(Group {
                people: people.collect(),
                ..Group::default()
            })
        };
        let crowd = |lists: &[&[&str]]| {
            let groups = lists.iter().map(|names| group(names));
            groups.fold(Crowd::default(), |crowd, group| crowd.with_group(&group))
        };
        let own = ["ann", "dan"].iter().map(jid).collect();
        let others = crowd(&[&["eve"], &[]]);
        let all = crowd(&[&["bob", "cyd"], &["ann", "cyd", "eve"]]);
        let all = all.with_people(own).and(others);
        let expected: Vec<_> = ["ann", "bob", "cyd", "dan", "eve"]
            .iter()
            .map(jid)
            .collect();
        assert_eq!(all.collect::<Vec<_>>(), expected);
        assert_eq!(Crowd::default().next(), None);
    }
}
