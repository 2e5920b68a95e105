//! Tests that two replicas of a room agree after any sequence of operations.

use std::collections::BTreeMap;

use proptest::prelude::*;
use proptest::sample::select;

use super::*;

/// An operation on the room.
#[derive(Clone, Debug)]
enum Step {
    Command(Box<Command>),
    Say(&'static str),
    /// A session ends because its client disconnected or its node went down.
    End(&'static str, sessions::EndReason),
}

fn step() -> impl Strategy<Value = Step> {
    let username = || select(USERS.to_vec());
    let nick = || select(vec!["Ann", "Bob", "Cid"]);
    let parse = |nick| Resource::parse(nick).unwrap();
    let role = prop::option::of(select(Role::ALL.to_vec()));
    let affiliation = || prop::option::of(select(Affiliation::ALL.to_vec()));
    let rank = prop_oneof![
        (nick(), role).prop_map(move |(nick, role)| ModerationAction::Role(parse(nick), role)),
        (username(), affiliation())
            .prop_map(|(user, what)| ModerationAction::Affiliation(bare(user), what)),
        (username(), nick()).prop_map(move |(user, nick)| ModerationAction::Nickname(
            bare(user),
            Some(parse(nick))
        )),
    ];
    let register = (username(), prop::option::of(nick())).prop_map(move |(user, nick)| {
        Command::Register(Registration {
            address: address(),
            user: bare(user),
            nick: nick.map(parse),
            approval_request: "<message/>".into(),
        })
    });
    let command = prop_oneof![
        6 => (username(), nick()).prop_map(|(username, nick)| enter(username, nick)),
        1 => username().prop_map(leave),
        3 => (username(), rank).prop_map(|(username, rank)| moderate(username, rank)),
        2 => register,
        2 => arbitrary::command(),
    ];
    let reasons = vec![sessions::EndReason::Closed, sessions::EndReason::NodeGone];
    prop_oneof![
        8 => command.prop_map(|command| Step::Command(Box::new(command))),
        3 => username().prop_map(Step::Say),
        1 => (username(), select(reasons)).prop_map(|(username, reason)| Step::End(username, reason)),
    ]
}

fn run_step(fixture: &mut Fixture, step: Step) -> Result<Output, Refusal> {
    match step {
        Step::Command(command) => fixture.execute(*command),
        Step::Say(username)
            if fixture
                .rooms()
                .get("conference.example.org", "tea")
                .is_some() =>
        {
            say(fixture, username, "hi", 3)
        }
        Step::Say(_) => Ok(Output::default()),
        Step::End(username, reason) => {
            let session = fixture
                .world
                .state
                .sessions
                .get(&session(username))
                .unwrap();
            Ok(fixture.on_effect(Effect::SessionsEnded {
                departures: Vec::new(),
                sessions: vec![session.clone()],
                reason,
            }))
        }
    }
}

/// Checks that each nickname is used by only one user, and a reserved one only by its holder.
fn check_nicknames(rooms: &Rooms) {
    for (_, room) in rooms.after("conference.example.org", None) {
        let mut users = BTreeMap::new();
        for one in room.iter() {
            let user = &one.session.bare;
            assert_eq!(users.entry(&one.nick).or_insert(user), &user);
            let holder = room.affiliations.holder(&one.nick);
            assert!(holder.is_none_or(|holder| holder == user));
        }
    }
}

proptest! {
    #![proptest_config(crate::testing::arbitrary::config(256))]

    #[test]
    fn replicas_agree_whatever_happens_in_a_room(steps in prop::collection::vec(step(), 1..60), cut in 0_usize..60) {
        let _limits = crate::limit::reduce();
        let room = || {
            let mut tea = definition(&[(Owner, "ann"), (Member, "Crew")]);
            tea.settings.registration_enabled = true;
            tea.settings.can_change_nickname = true;
            with(tea)
        };
        let (mut one, mut other) = (room(), room());
        for (at, step) in steps.into_iter().enumerate() {
            if at == cut {
                // This replica continues from a snapshot.
                let mut restored = Rooms::default();
                for record in other.rooms().records() {
                    restored.restore(&record).unwrap();
                }
                other.world.state.rooms = restored;
            }
            prop_assert_eq!(run_step(&mut one, step.clone()), run_step(&mut other, step));
            check_nicknames(one.rooms());
        }
        prop_assert!(one.rooms().records().eq(other.rooms().records()));
    }
}
