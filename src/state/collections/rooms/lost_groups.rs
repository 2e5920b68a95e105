//! Keeps the ban of a group in force for its [presumed members](PresumedMembers).
//!
//! The ban of a deleted group stays in the room's list under another name, so that an administrator can see and lift it,
//! and a later group of that name does not inherit it.

use std::collections::BTreeSet;
use std::sync::Arc;

use hearth_base::jid::BareJid;

use super::{Address, Cause, Room, Rooms};
use crate::affiliations::{Affiliate, Affiliation, Affiliations};
use crate::groups::{PresumedGroup, PresumedMembers};
use crate::issuer::DELETED;
use crate::undeletions::Object;
use crate::{Context, Effect, Output};

/// The name under which a room lists the ban of a deleted group.
pub fn deleted_group_name(group: &str) -> String {
    [group, DELETED].concat()
}

/// The entry that bans this group in a list of affiliations.
pub fn banned_as(group: &PresumedGroup) -> Option<Affiliate> {
    match group {
        PresumedGroup::Any => None,
        PresumedGroup::Named(name) => Some(Affiliate::Group(name.to_string())),
        PresumedGroup::Deleted(name) | PresumedGroup::DeletedLocal(name) => {
            Some(Affiliate::Group(deleted_group_name(name)))
        }
    }
}

impl Rooms {
    pub fn presumed(&self) -> &PresumedMembers {
        &self.presumed
    }

    /// The rooms that ban exactly this user or group.
    pub fn banning<'a>(&'a self, affiliate: &'a Affiliate) -> impl Iterator<Item = &'a Address> {
        self.by_affiliate.get(affiliate).filter(move |address| {
            let room = self.get(&address.service, &address.room);
            room.is_some_and(|room| room.affiliations.of(affiliate) == Some(Affiliation::Outcast))
        })
    }

    /// Whether a room bans this group.
    pub fn restricts(&self, group: &PresumedGroup) -> bool {
        banned_as(group).is_some_and(|affiliate| self.banning(&affiliate).next().is_some())
    }

    /// Gives a room the presumed members of the groups that it bans.
    pub(super) fn attach_presumed(&self, room: &mut Room) {
        let is_banned =
            |affiliate: &Affiliate| room.affiliations.of(affiliate) == Some(Affiliation::Outcast);
        let banned = self.presumed.groups().filter_map(|group| {
            let affiliate = banned_as(group).filter(is_banned)?;
            Some((affiliate, self.presumed.get(group)?.clone()))
        });

        room.affiliations.presumed_outcasts = banned.collect();
    }

    /// Applies the bans of these groups to users who may turn out to be their members.
    pub(super) fn presume_members(&mut self, users: &[BareJid], groups: Vec<Arc<str>>) -> Output {
        let groups = groups.into_iter().map(PresumedGroup::Named);
        let banned = Vec::from_iter(groups.filter(|group| self.restricts(group)));
        if banned.is_empty() {
            return Output::default();
        }

        let before = self.presumed.clone();
        for group in banned {
            self.presumed.add(group, users.iter().cloned());
        }
        self.reapply_bans(&before)
    }

    /// Drops the groups that no room bans any longer.
    pub(super) fn prune_presumed(&mut self) {
        let mut presumed = std::mem::take(&mut self.presumed);
        presumed.retain(|group| self.restricts(group));
        self.presumed = presumed;
    }

    /// Reacts to an effect with `react`, and makes the presumed members follow it.
    pub(super) fn with_presumed_following(
        &mut self,
        cx: &Context,
        effect: Effect,
        react: fn(&mut Self, &Context, Effect) -> Output,
    ) -> Output {
        // The ban of a deleted group stays when the accounts of its last members are deleted too.
        let is_undeletion =
            matches!(&effect, Effect::Undeleted(new) if matches!(new.object, Object::Group(_)));
        let may_change =
            !self.presumed.is_empty() || matches!(effect, Effect::MembershipsUnknown(..));
        if !(may_change || is_undeletion) || !cx.rules().keeps_restrictions_of_lost_groups() {
            return react(self, cx, effect);
        }

        let before = self.presumed.clone();
        let mut after = before.clone();
        after.follow(cx, &effect);
        let shared_bans = self.bans_shared_with_deleted_group(&effect);
        if after == before && !is_undeletion && shared_bans.is_empty() {
            return react(self, cx, effect);
        }

        // Renaming the bans one by one would prune their members.
        self.presumed = PresumedMembers::default();
        let mut output = self.rename_bans(&effect);
        output.append(react(self, cx, effect));
        for (address, group) in shared_bans {
            self.change_bans(&address, vec![group.clone()], &mut output, |all| {
                all.grant(group, Affiliation::Outcast);
            });
        }

        self.presumed = after;
        self.prune_presumed();
        output.append(self.reapply_bans(&before));
        output
    }

    /// A group can have the name under which a deleted one is listed. Those bans must outlast its name.
    fn bans_shared_with_deleted_group(&self, effect: &Effect) -> Vec<(Address, Affiliate)> {
        let (Effect::GroupDeleted { name, .. } | Effect::GroupRenamed { from: name, .. }) = effect
        else {
            return Vec::new();
        };
        let deleted = name
            .strip_suffix(DELETED)
            .map(|name| PresumedGroup::deleted(&name.into()));
        if !deleted
            .iter()
            .flatten()
            .any(|group| self.presumed.get(group).is_some())
        {
            return Vec::new();
        }

        let group = Affiliate::Group(name.to_string());
        self.banning(&group)
            .map(|address| (address.clone(), group.clone()))
            .collect()
    }

    fn change_bans(
        &mut self,
        address: &Address,
        changed: Vec<Affiliate>,
        output: &mut Output,
        change: impl FnOnce(&mut Affiliations),
    ) {
        if let Some(mut room) = self.copy(address) {
            change(&mut room.affiliations);
            self.commit(
                address,
                room,
                changed,
                Vec::new(),
                &Cause::default(),
                output,
            );
        }
    }

    /// Sets the bans of a group aside when it is deleted, and gives them back when it is undeleted.
    fn rename_bans(&mut self, effect: &Effect) -> Output {
        let (from, to) = match effect {
            Effect::GroupDeleted { name, .. } => (name.to_string(), deleted_group_name(name)),
            Effect::Undeleted(new) => match &new.object {
                Object::Group(group) => (deleted_group_name(&group.name), group.name.to_string()),
                _ => return Output::default(),
            },
            _ => return Output::default(),
        };
        let [from, to] = [from, to].map(Affiliate::Group);

        let mut output = Output::default();
        for address in Vec::from_iter(self.banning(&from).cloned()) {
            let changed = vec![from.clone(), to.clone()];
            self.change_bans(&address, changed, &mut output, |all| {
                all.rename(&from, to.clone())
            });
        }
        output
    }

    /// Updates the rooms that ban a group with presumed members, now or `before`. That removes newly banned occupants.
    fn reapply_bans(&mut self, before: &PresumedMembers) -> Output {
        let groups = before.groups().chain(self.presumed.groups());
        let affiliates = BTreeSet::from_iter(groups.filter_map(banned_as));
        let rooms = affiliates
            .iter()
            .flat_map(|affiliate| self.banning(affiliate));

        let mut output = Output::default();
        for address in BTreeSet::from_iter(rooms.cloned()) {
            self.change_bans(&address, Vec::new(), &mut output, |_| {});
        }
        output
    }
}
