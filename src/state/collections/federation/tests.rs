use super::arbitrary::{REMOTE, chat, error, from_peer, link};
use super::*;
use crate::components::arbitrary::{NODE, jid};
use crate::messages::{self, NewMessage, RoomMessageKind};
use crate::rooms::{self, Address, HistoryRequest, JoinRequest, Settings, remote_serial};
use crate::sessions::SessionRef;
use crate::testing::arbitrary::create;
use crate::testing::{World, name};
use crate::{Applied, Outcome, Reply, nodes, services, users};

const ANN: &str = "ann@example.org/phone";
const ROOM: &str = "team@conference.example.org";

fn add_gateway(world: &mut World, node: Uuid) -> Gateway {
    world.start_node(node);
    let incarnation = world.state.nodes.get(node).unwrap().incarnation;
    let gateway = Gateway { node, incarnation };
    world.apply(Command::AddGateway(gateway)).outcome.unwrap();
    gateway
}

fn stop(world: &mut World, Gateway { node, incarnation }: Gateway) {
    world
        .apply(nodes::Command::Down { node, incarnation })
        .outcome
        .unwrap();
}

/// A gateway, and the serial of a session of `ann` on it.
fn world() -> (World, Gateway, u64) {
    let mut world = World::with_users(&["ann"]);
    let gateway = add_gateway(&mut world, NODE);
    let serial = world.open_session(ANN, NODE);
    (world, gateway, serial)
}

fn send(world: &mut World, serial: u64, message: NewMessage) -> Applied {
    let number = world.state.index;
    world.apply(messages::Command::Send {
        from: jid(ANN),
        serial,
        messages: vec![NewMessage { number, ..message }],
        history: 10,
    })
}

fn queued(world: &World) -> Vec<Item> {
    let queues = world.state.federation.queues.iter();
    queues
        .flat_map(|(_, queue)| queue.iter().map(|one| one.item.clone()))
        .collect()
}

fn join(world: &mut World, client: &str, serial: u64) -> Outcome {
    let entrant = JoinRequest {
        session: jid(client),
        serial,
        nick: jid(client).resource.unwrap(),
        presence: Arc::default(),
        password: None,
        create: Some(Box::default()),
        history: HistoryRequest::default(),
        is_update: false,
    };
    world
        .apply(rooms::Command::Enter {
            address: room(),
            entrant,
        })
        .outcome
}

fn join_remotely(world: &mut World, client: &str) -> Outcome {
    join(world, client, remote_serial(&jid(client)))
}

fn room() -> Address {
    Address::of(&jid(ROOM).bare).unwrap()
}

#[test]
fn the_most_specific_rule_applies_and_covers_only_whole_labels() {
    let (mut world, ..) = world();
    for (domain, policy) in [
        ("peer.example", Policy::Allow),
        ("lab.peer.example", Policy::Deny),
    ] {
        let rule = Rule {
            policy,
            dialback: false,
        };
        world
            .apply(Command::SetRule((jid(domain).bare.to_domain(), rule)))
            .outcome
            .unwrap();
    }
    let policy = |domain| {
        world
            .state
            .federation
            .rule_for(domain)
            .map(|rule| rule.policy)
    };
    assert_eq!(policy("conference.peer.example"), Some(Policy::Allow));
    assert_eq!(policy("conference.lab.peer.example"), Some(Policy::Deny));
    assert_eq!(
        (policy("otherpeer.example"), policy("example")),
        (None, None)
    );
}

#[test]
fn the_links_move_only_when_their_owner_goes_down() {
    let (mut world, first, _) = world();
    let second = add_gateway(&mut world, Uuid::from_u128(2));
    assert_eq!(world.state.link_owner(), Some(first));
    stop(&mut world, first);
    add_gateway(&mut world, NODE);
    assert_eq!(world.state.link_owner(), Some(second));
}

