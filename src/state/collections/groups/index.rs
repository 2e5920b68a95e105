//! Secondary indexes for frequent group lookups. They are derived from the groups and not stored.

use std::sync::Arc;

use hearth_base::jid::BareJid;
use imbl::OrdSet;
use imbl::ordmap::DiffItem;
use stringprep::tables::case_fold_for_nfkc;

use super::Group;
use crate::util::multimap::MultiMap;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Index {
    /// The groups that contain each JID.
    by_member: MultiMap<BareJid, Arc<str>>,
    /// For each group, the groups that its members see while those are shared.
    shown_to: MultiMap<Arc<str>, Arc<str>>,
    /// The groups that all users see while they are shared.
    public: OrdSet<Arc<str>>,
    /// Groups by display name.
    by_display_name: MultiMap<Arc<str>, Arc<str>>,
    /// Groups by their [folded name](fold_name).
    by_folded_name: MultiMap<Arc<str>, Arc<str>>,
}

/// A group's name without letter case and surrounding spaces. Groups with the same folded name are called twins.
///
/// The case folding is that of RFC 3454. Unlike the standard library's, it is the same in every build, as a rule of the
/// state machine has to be.
pub fn fold_name(name: &str) -> String {
    name.trim().chars().flat_map(case_fold_for_nfkc).collect()
}

/// The users who joined and left a group, each sorted by JID.
#[derive(Debug, Default)]
pub(super) struct MembershipDiff {
    pub(super) joined: Vec<BareJid>,
    pub(super) left: Vec<BareJid>,
}

impl Index {
    pub(super) fn of<'a>(&'a self, jid: &'a BareJid) -> impl Iterator<Item = &'a Arc<str>> + 'a {
        self.by_member.get(jid)
    }

    pub(super) fn shown_to<'a>(
        &'a self,
        group: &'a Arc<str>,
    ) -> impl Iterator<Item = &'a Arc<str>> + 'a {
        self.shown_to.get(group)
    }

    pub(super) fn public(&self) -> impl Iterator<Item = &Arc<str>> {
        self.public.iter()
    }

    pub(super) fn with_display_name<'a>(
        &'a self,
        title: &'a Arc<str>,
    ) -> impl Iterator<Item = &'a Arc<str>> + 'a {
        self.by_display_name.get(title)
    }

    pub(super) fn spellings(&self, name: &str) -> Vec<Arc<str>> {
        let folded = fold_name(name).into();
        self.by_folded_name.get(&folded).cloned().collect()
    }

    pub(super) fn add_name(&mut self, name: &Arc<str>) {
        self.by_folded_name
            .insert(fold_name(name).into(), Arc::clone(name));
    }

    pub(super) fn remove_name(&mut self, name: &Arc<str>) {
        self.by_folded_name.remove(&fold_name(name).into(), name);
    }

    /// Updates the indexes for a group that changes from `old` to `new`.
    pub(super) fn update(&mut self, name: &Arc<str>, old: &Group, new: &Group) -> MembershipDiff {
        let mut diff = MembershipDiff::default();
        for difference in old.members.diff(&new.members) {
            match difference {
                DiffItem::Add(jid, _) => diff.joined.push(jid.clone()),
                DiffItem::Remove(jid, _) => diff.left.push(jid.clone()),
                DiffItem::Update { .. } => {}
            }
        }
        for jid in &diff.left {
            self.by_member.remove(jid, name);
        }
        for jid in &diff.joined {
            self.by_member.insert(jid.clone(), Arc::clone(name));
        }
        if old.sharing != new.sharing {
            self.remove_sharing(name, old);
            self.add_sharing(name, new);
        }
        diff
    }

    fn remove_sharing(&mut self, name: &Arc<str>, group: &Group) {
        self.public.remove(name);
        for audience in &group.sharing.with_groups {
            self.shown_to.remove(audience, name);
        }
        if let Some(title) = &group.sharing.display_name {
            self.by_display_name.remove(title, name);
        }
    }

    fn add_sharing(&mut self, name: &Arc<str>, group: &Group) {
        if group.sharing.with_everybody {
            self.public.insert(Arc::clone(name));
        }
        for audience in &group.sharing.with_groups {
            self.shown_to.insert(Arc::clone(audience), Arc::clone(name));
        }
        if let Some(title) = &group.sharing.display_name {
            self.by_display_name
                .insert(Arc::clone(title), Arc::clone(name));
        }
    }
}
