#![allow(clippy::unwrap_used, clippy::panic)]

use std::collections::BTreeSet;

use hearth_base::clock::Timestamp;
use hearth_base::jid::Jid;
use proptest::prelude::*;

use super::*;
use crate::testing::{World, arbitrary as any_proposal, name};
use crate::{Applied, Collection, Event, Ledger, Refusal, Reply, users};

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

fn news(applied: &Applied) -> Vec<&News> {
    let notices = applied.events.iter().filter_map(|event| match event {
        Event::PubSub(notice) => Some(&notice.news),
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
        is_close: false,
        question: "<message/>".into(),
        limits: LIMITS,
    }))
}

#[test]
fn the_first_publication_makes_a_node_that_fits_its_name() {
    let mut world = World::with_users(&["ann", "bob"]);
    for (node, access, keeps) in [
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
        assert_eq!(ids(&world, &address).len(), keeps, "{node}");
        let config = &world.state.pubsub.get(&address).unwrap().config;
        assert_eq!(config.access, access, "{node}");
        let foreign = publish(&own("ann", "other"), "bob", "one", "<a/>");
        assert_eq!(fault(world.apply(Command::Publish(foreign))), Fault::NoNode);
    }
}

#[test]
fn who_expects_another_configuration_publishes_nothing() {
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
fn limits_are_kept() {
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
fn an_owner_decides_who_reads_a_node_for_subscribers() {
    let mut world = World::with_users(&["ann", "bob", "cid", "dee"]);
    let address = service_node(&mut world, vec![Setting::Access(AccessModel::Authorize)]);
    let asked = subscribe(&mut world, &address, "bob");
    let waits = |event: &Event| matches!(event, Event::Message(sent) if sent.message.to == Jid::from(actor("ann").user));
    assert!(asked.events.iter().any(waits), "ann is asked: {asked:?}");
    assert_eq!(
        fault(subscribe(&mut world, &address, "bob")),
        Fault::Pending
    );
    let may_read = |world: &World| {
        let node = world.state.pubsub.get(&address).unwrap();
        node.admit(&actor("bob").user, None, || true)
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
    let told = world.apply(decide("ann", yes));
    assert!(matches!(
        news(&told)[..],
        [News::Subscription { is_own: false, .. }]
    ));
    assert_eq!(may_read(&world), Ok(()));
    subscribe(&mut world, &address, "cid").outcome.unwrap();
    assert_eq!(
        fault(subscribe(&mut world, &address, "dee")),
        Fault::TooManySubscribers
    );
}

#[test]
fn a_node_of_the_service_ends_with_its_last_owner() {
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
    assert_eq!(news(&gone), [&News::Deleted]);
    assert_eq!(world.state.pubsub.iter().count(), 0);
}

#[test]
fn a_picture_counts_once_it_is_shown() {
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
fn an_older_protocol_undoes_nothing_that_it_has_not_seen() {
    let mut world = World::with_users(&["ann"]);
    let address = own("ann", config::BOOKMARKS);
    for id in ["one", "two", "two"] {
        let publication = publish(&address, "ann", id, "<a/>");
        world.apply(Command::Publish(publication)).outcome.unwrap();
    }
    let change = |id: &str, was, payload: Option<&str>| Change {
        node: Arc::clone(&address.node),
        id: id.into(),
        was,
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
            was: None,
            revision: revision.into(),
        },
    };
    let applied = world.apply(crate::private::Command::Split(element));
    assert_eq!(news(&applied).len(), 2);
    assert_eq!(ids(&world, &address), ["two", "three"]);
}

#[test]
fn a_node_of_another_server_comes_with_its_past_and_only_once() {
    let mut world = World::with_users(&["ann", "bob"]);
    let address = Address::new(Host::Service, "news");
    let jid = |user: &str| BareJid::parse(&format!("{user}@example.org")).unwrap();
    let item = |id: &str, at| Restored {
        id: id.into(),
        payload: format!("<{id}/>").into(),
        at: Timestamp(at),
        publisher: Some(jid("ann")),
    };
    let restoration = |items| Restoration {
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
    assert!(matches!(news(&first)[..], [News::Published(Some((item, _)))] if &*item.id == "c"));
    let all = vec![item("c", 30), item("a", 10), item("b", 20)];
    assert_eq!(
        news(&restore(all.clone())),
        [] as [&News; 0],
        "they are old"
    );
    assert!(restore(all).ledger.is_empty(), "all of them are there");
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
    assert_eq!(node.subscribers(), 1);
}

type Named = Vec<(BareJid, Vec<Address>)>;

/// The derived indexes, which must be the same after restoring a snapshot.
fn derived(all: &PubSub) -> (Vec<(Host, Usage)>, Named) {
    let usage = all.usage.iter().map(|(host, usage)| (host.clone(), *usage));
    let names: BTreeSet<_> = all.nodes.values().flat_map(|node| node.named()).collect();
    let named = names.into_iter().map(|who| {
        let nodes = all.naming(who).map(|(address, _)| address.clone());
        (who.clone(), nodes.collect())
    });
    (usage.collect(), named.collect())
}

proptest! {
    #![proptest_config(any_proposal::config(128))]

    #[test]
    fn numbers_and_indexes_stay_true(commands in prop::collection::vec(arbitrary::command(), 0..60)) {
        let mut world = World::with_users(&["ann", "bob"]);
        for command in commands {
            let before = world.state.pubsub.payloads().end;
            let applied = world.apply(command);
            let numbers: Vec<u64> = applied.ledger.iter().filter(|put| put.ledger == Ledger::Payloads).map(|put| put.key).collect();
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