#[test]
fn a_sender_is_refused_at_the_limit_until_the_peer_confirms() {
    let _limits = crate::limit::reduce();
    let (mut world, _, serial) = world();
    let is_accepted = |world: &mut World| {
        let sent = send(world, serial, chat(REMOTE, "hi"));
        !matches!(sent.events[..], [Event::MessageRefused { .. }])
    };
    assert_eq!(
        [(); 4].map(|()| is_accepted(&mut world)),
        [true, true, true, false]
    );
    world.apply(Command::Confirm((link(), 2))).outcome.unwrap();
    assert!(is_accepted(&mut world));
    assert_eq!(queued(&world), [Item::Message(3), Item::Message(4)]);
}

#[test]
fn the_errors_for_a_peer_leave_room_in_its_queue_for_local_users() {
    let _limits = crate::limit::reduce();
    let (mut world, _, serial) = world();
    let error: Arc<str> = "<message type='error'/>".into();
    let mut bounce = |count| {
        let errors = vec![Arc::clone(&error); count];
        world
            .apply(Command::Bounce((link(), errors)))
            .outcome
            .is_ok()
    };
    assert_eq!([2, 1, 1].map(&mut bounce), [false, true, false]);
    send(&mut world, serial, chat(REMOTE, "hi"));
    assert_eq!(queued(&world), [Item::Bounce(error), Item::Message(1)]);
}

#[test]
fn a_returned_message_causes_one_error_even_for_a_sender_who_is_offline() {
    let (mut world, gateway, serial) = world();
    send(&mut world, serial, chat(REMOTE, "hi"));
    stop(&mut world, gateway);
    for _ in 0..2 {
        let returned = vec![(1, error(jid(ANN), "<message type='error'/>".into()))];
        world
            .apply(Command::ReturnToSender((link(), returned)))
            .outcome
            .unwrap();
    }
    assert_eq!(
        (queued(&world), world.state.messages.offline("ann")),
        (vec![], 1)
    );
}

#[test]
fn messages_of_a_deleted_user_stay_queued_and_are_not_returned_to_a_namesake() {
    let _limits = crate::limit::reduce();
    let (mut world, _, serial) = world();
    for _ in 0..3 {
        send(&mut world, serial, chat(REMOTE, "hi"));
    }
    let delete = users::Command::Delete(name("ann"));
    world.apply(delete).outcome.unwrap();
    world.apply(create("ann")).outcome.unwrap();
    assert_eq!(queued(&world), [1, 2, 3].map(Item::Message));
    let capacity = world
        .state
        .federation
        .queues
        .capacity(&link(), &jid(ANN).bare);
    assert_eq!(capacity, Capacity::Available);

    let returned = vec![(1, error(jid(ANN), "<message type='error'/>".into()))];
    world
        .apply(Command::ReturnToSender((link(), returned)))
        .outcome
        .unwrap();
    assert_eq!(queued(&world), [2, 3].map(Item::Message));
    assert_eq!(world.state.messages.offline("ann"), 0);
}

#[test]
fn a_renamed_sender_keeps_the_limit_and_gets_the_errors() {
    let _limits = crate::limit::reduce();
    let (mut world, _, serial) = world();
    for _ in 0..3 {
        send(&mut world, serial, chat(REMOTE, "hi"));
    }
    world.rename("ann", "anna");
    world.apply(create("ann")).outcome.unwrap();
    let queues = &world.state.federation.queues;
    assert_eq!(
        [ANN, "anna@example.org"].map(|user| queues.capacity(&link(), &jid(user).bare)),
        [Capacity::Available, Capacity::SenderFull]
    );

    let returned = vec![(1, error(jid(ANN), "<message type='error'/>".into()))];
    world
        .apply(Command::ReturnToSender((link(), returned)))
        .outcome
        .unwrap();
    assert_eq!(
        ["ann", "anna"].map(|user| world.state.messages.offline(user)),
        [0, 1]
    );
}

#[test]
fn renames_and_deletions_leave_the_queue_untouched_and_survive_a_snapshot() {
    let (mut world, _, serial) = world();
    send(&mut world, serial, chat(REMOTE, "hi"));
    let queue = Arc::clone(world.state.federation.queues.get(&link()).unwrap());
    let assert_sender = |federation: &Federation, expected: Option<&str>| {
        assert!(Arc::ptr_eq(federation.queues.get(&link()).unwrap(), &queue));
        let mut restored = Federation::default();
        for record in federation.records() {
            restored.restore(&record).unwrap();
        }
        for queues in [&federation.queues, &restored.queues] {
            assert_eq!(queues.sender(&link(), 1).map(BareJid::as_str), expected);
        }
    };
    world.rename("ann", "anna");
    assert_sender(&world.state.federation, Some("anna@example.org"));
    world
        .apply(users::Command::Delete(name("anna")))
        .outcome
        .unwrap();
    assert_sender(&world.state.federation, None);
}

