//! Shared groups: whose rosters list a group's members, and under which name.

use std::collections::BTreeSet;
use std::sync::Arc;

use hearth_base::jid::BareJid;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{Group, Groups, MAX_AUDITED_NAMES};

/// Who sees the members of a shared group besides the members themselves, and the group's name in
/// rosters.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Sharing {
    /// The name in rosters. Defaults to the name of the group.
    pub display_name: Option<Arc<str>>,
    /// Whether every user of this server sees the members.
    pub with_everybody: bool,
    /// Groups whose members also see the members of this one. They need not be shared themselves.
    pub with_groups: BTreeSet<Arc<str>>,
}

impl Sharing {
    /// For the audit log.
    pub(super) fn audit_values(&self) -> [(&'static str, String); 3] {
        let title = self.display_name.as_deref().unwrap_or_default();
        let groups = self.with_groups.iter().take(MAX_AUDITED_NAMES);
        let groups: Vec<&str> = groups.map(|name| &**name).collect();
        [
            ("display name", title.to_owned()),
            ("shared with everybody", self.with_everybody.to_string()),
            ("shared with groups", groups.join(", ")),
        ]
    }
}

/// An entity that may see the members of shared groups.
#[derive(Clone, Copy, Debug)]
pub struct Viewer<'v> {
    pub jid: &'v BareJid,
    /// Whether it is a local account. Only those count as "everybody".
    pub is_user: bool,
}

impl<'v> Viewer<'v> {
    /// An account of this server.
    pub fn user(jid: &'v BareJid) -> Self {
        Self { jid, is_user: true }
    }

    /// Any address, which may be on another server than `user`.
    pub fn of(jid: &'v BareJid, user: &BareJid) -> Self {
        let is_user = jid.has_node() && jid.domain() == user.domain();
        Self { jid, is_user }
    }

    fn sees_public_groups(self) -> bool {
        self.is_user && !self.jid.is_guest()
    }
}

/// How shared groups connect a local user with a contact.
#[derive(Clone, Debug, Default)]
pub struct SharedGroupLinks {
    /// The display names of the groups through which the user sees the contact.
    pub group_names: Vec<Arc<str>>,
    /// Whether the contact sees the user.
    pub is_seen: bool,
}

impl Group {
    /// The name in rosters of this group, whose own name is `name`.
    pub fn display_name<'g>(&'g self, name: &'g Arc<str>) -> &'g Arc<str> {
        self.sharing.display_name.as_ref().unwrap_or(name)
    }
}

