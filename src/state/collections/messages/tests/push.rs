use super::*;
use crate::federation::arbitrary::target;
use crate::messages::push::{Command as Push, PushResult};

const PHONE: &str = "bob@example.org/phone";

fn apply(world: &mut World, command: Push) {
    world
        .apply(Command::Push(Box::new(command)))
        .outcome
        .unwrap();
}

/// Bob's desktop is online, and his phone has enabled push. Returns the serials of Ann and of the phone.
fn with_phone() -> (World, u64, u64) {
    let (mut world, ann) = world();
    log_in(&mut world, "bob@example.org/desk");
    let (serial, _) = log_in(&mut world, PHONE);
    apply(
        &mut world,
        Push::Enable(
            SessionRef {
                jid: jid(PHONE),
                serial,
            },
            target("token"),
        ),
    );
    (world, ann, serial)
}

fn detach(world: &mut World, serial: u64) {
    world
        .apply(Session::Detach {
            jid: jid(PHONE),
            serial,
        })
        .outcome
        .unwrap();
}

fn write(world: &mut World, ann: u64, children: &str) {
    let message = NewMessage {
        stanza: format!("<message type='chat'>{children}</message>").into(),
        ..chat(world.state.index, "bob@example.org")
    };
    send(world, ann, vec![message]).outcome.unwrap();
}

fn due(world: &World, is_rejected: bool) -> Vec<PushResult> {
    let due = world.state.messages.push.due();
    due.map(|(user, registration, due)| PushResult {
        user: user.clone(),
        id: registration.id,
        index: due.index,
        is_rejected,
    })
    .collect()
}

#[test]
fn only_content_wakes_and_only_a_device_without_a_connection() {
    let (mut world, ann, phone) = with_phone();
    write(&mut world, ann, "<body>hi</body>");
    detach(&mut world, phone);
    write(
        &mut world,
        ann,
        "<received xmlns='urn:xmpp:receipts' id='1'/>",
    );
    assert_eq!(due(&world, false), []);
    for content in [
        "<body>hi</body>",
        "<propose xmlns='urn:xmpp:jingle-message:0' id='1'/>",
    ] {
        write(&mut world, ann, content);
        let results = due(&world, false);
        assert_eq!(results.len(), 1, "{content}");
        apply(&mut world, Push::Record(results));
        assert_eq!(due(&world, false), []);
    }
}

#[test]
fn a_message_during_a_notification_stays_due() {
    let (mut world, ann, phone) = with_phone();
    detach(&mut world, phone);
    write(&mut world, ann, "<body>one</body>");
    let first = due(&world, false);
    write(&mut world, ann, "<body>two</body>");
    apply(&mut world, Push::Record(first));
    assert_eq!(due(&world, false).len(), 1);
    log_in(&mut world, PHONE);
    assert_eq!(due(&world, false), [], "the device is back");
}

#[test]
fn a_registration_ends_after_sixteen_rejections_in_a_row() {
    let (mut world, ann, phone) = with_phone();
    detach(&mut world, phone);
    for is_rejected in [[true; 15].as_slice(), &[false], &[true; 16]].concat() {
        assert_eq!(world.state.messages.push.of("bob").len(), 1);
        write(&mut world, ann, "<body>hi</body>");
        let results = due(&world, is_rejected);
        apply(&mut world, Push::Record(results));
    }
    assert_eq!(world.state.messages.push.of("bob"), []);
}

#[test]
fn enabling_again_replaces_and_the_oldest_makes_room() {
    let _limits = crate::limit::reduce();
    let (mut world, _, serial) = with_phone();
    for node in ["b", "token", "c", "d"] {
        apply(
            &mut world,
            Push::Enable(
                SessionRef {
                    jid: jid(PHONE),
                    serial,
                },
                target(node),
            ),
        );
    }
    let nodes = world
        .state
        .messages
        .push
        .of("bob")
        .iter()
        .map(|one| &*one.target.node);
    assert_eq!(nodes.collect::<Vec<_>>(), ["token", "c", "d"]);
}

#[test]
fn the_loss_of_its_node_wakes_a_device_and_a_lockout_forgets_it() {
    let (mut world, _, serial) = with_phone();
    let lost = Session::CloseUnreachable(SessionRef {
        jid: jid(PHONE),
        serial,
    });
    world.apply(lost).outcome.unwrap();
    assert_eq!(due(&world, false).len(), 1);
    world
        .apply(crate::lockouts::Command::Lock(name("bob")))
        .outcome
        .unwrap();
    assert_eq!(world.state.messages.push.iter().count(), 0);
}
