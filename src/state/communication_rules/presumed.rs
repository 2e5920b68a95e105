//! Presumed memberships: users who may be in a directory group, although it does not list them.
//!
//! A missing membership would lift a deny rule, so deny rules also apply to presumed members. Nothing else does, so
//! a presumed membership grants nothing.

use std::sync::Arc;

use hearth_base::jid::BareJid;
use imbl::{OrdMap, OrdSet};
use serde::{Deserialize, Serialize};

use super::{Action, CommunicationRules, Party};
use crate::groups::Groups;
use crate::{Context, Effect};

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum PresumedGroup {
    /// Every directory group, for users whose groups no sync has stored yet.
    Any,
    /// A group that has left the directory, or whose new members are not stored yet.
    Named(Arc<str>),
    /// Such a group after its deletion. See [`Party::MissingGroup`].
    Deleted(Arc<str>),
}

impl PresumedGroup {
    fn of(party: &Party) -> Option<Self> {
        match party {
            Party::Group(name) => Some(Self::Named(Arc::clone(name))),
            Party::MissingGroup(name) => Some(Self::Deleted(Arc::clone(name))),
            _ => None,
        }
    }
}

type Record = Vec<(PresumedGroup, Vec<BareJid>)>;

/// It has only groups that a deny rule names, and no empty sets.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "Record", into = "Record")]
pub struct PresumedMembers(OrdMap<PresumedGroup, OrdSet<BareJid>>);

impl From<Record> for PresumedMembers {
    fn from(record: Record) -> Self {
        let mut all = Self::default();
        for (group, users) in record {
            all.add(group, users);
        }
        all
    }
}

impl From<PresumedMembers> for Record {
    fn from(all: PresumedMembers) -> Self {
        let sets = all.0.into_iter();
        sets.map(|(group, users)| (group, users.into_iter().collect()))
            .collect()
    }
}

impl PresumedMembers {
    pub fn groups(&self) -> impl Iterator<Item = &PresumedGroup> {
        self.0.keys()
    }

    pub fn of<'a>(&'a self, group: &PresumedGroup) -> impl Iterator<Item = &'a BareJid> + use<'a> {
        self.0.get(group).into_iter().flatten()
    }

    pub fn contains(&self, group: &PresumedGroup, user: &BareJid) -> bool {
        self.0.get(group).is_some_and(|users| users.contains(user))
    }

    pub(super) fn has_user(&self, user: &BareJid) -> bool {
        self.0.values().any(|users| users.contains(user))
    }

    /// Whether `party` is a group of which the user is a presumed member.
    pub fn includes(&self, groups: &Groups, party: &Party, user: &BareJid) -> bool {
        let is_from_directory = |group: &PresumedGroup| match group {
            PresumedGroup::Named(name) => groups.get(name).is_some_and(|one| one.entry.is_some()),
            deleted => self.0.contains_key(deleted),
        };
        !self.0.is_empty()
            && PresumedGroup::of(party).is_some_and(|group| {
                self.contains(&group, user)
                    || (self.contains(&PresumedGroup::Any, user) && is_from_directory(&group))
            })
    }

    fn add(&mut self, group: PresumedGroup, users: impl IntoIterator<Item = BareJid>) {
        let mut all = self.0.remove(&group).unwrap_or_default();
        all.extend(users);
        if !all.is_empty() {
            self.0.insert(group, all);
        }
    }

    pub(super) fn remove(&mut self, group: &PresumedGroup, users: &[BareJid]) {
        let mut all = self.0.remove(group).unwrap_or_default();
        for user in users {
            all.remove(user);
        }
        if !all.is_empty() {
            self.0.insert(group.clone(), all);
        }
    }

    /// Follows the rename or the deletion of an account or a group.
    pub(super) fn follow(&mut self, old: &Party, new: Option<&Party>) {
        if let Party::User(old) = old {
            let own = self.groups().filter(|group| self.contains(group, old));
            for group in Vec::from_iter(own.cloned()) {
                self.remove(&group, std::slice::from_ref(old));
                if let Some(Party::User(new)) = new {
                    self.add(group, [new.clone()]);
                }
            }
        } else if let Some(users) = PresumedGroup::of(old).and_then(|old| self.0.remove(&old))
            && let Some(new) = new.and_then(PresumedGroup::of)
        {
            self.add(new, users);
        }
    }
}

impl CommunicationRules {
    pub fn presumed(&self) -> &PresumedMembers {
        &self.presumed
    }

    /// Whether a deny rule names this group. A disabled rule counts, because it can be enabled at any time.
    pub fn restricts(&self, group: &PresumedGroup) -> bool {
        let denials = self
            .list
            .iter()
            .filter(|(_, rule)| rule.action == Action::Deny);
        let mut named = denials
            .flat_map(|(_, rule)| rule.parties())
            .filter_map(PresumedGroup::of);
        named.any(|named| *group == PresumedGroup::Any || *group == named)
    }

    pub(super) fn presume(&mut self, group: PresumedGroup, users: Vec<BareJid>) {
        if self.restricts(&group) {
            self.presumed.add(group, users);
        }
    }

    /// Drops the groups that no deny rule names any longer.
    pub(super) fn prune_presumed(&mut self) {
        let unused = self
            .presumed
            .groups()
            .filter(|group| !self.restricts(group));
        for group in Vec::from_iter(unused.cloned()) {
            self.presumed.0.remove(&group);
        }
    }
}

/// Announces that these users may be in a group that does not list them.
pub(crate) fn memberships_unknown(
    cx: &Context,
    group: PresumedGroup,
    users: Vec<BareJid>,
) -> Option<Effect> {
    (cx.rules().presumes_memberships() && !users.is_empty())
        .then_some(Effect::MembershipsUnknown(group, users))
}
