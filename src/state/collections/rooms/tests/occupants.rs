//! Tests of joining, messaging, moderation and leaving.

use super::*;
use crate::messages::MessageLocation;

#[test]
fn only_a_new_subject_is_an_event() {
    let mut fixture = Fixture::new();
    let mut set = |subject: Option<&str>| {
        let output = fixture.execute(define(Definition {
            subject: subject.map(Into::into),
            ..definition(&[(Owner, "ann")])
        }));
        let is_subject = |event: &RoomEvent| matches!(event, RoomEvent::SubjectChanged(_));
        let events = events(output.unwrap()).into_iter();
        events.filter(is_subject).collect::<Vec<_>>()
    };
    assert_eq!(set(None), []);
    let green = RoomEvent::SubjectChanged(Some("Green?".into()));
    assert_eq!(set(Some("Green?")), [green]);
    assert_eq!(set(Some("Green?")), []);
    assert_eq!(set(None), [RoomEvent::SubjectChanged(None)]);
}

#[test]
fn only_members_can_join_a_members_only_room() {
    let mut tea = definition(&[(Owner, "ann"), (Member, "Crew"), (Outcast, "eve")]);
    tea.settings.members_only = true;
    let mut fixture = with(tea);
    let refused =
        |fixture: &mut Fixture, username| fixture.execute(enter(username, username)).unwrap_err();
    assert_eq!(refused(&mut fixture, "bob"), Refusal::MembersOnly);
    assert_eq!(refused(&mut fixture, "eve"), Refusal::Banned);
    for username in ["cid", "ann"] {
        fixture.execute(enter(username, username)).unwrap();
    }
    let occupants = fixture.tea().occupants().into_iter();
    let roles: Vec<_> = occupants
        .map(|occupant| (&*occupant.nick, occupant.role, occupant.affiliation))
        .collect();
    let cid = ("cid", Role::Participant, Some(Member));
    assert_eq!(roles, [cid, ("ann", Role::Moderator, Some(Owner))]);
}

#[test]
fn a_full_room_admits_its_owner_only() {
    let mut tea = definition(&[(Owner, "ann")]);
    tea.settings.max_users = 1;
    let mut fixture = with(tea);
    fixture.execute(enter("bob", "Bob")).unwrap();
    assert_eq!(
        fixture.execute(enter("cid", "Cid")).unwrap_err(),
        Refusal::RoomFull
    );
    fixture.execute(enter("ann", "Ann")).unwrap();
}

#[test]
fn a_nickname_belongs_to_one_user() {
    let mut tea = definition(&[(Owner, "ann")]);
    tea.settings.can_change_nickname = true;
    let mut fixture = with(tea);
    fixture.execute(enter("cid", "Cid")).unwrap();
    let taken = fixture.execute(enter("dan", "Cid")).unwrap_err();
    assert_eq!(taken, Refusal::NicknameTaken("Cid".into()));
    fixture.execute(enter("dan", "Dan")).unwrap();
    fixture.execute(enter("cid", "Kid")).unwrap();
    let nicks: Vec<_> = fixture
        .tea()
        .occupants()
        .into_iter()
        .map(|occupant| &*occupant.nick)
        .collect();
    assert_eq!(
        nicks,
        ["Kid", "Dan"],
        "a nickname change keeps the occupant's position"
    );
}

#[test]
fn only_an_occupant_can_leave() {
    let mut fixture = with(definition(&[(Owner, "ann")]));
    fixture.execute(enter("ann", "Ann")).unwrap();
    fixture.execute(leave("ann")).unwrap();
    assert_eq!(
        fixture.execute(leave("ann")).unwrap_err(),
        Refusal::NotAnOccupant
    );
}

#[test]
fn an_older_session_of_the_same_jid_cannot_enter() {
    let mut fixture = with(definition(&[(Owner, "ann")]));
    let older = Command::Enter {
        address: address(),
        entrant: JoinRequest {
            session: session("ann"),
            serial: 1,
            nick: Resource::parse("Ann").unwrap(),
            presence: "".into(),
            password: None,
            create: None,
            history: HistoryRequest::default(),
            is_update: false,
        },
    };
    let refusal = Refusal::SessionNotFound("ann@example.org/phone".into());
    assert_eq!(fixture.execute(older).unwrap_err(), refusal);
}

