//! The effect of a group change on the roster entries that come from shared groups.
//!
//! One change can affect millions of pairs of users, so the pairs are not listed. Instead, the code
//! that notifies a client compares the groups before and after the change.

use std::sync::Arc;

use hearth_base::jid::BareJid;

use super::{Group, Groups, Viewer};

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SharedGroupChange {
    before: Groups,
    after: Groups,
    /// The group that has changed.
    name: Arc<str>,
    /// The users who joined or left it, sorted by JID.
    joined_or_left: Arc<[BareJid]>,
    /// Whether its visibility or display name changed.
    sharing_changed: bool,
}

/// The contacts about which a client may need a notification.
#[derive(Clone, Debug)]
pub enum AffectedContacts {
    /// Only these users.
    Only(Arc<[BareJid]>),
    /// Everybody who is or was in the roster.
    WholeRoster,
}

impl SharedGroupChange {
    /// Describes the change of a group, or returns `None` if it affects no roster.
    pub(super) fn new(
        before: Groups,
        after: &Groups,
        name: &Arc<str>,
        joined_or_left: Vec<BareJid>,
    ) -> Option<Self> {
        let empty = Arc::new(Group::default());
        let [old, new] = [&before, after].map(|groups| groups.get(name).unwrap_or(&empty));
        let is_shown = old.shared || new.shared;
        let sharing_changed = is_shown && (old.shared, &old.sharing) != (new.shared, &new.sharing);
        let shows_others = || after.shown_to(name).next().is_some();
        let affects_rosters =
            sharing_changed || !joined_or_left.is_empty() && (is_shown || shows_others());
        affects_rosters.then(|| Self {
            after: after.clone(),
            name: Arc::clone(name),
            joined_or_left: joined_or_left.into(),
            sharing_changed,
            before,
        })
    }

    /// The contacts about which `user` may need a notification, if any.
    pub fn affected_contacts(&self, user: &BareJid) -> Option<AffectedContacts> {
        let membership_changed = self.joined_or_left.binary_search(user).is_ok();
        if !membership_changed && !self.is_related(user) {
            return None;
        }
        if !membership_changed && !self.sharing_changed {
            return Some(AffectedContacts::Only(Arc::clone(&self.joined_or_left)));
        }
        Some(AffectedContacts::WholeRoster)
    }

    /// The users who joined or left the group.
    pub fn joined_or_left(&self) -> &[BareJid] {
        &self.joined_or_left
    }

    /// Whether `user` sees the group's members, or they see `user`.
    fn is_related(&self, user: &BareJid) -> bool {
        let sees = |groups: &Groups| {
            let group = groups.get(&self.name);
            group.is_some_and(|group| groups.is_visible(group, Viewer::user(user)))
        };
        let is_seen = || {
            let mut groups = self.after.shown_to(&self.name);
            groups.any(|(_, group)| group.role(user).is_some())
        };
        sees(&self.before) || sees(&self.after) || is_seen()
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::Event;
    use crate::groups::arbitrary;
    use crate::groups::sharing::tests::{jids, viewer};
    use crate::testing::World;

    /// Whether `user` is notified about `other`, who may also be in the roster for other reasons.
    fn is_notified(group_change: &SharedGroupChange, user: &BareJid, other: &BareJid) -> bool {
        match group_change.affected_contacts(user) {
            None => false,
            Some(AffectedContacts::Only(contacts)) => contacts.contains(other),
            Some(AffectedContacts::WholeRoster) => true,
        }
    }

    proptest! {
        /// Every change to the relation between two users, or to the roster item that one has for
        /// the other, comes with an event that reaches the roster's owner.
        #[test]
        fn every_user_is_notified_of_changes_to_their_roster(commands in proptest::collection::vec(arbitrary::command(), 0..30)) {
            let mut world = World::default();
            for command in commands {
                let before = world.state.groups.clone();
                let events = world.apply(command).events;
                let group_changes: Vec<_> = events.iter().filter_map(|event| match event {
                    Event::Regrouped(group_change) => Some(group_change),
                    _ => None,
                }).collect();
                for user in jids().iter().filter(|user| viewer(user).is_user) {
                    for other in jids().iter().filter(|other| *other != user) {
                        let relation = |groups: &Groups| {
                            (groups.roster_group_names(viewer(user), other), groups.sees(viewer(other), user))
                        };
                        let is_new = relation(&before) != relation(&world.state.groups);
                        let is_notified = group_changes.iter().any(|one| is_notified(one, user, other));
                        prop_assert!(is_notified || !is_new, "{} is not notified about {}", user, other);
                    }
                }
            }
        }
    }

    #[test]
    fn existing_members_are_notified_only_about_the_user_who_joins() {
        use crate::groups::{Command, Definition};
        let mut world = World::default();
        let everybody = jids();
        let definition = Definition {
            shared: true,
            members: Some(everybody[..2].to_vec()),
            ..Definition::default()
        };
        let name = String::from("Crew");
        world.apply(Command::Create { name, definition });
        let (jid, groups) = (everybody[2].clone(), vec!["Crew".into()]);
        let events = world.apply(Command::Join { jid, groups }).events;
        let [Event::Regrouped(group_change)] = &events[..] else {
            unreachable!("{events:?}");
        };
        let affected_contacts = group_change.affected_contacts(&everybody[0]);
        assert!(
            matches!(affected_contacts, Some(AffectedContacts::Only(new)) if *new == everybody[2..3])
        );
        assert!(matches!(
            group_change.affected_contacts(&everybody[2]),
            Some(AffectedContacts::WholeRoster)
        ));
        assert!(group_change.affected_contacts(&everybody[3]).is_none());
    }
}
