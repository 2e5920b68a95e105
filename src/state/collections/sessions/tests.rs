#![allow(clippy::unwrap_used, clippy::panic)]

use hearth_base::clock::Timestamp;

use super::close::SLICE;
use super::open::PER_USER_MAX;
use super::session::{CHILDREN_MAX, STATUS_MAX};
use super::*;
use crate::testing::{World, name};
use crate::{Applied, Collection, Command as Any, Event, Exceeded, Reply, lockouts, nodes, users};

const NODE: Uuid = Uuid::from_u128(7);

/// A node and the accounts `ann` and `bob`.
fn world() -> World {
    let mut world = World::with_users(&["ann", "bob"]);
    world.start_node(NODE);
    world
}

fn jid(text: &str) -> Jid {
    let (user, resource) = text.split_once('/').unwrap();
    Jid::parse(&format!("{user}@example.org/{resource}")).unwrap()
}

fn new_session(world: &World, text: &str) -> NewSession {
    NewSession {
        jid: jid(text),
        node: NODE,
        incarnation: world.state.nodes.get(NODE).unwrap().incarnation,
        stream: 5,
        address: Some([192, 0, 2, 1].into()),
        secure: true,
        anonymous: false,
        replace: false,
        limit: 10,
        carbons: false,
        device: None,
        login_token: None,
        account_created: None,
    }
}

fn number(applied: Applied) -> u64 {
    match applied.outcome {
        Ok(Reply::Number(number)) => number,
        other => panic!("{other:?}"),
    }
}

/// Opens a session such as `ann/phone` and returns its serial.
fn open(world: &mut World, text: &str) -> u64 {
    let new = new_session(world, text);
    number(world.apply(Command::Open(new)))
}

fn shown<'a>(sessions: impl Iterator<Item = &'a Arc<Session>>) -> Vec<String> {
    let shown = |jid: &Jid| format!("{}/{}", jid.node().unwrap(), jid.resource.as_ref().unwrap());
    sessions.map(|session| shown(&session.jid)).collect()
}

fn all(world: &World) -> Vec<String> {
    shown(world.state.sessions.iter())
}

fn ended(applied: &Applied) -> Vec<(String, EndReason)> {
    let ended = |event: &Event| match event {
        Event::SessionEnded { session, reason } => {
            Some((shown([session].into_iter()).remove(0), *reason))
        }
        _ => None,
    };
    applied.events.iter().filter_map(ended).collect()
}

fn kick(username: &str, resource: Option<&str>) -> Command {
    Command::Kick {
        username: name(username),
        resource: resource.map(|resource| Resource::parse(resource).unwrap()),
    }
}

#[test]
fn a_session_is_known_by_jid_and_serial() {
    let mut world = world();
    let serial = open(&mut world, "ann/phone");
    let sessions = &world.state.sessions;
    let session = sessions.get(&jid("ann/phone")).unwrap();
    assert_eq!((session.serial, session.stream), (serial, 5));
    assert_eq!((sessions.len(), sessions.len_on(NODE)), (1, 1));
    let close = |serial| Command::Close {
        jid: jid("ann/phone"),
        serial,
        confirmed: 0,
    };
    assert_eq!(ended(&world.apply(close(serial - 1))), []);
    let closed = world.apply(close(serial));
    assert_eq!(ended(&closed), [("ann/phone".into(), EndReason::Closed)]);
    let sessions = &world.state.sessions;
    assert_eq!((sessions.len(), sessions.len_on(NODE)), (0, 0));
}

#[test]
fn a_session_that_may_not_be_opened_is_refused() {
    let mut world = world();
    open(&mut world, "ann/phone");
    world.apply(lockouts::Command::Lock(name("bob")));
    let good = new_session(&world, "ann/pad");
    let with = |text: &str| NewSession {
        jid: Jid::parse(text).unwrap(),
        ..good.clone()
    };
    let on = |node, incarnation| NewSession {
        node,
        incarnation,
        ..good.clone()
    };
    let not_a_session = |text: &str| (with(text), Refusal::NotASession(text.into()));
    let cases = [
        not_a_session("ann@elsewhere.org/pad"),
        not_a_session("example.org/pad"),
        not_a_session("ann@example.org"),
        (
            with("eve@example.org/pad"),
            Refusal::UserNotFound("eve".into()),
        ),
        (
            with("bob@example.org/pad"),
            Refusal::UserLocked("bob".into()),
        ),
        (
            with("ann@example.org/phone"),
            Refusal::SessionExists("ann@example.org/phone".into()),
        ),
        (on(NODE, 99), Refusal::NodeNotUp(NODE.to_string())),
        (
            on(Uuid::nil(), 1),
            Refusal::NodeNotUp(Uuid::nil().to_string()),
        ),
    ];
    for (new, refusal) in cases {
        assert_eq!(world.apply(Command::Open(new)).outcome, Err(refusal));
    }
    let anonymous = NewSession {
        anonymous: true,
        ..with("a1b2@example.org/a1b2")
    };
    assert!(world.apply(Command::Open(anonymous)).outcome.is_ok());
}