impl Groups {
    /// The shared groups that contain `jid`.
    pub fn shared_of<'a>(
        &'a self,
        jid: &'a BareJid,
    ) -> impl Iterator<Item = (&'a Arc<str>, &'a Arc<Group>)> + 'a {
        self.shared(self.of(jid))
    }

    /// The shared groups whose members `viewer` sees, sorted by name.
    pub fn seen_by<'a>(&'a self, viewer: Viewer<'a>) -> Vec<(&'a Arc<str>, &'a Arc<Group>)> {
        let own = || self.of(viewer.jid);
        let shown = own().flat_map(|name| self.index.shown_to(name));
        let public = self.index.public().filter(|_| viewer.sees_public_groups());
        let mut names: Vec<_> = own().chain(shown).chain(public).collect();
        names.sort_unstable();
        names.dedup();
        self.shared(names.into_iter()).collect()
    }

    /// Whether a shared group lets `viewer` see `user`.
    pub fn sees(&self, viewer: Viewer<'_>, user: &BareJid) -> bool {
        let mut groups = self.shared_of(user);
        viewer.jid != user && groups.any(|(_, group)| self.is_visible(group, viewer))
    }

    /// The distinct display names of the groups through which `viewer` sees `user`.
    pub fn roster_group_names(&self, viewer: Viewer<'_>, user: &BareJid) -> Vec<Arc<str>> {
        let mut titles: Vec<Arc<str>> = Vec::new();
        if viewer.jid == user {
            return titles;
        }
        for (name, group) in self.shared_of(user) {
            let title = group.display_name(name);
            if self.is_visible(group, viewer) && !titles.contains(title) {
                titles.push(Arc::clone(title));
            }
        }
        titles
    }

    pub fn links(&self, user: &BareJid, other: &BareJid) -> SharedGroupLinks {
        let viewer = Viewer::of(other, user);
        SharedGroupLinks {
            group_names: self.roster_group_names(Viewer::user(user), other),
            is_seen: self.sees(viewer, user),
        }
    }

    /// Whether a shared group appears in rosters under this name.
    pub(crate) fn has_display_name(&self, title: &str) -> bool {
        let is_named = |group: &Arc<Group>| group.shared && group.sharing.display_name.is_none();
        let title = Arc::<str>::from(title);
        let mut titled = self.shared(self.index.with_display_name(&title));
        self.get(&title).is_some_and(is_named) || titled.next().is_some()
    }

    /// The shared groups that are shared with the members of group `name`, apart from that group
    /// itself.
    pub(super) fn shown_to<'a>(
        &'a self,
        name: &'a Arc<str>,
    ) -> impl Iterator<Item = (&'a Arc<str>, &'a Arc<Group>)> + 'a {
        self.shared(self.index.shown_to(name))
    }

    /// Whether `viewer` sees the members of a group.
    pub(super) fn is_visible(&self, group: &Group, viewer: Viewer<'_>) -> bool {
        let named = &group.sharing.with_groups;
        let is_named = || !named.is_empty() && self.of(viewer.jid).any(|own| named.contains(own));
        let is_public = group.sharing.with_everybody && viewer.sees_public_groups();
        group.shared && (is_public || group.role(viewer.jid).is_some() || is_named())
    }

    fn shared<'a>(
        &'a self,
        names: impl Iterator<Item = &'a Arc<str>> + 'a,
    ) -> impl Iterator<Item = (&'a Arc<str>, &'a Arc<Group>)> + 'a {
        let groups = names.filter_map(|name| self.by_name.get_key_value(name));
        groups.filter(|(_, group)| group.shared)
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
pub(super) mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::groups::arbitrary;
    use crate::testing::World;
    use crate::{Collection, groups};

    const JIDS: [&str; 4] = [
        "ann@example.org",
        "bob@example.org",
        "cyd@example.org",
        "ann@elsewhere.org",
    ];

    pub(crate) fn jids() -> Vec<BareJid> {
        let jids = JIDS.iter().map(|jid| BareJid::parse(jid));
        jids.collect::<Result<_, _>>().unwrap()
    }

    pub(crate) fn viewer(jid: &BareJid) -> Viewer<'_> {
        let is_user = jid.domain() == "example.org";
        Viewer { jid, is_user }
    }

    /// A reference implementation of [`Groups::roster_group_names`] that uses no index.
    fn expected(groups: &Groups, viewer: Viewer<'_>, user: &BareJid) -> Vec<Arc<str>> {
        let is_in = |group: &Arc<Group>| group.role(viewer.jid).is_some();
        let is_visible = |group: &Group| {
            let Sharing {
                with_everybody,
                with_groups,
                ..
            } = &group.sharing;
            let mut others = with_groups.iter().filter_map(|name| groups.get(name));
            group.role(viewer.jid).is_some()
                || *with_everybody && viewer.is_user
                || others.any(is_in)
        };
        let mut titles = Vec::new();
        for (name, group) in groups.iter() {
            let title = group.sharing.display_name.as_ref().unwrap_or(name);
            let is_other = viewer.jid != user && group.role(user).is_some();
            if group.shared && is_other && is_visible(group) && !titles.contains(title) {
                titles.push(Arc::clone(title));
            }
        }
        titles
    }

    fn check(groups: &Groups) -> Result<(), TestCaseError> {
        for jid in jids() {
            let viewer = viewer(&jid);
            let seen = groups.seen_by(viewer);
            for user in jids() {
                let titles = expected(groups, viewer, &user);
                prop_assert_eq!(groups.sees(viewer, &user), !titles.is_empty());
                let is_listed = seen.iter().any(|(_, group)| group.role(&user).is_some());
                prop_assert_eq!(is_listed && user != jid, !titles.is_empty());
                prop_assert_eq!(groups.roster_group_names(viewer, &user), titles);
            }
        }
        for title in ["Crew", "Drivers", "Friends", "Night Shift", "Team"] {
            let mut shared = groups.iter().filter(|(_, group)| group.shared);
            let is_there = shared.any(|(name, group)| **group.display_name(name) == *title);
            prop_assert_eq!(groups.has_display_name(title), is_there, "{}", title);
        }
        Ok(())
    }

    proptest! {
        #[test]
        fn visibility_matches_the_group_definitions(commands in proptest::collection::vec(arbitrary::command(), 0..40)) {
            let mut world = World::default();
            for command in commands {
                world.apply(command);
            }
            check(&world.state.groups)?;
            let mut restored = Groups::default();
            for record in world.state.groups.records() {
                restored.restore(&record).unwrap();
            }
            prop_assert_eq!(&restored, &world.state.groups);
        }
    }

    #[test]
    fn a_recreated_group_does_not_inherit_the_visibility_of_the_deleted_one() {
        let (mut world, jids) = (World::default(), jids());
        let (ann, bob) = (&jids[0], &jids[1]);
        let define = |members: &BareJid, sharing| groups::Definition {
            shared: true,
            members: Some(vec![members.clone()]),
            sharing,
            ..groups::Definition::default()
        };
        let create = |name: &str, definition| groups::Command::Create {
            name: name.into(),
            definition,
        };
        let with_crew = Sharing {
            with_groups: BTreeSet::from(["Crew".into()]),
            ..Sharing::default()
        };
        world.apply(create("Help", define(ann, Some(with_crew))));
        for is_new in [false, true] {
            world.apply(create("Crew", define(bob, None)));
            let sees = world.state.groups.sees(Viewer::user(bob), ann);
            assert_eq!(sees, !is_new);
            world.apply(groups::Command::Delete("Crew".into()));
        }
    }
}
