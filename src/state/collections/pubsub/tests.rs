#![allow(clippy::unwrap_used, clippy::panic)]

use std::collections::BTreeSet;

use hearth_base::clock::Timestamp;
use hearth_base::jid::Jid;
use proptest::prelude::*;

use super::*;
use crate::testing::{World, arbitrary as any_proposal, name};
use crate::{Applied, Collection, Event, Refusal, Reply, Table, users};

const LIMITS: Limits = Limits {
    payload: 2000,
    items: 1000,
    nodes: 10,
    bytes: 10_000,
    subscribers: 2,
};

fn actor(user: &str) -> Actor {
    Actor {
        user: BareJid::parse(&format!("{user}@example.org")).unwrap(),
        session: 7,
    }
}

fn own(user: &str, node: &str) -> Address {
    Address::of_account(&name(user), node)
}

fn publish(address: &Address, by: &str, id: &str, payload: &str) -> Publication {
    Publication {
        address: address.clone(),
        by: actor(by),
        item: Some(NewItem {
            id: id.into(),
            payload: payload.into(),
        }),
        options: Vec::new(),
        limits: LIMITS,
    }
}

fn fault(applied: Applied) -> Fault {
    match applied.outcome {
        Err(Refusal::PubSub(fault)) => fault,
        other => panic!("{other:?}"),
    }
}

fn ids(world: &World, address: &Address) -> Vec<String> {
    let node = world.state.pubsub.get(address);
    let items = node.into_iter().flat_map(|node| node.items());
    items.map(|item| item.id.to_string()).collect()
}

fn node_changes(applied: &Applied) -> Vec<&NodeChange> {
    let notices = applied.events.iter().filter_map(|event| match event {
        Event::PubSub(notice) => Some(&notice.change),
        _ => None,
    });
    notices.collect()
}

/// Creates a node of the service that Ann owns.
fn service_node(world: &mut World, settings: Vec<Setting>) -> Address {
    let address = Address::new(Host::Service, "tea");
    let creation = Creation {
        address: address.clone(),
        by: actor("ann"),
        settings,
        limits: LIMITS,
    };
    world.apply(Command::Create(creation)).outcome.unwrap();
    address
}

fn subscribe(world: &mut World, address: &Address, user: &str) -> Applied {
    let by = actor(user);
    world.apply(Command::Subscribe(SubscriptionRequest {
        address: address.clone(),
        jid: Jid::from(by.user.clone()),
        by,
        has_roster_access: false,
        approval_request: "<message/>".into(),
        limits: LIMITS,
    }))
}

#[test]
fn the_first_publication_creates_a_node_with_the_defaults_for_its_name() {
    let mut world = World::with_users(&["ann", "bob"]);
    for (node, access, kept_items) in [
        (config::BOOKMARKS, AccessModel::Whitelist, 2),
        ("urn:xmpp:omemo:2:bundles", AccessModel::Open, 2),
        (
            "eu.siacs.conversations.axolotl.devicelist",
            AccessModel::Open,
            1,
        ),
        ("http://jabber.org/protocol/mood", AccessModel::Presence, 1),
    ] {
        let address = own("ann", node);
        for id in ["one", "two"] {
            let publication = publish(&address, "ann", id, "<a/>");
            world.apply(Command::Publish(publication)).outcome.unwrap();
        }
        assert_eq!(ids(&world, &address).len(), kept_items, "{node}");
        let config = &world.state.pubsub.get(&address).unwrap().config;
        assert_eq!(config.access, access, "{node}");
        let foreign = publish(&own("ann", "other"), "bob", "one", "<a/>");
        assert_eq!(fault(world.apply(Command::Publish(foreign))), Fault::NoNode);
    }
}

#[test]
fn mismatched_publish_options_are_refused() {
    let mut world = World::with_users(&["ann"]);
    let address = own("ann", "notes");
    let with = |access| Publication {
        options: vec![Setting::Access(access), Setting::MaxItems(UNLIMITED)],
        ..publish(&address, "ann", "one", "<a/>")
    };
    world
        .apply(Command::Publish(with(AccessModel::Whitelist)))
        .outcome
        .unwrap();
    let late = world.apply(Command::Publish(with(AccessModel::Open)));
    assert_eq!(fault(late), Fault::PreconditionNotMet);
    world
        .apply(Command::Publish(with(AccessModel::Whitelist)))
        .outcome
        .unwrap();
}

