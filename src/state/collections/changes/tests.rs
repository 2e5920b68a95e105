//! Tests that the feed reports the difference between two states for any sequence of commands.
#![allow(clippy::unwrap_used)]

use std::collections::{BTreeMap, BTreeSet};

use hearth_base::formats;
use hearth_base::jid::Domain;
use proptest::prelude::*;

use super::{ChangeKind, Entry, ItemChange, Kind};
use crate::testing::{World, arbitrary, empty, empty_with_format, name};
use crate::{Applied, Item, LogEntry, State, Table, groups, users};

type Items = BTreeMap<(Kind, String), Vec<u8>>;

/// All items as readers see them.
fn items(state: &State) -> Items {
    let mut items = Items::new();
    let mut add = |kind, name: String, item| {
        let content = state.content(&item).unwrap();
        items.insert((kind, name), content);
    };
    for (name, _) in state.users.after(None) {
        add(Kind::Users, name.to_string(), Item::User(name.clone()));
    }
    for name in ["ann", "bob", "cid", "dee"].map(name) {
        if state.rosters.of(&name).next().is_some() {
            add(Kind::Rosters, name.to_string(), Item::Roster(name.clone()));
        }
        if state.vcards.get(&name).is_some() || state.vcards.photo(&name).is_some() {
            add(Kind::Vcards, name.to_string(), Item::Vcard(name.clone()));
        }
    }
    for (name, _) in state.groups.iter() {
        add(
            Kind::Groups,
            name.to_string(),
            Item::Group(name.to_string()),
        );
    }
    for (address, _) in state.rooms.iter() {
        add(Kind::Rooms, address.jid().to_string(), Item::Room(address));
    }
    for (key, _) in state.properties.iter() {
        add(Kind::Properties, key.clone(), Item::Property(key.clone()));
    }
    for (name, _) in state.keys.iter() {
        add(Kind::Keys, name.clone(), Item::Key(name.clone()));
    }
    for session in state.sessions.with_hidden() {
        let content = session.serial.to_be_bytes().to_vec();
        items.insert((Kind::Sessions, session.jid.to_string()), content);
    }
    for node in state.nodes.iter() {
        let content = node.incarnation.to_be_bytes().to_vec();
        items.insert((Kind::Nodes, node.node.to_string()), content);
    }
    for (_, service) in state.services.iter() {
        let content = format!("{service:?}").into_bytes();
        items.insert((Kind::Services, service.name.clone()), content);
    }
    let domain = Domain::parse("example.org").unwrap();
    for (address, node) in state.pubsub.iter() {
        let host = address.host.jid(&domain).unwrap();
        let shown = format!(
            "{:?} {:?}",
            node.config,
            node.affiliations().collect::<Vec<_>>()
        );
        let name = format!("{host}/{}", address.node);
        items.insert((Kind::PubSub, name), shown.into_bytes());
    }
    items
}

/// The changes that turn `before` into `after`.
fn difference(before: &Items, after: &Items) -> Vec<ItemChange> {
    let all: BTreeSet<_> = before.keys().chain(after.keys()).collect();
    let touch = |item: &(Kind, String)| {
        let change_kind = match (before.get(item), after.get(item)) {
            (None, _) => ChangeKind::Created,
            (_, None) => ChangeKind::Deleted,
            (old, new) if old == new => return None,
            _ => ChangeKind::Updated,
        };
        let (kind, name) = item.clone();
        Some(ItemChange {
            kind,
            name,
            change_kind,
        })
    };
    all.into_iter().filter_map(touch).collect()
}

fn entries(applied: &Applied) -> Vec<Entry> {
    let puts = applied.table.iter();
    let puts = puts.filter(|put| put.table == Table::Changes);
    puts.map(|put| Entry::decode(&put.value).unwrap()).collect()
}

fn touched(applied: &Applied) -> Vec<ItemChange> {
    let entries = entries(applied).into_iter();
    entries.flat_map(|entry| entry.touches).collect()
}