#[test]
fn new_affiliations_apply_to_current_occupants() {
    let open = |lists: &[(Affiliation, &str)], members_only| {
        let mut definition = definition(lists);
        definition.settings.members_only = members_only;
        definition.settings.moderated = true;
        definition
    };
    let mut fixture = with(open(&[(Owner, "ann")], false));
    for username in ["bob", "cid", "eve", "fay"] {
        fixture.execute(enter(username, username)).unwrap();
    }
    let mut changes = |command| changes(fixture.execute(command).unwrap());
    let change = |username: &str, affiliation, role| (username.to_owned(), affiliation, role);

    let promoted = changes(grant(Admin, &["bob"], false));
    assert_eq!(promoted, [change("bob", Some(Admin), Ok(Role::Moderator))]);
    let banned = changes(grant(Outcast, &["eve"], false));
    assert_eq!(
        banned,
        [change("eve", Some(Outcast), Err(LeaveReason::Banned))]
    );
    // A group makes cid a member in the same step, so cid can stay.
    let lists = [(Owner, "ann"), (Admin, "bob"), (Member, "Crew")];
    let closed = changes(define(open(&lists, true)));
    let cid = change("cid", Some(Member), Ok(Role::Participant));
    assert_eq!(
        closed,
        [cid, change("fay", None, Err(LeaveReason::MembersOnly))]
    );
    let revoked = changes(revoke(Admin, named("bob")));
    assert_eq!(
        revoked,
        [change("bob", None, Err(LeaveReason::NoLongerMember))]
    );
    let deleted = fixture.on_effect(Effect::GroupDeleted {
        name: "Crew".into(),
        entry: None,
    });
    let cid = change("cid", None, Err(LeaveReason::NoLongerMember));
    assert_eq!(self::changes(deleted), [cid]);
}

#[test]
fn a_non_persistent_room_is_destroyed_when_its_last_occupant_leaves() {
    let mut tea = definition(&[(Owner, "ann")]);
    tea.settings.persistent = false;
    let mut fixture = with(tea);
    for username in ["ann", "bob"] {
        fixture.execute(enter(username, username)).unwrap();
    }
    fixture.end_session("ann");
    assert_eq!(fixture.tea().occupants().len(), 1);
    let events = events(fixture.end_session("bob"));
    assert_eq!(events.last(), Some(&RoomEvent::Destroyed(vec![])));
    assert_eq!(fixture.rooms().len(), 0);
}

#[test]
fn the_destroyed_event_lists_the_occupants() {
    let mut fixture = with(definition(&[(Owner, "ann")]));
    fixture.execute(enter("bob", "Bob")).unwrap();
    let events = events(fixture.execute(destroy(address(), false)).unwrap());
    let [RoomEvent::Destroyed(occupants)] = &events[..] else {
        panic!("{events:?}");
    };
    assert_eq!(occupants[0].session, session("bob"));
    let again = fixture.execute(destroy(address(), false)).unwrap_err();
    assert_eq!(again, Refusal::RoomNotFound("tea".into()));
}

#[test]
fn only_an_occupant_can_speak() {
    let mut fixture = with(definition(&[(Owner, "ann")]));
    let outside = say(&mut fixture, "bob", "hi", 9);
    assert_eq!(outside.unwrap_err(), Refusal::NotAnOccupant);
    fixture.execute(enter("bob", "Bob")).unwrap();
    say(&mut fixture, "bob", "hi", 9).unwrap();
}

#[test]
fn the_history_is_limited_and_has_no_blank_messages() {
    let mut fixture = with(definition(&[(Owner, "ann")]));
    fixture.execute(enter("bob", "Bob")).unwrap();
    for body in ["1", " ", "2", "3"] {
        say(&mut fixture, "bob", body, 2).unwrap();
    }
    let bodies: Vec<_> = fixture
        .tea()
        .history
        .iter()
        .map(|message| &*message.body)
        .collect();
    assert_eq!(bodies, ["2", "3"]);
    say(&mut fixture, "bob", "4", 0).unwrap();
    assert!(fixture.tea().history.is_empty());
}

#[test]
fn visitors_cannot_speak_in_a_moderated_room() {
    let mut tea = definition(&[(Owner, "ann")]);
    tea.settings.moderated = true;
    let mut fixture = with(tea);
    fixture.execute(enter("bob", "Bob")).unwrap();
    let silent = say(&mut fixture, "bob", "hi", 9);
    assert_eq!(silent.unwrap_err(), Refusal::NoVoice);
}

