//! Tests of offline messages and of the redelivery of unacknowledged ones.

use super::*;

#[test]
fn offline_messages_are_delivered_to_one_client() {
    let (mut world, ann) = world();
    let two = vec![chat(1, "bob@example.org"), chat(2, "bob@example.org")];
    send(&mut world, ann, two);
    assert_eq!(world.state.messages.offline("bob"), 2);
    let serial = open(&mut world, "bob@example.org/desk");
    assert!(available(&mut world, "bob@example.org/desk", serial, -1).is_empty());
    assert_eq!(
        available(&mut world, "bob@example.org/desk", serial, 1),
        [1, 2]
    );
    assert!(log_in(&mut world, "bob@example.org/phone").1.is_empty());
}

#[test]
fn unacknowledged_messages_return_to_the_offline_queue() {
    let (mut world, ann) = world();
    let phone = log_in(&mut world, "bob@example.org/phone").0;
    for number in 1..=4 {
        send(&mut world, ann, vec![chat(number, "bob@example.org")]);
    }
    world.apply(Session::Touch(vec![Activity {
        jid: jid("bob@example.org/phone"),
        serial: phone,
        active: Timestamp(0),
        confirmed: 2,
    }]));
    world.apply(Session::Close {
        jid: jid("bob@example.org/phone"),
        serial: phone,
        confirmed: 3,
    });
    assert_eq!(log_in(&mut world, "bob@example.org/desk").1, [4]);
}

#[test]
fn a_message_sent_to_another_client_is_not_queued() {
    let (mut world, ann) = world();
    let [phone, desk] = ["bob@example.org/phone", "bob@example.org/desk"];
    let serials = [phone, desk].map(|text| log_in(&mut world, text).0);
    for number in 1..=2 {
        send(&mut world, ann, vec![chat(number, "bob@example.org")]);
    }
    world.apply(close(phone, serials[0], 0));
    assert_eq!(
        world.state.messages.offline("bob"),
        0,
        "the other one may confirm them"
    );
    world.apply(close(desk, serials[1], 1));
    assert_eq!(world.state.messages.offline("bob"), 1);
}

/// The redelivered messages, by resource.
fn redelivered(applied: &Applied) -> Vec<(String, Vec<u64>)> {
    let redelivered = |event: &Event| match event {
        Event::OfflineMessagesReady { session, messages } => {
            let resource = session.jid.resource.as_ref().unwrap().to_string();
            Some((resource, messages.clone()))
        }
        _ => None,
    };
    applied.events.iter().filter_map(redelivered).collect()
}

#[test]
fn unacknowledged_messages_are_redelivered_to_available_clients() {
    let (mut world, ann) = world();
    let [laptop, phone] = ["bob@example.org/laptop", "bob@example.org/phone"];
    let asleep = log_in(&mut world, laptop).0;
    let first = (1..=3).map(|number| chat(number, "bob@example.org"));
    send(&mut world, ann, first.collect());
    let awake = log_in(&mut world, phone).0;
    open(&mut world, "bob@example.org/new");
    send(&mut world, ann, vec![chat(4, "bob@example.org")]);
    let ended = world.apply(close(laptop, asleep, 1));
    assert_eq!(redelivered(&ended), [("phone".into(), vec![2, 3])]);
    assert_eq!(world.state.messages.offline("bob"), 0);
    // They count as sent: the phone has acknowledged two of three.
    world.apply(close(phone, awake, 2));
    assert_eq!(log_in(&mut world, "bob@example.org/tablet").1, [3]);
}

#[test]
fn a_client_with_a_carbon_copy_gets_no_redelivery() {
    let (mut world, ann) = world();
    let [laptop, phone] = ["bob@example.org/laptop", "bob@example.org/phone"];
    let [asleep, awake] = [laptop, phone].map(|text| log_in(&mut world, text).0);
    let carbons = Session::SetCarbons {
        jid: jid(phone),
        serial: awake,
        wanted: true,
    };
    world.apply(carbons);
    send(&mut world, ann, vec![chat(1, laptop), chat(2, laptop)]);
    world.apply(Session::Touch(vec![Activity {
        jid: jid(phone),
        serial: awake,
        active: Timestamp(0),
        confirmed: 1,
    }]));
    let ended = world.apply(close(laptop, asleep, 0));
    assert_eq!(redelivered(&ended), []);
    world.apply(close(phone, awake, 1));
    assert_eq!(log_in(&mut world, "bob@example.org/tablet").1, [2]);
}

#[test]
fn an_offline_message_is_not_carbon_copied_to_a_client_that_is_logging_in() {
    let (mut world, ann) = world();
    let phone = "bob@example.org/phone";
    let serial = open(&mut world, phone);
    world.apply(Session::SetCarbons {
        jid: jid(phone),
        serial,
        wanted: true,
    });
    let copied = |applied: &Applied| match &applied.events[..] {
        [Event::Message(sent)] => sent.copied.len(),
        other => panic!("{other:?}"),
    };
    let to_bob = |number| vec![chat(number, "bob@example.org")];
    assert_eq!(copied(&send(&mut world, ann, to_bob(1))), 0);
    assert!(available(&mut world, phone, serial, -1).is_empty());
    assert_eq!(copied(&send(&mut world, ann, to_bob(2))), 1);
    assert_eq!(available(&mut world, phone, serial, 0), [1, 2]);
}