#[test]
fn a_newer_session_can_replace_an_older_one() {
    let mut world = world();
    let first = open(&mut world, "ann/phone");
    let again = NewSession {
        replace: true,
        ..new_session(&world, "ann/phone")
    };
    let opened = world.apply(Command::Open(again));
    assert_eq!(ended(&opened), [("ann/phone".into(), EndReason::Conflict)]);
    assert_ne!(number(opened), first);
    assert_eq!(world.state.sessions.len(), 1);
    let late = Command::Presence {
        jid: jid("ann/phone"),
        serial: first,
        presence: Presence::default(),
    };
    assert!(world.apply(late).outcome.is_err());
}

#[test]
fn a_user_has_a_limited_number_of_sessions() {
    let mut world = world();
    for (limit, allowed) in [(3, 3), (u32::MAX, PER_USER_MAX)] {
        let new = |world: &World, n: usize| NewSession {
            limit,
            replace: true,
            ..new_session(world, &format!("ann/{n}"))
        };
        for n in 0..allowed {
            let new = new(&world, n);
            world.apply(Command::Open(new)).outcome.unwrap();
        }
        let more = new(&world, allowed);
        let refusal = Refusal::TooManySessions("ann".into());
        assert_eq!(world.apply(Command::Open(more)).outcome, Err(refusal));
        let same = new(&world, 0);
        assert!(world.apply(Command::Open(same)).outcome.is_ok());
    }
}

#[test]
fn presence_is_size_limited_and_its_event_has_the_previous_presence() {
    let mut world = world();
    let serial = open(&mut world, "ann/phone");
    let send = |children: usize| Command::Presence {
        jid: jid("ann/phone"),
        serial,
        presence: Presence {
            available: true,
            show: Show::Dnd,
            status: Some("ä".repeat(STATUS_MAX + 5).into()),
            priority: -5,
            children: Some("x".repeat(children).into()),
        },
    };
    let refusal = Refusal::TooMany(Exceeded::PresenceBytes);
    assert_eq!(world.apply(send(CHILDREN_MAX + 1)).outcome, Err(refusal));
    let applied = world.apply(send(CHILDREN_MAX));
    let [Event::PresenceChanged { before, session }] = &applied.events[..] else {
        panic!("{applied:?}");
    };
    assert_eq!(before.presence, Presence::default());
    let presence = &session.presence;
    assert_eq!((presence.available, presence.priority), (true, -5));
    assert_eq!(
        presence.status.as_ref().unwrap().chars().count(),
        STATUS_MAX
    );
    assert_eq!(world.state.sessions.get(&session.jid), Some(session));
}

#[test]
fn a_detached_session_stays_until_it_is_resumed() {
    let mut world = world();
    let serial = open(&mut world, "ann/phone");
    let jid = jid("ann/phone");
    let detach = Command::Detach {
        jid: jid.clone(),
        serial,
    };
    world.apply(detach).outcome.unwrap();
    let session = world.state.sessions.get(&jid).unwrap();
    assert!(session.detached.is_some() && session.address.is_none() && !session.secure);
    let resume = Command::Resume {
        jid: jid.clone(),
        serial,
        address: None,
        secure: true,
    };
    world.apply(resume).outcome.unwrap();
    let session = world.state.sessions.get(&jid).unwrap();
    assert!(session.detached.is_none() && session.secure);
    assert_eq!((session.serial, session.stream), (serial, 5));
}