#[test]
fn affiliations_follow_their_users() {
    let mut fixture = with(definition(&[(Owner, "ann"), (Member, "bob")]));
    let renamed = Effect::UserRenamed {
        from: local("ann"),
        to: local("zoe"),
    };
    fixture.on_effect(renamed);
    fixture.on_effect(Effect::UserDeleted(local("bob")));
    assert_eq!(fixture.list(Owner), ["zoe"]);
    assert_eq!(fixture.list(Member), [""; 0]);
}

#[test]
fn passwords_are_not_printed() {
    let password = Password::new("kettle");
    assert!(!format!("{password:?}").contains("kettle"));
}

proptest::proptest! {
    #[test]
    fn no_sequence_of_commands_breaks_an_index(commands in proptest::collection::vec(crate::rooms::arbitrary::command(), 1..40)) {
        let _limits = crate::limit::reduce();
        let mut fixture = Fixture::new();
        for command in commands {
            let _ = fixture.execute(command);
        }
    }
}

#[test]
fn only_lost_occupants_who_do_not_rejoin_are_announced() {
    let mut fixture = with(definition(&[(Owner, "ann")]));
    for username in ["ann", "bob", "eve"] {
        fixture.execute(enter(username, username)).unwrap();
    }
    let lost = ["bob", "eve"].map(|username| {
        fixture
            .world
            .state
            .sessions
            .get(&session(username))
            .unwrap()
    });
    let lost = Effect::SessionsEnded {
        departures: Vec::new(),
        sessions: lost.map(Arc::clone).into(),
        reason: sessions::EndReason::NodeGone,
    };
    assert_eq!(fixture.on_effect(lost).events, []);
    assert_eq!(
        fixture.tea().iter().count(),
        1,
        "lost occupants are not listed"
    );
    let since = fixture.rooms().lost_since().unwrap();
    // The nickname of a lost occupant stays reserved.
    let taken = Refusal::NicknameTaken("eve".into());
    assert_eq!(fixture.execute(enter("fay", "eve")).unwrap_err(), taken);
    fixture.execute(enter("bob", "bob")).unwrap();
    let later = Timestamp(since.0 + 1);
    let emitted = fixture
        .execute(Command::ExpireLostOccupants(later))
        .unwrap()
        .events;
    let left = |event: &Event| match event {
        Event::Room {
            event: RoomEvent::Left(one, reason),
            ..
        } => Some((one.nick.to_string(), *reason)),
        _ => None,
    };
    let left: Vec<_> = emitted.iter().filter_map(left).collect();
    assert_eq!(left, [("eve".to_owned(), LeaveReason::NodeGone)]);
    assert_eq!(fixture.rooms().lost_since(), None);
    fixture.execute(enter("fay", "eve")).unwrap();
}

#[test]
fn a_room_waits_for_occupants_lost_with_their_node() {
    let mut tea = definition(&[(Owner, "ann")]);
    tea.settings.persistent = false;
    let mut fixture = with(tea);
    fixture.execute(enter("bob", "Bob")).unwrap();
    let lost = fixture.world.state.sessions.get(&session("bob")).unwrap();
    let lost = Effect::SessionsEnded {
        departures: Vec::new(),
        sessions: vec![lost.clone()],
        reason: sessions::EndReason::NodeGone,
    };
    fixture.on_effect(lost);
    let since = fixture.rooms().abandoned().unwrap();
    fixture.execute(Command::Expire(since)).unwrap();
    assert_eq!(fixture.rooms().len(), 1);
    let later = Timestamp(since.0 + 1);
    fixture.execute(Command::Expire(later)).unwrap();
    assert_eq!(fixture.rooms().len(), 0);
}

#[test]
fn an_abandoned_room_that_becomes_persistent_does_not_expire() {
    let mut tea = definition(&[(Owner, "ann")]);
    tea.settings.persistent = false;
    let mut fixture = with(tea);
    fixture.execute(enter("bob", "Bob")).unwrap();
    let lost = fixture.world.state.sessions.get(&session("bob")).unwrap();
    let lost = Effect::SessionsEnded {
        departures: Vec::new(),
        sessions: vec![lost.clone()],
        reason: sessions::EndReason::NodeGone,
    };
    fixture.on_effect(lost);
    let kept = definition(&[(Owner, "ann")]);
    fixture.execute(define(kept)).unwrap();
    fixture
        .execute(Command::Expire(Timestamp(i64::MAX)))
        .unwrap();
    assert_eq!(fixture.rooms().len(), 1);
}

