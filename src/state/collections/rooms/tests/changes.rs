//! Tests of which changes in a room are announced to occupants.

use super::*;
use crate::{Table, pubsub};

/// The room `tea`, owned by `ann`, with these occupants.
fn with_occupants(users: &[&str]) -> Fixture {
    let mut fixture = with(definition(&[(Owner, "ann"), (Admin, "bob")]));
    for username in users {
        fixture.execute(enter(username, username)).unwrap();
    }
    fixture
}

fn update(username: &str, nick: &str) -> Command {
    let mut command = enter(username, nick);
    if let Command::Enter { entrant, .. } = &mut command {
        entrant.is_update = true;
    }
    command
}

#[test]
fn a_rejoin_is_treated_as_a_new_join() {
    let mut fixture = with_occupants(&["cid"]);
    let mut happens = |command| events(fixture.execute(command).unwrap());
    let again = happens(enter("cid", "cid"));
    assert!(matches!(&again[..], [RoomEvent::Entered { .. }]));
    let other = happens(update("cid", "cid"));
    assert!(matches!(&other[..], [RoomEvent::Changed(_)]));
}

#[test]
fn a_presence_update_does_not_join_a_room() {
    let mut fixture = with_occupants(&["ann", "cid"]);
    let kick = ModerationAction::Role(Resource::parse("cid").unwrap(), None);
    fixture.execute(moderate("ann", kick)).unwrap();
    let away = fixture.execute(update("cid", "cid"));
    assert_eq!(away.unwrap_err(), Refusal::NotAnOccupant);
    fixture.execute(destroy(address(), false)).unwrap();
    let away = fixture.execute(update("ann", "ann"));
    assert_eq!(away.unwrap_err(), Refusal::NotAnOccupant);
    assert_eq!(fixture.rooms().len(), 0);
}

#[test]
fn new_settings_are_announced_whether_set_by_an_owner_or_the_api() {
    let mut fixture = with_occupants(&["cid"]);
    let before = Arc::clone(&fixture.tea().settings);
    let logged = Settings {
        log_enabled: true,
        ..Settings::clone(&before)
    };
    let configure = Command::Configure {
        address: address(),
        by: Some(bare("ann")),
        settings: Box::new(logged.clone()),
    };
    let emitted = events(fixture.execute(configure.clone()).unwrap());
    assert_eq!(emitted, [RoomEvent::Configured(before)]);
    assert_eq!(events(fixture.execute(configure).unwrap()), []);
    let again = definition(&[(Owner, "ann"), (Admin, "bob")]);
    let emitted = events(fixture.execute(define(again.clone())).unwrap());
    assert_eq!(emitted, [RoomEvent::Configured(Arc::new(logged))]);
    assert_eq!(events(fixture.execute(define(again)).unwrap()), []);
}

#[test]
fn a_leave_event_carries_the_unavailable_presence() {
    let mut fixture = with_occupants(&["cid", "dan"]);
    let mut leave = leave("cid");
    if let Command::Leave {
        presence: farewell, ..
    } = &mut leave
    {
        *farewell = "<status>Bye</status>".into();
    }
    let left = |output| match &events(output)[..] {
        [RoomEvent::Left(occupant, LeaveReason::Left)] => occupant.presence.to_string(),
        other => panic!("{other:?}"),
    };
    let said = left(fixture.execute(leave).unwrap());
    assert_eq!(said, "<status>Bye</status>");
    assert_eq!(left(fixture.end_session("dan")), "");
}

/// XEP-0045 §9.8.
#[test]
fn an_unchanged_role_does_not_fail_a_list_of_changes() {
    let mut fixture = with_occupants(&["ann", "bob", "cid"]);
    let change = |nick: &str| Change {
        action: ModerationAction::Role(Resource::parse(nick).unwrap(), Some(Role::Moderator)),
        reason: None,
    };
    let all = Command::Moderate {
        address: address(),
        by: session("ann"),
        serial: serial("ann"),
        changes: vec![change("bob"), change("cid")],
    };
    let changed = changes(fixture.execute(all).unwrap());
    assert_eq!(changed, [("cid".to_owned(), None, Ok(Role::Moderator))]);
    let by_server = Command::SetRole {
        address: address(),
        nicks: vec![Resource::parse("bob").unwrap()],
        role: Some(Role::Moderator),
        reason: None,
    };
    assert_eq!(changes(fixture.execute(by_server).unwrap()), []);
}

