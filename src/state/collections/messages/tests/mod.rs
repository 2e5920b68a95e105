#![allow(clippy::unwrap_used, clippy::panic)]

mod archive;
mod policies;
mod push;
mod retraction;
mod waiting;

use uuid::Uuid;

use super::*;
use crate::sessions::{Activity, Command as Session, Presence, Received, SessionRef};
use crate::testing::{World, name};
use crate::{Applied, Event, IndexKey, Reply, nodes, users};

const NODE: Uuid = Uuid::from_u128(7);

fn jid(text: &str) -> Jid {
    Jid::parse(text).unwrap()
}

/// A node, the accounts `ann`, `bob` and `cid`, and a client of `ann`.
fn world() -> (World, u64) {
    let mut world = World::with_users(&["ann", "bob", "cid"]);
    world.start_node(NODE);
    let ann = open(&mut world, "ann@example.org/phone");
    (world, ann)
}

fn open(world: &mut World, text: &str) -> u64 {
    world.open_session(text, NODE)
}

/// Makes a client available and returns the offline messages that it receives.
fn available(world: &mut World, text: &str, serial: u64, priority: i8) -> Vec<u64> {
    let presence = Presence {
        available: true,
        priority,
        ..Presence::default()
    };
    let applied = world.apply(Session::Presence {
        jid: jid(text),
        serial,
        presence,
    });
    let offline = applied.events.into_iter().find_map(|event| match event {
        Event::OfflineMessagesReady { messages, .. } => Some(messages),
        _ => None,
    });
    offline.unwrap_or_default()
}

fn log_in(world: &mut World, text: &str) -> (u64, Vec<u64>) {
    let serial = open(world, text);
    (serial, available(world, text, serial, 0))
}

#[test]
fn a_session_that_acknowledges_nothing_gets_no_more_messages_and_loses_none() {
    let _limits = crate::limit::reduce();
    let (mut world, ann) = world();
    let (serial, _) = log_in(&mut world, "bob@example.org/desk");
    let refused = (1..=6)
        .flat_map(|number| send(&mut world, ann, vec![chat(number, "bob@example.org")]).events)
        .filter(|event| matches!(event, Event::MessageRefused { .. }));
    assert_eq!(refused.count(), 2);
    world.apply(Session::Close {
        jid: jid("bob@example.org/desk"),
        serial,
        confirmed: 0,
    });
    assert_eq!(log_in(&mut world, "bob@example.org/phone").1.len(), 4);
}

fn chat(number: u64, to: &str) -> NewMessage {
    NewMessage {
        number,
        to: jid(to),
        stanza: "<message type='chat'><body>hi</body></message>".into(),
        handling: Handling {
            is_chat: true,
            has_body: true,
            ..Handling::default()
        },
        room: None,
    }
}

fn send(world: &mut World, serial: u64, messages: Vec<NewMessage>) -> Applied {
    world.apply(Command::Send {
        from: jid("ann@example.org/phone"),
        serial,
        messages,
        history: 10,
    })
}

/// The number of each message that was sent, and the resources that got it.
fn sent(applied: &Applied) -> Vec<(u64, Vec<String>)> {
    let sent = |event: &Event| match event {
        Event::Message(sent) => {
            let recipients = sent.recipients.iter();
            let recipients = recipients.map(|one| one.jid.resource.as_ref().unwrap().to_string());
            Some((sent.id, recipients.collect()))
        }
        _ => None,
    };
    applied.events.iter().filter_map(sent).collect()
}

fn refused(applied: &Applied) -> usize {
    let is_refused = |event: &&Event| matches!(event, Event::MessageRefused { .. });
    applied.events.iter().filter(is_refused).count()
}

#[test]
fn a_repeated_command_sends_nothing_twice() {
    let (mut world, ann) = world();
    let both = || vec![chat(1, "bob@example.org"), chat(4, "bob@example.org")];
    assert_eq!(sent(&send(&mut world, ann, both())).len(), 2);
    assert_eq!(sent(&send(&mut world, ann, both())), []);
    let more = vec![chat(4, "bob@example.org"), chat(5, "bob@example.org")];
    assert_eq!(sent(&send(&mut world, ann, more)), [(3, vec![])]);
    assert_eq!(world.state.sessions.last_message("ann", ann), Some(5));
}

#[test]
fn an_ended_session_cannot_send_but_its_last_message_number_is_kept() {
    let (mut world, ann) = world();
    send(&mut world, ann, vec![chat(3, "bob@example.org")]);
    world.apply(Session::Kick {
        username: name("ann"),
        resource: None,
    });
    let late = send(&mut world, ann, vec![chat(4, "bob@example.org")]);
    assert!(matches!(late.outcome, Err(Refusal::SessionNotFound(_))));
    assert_eq!(world.state.sessions.last_message("ann", ann), Some(3));
}

#[test]
fn messages_are_routed_by_address_type_and_priority() {
    let (mut world, ann) = world();
    let (bare, phone) = ("bob@example.org", "bob@example.org/phone");
    log_in(&mut world, phone);
    let desk = open(&mut world, "bob@example.org/desk");
    available(&mut world, "bob@example.org/desk", desk, -1);
    open(&mut world, "bob@example.org/new");
    let normal = |number, to| NewMessage {
        handling: Handling::default(),
        ..chat(number, to)
    };
    for (new, expected) in [
        (chat(1, bare), Some(vec!["phone"])),
        (chat(2, "bob@example.org/desk"), Some(vec!["desk"])),
        (chat(3, "bob@example.org/gone"), Some(vec!["phone"])),
        (normal(4, bare), Some(vec!["phone"])),
        (normal(5, "bob@example.org/gone"), None),
        (chat(6, "cid@example.org/gone"), Some(vec![])),
        (chat(7, "nobody@example.org"), None),
        (chat(8, "bob@elsewhere.example"), None),
    ] {
        let number = new.number;
        let applied = send(&mut world, ann, vec![new]);
        let recipients = sent(&applied).pop().map(|(_, recipients)| recipients);
        let expected = expected.map(|all| all.iter().map(ToString::to_string).collect());
        assert_eq!(recipients, expected, "message {number}");
        assert_eq!(refused(&applied), usize::from(expected.is_none()));
    }
}

fn close(text: &str, serial: u64, confirmed: u64) -> Session {
    Session::Close {
        jid: jid(text),
        serial,
        confirmed,
    }
}

#[test]
fn a_message_to_a_namesake_in_another_domain_does_not_reach_the_local_user() {
    let (mut world, ann) = world();
    log_in(&mut world, "bob@example.org/desk");
    let applied = send(&mut world, ann, vec![chat(1, "bob@elsewhere.org/desk")]);
    assert_eq!((sent(&applied).len(), refused(&applied)), (0, 1));

    // Messages of rooms and the server are routed by effects.
    let cx = Context::new(9, Timestamp(0), crate::testing::domain(), 3);
    for (to, routed) in [("bob@example.org", 1), ("bob@elsewhere.org", 0)] {
        let NewMessage {
            to,
            stanza,
            handling,
            ..
        } = chat(1, to);
        let from = jid("example.org");
        let message = Arc::new(Message {
            from,
            to,
            stanza,
            handling,
        });
        let (sent, arrived) = (
            Effect::MessageSent(Arc::clone(&message)),
            Effect::MessageArrived(message),
        );
        assert_eq!(world.state.users.on_effect(&cx, sent).effects.len(), routed);
        assert_eq!(
            world.state.sessions.on_effect(&cx, arrived).effects.len(),
            routed
        );
    }
}