#[test]
fn a_session_moves_once_and_stays_the_same() {
    let mut world = world();
    let serial = open(&mut world, "ann/phone");
    let before = Arc::clone(world.state.sessions.get(&jid("ann/phone")).unwrap());
    let other = Uuid::from_u128(8);
    world.start_node(other);
    let incarnation = world.state.nodes.get(other).unwrap().incarnation;
    let to = Move {
        session: SessionRef {
            jid: jid("ann/phone"),
            serial,
        },
        from: before.incarnation,
        node: other,
        incarnation,
    };
    let to_nobody = Move {
        incarnation: 99,
        ..to.clone()
    };
    let refusal = Refusal::NodeNotUp(other.to_string());
    assert_eq!(world.apply(Command::Move(to_nobody)).outcome, Err(refusal));
    let moved = world.apply(Command::Move(to.clone()));
    let sessions = &world.state.sessions;
    let session = sessions.get(&jid("ann/phone")).unwrap();
    assert_eq!((session.serial, session.stream), (serial, before.stream));
    assert!(session.detached.is_some());
    assert_eq!((sessions.len_on(NODE), sessions.len_on(other)), (0, 1));
    let session = Arc::clone(session);
    assert_eq!(moved.events, [Event::SessionMoved { before, session }]);
    assert!(world.apply(Command::Move(to)).outcome.is_err());
    // The session survives its old node going down.
    let down = nodes::Command::Down {
        node: NODE,
        incarnation: world.state.nodes.get(NODE).unwrap().incarnation,
    };
    assert_eq!(ended(&world.apply(down)), []);
}

#[test]
fn the_last_activity_time_is_monotonic() {
    let mut world = world();
    let serial = open(&mut world, "ann/phone");
    let phone = jid("ann/phone");
    let touch = |(serial, active)| Activity {
        jid: phone.clone(),
        serial,
        active: Timestamp(active),
        confirmed: 0,
    };
    let touches = [(serial, 9000), (serial, 8000), (serial + 1, 99_000)].map(touch);
    world.apply(Command::Touch(touches.into())).outcome.unwrap();
    let session = world.state.sessions.get(&phone).unwrap();
    assert_eq!(session.active, Timestamp(9000));
}

#[test]
fn a_kick_ends_one_session_or_all_of_a_user() {
    let mut world = world();
    for text in ["ann/desk", "ann/pad", "ann/phone", "bob/pad"] {
        open(&mut world, text);
    }
    let reason = EndReason::NotAuthorized;
    let one = world.apply(kick("ann", Some("pad")));
    assert_eq!(one.outcome, Ok(Reply::Count(1)));
    assert_eq!(ended(&one), [("ann/pad".into(), reason)]);
    let rest = world.apply(kick("ann", None));
    assert_eq!(rest.outcome, Ok(Reply::Count(2)));
    assert_eq!(
        ended(&rest),
        [("ann/desk".into(), reason), ("ann/phone".into(), reason)]
    );
    assert_eq!(all(&world), ["bob/pad"]);
    assert_eq!(
        world.apply(kick("nobody", None)).outcome,
        Ok(Reply::Count(0))
    );
}

#[test]
fn sessions_end_with_their_account() {
    let rename = users::Command::Rename {
        from: name("ann"),
        to: name("anna"),
        raw_username: "anna".into(),
        changes: users::Changes::default(),
    };
    let commands: [Any; 3] = [
        users::Command::Delete(name("ann")).into(),
        rename.into(),
        lockouts::Command::Lock(name("ann")).into(),
    ];
    for command in commands {
        let mut world = world();
        open(&mut world, "ann/pad");
        open(&mut world, "bob/pad");
        let applied = world.apply(command);
        assert_eq!(
            ended(&applied),
            [("ann/pad".into(), EndReason::NotAuthorized)]
        );
        assert_eq!(all(&world), ["bob/pad"]);
    }
}

/// Five sessions on a node that has since restarted.
fn orphans() -> (World, nodes::Command) {
    let mut world = world();
    for n in 0..5 {
        open(&mut world, &format!("ann/{n}"));
    }
    let incarnation = world.state.nodes.get(NODE).unwrap().incarnation;
    let restarted = world.start_node(NODE);
    assert_eq!(ended(&restarted).len(), SLICE.get());
    let down = nodes::Command::Down {
        node: NODE,
        incarnation,
    };
    (world, down)
}

#[test]
fn orphaned_sessions_are_invisible() {
    let _limits = crate::limit::reduce();
    let (world, _) = orphans();
    let sessions = &world.state.sessions;
    assert_eq!(all(&world), [""; 0]);
    assert_eq!(sessions.of("ann").count(), 0);
    assert_eq!((sessions.len(), sessions.len_on(NODE)), (0, 0));
    assert!(sessions.get(&jid("ann/4")).is_none() && sessions.after(None).next().is_none());
}

#[test]
fn orphaned_sessions_end_in_batches() {
    let _limits = crate::limit::reduce();
    let (mut world, down) = orphans();
    open(&mut world, "bob/pad");
    let mut left = 5 - SLICE.get();
    while world.state.sessions.orphaned().is_some() {
        let slice = ended(&world.apply(down.clone()));
        assert!(slice.len() <= SLICE.get());
        assert!(
            slice
                .iter()
                .all(|(_, reason)| *reason == EndReason::NodeGone)
        );
        left -= slice.len();
    }
    assert_eq!(left, 0);
    assert_eq!(ended(&world.apply(down)), []);
    assert_eq!(all(&world), ["bob/pad"]);
}

