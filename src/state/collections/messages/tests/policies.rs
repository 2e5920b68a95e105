//! The archiving policy and the communication rules.

use super::*;
use crate::communication_rules::{self, Action, Party, Rule};
use crate::properties::{self, ARCHIVE_CHATS};

fn archive_chats(world: &mut World, value: &str) {
    let (key, value) = (ARCHIVE_CHATS.into(), value.into());
    world
        .apply(properties::Command::Set { key, value })
        .outcome
        .unwrap();
}

fn unlisted(world: &World) -> Vec<u64> {
    world.state.messages.unlisted_from(0).collect()
}

#[test]
fn only_the_chats_from_while_archiving_was_off_are_unlisted_and_can_be_discarded() {
    let (mut world, ann) = world();
    for (number, value) in (1..).zip(["true", "FALSE", "false", "true"]) {
        archive_chats(&mut world, value);
        send(&mut world, ann, vec![chat(number, "bob@example.org")]);
    }
    assert_eq!(unlisted(&world), [2, 3]);
    assert_eq!(Vec::from_iter(world.state.undelivered(2..9)), [2, 3, 4]);
    let (bob, offline) = log_in(&mut world, "bob@example.org/desk");
    assert_eq!(offline, [1, 2, 3, 4]);
    assert_eq!(world.state.undelivered(0..9).len(), 4);
    world.apply(close("bob@example.org/desk", bob, 2));
    assert_eq!(Vec::from_iter(world.state.undelivered(0..9)), [3, 4]);

    world.apply(Command::Discard(vec![1, 2, 9]));
    let messages = &world.state.messages;
    assert_eq!(Vec::from_iter(messages.erased.iter_from(0)), [2]);
    assert_eq!(
        [1, 2, 3, 4].map(|one| messages.is_listed(one)),
        [true, false, false, true]
    );
    assert_eq!((unlisted(&world), messages.last_expired()), (vec![3], 2));
}

#[test]
fn expired_messages_stay_unlisted_until_they_are_discarded() {
    let (mut world, ann) = world();
    send(
        &mut world,
        ann,
        (1..=200)
            .map(|number| chat(number, "bob@example.org"))
            .collect(),
    );
    world.apply(Command::UnlistBefore(151));
    world.apply(Command::UnlistBefore(7));
    world.apply(Command::Discard((2..150).collect()));
    assert_eq!(unlisted(&world), [1, 150]);
    assert_eq!(world.state.messages.retained(), 151..201);
}

#[test]
fn a_rule_refuses_a_message_that_was_proposed_without_knowing_it() {
    let (mut world, ann) = world();
    let rule = Rule {
        action: Action::Deny,
        from: Party::Anyone,
        to: Party::User(jid("bob@example.org").bare),
        is_enabled: true,
        description: String::new(),
    };
    world.apply(communication_rules::Command::Add((rule.into(), None)));
    let applied = send(
        &mut world,
        ann,
        vec![chat(1, "bob@example.org"), chat(2, "cid@example.org")],
    );
    assert_eq!(refused(&applied), 1);
    assert_eq!(
        ["bob", "cid"].map(|user| world.state.messages.offline(user)),
        [0, 1]
    );
}