#[test]
fn limits_are_enforced() {
    let mut world = World::with_users(&["ann"]);
    let address = own("ann", config::BOOKMARKS);
    let mut publish = |id: &str, bytes: usize| {
        let publication = publish(&address, "ann", id, &"x".repeat(bytes));
        world.apply(Command::Publish(publication)).outcome
    };
    assert_eq!(publish("one", 2001), Err(Fault::PayloadTooBig.into()));
    for id in ["one", "two", "three", "four", "five", "one"] {
        publish(id, 2000).unwrap();
    }
    assert!(matches!(publish("six", 1), Err(Refusal::TooMany(_))));
    publish("five", 1999).unwrap();
    publish("six", 1).unwrap();
}

#[test]
fn an_owner_approves_subscriptions_under_the_authorize_model() {
    let mut world = World::with_users(&["ann", "bob", "cid", "dee"]);
    let address = service_node(&mut world, vec![Setting::Access(AccessModel::Authorize)]);
    let output = subscribe(&mut world, &address, "bob");
    let waits = |event: &Event| matches!(event, Event::Message(sent) if sent.message.to == Jid::from(actor("ann").user));
    assert!(output.events.iter().any(waits), "ann is asked: {output:?}");
    assert_eq!(
        fault(subscribe(&mut world, &address, "bob")),
        Fault::Pending
    );
    let may_read = |world: &World| {
        let node = world.state.pubsub.get(&address).unwrap();
        node.check_access(&actor("bob").user, None, || true)
    };
    assert_eq!(may_read(&world), Err(Fault::SubscribersOnly));
    let decide = |by: &str, how| {
        Command::SetSubscriptions(SubscriptionChanges {
            address: address.clone(),
            by: Some(actor(by)),
            changes: vec![(actor("bob").user.into(), how)],
            limits: LIMITS,
        })
    };
    let yes = Some(Subscription::Subscribed);
    assert_eq!(fault(world.apply(decide("cid", yes))), Fault::NotPrivileged);
    let applied = world.apply(decide("ann", yes));
    assert!(matches!(
        node_changes(&applied)[..],
        [NodeChange::Subscription {
            by_subscriber: false,
            ..
        }]
    ));
    assert_eq!(may_read(&world), Ok(()));
    subscribe(&mut world, &address, "cid").outcome.unwrap();
    assert_eq!(
        fault(subscribe(&mut world, &address, "dee")),
        Fault::TooManySubscribers
    );
}

#[test]
fn a_node_of_the_service_is_deleted_with_its_last_owner() {
    let mut world = World::with_users(&["ann", "bob"]);
    let address = service_node(&mut world, Vec::new());
    subscribe(&mut world, &address, "bob").outcome.unwrap();
    let resign = Command::SetAffiliations(AffiliationChanges {
        address: address.clone(),
        by: Some(actor("ann")),
        changes: vec![(actor("ann").user, None)],
    });
    let refused = vec![Some(Fault::LastOwner.into())];
    assert_eq!(world.apply(resign).outcome, Ok(Reply::Each(refused)));
    world.rename("ann", "anna");
    assert!(world.state.pubsub.get(&address).is_some());
    let gone = world.apply(users::Command::Delete(name("anna")));
    assert_eq!(node_changes(&gone), [&NodeChange::Deleted]);
    assert_eq!(world.state.pubsub.iter().count(), 0);
}

#[test]
fn an_avatar_takes_effect_once_its_metadata_is_published() {
    const ID: &str = "111f4b3c50d7b0df729d299bc6f8e9ef9066971f";
    let mut world = World::with_users(&["ann"]);
    let photo = |world: &World| world.state.vcards.photo("ann").map(ToString::to_string);
    for (node, payload, shown) in [
        (config::AVATAR_DATA, "<data/>", None),
        (
            config::AVATAR_METADATA,
            "<metadata><info/></metadata>",
            Some(ID),
        ),
        (config::AVATAR_METADATA, "<metadata/>", None),
    ] {
        let publication = publish(&own("ann", node), "ann", ID, payload);
        world.apply(Command::Publish(publication)).outcome.unwrap();
        assert_eq!(photo(&world).as_deref(), shown, "{payload}");
    }
}

