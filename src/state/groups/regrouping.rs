//! The effect of a group change on the roster entries that come from shared groups.
//!
//! One change can affect millions of pairs of users, so the pairs are not listed. Instead, the code
//! that notifies a client compares the groups before and after the change.

use std::sync::Arc;

use hearth_base::jid::BareJid;

use super::{Crowd, Group, Groups, Viewer};

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Regrouping {
    before: Groups,
    after: Groups,
    /// The group that has changed.
    name: Arc<str>,
    /// The users who joined or left it, sorted by JID.
    moved: Arc<[BareJid]>,
    /// Whether its visibility or display name changed.
    is_shown_anew: bool,
}

/// The contacts about which a client may need a notification.
#[derive(Clone, Debug)]
pub enum Reach {
    /// Only these users.
    Few(Arc<[BareJid]>),
    /// Every contact in the roster, plus these users, who were in it before.
    Contacts(Crowd),
}

/// How the relation between a roster's owner and a contact changed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Difference {
    /// The roster item changed.
    pub is_listed_anew: bool,
    /// A shared group put the contact in the roster before the change.
    pub was_listed: bool,
    /// The contact became visible or invisible to the owner.
    pub is_sight: bool,
}

impl Regrouping {
    /// Describes the change of a group, or returns `None` if it affects no roster.
    pub(super) fn new(
        before: Groups,
        after: &Groups,
        name: &Arc<str>,
        moved: Vec<BareJid>,
    ) -> Option<Self> {
        let nothing = Arc::new(Group::default());
        let [old, new] = [&before, after].map(|groups| groups.get(name).unwrap_or(&nothing));
        let is_shown = old.shared || new.shared;
        let is_shown_anew = is_shown && (old.shared, &old.sharing) != (new.shared, &new.sharing);
        let shows_others = || after.shown_to(name).next().is_some();
        let is_news = is_shown_anew || !moved.is_empty() && (is_shown || shows_others());
        is_news.then(|| Self {
            after: after.clone(),
            name: Arc::clone(name),
            moved: moved.into(),
            is_shown_anew,
            before,
        })
    }

    /// The contacts about which `user` may need a notification, if any.
    pub fn reach(&self, user: &BareJid) -> Option<Reach> {
        let has_moved = self.moved.binary_search(user).is_ok();
        if !has_moved && !self.is_near(user) {
            return None;
        }
        if !has_moved && !self.is_shown_anew {
            return Some(Reach::Few(Arc::clone(&self.moved)));
        }
        let before = self.before.seen_by(Viewer::user(user)).into_iter();
        let before = before.fold(Crowd::default(), |crowd, (_, group)| {
            crowd.with_group(group)
        });
        Some(Reach::Contacts(before))
    }

    /// Whether `user` sees the group's members, or they see `user`.
    fn is_near(&self, user: &BareJid) -> bool {
        let sees = |groups: &Groups| {
            let group = groups.get(&self.name);
            group.is_some_and(|group| groups.is_shown(group, Viewer::user(user)))
        };
        let is_seen = || {
            let mut groups = self.after.shown_to(&self.name);
            groups.any(|(_, group)| group.role(user).is_some())
        };
        sees(&self.before) || sees(&self.after) || is_seen()
    }

    /// How the relation between a roster's owner and `other` changed.
    pub fn difference(&self, owner: &BareJid, other: Viewer<'_>) -> Difference {
        let [(old, was_seen), (new, is_seen)] = [&self.before, &self.after].map(|groups| {
            let through = groups.through(Viewer::user(owner), other.jid);
            (through, groups.sees(other, owner))
        });
        Difference {
            is_listed_anew: old != new || was_seen != is_seen,
            was_listed: !old.is_empty(),
            is_sight: old.is_empty() != new.is_empty(),
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::Event;
    use crate::groups::arbitrary;
    use crate::groups::sharing::tests::{people, viewer};
    use crate::testing::World;

    /// Whether `user` is notified about `other`, who may also be in the roster for other reasons.
    fn is_told(regrouping: &Regrouping, user: &BareJid, other: &BareJid) -> bool {
        let is_new = regrouping.difference(user, viewer(other)).is_listed_anew;
        is_new
            && match regrouping.reach(user) {
                None => false,
                Some(Reach::Few(people)) => people.contains(other),
                // The roster already covers the currently visible contacts and those that the user
                // added.
                Some(Reach::Contacts(mut before)) => {
                    let has_seen = regrouping.before.sees(Viewer::user(user), other);
                    !has_seen || before.any(|jid| jid == *other)
                }
            }
    }

    proptest! {
        /// Every change to the relation between two users, or to the roster item that one has for
        /// the other, comes with an event that reaches the roster's owner.
        #[test]
        fn everybody_is_told_what_is_new_for_him(commands in proptest::collection::vec(arbitrary::command(), 0..30)) {
            let mut world = World::default();
            for command in commands {
                let before = world.state.groups.clone();
                let events = world.apply(command).events;
                let regroupings: Vec<_> = events.iter().filter_map(|event| match event {
                    Event::Regrouped(regrouping) => Some(regrouping),
                    _ => None,
                }).collect();
                for user in people().iter().filter(|user| viewer(user).is_user) {
                    for other in people().iter().filter(|other| *other != user) {
                        let relation = |groups: &Groups| {
                            (groups.through(viewer(user), other), groups.sees(viewer(other), user))
                        };
                        let is_new = relation(&before) != relation(&world.state.groups);
                        let is_told = regroupings.iter().any(|one| is_told(one, user, other));
                        prop_assert!(is_told || !is_new, "{} is not notified about {}", user, other);
                    }
                }
            }
        }
    }

    #[test]
    fn whoever_joins_a_large_group_is_news_to_it_and_nobody_else_is() {
        use crate::groups::{Command, Definition};
        let mut world = World::default();
        let everybody = people();
        let definition = Definition {
            shared: true,
            members: Some(everybody[..2].to_vec()),
            ..Definition::default()
        };
        let name = String::from("Crew");
        world.apply(Command::Create { name, definition });
        let (jid, groups) = (everybody[2].clone(), vec!["Crew".into()]);
        let events = world.apply(Command::Join { jid, groups }).events;
        let [Event::Regrouped(regrouping)] = &events[..] else {
            unreachable!("{events:?}");
        };
        let reach = regrouping.reach(&everybody[0]);
        assert!(matches!(reach, Some(Reach::Few(new)) if *new == everybody[2..3]));
        assert!(matches!(
            regrouping.reach(&everybody[2]),
            Some(Reach::Contacts(_))
        ));
        assert!(regrouping.reach(&everybody[3]).is_none());
    }
}