#[test]
fn a_peer_speaks_only_for_its_own_domain_and_only_to_ours() {
    let (mut world, ..) = world();
    let messages = vec![
        (jid(REMOTE), chat("ann@example.org", "hi")),
        (jid("admin@example.org"), chat("ann@example.org", "forged")),
        (jid(REMOTE), chat("ann@third.example", "relayed")),
    ];
    let Ok(Reply::Each(refusals)) = world.apply(from_peer(messages)).outcome else {
        unreachable!("the reply is a list");
    };
    assert_eq!(
        refusals.iter().map(Option::is_some).collect::<Vec<_>>(),
        [false, true, true]
    );
    assert_eq!(
        (queued(&world), world.state.messages.offline("ann")),
        (vec![], 1)
    );
}

#[test]
fn a_peer_leaves_room_in_an_offline_queue_for_local_users() {
    let (mut world, _, serial) = world();
    let flood = vec![(jid(REMOTE), chat("ann@example.org", "hi")); 250];
    for _ in 0..4 {
        world.apply(from_peer(flood.clone())).outcome.unwrap();
    }
    assert_eq!(world.state.messages.offline("ann"), 800);
    send(&mut world, serial, chat("ann@example.org", "a note"));
    assert_eq!(world.state.messages.offline("ann"), 801);
}

#[test]
fn a_session_that_is_lost_with_its_node_leaves_its_remote_rooms() {
    let (mut world, gateway, serial) = world();
    let (from, to) = (jid(ANN), jid("team@rooms.peer.example/Ann"));
    let session = SessionRef {
        jid: from.clone(),
        serial,
    };
    let directed = Directed {
        session,
        to: to.clone(),
    };
    world
        .apply(Command::AddDirected(Box::new(directed)))
        .outcome
        .unwrap();
    stop(&mut world, gateway);
    assert_eq!(queued(&world), [Item::Unavailable { from, to }]);
    assert_eq!(world.state.federation.directed.iter().count(), 0);
}

#[test]
fn remote_occupants_are_limited_and_outlive_our_nodes() {
    let _limits = crate::limit::reduce();
    let (mut world, gateway, serial) = world();
    let service = services::MucService {
        name: "conference".into(),
        description: None,
        hidden: false,
    };
    let domain = room().service;
    world
        .apply(services::Command::Create { domain, service })
        .outcome
        .unwrap();
    assert!(
        join_remotely(&mut world, REMOTE).is_err(),
        "they cannot create a room"
    );
    join(&mut world, ANN, serial).unwrap();
    let (by, settings) = (Some(jid(ANN).bare), Box::<Settings>::default());
    world
        .apply(rooms::Command::Configure {
            address: room(),
            by,
            settings,
        })
        .outcome
        .unwrap();
    assert!(
        join(&mut world, REMOTE, serial).is_err(),
        "a namesake cannot use a session"
    );
    let clients = ["a", "b", "c", "d"].map(|resource| format!("ann@peer.example/{resource}"));
    let joined = clients
        .each_ref()
        .map(|client| join_remotely(&mut world, client).is_ok());
    assert_eq!(joined, [true, true, true, false]);

    let room_message = Some(RoomMessageKind::Body("hi".into()));
    send(
        &mut world,
        serial,
        NewMessage {
            room: room_message,
            ..chat(ROOM, "hi")
        },
    );
    assert!(matches!(&queued(&world)[..], [Item::Groupchat { to, .. }] if to.len() == 3));

    stop(&mut world, gateway);
    let evict = rooms::Command::Evict((room(), remote_serial(&jid(&clients[0]))));
    world.apply(evict).outcome.unwrap();
    assert_eq!(world.state.rooms.remote.at("peer.example").count(), 2);
    join_remotely(&mut world, &clients[3]).unwrap();
}