/// XEP-0045 §8 and §9.
#[test]
fn role_and_affiliation_changes_require_privileges() {
    let lists = [(Owner, "ann"), (Admin, "bob"), (Member, "eve")];
    let mut fixture = with(definition(&lists));
    for username in ["ann", "bob", "eve", "fay"] {
        fixture.execute(enter(username, username)).unwrap();
    }
    let role = |nick: &str, role| ModerationAction::Role(Resource::parse(nick).unwrap(), role);
    let affiliation =
        |username: &str, affiliation| ModerationAction::Affiliation(bare(username), affiliation);
    for (username, what, refusal) in [
        ("eve", role("fay", None), Refusal::NotPrivileged),
        ("bob", role("ann", None), Refusal::NotAllowed),
        ("bob", role("ann", Some(Role::Visitor)), Refusal::NotAllowed),
        ("bob", role("nobody", None), Refusal::NotAnOccupant),
        (
            "eve",
            affiliation("fay", Some(Member)),
            Refusal::NotPrivileged,
        ),
        (
            "bob",
            affiliation("fay", Some(Admin)),
            Refusal::NotPrivileged,
        ),
        ("bob", affiliation("ann", None), Refusal::NotPrivileged),
        (
            "eve",
            affiliation("eve", Some(Outcast)),
            Refusal::NotPrivileged,
        ),
        ("bob", affiliation("bob", Some(Outcast)), Refusal::OwnBan),
        (
            "bob",
            affiliation("ann", Some(Outcast)),
            Refusal::NotAllowed,
        ),
        ("ann", affiliation("ann", Some(Outcast)), Refusal::OwnBan),
        ("ann", affiliation("ann", None), Refusal::LastOwner),
    ] {
        let refused = fixture
            .execute(moderate(username, what.clone()))
            .unwrap_err();
        assert_eq!(refused, refusal, "{username} {what:?}");
    }
    let mut changes = |username, what| changes(fixture.execute(moderate(username, what)).unwrap());
    let muted = changes("bob", role("fay", Some(Role::Visitor)));
    assert_eq!(muted, [("fay".to_owned(), None, Ok(Role::Visitor))]);
    let kicked = changes("bob", role("fay", None));
    assert_eq!(kicked, [("fay".to_owned(), None, Err(LeaveReason::Kicked))]);
    let banned = changes("bob", affiliation("eve", Some(Outcast)));
    let eve = ("eve".to_owned(), Some(Outcast), Err(LeaveReason::Banned));
    assert_eq!(banned, [eve]);
}

#[test]
fn a_room_that_a_client_creates_is_locked_until_it_is_configured() {
    let mut fixture = Fixture::new();
    let entering = |username: &str| {
        let mut command = enter(username, username);
        if let Command::Enter { entrant, .. } = &mut command {
            entrant.create = Some(Box::default());
        }
        command
    };
    fixture.execute(entering("ann")).unwrap();
    let early = fixture.execute(entering("bob"));
    assert!(matches!(early, Err(Refusal::RoomNotFound(_))));
    let configure = |username: &str| Command::Configure {
        address: address(),
        by: Some(bare(username)),
        settings: Box::default(),
    };
    let refused = fixture.execute(configure("bob")).unwrap_err();
    assert_eq!(refused, Refusal::NotPrivileged);
    fixture.execute(configure("ann")).unwrap();
    fixture.execute(entering("bob")).unwrap();
    assert_eq!(fixture.list(Owner), ["ann"]);
}

#[test]
fn erased_messages_are_removed_from_history_and_subject() {
    let mut fixture = with(Definition {
        subject: Some("Green?".into()),
        ..definition(&[(Owner, "ann")])
    });
    fixture.execute(enter("ann", "Ann")).unwrap();
    say(&mut fixture, "ann", "hi", 10).unwrap();
    let since = fixture.tea().subject.as_ref().unwrap().at;
    let mut forget = |message, location| {
        let output = fixture.on_effect(Effect::RoomMessageErased { message, location });
        (fixture.tea().history.len(), events(output))
    };
    assert_eq!(forget(2, MessageLocation::History(address())), (1, vec![]));
    assert_eq!(forget(1, MessageLocation::History(address())), (0, vec![]));
    let subject = |since| MessageLocation::Subject(address(), since);
    assert_eq!(forget(1, subject(Timestamp(5))), (0, vec![]), "a newer one");
    let removed = RoomEvent::SubjectChanged(None);
    assert_eq!(forget(1, subject(since)), (0, vec![removed]));
}
