use super::arbitrary::{NODE, domain, jid};
use super::*;
use crate::messages::{self, Handling, Inbound, NewMessage};
use crate::testing::World;
use crate::{Applied, Outcome, nodes};

fn credentials(secret: &str) -> Credentials {
    let secret = SharedSecret(secret.into());
    Credentials {
        domain: domain(),
        secret,
    }
}

fn world() -> World {
    let mut world = World::with_users(&["ann"]);
    world.start_node(NODE);
    world
        .apply(Command::Create(credentials("one")))
        .outcome
        .unwrap();
    world
}

fn incarnation(world: &World) -> u64 {
    world.state.nodes.get(NODE).unwrap().incarnation
}

fn connect(world: &mut World, secret: &str) -> Outcome {
    let endpoint = Endpoint {
        node: NODE,
        incarnation: incarnation(world),
        stream: 1,
    };
    world
        .apply(Command::Connect((credentials(secret), endpoint)))
        .outcome
}

fn message(number: u64, to: &str) -> NewMessage {
    NewMessage {
        number,
        to: jid(to),
        stanza: "<message><body>hi</body></message>".into(),
        handling: Handling::default(),
        room: None,
    }
}

fn receive(world: &mut World, serial: u64, number: u64, from: &str) -> Applied {
    world.apply(messages::Command::Receive(Box::new(Inbound {
        component: domain(),
        serial,
        messages: vec![(jid(from), message(number, "ann@example.org"))],
    })))
}

#[test]
fn messages_are_queued_up_to_the_limit_until_they_are_confirmed() {
    let _limits = crate::limit::reduce();
    let mut world = world();
    let from = jid("ann@example.org/desk");
    let serial = world.open_session("ann@example.org/desk", NODE);
    for number in 1..=MAX_QUEUED.get() + 1 {
        let sent = world.apply(messages::Command::Send {
            from: from.clone(),
            serial,
            messages: vec![message(number as u64, "bob@irc.example.org")],
            history: 0,
        });
        let is_refused = matches!(sent.events[..], [Event::MessageRefused { .. }]);
        assert_eq!(is_refused, number > MAX_QUEUED.get());
    }
    world
        .apply(Command::Dequeue((domain(), 2)))
        .outcome
        .unwrap();
    let queue = &world.state.components.get(&domain()).unwrap().queue;
    assert_eq!(queue.iter().map(|one| one.message).collect::<Vec<_>>(), [3]);
}

#[test]
fn only_the_current_connection_can_send_and_only_once_from_its_own_domain() {
    let mut world = world();
    connect(&mut world, "one").unwrap();
    let old = world.state.index;
    for from in ["bob@irc.example.org", "bob@irc.example.org"] {
        receive(&mut world, old, 1, from).outcome.unwrap();
    }
    let forged = receive(&mut world, old, 2, "admin@example.org");
    assert!(matches!(
        forged.events[..],
        [Event::ComponentMessageRefused { .. }]
    ));
    connect(&mut world, "one").unwrap();
    assert!(
        receive(&mut world, old, 3, "bob@irc.example.org")
            .outcome
            .is_err()
    );
    assert_eq!(world.state.messages.offline("ann"), 1);
    world
        .apply(Command::Disconnect((domain(), old)))
        .outcome
        .unwrap();
    assert!(world.state.component_connection(&domain()).is_some());
}

#[test]
fn a_connection_ends_with_its_secret_and_with_its_node() {
    let mut world = world();
    connect(&mut world, "one").unwrap();
    world
        .apply(Command::SetSecret(credentials("one")))
        .outcome
        .unwrap();
    assert!(world.state.component_connection(&domain()).is_some());
    world
        .apply(Command::SetSecret(credentials("two")))
        .outcome
        .unwrap();
    assert!(world.state.component_connection(&domain()).is_none());
    assert_eq!(connect(&mut world, "one"), Err(Refusal::CredentialsChanged));
    connect(&mut world, "two").unwrap();
    let incarnation = incarnation(&world);
    world
        .apply(nodes::Command::Down {
            node: NODE,
            incarnation,
        })
        .outcome
        .unwrap();
    assert!(world.state.component_connection(&domain()).is_none());
}