#[test]
fn a_replaced_sessions_unacknowledged_messages_go_to_its_successor() {
    let (mut world, ann) = world();
    let phone = "bob@example.org/phone";
    let serial = log_in(&mut world, phone).0;
    let both = vec![chat(1, "bob@example.org"), chat(2, "bob@example.org")];
    send(&mut world, ann, both);
    log_in(&mut world, "bob@example.org/tablet");
    let named = SessionRef {
        jid: jid(phone),
        serial,
    };
    let applied = world.apply(Session::Replace(named));
    assert!(matches!(&applied.events[..], [Event::SessionReplaced(old)] if old.serial == serial));
    world.apply(Session::CloseReplaced(Activity {
        jid: jid(phone),
        serial,
        active: Timestamp(0),
        confirmed: 1,
    }));
    assert_eq!(log_in(&mut world, phone).1, [2]);
}

#[test]
fn a_kicked_sessions_acknowledged_messages_are_not_redelivered() {
    let (mut world, ann) = world();
    let phone = "bob@example.org/phone";
    log_in(&mut world, phone);
    let both = vec![chat(1, "bob@example.org"), chat(2, "bob@example.org")];
    send(&mut world, ann, both);
    let ended = world.apply(Session::Kick {
        username: name("bob"),
        resource: None,
    });
    let messages = match &ended.events[..] {
        [Event::SessionEnded { session, .. }] => session.deliveries.confirmed(1),
        other => panic!("{other:?}"),
    };
    let user = name("bob");
    world.apply(Session::RecordAcks(Received { user, messages }));
    assert_eq!(log_in(&mut world, phone).1, [2]);
}

#[test]
fn unacknowledged_messages_never_go_to_a_new_account_of_the_same_name() {
    let (mut world, ann) = world();
    for number in [1, 2] {
        log_in(&mut world, "bob@example.org/phone");
        send(&mut world, ann, vec![chat(number, "bob@example.org")]);
        match number {
            1 => world.rename("bob", "zoe"),
            _ => drop(world.apply(users::Command::Delete(name("bob")))),
        }
        world.apply(crate::testing::arbitrary::create("bob"));
        let messages = &world.state.messages;
        assert_eq!((messages.offline("bob"), messages.unread("bob")), (0, None));
        assert_eq!(messages.offline("zoe"), 1);
    }
}

#[test]
fn messages_that_a_dead_node_did_not_deliver_are_queued() {
    let (mut world, ann) = world();
    log_in(&mut world, "bob@example.org/phone");
    send(&mut world, ann, vec![chat(1, "bob@example.org")]);
    let incarnation = world.state.nodes.get(NODE).unwrap().incarnation;
    for _ in 0..2 {
        world.apply(nodes::Command::Down {
            node: NODE,
            incarnation,
        });
    }
    assert_eq!(world.state.messages.offline("bob"), 1);
}

#[test]
fn a_full_offline_queue_refuses_new_messages() {
    let (mut world, ann) = world();
    for number in 1..=MAX_OFFLINE_MESSAGES as u64 {
        send(&mut world, ann, vec![chat(number, "bob@example.org")]);
    }
    let more = send(&mut world, ann, vec![chat(5_000, "bob@example.org")]);
    assert_eq!((refused(&more), sent(&more).len()), (1, 0));
    assert_eq!(world.state.messages.offline("bob"), MAX_OFFLINE_MESSAGES);
}

/// Matches how a live Openfire server counts.
#[test]
fn messages_with_a_body_count_as_unread_for_users_who_were_online_before() {
    let (mut world, ann) = world();
    let silent = |number| NewMessage {
        handling: Handling::default(),
        ..chat(number, "bob@example.org")
    };
    send(&mut world, ann, vec![chat(1, "bob@example.org")]);
    assert_eq!(world.state.messages.unread("bob"), None, "never online");
    let serial = log_in(&mut world, "bob@example.org/phone").0;
    world.apply(Session::Close {
        jid: jid("bob@example.org/phone"),
        serial,
        confirmed: 1,
    });
    assert_eq!(world.state.messages.unread("bob"), Some(0));
    send(&mut world, ann, vec![chat(2, "bob@example.org"), silent(3)]);
    assert_eq!(world.state.messages.unread("bob"), Some(1));
}

#[test]
fn offline_messages_follow_renames_and_deletions() {
    let (mut world, ann) = world();
    send(&mut world, ann, vec![chat(1, "bob@example.org")]);
    world.rename("bob", "zoe");
    assert_eq!(world.state.messages.offline("bob"), 0);
    assert_eq!(world.state.messages.offline("zoe"), 1);
    world.apply(users::Command::Delete(name("zoe")));
    assert_eq!(world.state.messages.offline("zoe"), 0);
}

#[test]
fn deleting_an_account_discards_its_unacknowledged_messages() {
    let (mut world, ann) = world();
    let phone = "bob@example.org/phone";
    log_in(&mut world, phone);
    send(&mut world, ann, vec![chat(1, "bob@example.org")]);
    world.rename("bob", "zoe");
    assert_eq!(world.state.messages.offline("zoe"), 1);
    log_in(&mut world, "zoe@example.org/phone");
    world.apply(users::Command::Delete(name("zoe")));
    let messages = &world.state.messages;
    assert_eq!((messages.offline("zoe"), messages.unread("zoe")), (0, None));
}
