//! Tests of which changes in a room are announced to occupants.

use super::*;
use crate::{Ledger, pubsub};

/// The room `tea`, owned by `ann`, with these occupants.
fn with_people(people: &[&str]) -> Lobby {
    let mut lobby = with(definition(&[(Owner, "ann"), (Admin, "bob")]));
    for who in people {
        lobby.execute(enter(who, who)).unwrap();
    }
    lobby
}

fn update(who: &str, nick: &str) -> Command {
    let mut command = enter(who, nick);
    if let Command::Enter { entrant, .. } = &mut command {
        entrant.is_update = true;
    }
    command
}

#[test]
fn who_joins_again_is_told_everything_anew() {
    let mut lobby = with_people(&["cid"]);
    let mut happens = |command| events(lobby.execute(command).unwrap());
    let again = happens(enter("cid", "cid"));
    assert!(matches!(&again[..], [RoomEvent::Entered { .. }]));
    let other = happens(update("cid", "cid"));
    assert!(matches!(&other[..], [RoomEvent::Changed(_)]));
}

#[test]
fn new_presence_brings_nobody_inside() {
    let mut lobby = with_people(&["ann", "cid"]);
    let kick = NewRank::Role(Resource::parse("cid").unwrap(), None);
    lobby.execute(moderate("ann", kick)).unwrap();
    let away = lobby.execute(update("cid", "cid"));
    assert_eq!(away.unwrap_err(), Refusal::NotAnOccupant);
    lobby.execute(destroy(address(), false)).unwrap();
    let away = lobby.execute(update("ann", "ann"));
    assert_eq!(away.unwrap_err(), Refusal::NotAnOccupant);
    assert_eq!(lobby.rooms().len(), 0);
}

#[test]
fn new_settings_are_told_whoever_makes_them() {
    let mut lobby = with_people(&["cid"]);
    let before = Arc::clone(&lobby.tea().settings);
    let logged = Settings {
        log_enabled: true,
        ..Settings::clone(&before)
    };
    let configure = Command::Configure {
        address: address(),
        by: Some(bare("ann")),
        settings: Box::new(logged.clone()),
    };
    let told = events(lobby.execute(configure.clone()).unwrap());
    assert_eq!(told, [RoomEvent::Configured(before)]);
    assert_eq!(events(lobby.execute(configure).unwrap()), []);
    let again = definition(&[(Owner, "ann"), (Admin, "bob")]);
    let told = events(lobby.execute(define(again.clone())).unwrap());
    assert_eq!(told, [RoomEvent::Configured(Arc::new(logged))]);
    assert_eq!(events(lobby.execute(define(again)).unwrap()), []);
}

#[test]
fn last_words_are_those_of_the_farewell() {
    let mut lobby = with_people(&["cid", "dan"]);
    let mut leave = leave("cid");
    if let Command::Leave { farewell, .. } = &mut leave {
        *farewell = "<status>Bye</status>".into();
    }
    let left = |output| match &events(output)[..] {
        [RoomEvent::Left(who, LeaveReason::Left)] => who.presence.to_string(),
        other => panic!("{other:?}"),
    };
    let said = left(lobby.execute(leave).unwrap());
    assert_eq!(said, "<status>Bye</status>");
    assert_eq!(left(lobby.end_session("dan")), "");
}

/// XEP-0045 §9.8.
#[test]
fn a_role_that_somebody_has_already_stops_no_list() {
    let mut lobby = with_people(&["ann", "bob", "cid"]);
    let change = |nick: &str| Change {
        what: NewRank::Role(Resource::parse(nick).unwrap(), Some(Role::Moderator)),
        reason: None,
    };
    let all = Command::Moderate {
        address: address(),
        by: session("ann"),
        serial: serial("ann"),
        changes: vec![change("bob"), change("cid")],
    };
    let changed = changes(lobby.execute(all).unwrap());
    assert_eq!(changed, [("cid".to_owned(), None, Ok(Role::Moderator))]);
    let by_server = Command::SetRole {
        address: address(),
        nicks: vec![Resource::parse("bob").unwrap()],
        role: Some(Role::Moderator),
        reason: None,
    };
    assert_eq!(changes(lobby.execute(by_server).unwrap()), []);
}

