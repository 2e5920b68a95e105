//! A command does the same alone and as the only one of an atomic change, so a patch or a manifest loses nothing.
//!
//! These differences are by design:
//!
//! - A change replies that it is done, because it can hold many commands with replies of their own.
//! - Its refusal also has the position of the command.
//! - The events of an occupied room come last, because they wait for the room's final affiliations.
//! - If a command changes a room in several steps, its occupants are told only the result, and none of them is removed
//!   for an intermediate one.
//! - An occupant who loses access both by an affiliation and by a communication rule leaves with the rule's reason.

use std::collections::BTreeSet;

use hearth_base::jid::{BareJid, Jid, Resource};
use proptest::prelude::*;
use uuid::Uuid;

use super::records;
use crate::affiliations::Affiliation;
use crate::atomic::{Change, can_contain};
use crate::rooms::{
    self, Address, AffiliationEntry, Definition, HistoryRequest, JoinRequest, Occupant, RoomEvent,
    Settings, UserOrGroup,
};
use crate::services::arbitrary::name_of;
use crate::testing::{World, arbitrary, name};
use crate::{Applied, Command, Event, Part, Proposal, Refusal, Reply, State, groups};

const GROUP: &str = "Night Shift";

fn bare(text: &str) -> BareJid {
    BareJid::parse(text).unwrap()
}

/// The rooms that random commands name. Ann owns them, and Bob is in them as a member of a group.
fn occupied_rooms() -> State {
    let mut world = World::with_users(&["ann", "bob", "cid", "admin"]);
    let node = Uuid::from_u128(1);
    world.start_node(node);
    for user in ["ann", "bob", "cid"] {
        world.open_session(&format!("{user}@example.org/phone"), node);
        world.open_session(&format!("{user}@example.org/desk"), node);
    }

    let jid = bare("bob@example.org");
    let groups = vec![GROUP.into(), "Crew".into()];
    let join = groups::Command::Join { jid, groups };
    world.apply(join).outcome.unwrap();

    for service in ["conference.example.org", "chat.example.org"] {
        for (room, members_only) in [("tea", false), ("mug", true)] {
            let address = Address {
                service: bare(service).to_domain(),
                room: name(room),
            };
            let define = rooms::Command::Define(Box::new(definition(&address, members_only)));
            world.apply(define).outcome.unwrap();
            enter(&mut world, &address, "Ann");
            enter(&mut world, &address, "Bob");
        }
    }
    world.state
}

fn definition(address: &Address, members_only: bool) -> Definition {
    let owner = UserOrGroup::Jid(bare("ann@example.org").into());
    let entries = [
        (Affiliation::Owner, owner),
        (Affiliation::Member, UserOrGroup::Group(GROUP.into())),
    ];
    let affiliations = entries.map(|(affiliation, name)| AffiliationEntry {
        affiliation,
        name,
        must_be_unique: false,
    });

    Definition {
        service: Some(name_of(&address.service)),
        address: address.clone(),
        permitted: true,
        settings: Settings {
            persistent: true,
            members_only,
            ..Settings::default()
        },
        subject: None,
        created: None,
        modified: None,
        affiliations: affiliations.into(),
        invite: false,
        imported: None,
        overwrite: None,
    }
}

fn enter(world: &mut World, address: &Address, nick: &str) {
    let session = Jid::parse(&format!("{nick}@example.org/phone")).unwrap();
    let entrant = JoinRequest {
        serial: world.state.sessions.get(&session).unwrap().serial,
        session,
        nick: Resource::parse(nick).unwrap(),
        presence: "".into(),
        password: None,
        create: None,
        history: HistoryRequest::default(),
        is_update: false,
    };

    let address = address.clone();
    let enter = rooms::Command::Enter { address, entrant };
    world.apply(enter).outcome.unwrap();
}

/// Gives a room's command a reason and the serial of its session, which the strategies leave to chance.
fn complete(command: &mut rooms::Command, state: &State) {
    use rooms::Command::{Destroy, Enter, Invite, Moderate, SetRole};
    let serial_of = |jid: &Jid| state.sessions.get(jid).map_or(0, |session| session.serial);

    match command {
        Destroy { reason, .. } | SetRole { reason, .. } => *reason = Some("Too loud".into()),
        Enter { entrant, .. } => entrant.serial = serial_of(&entrant.session),
        Invite {
            by: Some((by, serial)),
            ..
        } => *serial = serial_of(by),
        Moderate {
            by,
            serial,
            changes,
            ..
        } => {
            *serial = serial_of(by);
            for change in changes {
                change.reason = Some("Too loud".into());
            }
        }
        _ => {}
    }
}

