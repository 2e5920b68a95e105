//! Presumed memberships: users who keep the restrictions of a group that does not list them.
//!
//! A missing membership would lift a ban or a deny rule, so these also apply to presumed members: the last members of
//! a group that was lost, and those whose memberships no directory sync has stored yet. Nothing else does, so a presumed
//! membership grants nothing.
//!
//! The rooms and the communication rules each keep the [`PresumedMembers`] of the groups that they restrict.

use std::sync::Arc;

use hearth_base::formats::Since;
use hearth_base::jid::BareJid;
use imbl::{OrdMap, OrdSet};
use serde::{Deserialize, Serialize};

use crate::undeletions::{Digest, Object, Tombstone};
use crate::{Context, Effect};

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum PresumedGroup {
    /// Every directory group, for users whose groups no sync has stored yet.
    Any,
    /// A group that has left the directory, whose new members are not stored yet, or that was undeleted without some.
    Named(Arc<str>),
    /// A directory group after its deletion.
    Deleted(Arc<str>),
    /// A local group after its deletion. Unlike a directory group, it cannot have gained members since.
    #[serde(serialize_with = "Since::<6>::variant")]
    DeletedLocal(Arc<str>),
}

impl PresumedGroup {
    pub fn name(&self) -> Option<&str> {
        match self {
            Self::Any => None,
            Self::Named(name) | Self::Deleted(name) | Self::DeletedLocal(name) => Some(name),
        }
    }

    /// What can be left of the deleted groups that have had this name.
    pub fn deleted(name: &Arc<str>) -> [Self; 2] {
        [
            Self::Deleted(Arc::clone(name)),
            Self::DeletedLocal(Arc::clone(name)),
        ]
    }
}

type Record = Vec<(PresumedGroup, Vec<BareJid>)>;

/// It has no empty sets.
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
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn groups(&self) -> impl Iterator<Item = &PresumedGroup> {
        self.0.keys()
    }

    pub fn get(&self, group: &PresumedGroup) -> Option<&OrdSet<BareJid>> {
        self.0.get(group)
    }

    pub fn of<'a>(&'a self, group: &PresumedGroup) -> impl Iterator<Item = &'a BareJid> + use<'a> {
        self.0.get(group).into_iter().flatten()
    }

    pub fn contains(&self, group: &PresumedGroup, user: &BareJid) -> bool {
        self.0.get(group).is_some_and(|users| users.contains(user))
    }

    pub(crate) fn has_user(&self, user: &BareJid) -> bool {
        self.0.values().any(|users| users.contains(user))
    }

    pub(crate) fn add(&mut self, group: PresumedGroup, users: impl IntoIterator<Item = BareJid>) {
        let mut all = self.0.remove(&group).unwrap_or_default();
        all.extend(users);
        if !all.is_empty() {
            self.0.insert(group, all);
        }
    }

    fn remove(&mut self, group: &PresumedGroup, users: &[BareJid]) {
        let mut all = self.0.remove(group).unwrap_or_default();
        for user in users {
            all.remove(user);
        }
        if !all.is_empty() {
            self.0.insert(group.clone(), all);
        }
    }

    /// Drops the groups that are no longer restricted.
    pub(crate) fn retain(&mut self, is_restricted: impl Fn(&PresumedGroup) -> bool) {
        let unused = self.groups().filter(|group| !is_restricted(group));
        for group in Vec::from_iter(unused.cloned()) {
            self.0.remove(&group);
        }
    }

    /// Follows a change of an account, a group or a membership. Call [`Self::retain`] once the restrictions have
    /// followed it too.
    pub(crate) fn follow(&mut self, cx: &Context, effect: &Effect) {
        let jid = |name| BareJid::new(Some(name), &cx.domain);
        let named = |name: &str| PresumedGroup::Named(name.into());

        match effect {
            Effect::MembershipsUnknown(group, users) => self.add(group.clone(), users.clone()),
            _ if self.is_empty() => {}

            Effect::MembershipsKnown(group, users) => self.remove(group, users),
            Effect::GroupChanged { name, joined, .. }
                if cx.rules().keeps_restrictions_of_lost_groups() =>
            {
                self.remove(&named(name), joined);
            }
            Effect::UserDeleted(name) => self.replace_user(&jid(name), None),
            Effect::UserRenamed { from, to } => self.replace_user(&jid(from), Some(&jid(to))),

            Effect::GroupRenamed { from, to, .. } => self.replace_group(&named(from), named(to)),
            Effect::GroupDeleted { name, entry } => {
                let deleted =
                    match entry.is_none() && cx.rules().keeps_restrictions_of_lost_groups() {
                        true => PresumedGroup::DeletedLocal(Arc::clone(name)),
                        false => PresumedGroup::Deleted(Arc::clone(name)),
                    };
                self.replace_group(&named(name), deleted);
            }
            // An earlier group of that name may still need its members, so they are copied.
            Effect::Undeleted(new) => {
                if let Object::Group(group) = &new.object {
                    let deleted = PresumedGroup::deleted(&group.name);
                    let users =
                        Vec::from_iter(deleted.iter().flat_map(|one| self.of(one)).cloned());
                    self.add(named(&group.name), users);
                }
            }
            _ => {}
        }
    }

    fn replace_user(&mut self, old: &BareJid, new: Option<&BareJid>) {
        let own = self.groups().filter(|group| self.contains(group, old));
        for group in Vec::from_iter(own.cloned()) {
            self.remove(&group, std::slice::from_ref(old));
            self.add(group, new.cloned());
        }
    }

    fn replace_group(&mut self, old: &PresumedGroup, new: PresumedGroup) {
        let users = self.0.remove(old).unwrap_or_default();
        self.add(new, users);
    }

    /// Reports that a deleted account was restricted through a group that did not list it.
    pub(crate) fn ending(&self, cx: &Context, user: &BareJid) -> Option<Effect> {
        let own = self.groups().filter(|group| self.contains(group, user));
        let barriers = own.filter_map(|group| match group {
            PresumedGroup::Any => None,
            PresumedGroup::DeletedLocal(name) => Some(Digest::last_member_of(name)),
            PresumedGroup::Named(_) | PresumedGroup::Deleted(_) => {
                Some(Digest::setting("presumed member"))
            }
        });

        let mut tombstone = Tombstone::default();
        tombstone.access.barriers.extend(barriers);
        tombstone.into_effect(cx, Digest::user(user))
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