#[test]
fn who_blocks_a_room_gets_nothing_from_it() {
    let mut lobby = with_people(&[]);
    for who in ["cid", "dan", "eve"] {
        lobby.world.apply(create(who)).outcome.unwrap();
    }
    let block = blocks::Command::Block {
        username: local("cid"),
        jids: vec![address().jid().into()],
    };
    lobby.world.apply(block).outcome.unwrap();
    let invite = Command::Invite {
        address: address(),
        names: vec![named("Crew"), named("cid"), named("eve")],
        reason: None,
        by: None,
    };
    for (command, expected) in [
        (invite, &["dan", "eve"][..]),
        (grant(Member, &["cid"], false), &[]),
        (grant(Admin, &["eve"], false), &["eve"]),
    ] {
        let events = lobby.world.apply(command).events.into_iter();
        let invited = events.filter_map(|event| match event {
            Event::Message(sent) => sent.message.to.node().map(str::to_owned),
            _ => None,
        });
        assert_eq!(invited.collect::<Vec<_>>(), expected);
    }
}

/// XEP-0313 §6.1.1. Neither user learns the other's real JID.
#[test]
fn a_private_message_is_in_the_archives_of_both() {
    let mut lobby = with_people(&["cid", "dan"]);
    let nick = |nick: &str| Jid::new(address().jid(), Some(Resource::parse(nick).unwrap()));
    let whisper = messages::Command::Send {
        from: session("cid"),
        serial: serial("cid"),
        messages: vec![messages::NewMessage {
            number: 1,
            to: nick("dan"),
            stanza: "<message><body>psst</body></message>".into(),
            handling: messages::Handling::default(),
            room: Some(messages::RoomText::Private),
        }],
        history: 9,
    };
    let applied = lobby.world.apply(whisper);
    applied.outcome.unwrap();
    let sent = applied.events.into_iter().filter_map(|event| match event {
        Event::Message(sent) => Some((
            sent.message.from.clone(),
            sent.message.to.clone(),
            sent.recipients.len(),
        )),
        _ => None,
    });
    let expected = [
        (session("cid"), nick("dan"), 0),
        (nick("cid"), session("dan"), 1),
    ];
    assert_eq!(sent.collect::<Vec<_>>(), expected);
    // One index key for the user's whole archive, and one for the room within it. The recipient's
    // copy also has the author's key.
    let kept = applied.ledger.iter();
    let kept = kept.filter(|put| put.ledger == Ledger::Archive);
    let marks = kept.map(|put| put.marks.len());
    assert_eq!(marks.collect::<Vec<_>>(), [2, 3]);
}

#[test]
fn a_room_has_its_picture_from_its_owner_and_takes_it_along() {
    let mut lobby = with_people(&["cid"]);
    let picture = |by| {
        let change = pubsub::Change {
            node: pubsub::config::ROOM_VCARD.into(),
            id: "1f".into(),
            was: None,
            payload: Some("<vCard/>".into()),
        };
        let revision = Revision {
            changes: vec![change],
            session: 0,
            settings: Vec::new(),
            limits: pubsub::arbitrary::LIMITS,
        };
        Command::SetVcard(NewVcard {
            address: address(),
            by: bare(by),
            revision: revision.into(),
        })
    };
    let refused = lobby.world.apply(picture("bob")).outcome;
    assert_eq!(refused.unwrap_err(), Refusal::NotPrivileged);
    let changed = |event: &Event| match event {
        Event::Room { event, .. } => *event == RoomEvent::PictureChanged,
        _ => false,
    };
    let mut applied = lobby.world.apply(picture("ann"));
    applied.events.retain(changed);
    assert_eq!(applied.events.len(), 1);
    let has_one = |lobby: &Lobby| lobby.world.state.pubsub.vcard_of(&address()).is_some();
    assert!(has_one(&lobby));
    let ended = lobby.world.apply(destroy(address(), false));
    assert!(ended.outcome.is_ok() && !has_one(&lobby));
}