/// Otherwise the evicted session would inherit the other one's unconfirmed messages, and lose them.
#[test]
fn an_evicted_session_ends_before_the_orphan_that_the_same_login_replaces() {
    let _limits = crate::limit::reduce();
    let (mut world, _) = orphans();
    let serial = open(&mut world, "ann/tab");
    let jid = jid("ann/tab");
    world.apply(Command::Detach { jid, serial });
    let new = NewSession {
        limit: 1,
        ..new_session(&world, "ann/4")
    };
    let expected = [
        ("ann/tab".into(), EndReason::Closed),
        ("ann/4".into(), EndReason::NodeGone),
    ];
    assert_eq!(ended(&world.apply(Command::Open(new))), expected);
}

#[test]
fn a_client_can_reconnect_before_its_old_session_is_removed() {
    let _limits = crate::limit::reduce();
    let (mut world, down) = orphans();
    let new = new_session(&world, "ann/4");
    let opened = world.apply(Command::Open(new));
    assert_eq!(ended(&opened), [("ann/4".into(), EndReason::NodeGone)]);
    while world.state.sessions.orphaned().is_some() {
        world.apply(down.clone());
    }
    assert_eq!(all(&world), ["ann/4"]);
}

#[test]
fn a_broadcast_is_one_event() {
    let mut world = world();
    open(&mut world, "ann/pad");
    open(&mut world, "bob/pad");
    let sent = world.apply(Command::Broadcast("hello".into()));
    assert_eq!(sent.outcome, Ok(Reply::Count(2)));
    assert_eq!(
        sent.events,
        [Event::Broadcast {
            subject: None,
            text: "hello".into()
        }]
    );
}

#[test]
fn records_restore_everything() {
    let _limits = crate::limit::reduce();
    let (mut world, _) = orphans();
    open(&mut world, "bob/pad");
    let sessions = &world.state.sessions;
    let mut again = Sessions::default();
    for record in sessions.records() {
        again.restore(&record).unwrap();
    }
    assert!(again.records().eq(sessions.records()));
    assert_eq!(shown(again.iter()), ["bob/pad"]);
    assert_eq!(again.orphaned(), sessions.orphaned());
}

#[test]
fn a_listing_can_resume_after_any_session() {
    let mut world = world();
    for text in ["bob/pad", "ann/pad", "ann/phone"] {
        open(&mut world, text);
    }
    let sessions = &world.state.sessions;
    assert_eq!(shown(sessions.after(None)), all(&world));
    let gone = sessions.after(Some(&jid("ann/paz")));
    assert_eq!(shown(gone), ["ann/phone", "bob/pad"]);
}

#[test]
fn last_seen_is_when_the_last_client_disconnected() {
    let mut world = world();
    let seen = |world: &World, user| world.state.sessions.last_seen(user).map(|at| at.0);
    let import_last_seen = |at| {
        let (user, at) = (name("ann"), Timestamp(at));
        Command::ImportLastSeen(vec![LastSeen { user, at }])
    };
    assert_eq!(seen(&world, "ann"), None);
    world.apply(import_last_seen(5));
    assert_eq!(seen(&world, "ann"), Some(5), "imported from another server");
    open(&mut world, "ann/phone");
    world.apply(kick("ann", None));
    let left = i64::try_from(world.state.index).unwrap() * 1000;
    world.apply(import_last_seen(6));
    assert_eq!(seen(&world, "ann"), Some(left));
    world.rename("ann", "anna");
    assert_eq!(
        (seen(&world, "ann"), seen(&world, "anna")),
        (None, Some(left))
    );
    world.apply(users::Command::Delete(name("anna")));
    assert_eq!(seen(&world, "anna"), None);
}

#[test]
fn a_namesake_in_another_domain_has_no_sessions() {
    let mut world = world();
    open(&mut world, "ann/phone");
    let sessions = &world.state.sessions;
    let (local, remote) = (
        jid("ann/phone"),
        Jid::parse("ann@elsewhere.org/phone").unwrap(),
    );
    assert!(sessions.get(&local).is_some() && sessions.get(&remote).is_none());
    assert_eq!(shown(sessions.of_jid(&local.bare)), ["ann/phone"]);
    assert_eq!(sessions.of_jid(&remote.bare).count(), 0);
}