#[test]
fn a_user_who_blocks_a_room_gets_no_invitations() {
    let mut fixture = with_occupants(&[]);
    for username in ["cid", "dan", "eve"] {
        fixture.world.apply(create(username)).outcome.unwrap();
    }
    let block = blocks::Command::Block {
        username: local("cid"),
        jids: vec![address().jid().into()],
    };
    fixture.world.apply(block).outcome.unwrap();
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
        let events = fixture.world.apply(command).events.into_iter();
        let invited = events.filter_map(|event| match event {
            Event::Message(sent) => sent.message.to.node().map(str::to_owned),
            _ => None,
        });
        assert_eq!(invited.collect::<Vec<_>>(), expected);
    }
}

#[test]
fn invitations_and_private_messages_have_the_limits_of_other_messages() {
    let mut fixture = with_occupants(&["cid", "dan"]);
    fixture.world.apply(create("eve")).outcome.unwrap();
    let mut invite = |name| {
        let command = Command::Invite {
            address: address(),
            names: vec![named(name)],
            reason: None,
            by: None,
        };
        fixture.world.apply(command).outcome.unwrap()
    };
    let refused = (0..1000).position(|_| invite("eve") != crate::Reply::Done);
    assert_eq!(refused, Some(800));
    assert_eq!(invite("nobody"), crate::Reply::Done);
    assert_eq!(fixture.world.state.messages.offline("eve"), 800);

    let dan = Jid::new(address().jid(), Some(Resource::parse("dan").unwrap()));
    let whisper = |number| messages::NewMessage {
        number,
        to: dan.clone(),
        stanza: "<message type='chat'><body>psst</body></message>".into(),
        handling: messages::Handling {
            is_chat: true,
            has_body: true,
            ..Default::default()
        },
        room: Some(messages::RoomMessageKind::Private),
    };
    let is_refused = |event: &Event| matches!(event, Event::MessageRefused { .. });
    let refused = (1..6000).find(|number| {
        let send = messages::Command::Send {
            from: session("cid"),
            serial: serial("cid"),
            messages: vec![whisper(*number)],
            history: 0,
        };
        fixture.world.apply(send).events.iter().any(is_refused)
    });
    assert!(refused.is_some_and(|number| number <= 5001), "{refused:?}");
}

/// XEP-0313 §6.1.1. Neither user learns the other's real JID.
#[test]
fn a_private_message_is_in_the_archives_of_both() {
    let mut fixture = with_occupants(&["cid", "dan"]);
    let nick = |nick: &str| Jid::new(address().jid(), Some(Resource::parse(nick).unwrap()));
    let whisper = messages::Command::Send {
        from: session("cid"),
        serial: serial("cid"),
        messages: vec![messages::NewMessage {
            number: 1,
            to: nick("dan"),
            stanza: "<message><body>psst</body></message>".into(),
            handling: messages::Handling::default(),
            room: Some(messages::RoomMessageKind::Private),
        }],
        history: 9,
    };
    let applied = fixture.world.apply(whisper);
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
        (nick("cid"), session("dan"), 1),
        (session("cid"), nick("dan"), 0),
    ];
    assert_eq!(sent.collect::<Vec<_>>(), expected);
    // One index key for the user's whole archive, and one for the room within it. The recipient's
    // copy also has the author's key.
    let kept = applied.table.iter();
    let kept = kept.filter(|put| put.table == Table::Archive);
    let key_counts = kept.map(|put| put.index_keys.len());
    assert_eq!(key_counts.collect::<Vec<_>>(), [3, 2]);
}

#[test]
fn a_room_avatar_is_set_by_an_owner_and_deleted_with_the_room() {
    let mut fixture = with_occupants(&["cid"]);
    let picture = |by| {
        let change = pubsub::Change {
            node: pubsub::config::ROOM_VCARD.into(),
            id: "1f".into(),
            expected: None,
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
    let refused = fixture.world.apply(picture("bob")).outcome;
    assert_eq!(refused.unwrap_err(), Refusal::NotPrivileged);
    let changed = |event: &Event| match event {
        Event::Room { event, .. } => *event == RoomEvent::AvatarChanged,
        _ => false,
    };
    let mut applied = fixture.world.apply(picture("ann"));
    applied.events.retain(changed);
    assert_eq!(applied.events.len(), 1);
    let has_one = |fixture: &Fixture| fixture.world.state.pubsub.vcard_of(&address()).is_some();
    assert!(has_one(&fixture));
    let ended = fixture.world.apply(destroy(address(), false));
    assert!(ended.outcome.is_ok() && !has_one(&fixture));
}