proptest! {
    #![proptest_config(arbitrary::config(256))]

    #[test]
    fn the_feed_is_the_difference_of_the_states(proposals in arbitrary::proposals(60)) {
        let _limits = crate::limit::reduce();
        let mut state = empty();
        let mut before = items(&state);
        for (index, proposal) in (1..).zip(&proposals) {
            let applied = state.apply(index, proposal.clone().into());
            let (after, reported) = (items(&state), touched(&applied));
            for touch in difference(&before, &after) {
                // An atomic change can update an item by deleting it and creating it again.
                let creation = ItemChange { change_kind: ChangeKind::Created, ..touch.clone() };
                let is_recreated = touch.change_kind == ChangeKind::Updated && reported.contains(&creation);
                prop_assert!(reported.contains(&touch) || is_recreated, "{touch:?} is missing after {:?}: {reported:?}", proposal.command);
            }
            // The feed may report changes that clients cannot see, such as a locked account or an
            // item that changed and changed back.
            let mut replayed = BTreeMap::new();
            for touch in reported {
                let (existed, exists) = match touch.change_kind {
                    ChangeKind::Invalidated => continue,
                    // Every account has a roster, which shared groups can change.
                    ChangeKind::Updated if touch.kind == Kind::Rosters && state.users.contains(&touch.name) => continue,
                    ChangeKind::Created => (false, true),
                    ChangeKind::Updated => (true, true),
                    ChangeKind::Deleted => (true, false),
                };

                // Each command of an atomic change reports its own changes, so an item can have several.
                let item = (touch.kind, touch.name.clone());
                let previous = replayed.insert(item.clone(), exists);
                prop_assert_eq!(previous.unwrap_or(before.contains_key(&item)), existed, "{:?} after {:?}", touch, proposal.command);
            }
            for (item, exists) in replayed {
                prop_assert_eq!(after.contains_key(&item), exists, "{:?} after {:?}", item, proposal.command);
            }
            before = after;
        }
    }
}

#[test]
fn deleting_a_user_also_reports_their_groups_as_updated() {
    let mut world = World::with_users(&["ann", "bob"]);
    let join = groups::Command::Join {
        jid: hearth_base::jid::BareJid::parse("ann@example.org").unwrap(),
        groups: vec!["Crew".into()],
    };
    world.apply(join);
    let reported = touched(&world.apply(users::Command::Delete(name("ann"))));
    let reported: Vec<_> = reported
        .iter()
        .map(|one| (one.kind, &*one.name, one.change_kind))
        .collect();
    let expected = [
        (Kind::Users, "ann", ChangeKind::Deleted),
        (Kind::Groups, "Crew", ChangeKind::Updated),
    ];
    assert_eq!(reported, expected);
}

#[test]
fn a_rename_is_reported_with_both_names() {
    let mut world = World::with_users(&["ann"]);
    let rename = users::Command::Rename {
        from: name("ann"),
        to: name("zoe"),
        raw_username: "zoe".into(),
        changes: users::Changes::default(),
    };
    let reported = entries(&world.apply(rename));
    let names = Some(("ann".to_owned(), "zoe".to_owned()));
    assert_eq!(reported[0].origin.renamed, names);
    assert_eq!(reported[0].touches.len(), 2);
}

#[test]
fn a_log_entry_with_many_changes_gets_several_feed_entries() {
    let new = |n: usize| {
        let name = name(&format!("u{n:04}"));
        users::NewUser {
            raw_username: name.to_string(),
            username: name,
            name: None,
            email: None,
            verifier: hearth_base::secrets::Verifier::dummy(4096),
            properties: Vec::new(),
        }
    };
    let mut world = World::default();
    let create = users::Command::Create((0..600).map(new).collect());
    let reported = entries(&world.apply(create));
    let parts: Vec<_> = reported
        .iter()
        .map(|one| (one.offset, one.touches.len()))
        .collect();
    assert_eq!(parts, [(0, 256), (256, 256), (512, 88)]);
    assert_eq!(world.state.changes.keys(), 1..4);
}

/// Old nodes have no feed table.
#[test]
fn an_entry_of_format_1_is_not_in_the_feed() {
    let mut state = empty_with_format(formats::OLDEST);
    let entry = LogEntry {
        format: formats::OLDEST,
        ..arbitrary::command(arbitrary::create("ann")).into()
    };
    assert!(state.apply(1, entry).table.is_empty());
    assert_eq!(state.records_in(1).filter(|(id, _)| *id == 18).count(), 0);
}