#[test]
fn a_legacy_protocol_does_not_overwrite_concurrent_changes() {
    let mut world = World::with_users(&["ann"]);
    let address = own("ann", config::BOOKMARKS);
    for id in ["one", "two", "two"] {
        let publication = publish(&address, "ann", id, "<a/>");
        world.apply(Command::Publish(publication)).outcome.unwrap();
    }
    let change = |id: &str, expected, payload: Option<&str>| Change {
        node: Arc::clone(&address.node),
        id: id.into(),
        expected,
        payload: payload.map(Into::into),
    };
    let revision = Revision {
        changes: vec![
            change("one", Some(1), None),
            change("two", Some(2), None),
            change("three", None, Some("<b/>")),
        ],
        session: 7,
        settings: Vec::new(),
        limits: LIMITS,
    };
    let element = crate::private::SplitElement {
        username: name("ann"),
        key: "storage:bookmarks storage".into(),
        element: Split {
            rest: None,
            expected: None,
            revision: revision.into(),
        },
    };
    let applied = world.apply(crate::private::Command::SetWithItems(element));
    assert_eq!(node_changes(&applied).len(), 2);
    assert_eq!(ids(&world, &address), ["two", "three"]);
}

#[test]
fn an_imported_node_keeps_its_timestamps_and_is_not_duplicated() {
    let mut world = World::with_users(&["ann", "bob"]);
    let address = Address::new(Host::Service, "news");
    let jid = |user: &str| BareJid::parse(&format!("{user}@example.org")).unwrap();
    let item = |id: &str, at| ImportedItem {
        id: id.into(),
        payload: format!("<{id}/>").into(),
        at: Timestamp(at),
        publisher: Some(jid("ann")),
    };
    let restoration = |items| NodeImport {
        address: address.clone(),
        created: Timestamp(1),
        settings: vec![Setting::MaxItems(3)],
        affiliations: vec![
            (jid("ann"), Affiliation::Owner),
            (jid("ghost"), Affiliation::Owner),
        ],
        subscriptions: vec![(jid("bob").into(), Subscription::Subscribed)],
        items,
        replaces: false,
        limits: LIMITS,
    };
    let mut restore = |items| world.apply(Command::Restore(restoration(items)));
    let first = restore(vec![item("b", 20), item("c", 30)]);
    assert!(
        matches!(node_changes(&first)[..], [NodeChange::Published(Some((item, _)))] if &*item.id == "c")
    );
    let all = vec![item("c", 30), item("a", 10), item("b", 20)];
    assert_eq!(
        node_changes(&restore(all.clone())),
        [] as [&NodeChange; 0],
        "they are old"
    );
    assert!(restore(all).table.is_empty(), "all of them are there");
    restore(vec![item("d", 40)]).outcome.unwrap();
    assert_eq!(ids(&world, &address), ["b", "c", "d"]);
    let node = world.state.pubsub.get(&address).unwrap();
    assert_eq!(
        (node.created, node.items()[1].at),
        (Timestamp(1), Timestamp(30))
    );
    assert_eq!(
        node.affiliations().count(),
        1,
        "a JID without an account gets no affiliation"
    );
    assert_eq!(node.subscriber_count(), 1);
}

type Named = Vec<(BareJid, Vec<Address>)>;

/// The derived indexes, which must be the same after restoring a snapshot.
fn derived(all: &PubSub) -> (Vec<(Host, Usage)>, Named) {
    let usage = all.usage.iter().map(|(host, usage)| (host.clone(), *usage));
    let names: BTreeSet<_> = all
        .nodes
        .values()
        .flat_map(|node| node.referenced_jids())
        .collect();
    let named = names.into_iter().map(|entity| {
        let nodes = all.referring_to(entity).map(|(address, _)| address.clone());
        (entity.clone(), nodes.collect())
    });
    (usage.collect(), named.collect())
}

proptest! {
    #![proptest_config(any_proposal::config(128))]

    #[test]
    fn payload_numbers_and_indexes_stay_consistent(commands in prop::collection::vec(arbitrary::command(), 0..60)) {
        let mut world = World::with_users(&["ann", "bob"]);
        for command in commands {
            let before = world.state.pubsub.payloads().end;
            let applied = world.apply(command);
            let numbers: Vec<u64> = applied.table.iter().filter(|put| put.table == Table::Payloads).map(|put| put.key).collect();
            let new: Vec<u64> = (before..world.state.pubsub.payloads().end).collect();
            prop_assert_eq!(numbers, new, "each payload gets the next number");
        }
        let all = &world.state.pubsub;
        let used: Vec<u64> = all.used_payloads().collect();
        let different: BTreeSet<u64> = used.iter().copied().collect();
        prop_assert_eq!(different.len(), used.len());
        prop_assert!(different.iter().all(|number| all.payloads().contains(number)));
        let mut restored = PubSub::default();
        for record in all.records() {
            restored.restore(&record).unwrap();
        }
        prop_assert_eq!(derived(all), derived(&restored));
    }
}
