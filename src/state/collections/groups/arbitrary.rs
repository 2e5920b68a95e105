//! Random commands. They use few names, so that they affect the same groups.

use hearth_base::jid::BareJid;
use proptest::collection::{btree_set, vec};
use proptest::option;
use proptest::prelude::*;

use super::{Command, Definition, GroupRename, Patch, Role, Sharing, SyncedGroup};

#[inline]
pub(crate) fn name() -> impl Strategy<Value = String> {
    prop::sample::select(vec!["Crew", "Drivers", "Night Shift"]).prop_map(String::from)
}

#[inline]
fn jid() -> impl Strategy<Value = BareJid> {
    let jids = [
        "ann@example.org",
        "bob@example.org",
        "cyd@example.org",
        "ann@elsewhere.org",
    ];
    prop::sample::select(jids.to_vec()).prop_filter_map("a JID", |text| BareJid::parse(text).ok())
}

#[inline]
fn sharing() -> impl Strategy<Value = Sharing> {
    // Two groups can share a display name, and a display name can equal another group's name.
    let title = prop::sample::select(vec!["Crew", "Friends", "Team"]).prop_map(Into::into);
    let groups = btree_set(name().prop_map(Into::into), 0..3);
    (option::of(title), any::<bool>(), groups).prop_map(
        |(display_name, with_everybody, with_groups)| Sharing {
            display_name,
            with_everybody,
            with_groups,
        },
    )
}

#[inline]
fn definition() -> impl Strategy<Value = Definition> {
    let description = option::of("[a-z]{0,3}".prop_map(Box::from));
    let jids = || option::of(vec(jid(), 0..4));
    let sharing = option::of(sharing());
    let shared = option::weighted(0.9, any::<bool>());
    (description, shared, jids(), jids(), sharing).prop_map(
        |(description, shared, admins, members, sharing)| Definition {
            description,
            shared: shared.unwrap_or_default(),
            admins,
            members,
            sharing,
            keeps_shared: shared.is_none(),
            allows_twin: false,
        },
    )
}

#[inline]
fn synced_group() -> impl Strategy<Value = SyncedGroup> {
    let id = option::of(Just([1; 16]));
    (name(), vec(jid(), 0..3), vec(jid(), 0..2), id).prop_map(|(name, joined, left, id)| {
        SyncedGroup {
            dn: format!("cn={name}").into(),
            name: name.into(),
            description: None,
            joined,
            left,
            id,
        }
    })
}

#[inline]
fn patch() -> impl Strategy<Value = Patch> {
    let description = option::of(option::of("[a-z]{0,3}".prop_map(Box::from)));
    let with_groups = vec((name().prop_map(Into::into), any::<bool>()), 0..2);
    let role = option::of(prop_oneof![Just(Role::Member), Just(Role::Admin)]);
    let switches = any::<[Option<bool>; 2]>();

    (
        name(),
        description,
        switches,
        with_groups,
        vec((jid(), role), 0..3),
    )
        .prop_map(
            |(name, description, [shared, with_everybody], with_groups, members)| Patch {
                display_name: description.clone().map(|text| text.map(Into::into)),
                name,
                description,
                shared,
                with_everybody,
                with_groups,
                members,
            },
        )
}

#[inline]
pub fn command() -> BoxedStrategy<Command> {
    let groups = || vec(name(), 0..3);
    prop_oneof![
        (name(), definition()).prop_map(|(name, definition)| Command::Create { name, definition }),
        (name(), definition()).prop_map(|(name, definition)| Command::Update { name, definition }),
        patch().prop_map(|patch| Command::Patch(Box::new(patch))),
        name().prop_map(Command::Delete),
        [name(), name()].prop_map(Command::Rename),
        (jid(), groups()).prop_map(|(jid, groups)| Command::Join { jid, groups }),
        (jid(), groups()).prop_map(|(jid, groups)| Command::Leave { jid, groups }),
        (jid(), groups()).prop_map(|(jid, groups)| Command::SetMemberships { jid, groups }),
        vec(synced_group(), 0..3).prop_map(Command::SyncFromDirectory),
        vec(name().prop_map(Into::into), 0..3).prop_map(Command::MarkMissing),
        (name(), name()).prop_map(|(from, to)| Command::RenameEntry(GroupRename {
            id: [1; 16],
            from: from.into(),
            to: to.into(),
        })),
    ]
    .boxed()
}