fn wrapped(proposal: Proposal) -> Proposal {
    let part = Part {
        command: proposal.command,
        audit: proposal.audit,
        precondition: None,
    };
    let change = Change {
        requests: vec![part],
        allows_lockout: true,
    };
    Proposal {
        command: change.into(),
        audit: None,
        ..proposal
    }
}

/// The events of each room in their order, after all others.
fn events(applied: &Applied) -> Vec<&Event> {
    let mut events = Vec::from_iter(&applied.events);
    events.sort_by_key(|event| match event {
        Event::Room { address, .. } => Some(address.clone()),
        _ => None,
    });
    events
}

fn other_events(applied: &Applied) -> impl Iterator<Item = &Event> {
    let events = applied.events.iter();
    events.filter(|event| !matches!(event, Event::Room { .. }))
}

/// The occupants who have left, by room and serial.
fn removed(applied: &Applied) -> BTreeSet<(&Address, u64)> {
    let removed = applied.events.iter().filter_map(|event| match event {
        Event::Room {
            address,
            event: RoomEvent::Left(occupant, _),
            ..
        } => Some((address, occupant.serial)),
        _ => None,
    });
    removed.collect()
}

/// Whether the command has announced a room, or the groups of an occupant, that it then changed again.
/// Each group and each definition is a step.
fn has_intermediate_room(command: &Command, alone: &Applied, after: &State) -> bool {
    let has_steps = matches!(
        command,
        Command::Groups(_) | Command::Rooms(rooms::Command::DefineEach(_))
    );

    let has_old_groups = |occupant: &Occupant| {
        let current = after.groups.of(&occupant.session.bare);
        occupant.groups.iter().collect::<BTreeSet<_>>() != current.collect::<BTreeSet<_>>()
    };
    let is_outdated = |event: &Event| match event {
        Event::Room {
            event: RoomEvent::Left(occupant, _),
            ..
        } if has_old_groups(occupant) => true,
        Event::Room { address, room, .. } => after.rooms.at(address) != Some(room),
        _ => false,
    };

    has_steps && alone.events.iter().any(is_outdated)
}

/// Whether a change of groups has made a communication rule remove an occupant. Nothing else gives it a reason.
fn is_denied_by_rule(command: &Command, inside: &Applied) -> bool {
    let has_reason =
        |event: &Event| matches!(event, Event::Room { cause, .. } if cause.reason.is_some());
    matches!(command, Command::Groups(_)) && inside.events.iter().any(has_reason)
}

/// Half of them are for rooms, which alone know that they are inside a change.
fn command() -> impl Strategy<Value = Command> {
    prop_oneof![
        rooms::arbitrary::command().prop_map(Command::Rooms),
        arbitrary::any_command(),
    ]
}

proptest! {
    #![proptest_config(arbitrary::config(32))]

    #[test]
    fn a_command_does_the_same_inside_an_atomic_change(commands in prop::collection::vec(command(), 1..30)) {
        let mut state = occupied_rooms();

        for (index, mut command) in (state.index + 1..).zip(commands) {
            if let Command::Rooms(command) = &mut command {
                complete(command, &state);
            }
            let proposal = arbitrary::audited(command.clone(), index.into());

            let mut other = state.clone();
            let alone = state.apply(index, proposal.clone().into());
            if !can_contain(&command) {
                continue;
            }
            let inside = other.apply(index, wrapped(proposal).into());

            let outcome = match &alone.outcome {
                Ok(_) => Ok(Reply::Done),
                Err(refusal) => Err(Refusal::InChange((0, Box::new(refusal.clone())))),
            };
            prop_assert_eq!(&inside.outcome, &outcome, "{:?}", command);

            if has_intermediate_room(&command, &alone, &state) || is_denied_by_rule(&command, &inside) {
                prop_assert!(other_events(&inside).eq(other_events(&alone)), "{:?}", command);
                prop_assert!(removed(&inside).is_subset(&removed(&alone)), "{:?}", command);
                continue;
            }

            prop_assert_eq!(events(&inside), events(&alone), "{:?}", command);
            prop_assert_eq!(&inside.table, &alone.table, "{:?}", command);
            prop_assert_eq!(records(&other), records(&state), "{:?}", command);
        }
    }
}
