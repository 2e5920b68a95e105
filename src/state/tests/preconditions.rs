//! Preconditions (`If-Match`, `If-None-Match`) are evaluated by the state machine.

use proptest::prelude::*;

use super::{applied, records};
use crate::testing::{World, arbitrary, name};
use crate::{Applied, Command, Item, Precondition, Proposal, Refusal, Tag, TagKey, Tags};
use crate::{groups, rooms, users};

fn apply(world: &mut World, command: impl Into<Command>, precondition: Precondition) -> Applied {
    let proposal = Proposal {
        id: None,
        precondition: Some(Box::new(precondition)),
        ..arbitrary::command(command.into())
    };
    world.state.apply(world.state.index + 1, proposal.into())
}

fn precondition(item: Item, matches: Option<Tags>, none_matches: Option<Tags>) -> Precondition {
    Precondition {
        item: Some(item),
        key: TagKey::new("secret"),
        if_match: matches,
        if_none_match: none_matches,
    }
}

fn change(user: &str, display: &str) -> users::Command {
    users::Command::Update {
        username: name(user),
        changes: users::Changes {
            name: Some(Some(display.into())),
            ..users::Changes::default()
        },
    }
}

proptest! {
    #![proptest_config(arbitrary::config(128))]

    /// RFC 9110 §13.2.1.
    #[test]
    fn a_false_precondition_changes_nothing_and_gives_way_to_other_refusals(proposals in arbitrary::proposals(40), command in arbitrary::any_command()) {
        let _limits = crate::limit::reduce();
        let state = applied(&proposals);
        let (mut plain, mut guarded) = (World { state: state.clone() }, World { state });
        let before = records(&guarded.state);
        let never = precondition(Item::User(name("ann")), Some(Tags::These(Vec::new())), None);
        let expected = match plain.apply(command.clone()).outcome {
            Ok(_) => Refusal::PreconditionFailed,
            Err(refusal) => refusal,
        };
        prop_assert_eq!(apply(&mut guarded, command, never).outcome, Err(expected));
        prop_assert_eq!(before, records(&guarded.state));
    }
}

#[test]
fn of_two_writers_with_the_same_tag_one_wins() {
    let mut world = World::with_users(&["ann"]);
    let (item, key) = (Item::User(name("ann")), TagKey::new("secret"));
    let tag = world.state.tag(&key, &item).unwrap();
    let if_match = || precondition(item.clone(), Some(Tags::These(vec![tag])), None);
    let mut write = |display| apply(&mut world, change("ann", display), if_match()).outcome;
    assert!(write("first").is_ok());
    assert_eq!(write("second"), Err(Refusal::PreconditionFailed));
    let other = world.state.tag(&TagKey::new("other"), &item);
    assert_ne!(world.state.tag(&key, &item), other);
}

#[test]
fn a_wildcard_tests_for_existence() {
    let mut world = World::default();
    let item = || Item::Group("Crew".into());
    let create = || groups::Command::Join {
        jid: hearth_base::jid::BareJid::parse("ann@example.org").unwrap(),
        groups: vec!["Crew".into()],
    };
    let exists = || precondition(item(), Some(Tags::Any), None);
    let is_new = || precondition(item(), None, Some(Tags::Any));
    let mut outcome = |condition| apply(&mut world, create(), condition).outcome.is_ok();
    assert!(!outcome(exists()));
    assert!(outcome(is_new()));
    assert!(outcome(exists()));
    assert!(!outcome(is_new()));
}

#[test]
fn room_activity_does_not_change_the_room_etag() {
    let room = rooms::Room::new(hearth_base::clock::Timestamp(1), 1);
    let tag = |room: &rooms::Room| -> Tag { TagKey::new("").tag(&room.content()) };
    let (mut busy, mut other) = (room.clone(), room.clone());
    busy.abandoned = Some(hearth_base::clock::Timestamp(2));
    assert_eq!(tag(&room), tag(&busy));
    other.since = 2;
    assert_ne!(tag(&room), tag(&other));
}
