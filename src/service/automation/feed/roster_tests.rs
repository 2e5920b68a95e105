//! Tests that the feed reports every roster that a shared group changes.
#![allow(clippy::unwrap_used)]

use std::collections::BTreeMap;

use hearth_base::jid::BareJid;
use hearth_state::changes::{ChangeKind, Entry, Kind, NAMED_ROSTERS_MAX};
use hearth_state::testing::{World, arbitrary, domain, name};
use hearth_state::{Applied, Command, State, Table, groups, rosters, users};
use proptest::prelude::*;

use crate::chat::rosters::{EffectiveContact, contacts};

fn jid(user: &str) -> BareJid {
    BareJid::parse(&format!("{user}@example.org")).unwrap()
}

fn all_rosters(state: &State) -> BTreeMap<String, Vec<(BareJid, EffectiveContact)>> {
    let owners = state.users.after(None).map(|(owner, _)| owner.to_string());
    let with_roster = |owner: String| {
        let roster: Vec<_> = contacts(state, &domain(), &jid(&owner)).collect();
        (owner, roster)
    };
    owners.map(with_roster).collect()
}

fn roster_events(applied: &Applied) -> Vec<(String, ChangeKind)> {
    let puts = applied.table.iter();
    let puts = puts.filter(|put| put.table == Table::Changes);
    let touches = puts.flat_map(|put| Entry::decode(&put.value).unwrap().touches);
    let touches = touches.filter(|touch| touch.kind == Kind::Rosters);
    touches
        .map(|touch| (touch.name, touch.change_kind))
        .collect()
}

fn command() -> impl Strategy<Value = Command> {
    let user = || prop::sample::select(vec!["ann", "bob", "cyd"]);
    let set_name = |(user, full_name): (&str, String)| {
        Command::Users(users::Command::Update {
            username: name(user),
            changes: users::Changes {
                name: Some(Some(full_name.into())),
                ..users::Changes::default()
            },
        })
    };
    let rename = |(from, to): (&str, &str)| {
        Command::Users(users::Command::Rename {
            from: name(from),
            to: name(to),
            raw_username: to.into(),
            changes: users::Changes::default(),
        })
    };
    prop_oneof![
        8 => groups::arbitrary::command().prop_map(Command::Groups),
        3 => rosters::arbitrary::command().prop_map(Command::Rosters),
        2 => user().prop_map(arbitrary::create),
        1 => user().prop_map(|user| Command::Users(users::Command::Delete(name(user)))),
        1 => (user(), "[AB]").prop_map(set_name),
        1 => (user(), user()).prop_map(rename),
    ]
}

proptest! {
    #![proptest_config(arbitrary::config(1024))]

    #[test]
    fn a_roster_never_changes_without_an_event(commands in prop::collection::vec(command(), 0..50)) {
        let mut world = World::with_users(&["ann", "bob", "dan"]);
        for command in commands {
            let before = all_rosters(&world.state);
            let events = roster_events(&world.apply(command.clone()));
            for (owner, roster) in all_rosters(&world.state) {
                let has_changed = before.get(&owner).is_some_and(|old| *old != roster);
                let has_event = events.iter().any(|(name, change_kind)| *name == owner || *change_kind == ChangeKind::Invalidated);
                prop_assert!(has_event || !has_changed, "no event for {} after {:?}", owner, command);
            }
        }
    }
}

#[test]
fn a_large_shared_group_makes_one_event() {
    let names: Vec<String> = (0..groups::MAX_GROUP_SIZE)
        .map(|n| format!("u{n}"))
        .collect();
    let with_account: Vec<&str> = names.iter().take(300).map(String::as_str).collect();
    let mut world = World::with_users(&with_account);
    let mut share = |size: usize| {
        let definition = groups::Definition {
            shared: true,
            members: Some(names.iter().take(size).map(|user| jid(user)).collect()),
            ..groups::Definition::default()
        };
        let name = size.to_string();
        roster_events(&world.apply(groups::Command::Create { name, definition }))
    };
    assert_eq!(share(NAMED_ROSTERS_MAX).len(), NAMED_ROSTERS_MAX);
    for size in [NAMED_ROSTERS_MAX + 1, groups::MAX_GROUP_SIZE] {
        assert_eq!(share(size), [(String::new(), ChangeKind::Invalidated)]);
    }
}
