//! Tests of the per-entry cost budget against a large state.
#![allow(clippy::unwrap_used)]

mod maximal;

use std::sync::Arc;

use hearth_base::jid::{BareJid, Domain, Jid, Resource};
use uuid::Uuid;

use super::{Budget, Cost, Resource as Exceeded, affordable_messages};
use crate::affiliations::Affiliation;
use crate::cleanups::{self, CLEANUP_SLICE_SIZE};
use crate::rooms::{Change, ModerationAction, RoomEvent, UserOrGroup};
use crate::testing::{World, arbitrary, empty_with_format, name};
use crate::{
    Applied, Command, Event, LogEntry, Refusal, Reply, State, blocks, encoding, groups, jobs,
    messages, private, pubsub, rooms, rosters, sessions, users,
};

const ONLINE: usize = 300;
const NODE: Uuid = Uuid::from_u128(9);
const LIMITS: pubsub::Limits = pubsub::Limits {
    payload: 192 << 10,
    items: 1000,
    nodes: 100_000,
    bytes: u64::MAX,
    subscribers: 10_000,
};

fn user(number: usize) -> BareJid {
    BareJid::parse(&format!("u{number}@example.org")).unwrap()
}

fn client(number: usize) -> Jid {
    Jid::new(user(number), Some(nick(number)))
}

fn nick(number: usize) -> Resource {
    Resource::parse(&format!("n{number}")).unwrap()
}

fn room(room: &str) -> rooms::Address {
    rooms::Address {
        service: Domain::parse("conference.example.org").unwrap(),
        room: name(room),
    }
}

fn node() -> pubsub::Address {
    pubsub::Address::new(pubsub::Host::Service, "news")
}

fn define(address: rooms::Address, members: usize) -> rooms::Definition {
    let entry = |number| rooms::AffiliationEntry {
        affiliation: [Affiliation::Owner, Affiliation::Member][usize::from(number > 0)],
        name: UserOrGroup::Jid(user(number).into()),
        must_be_unique: true,
    };
    rooms::Definition {
        address,
        service: Some("conference".into()),
        permitted: true,
        settings: rooms::Settings {
            persistent: true,
            max_users: 0,
            ..rooms::Settings::default()
        },
        subject: None,
        created: None,
        modified: None,
        affiliations: (0..=members).map(entry).collect(),
        invite: false,
        imported: None,
        overwrite: None,
    }
}

/// [`ONLINE`] users are in the room `big`, in the group `all`, and subscribed to the node `news`. The
/// first one owns the room and the node.
struct LargeState {
    world: World,
    /// The serial of the first user's session.
    serial: u64,
}

impl LargeState {
    fn new() -> Self {
        let mut world = World::default();
        let Ok(Reply::Number(incarnation)) = world.start_node(NODE).outcome else {
            unreachable!()
        };
        let mut apply = |command: Command| world.apply(command).outcome.unwrap();
        apply(rooms::Command::Define(Box::new(define(room("big"), 5000))).into());
        let mut serials = Vec::new();
        for number in 0..ONLINE {
            apply(arbitrary::create(&format!("u{number}")));
            let open = sessions::Command::Open(sessions::NewSession {
                jid: client(number),
                node: NODE,
                incarnation,
                stream: number as u64,
                limit: 10,
                carbons: false,
                device: None,
                login_token: None,
                account_created: None,
                address: None,
                secure: true,
                anonymous: false,
                replace: false,
            });
            let Reply::Number(serial) = apply(open.into()) else {
                unreachable!()
            };
            let entrant = rooms::JoinRequest {
                session: client(number),
                serial,
                nick: nick(number),
                presence: "".into(),
                password: None,
                create: None,
                history: rooms::HistoryRequest::default(),
                is_update: false,
            };
            let address = room("big");
            apply(rooms::Command::Enter { address, entrant }.into());
            serials.push(serial);
        }
        let serial = serials[0];
        let create = pubsub::Command::Create(pubsub::Creation {
            address: node(),
            by: actor(serial),
            settings: Vec::new(),
            limits: LIMITS,
        });
        apply(create.into());
        apply(subscribe(serial, ONLINE));
        apply(create_group("all", 5000));
        Self { world, serial }
    }

    fn cost(&self, command: &Command) -> Cost {
        Cost::of(&arbitrary::command(command.clone()), &self.world.state)
    }
}

fn actor(session: u64) -> pubsub::Actor {
    let user = user(0);
    pubsub::Actor { user, session }
}

fn create_group(name: &str, members: usize) -> Command {
    let definition = groups::Definition {
        members: Some((0..members).map(user).collect()),
        ..groups::Definition::default()
    };
    let name = name.into();
    groups::Command::Create { name, definition }.into()
}

fn subscribe(serial: u64, count: usize) -> Command {
    let subscribed = |number| (user(number).into(), Some(pubsub::Subscription::Subscribed));
    let changes = pubsub::SubscriptionChanges {
        address: node(),
        by: Some(actor(serial)),
        changes: (0..count).map(subscribed).collect(),
        limits: LIMITS,
    };
    pubsub::Command::SetSubscriptions(changes).into()
}

fn affiliate(serial: u64, users: std::ops::Range<usize>) -> Command {
    let member = |number| (user(number), Some(pubsub::Affiliation::Member));
    let changes = pubsub::AffiliationChanges {
        address: node(),
        by: Some(actor(serial)),
        changes: users.map(member).collect(),
    };
    pubsub::Command::SetAffiliations(changes).into()
}

fn invite(by: Option<u64>, names: Vec<UserOrGroup>, reason: String) -> Command {
    let invite = rooms::Command::Invite {
        address: room("big"),
        names,
        reason: Some(reason),
        by: by.map(|serial| (client(0), serial)),
    };
    invite.into()
}

fn invitees(count: usize) -> Vec<UserOrGroup> {
    let of = |number| Jid::new(user(number % ONLINE), Some(nick(number)));
    (0..count).map(of).map(UserOrGroup::Jid).collect()
}

fn message(number: u64, to_room: bool, text: &str) -> messages::NewMessage {
    messages::NewMessage {
        number,
        to: if to_room { room("big").jid() } else { user(1) }.into(),
        stanza: format!("<message><x>{text}</x></message>").into(),
        handling: messages::Handling::default(),
        room: to_room.then(|| messages::RoomMessageKind::Body("hi".into())),
    }
}

fn assert_snapshots(state: &State) {
    let mut restored = State::default();
    for (collection, record) in state.records() {
        restored.restore(collection, &record).unwrap();
    }
    assert_eq!(restored.checksum(), state.checksum());
}

#[test]
fn many_invitations_with_a_long_reason_are_over_every_budget() {
    let fixture = LargeState::new();
    let cost = fixture.cost(&invite(None, invitees(3000), ">".repeat(140_000)));
    for budget in [Budget::CLIENT, Budget::ADMINISTRATIVE] {
        assert_eq!(budget.check(cost).unwrap_err().resource, Exceeded::Stored);
    }
}

#[test]
fn the_largest_documented_requests_are_admitted() {
    let fixture = LargeState::new();
    let new_user = |number| match arbitrary::create(&format!("new{number}")) {
        Command::Users(users::Command::Create(new)) => new,
        _ => unreachable!(),
    };
    let requests = [
        invite(None, invitees(10_000), "語".repeat(4000)),
        users::Command::Create((0..10_000).flat_map(new_user).collect()).into(),
        rooms::Command::Define(Box::new(define(room("big"), 19_999))).into(),
        create_group("everybody", groups::MAX_GROUP_SIZE),
    ];
    for request in requests {
        assert_eq!(Budget::ADMINISTRATIVE.check(fixture.cost(&request)), Ok(()));
    }
}

#[test]
fn a_burst_of_messages_is_split_into_entries_that_fit() {
    let fixture = LargeState::new();
    let text = "x".repeat(2000);
    let burst: Vec<_> = (1..=256).map(|n| message(n, true, &text)).collect();
    let count = affordable_messages(&client(0), &burst, &fixture.world.state).unwrap();
    assert!((2..256).contains(&count), "{count}");
    let send = messages::Command::Send {
        from: client(0),
        serial: fixture.serial,
        messages: burst[..count].to_vec(),
        history: 25,
    };
    assert_eq!(Budget::CLIENT.check(fixture.cost(&send.into())), Ok(()));

    let huge = [message(1, true, &"x".repeat(250_000))];
    let over = affordable_messages(&client(0), &huge, &fixture.world.state).unwrap_err();
    assert_eq!(over.resource, Exceeded::Sent);
}

#[test]
fn a_client_cannot_give_a_node_unlimited_affiliations() {
    let LargeState { mut world, serial } = LargeState::new();
    world.apply(affiliate(serial, 1..10_000)).outcome.unwrap();
    let refused = world.apply(affiliate(serial, 10_000..10_001)).outcome;
    assert!(matches!(refused, Err(Refusal::TooMany(_))), "{refused:?}");
    assert_eq!(
        world.state.pubsub.get(&node()).unwrap().affiliation_count(),
        10_000
    );
}

/// `u0` is in more rosters and rooms than one log entry can clean up.
fn with_big_account(format: u8) -> World {
    let mut world = World {
        state: empty_with_format(format),
    };
    let count = 2 * CLEANUP_SLICE_SIZE + 10;
    for number in 0..count {
        world.apply(arbitrary::create(&format!("u{number}")));
        let (owner, contact) = (user(number), user(0));
        let entry = rosters::Contact::default();
        world.apply(rosters::Command::Add {
            owner,
            contact,
            entry,
        });
    }
    let rooms = (0..count).map(|number| define(room(&format!("r{number}")), 1));
    world.apply(rooms::Command::DefineEach(rooms.collect()));
    world
}

fn mentions_u0(state: &State) -> bool {
    let names = |record: &[u8]| record.windows(15).any(|part| part == b"\x0eu0@example.org");
    state.records().any(|(_, record)| names(&record))
}

#[test]
fn a_big_account_is_deleted_in_slices_and_its_name_is_reserved_meanwhile() {
    let mut world = with_big_account(3);
    let deleted = world.apply(users::Command::Delete(name("u0")));
    assert!(deleted.outcome.is_ok() && deleted.events.len() <= 2 * CLEANUP_SLICE_SIZE + 1);
    assert!(!world.state.users.contains("u0") && mentions_u0(&world.state));
    assert_snapshots(&world.state);
    let refused = world.apply(arbitrary::create("u0")).outcome;
    assert_eq!(refused, Err(Refusal::CleanupPending("u0".into())));

    let mut entries = 0;
    while let Some(next) = world.state.cleanups.next() {
        let applied = world.apply(next);
        assert!(applied.events.len() <= 2 * CLEANUP_SLICE_SIZE);
        entries += 1;
    }
    assert_eq!(entries, 2);
    assert!(!mentions_u0(&world.state));

    world.apply(arbitrary::create("u0")).outcome.unwrap();
    world.apply(rooms::Command::Define(Box::new(define(room("new"), 0))));
    world.apply(cleanups::Command::Continue(name("u0")));
    assert!(
        mentions_u0(&world.state),
        "a late duplicate must not remove data of the new account"
    );
}

#[test]
fn in_format_2_one_entry_deletes_all_of_an_account() {
    let mut world = with_big_account(2);
    world
        .apply(users::Command::Delete(name("u0")))
        .outcome
        .unwrap();
    assert!(world.state.cleanups.next().is_none() && !mentions_u0(&world.state));
}

#[test]
fn a_job_continues_in_the_next_entry_when_its_lines_are_expensive() {
    let LargeState { mut world, .. } = LargeState::new();
    let line = |number| jobs::Line {
        number,
        requests: Ok(vec![crate::Part {
            command: invite(None, invitees(ONLINE), "x".repeat(8000)),
            audit: None,
            precondition: None,
        }]),
    };
    let lines: Vec<_> = (1..=5).map(line).collect();
    let Ok(Reply::Number(job)) = world.apply(begin_job()).outcome else {
        unreachable!()
    };
    let chunk = jobs::Chunk {
        count: 5,
        lines: encoding::record(&lines).into(),
    };
    let (before, chunks) = (0, vec![chunk]);
    world.apply(jobs::Command::Add(jobs::NewChunks {
        job,
        offset: before,
        chunks,
    }));
    world.apply(jobs::Command::Start(job));
    let mut progress = Vec::new();
    while !world.state.jobs.get(job).unwrap().is_finished() {
        world.apply(jobs::Command::RunNextChunk(job));
        assert_snapshots(&world.state);
        let job = Arc::clone(world.state.jobs.get(job).unwrap());
        progress.push((job.done, job.failed));
    }
    assert_eq!(progress, [(2, 0), (4, 0), (5, 0)]);
}

fn begin_job() -> Command {
    Command::from(jobs::Command::Begin(jobs::NewJob {
        issuer: crate::issuer::Issuer {
            name: "admin".into(),
            authority: crate::Authority::Full,
        },
        stops_at_failure: false,
    }))
}

#[test]
fn a_deny_rule_costs_the_removals_that_it_causes_and_refuses_a_join_that_was_proposed_earlier() {
    use crate::communication_rules::{Action, Command as Rules, Party, Rule};

    let deny = |from| {
        let rule = Rule {
            action: Action::Deny,
            from,
            to: Party::User(room("big").jid()),
            is_enabled: true,
            description: String::new(),
        };
        Command::from(Rules::Add((Arc::new(rule), None)))
    };
    let mut large = LargeState::new();
    let (nobody, one) = (deny(Party::Guests), deny(Party::User(user(0))));
    assert_eq!(large.cost(&nobody).sent_bytes, 0);
    assert!(large.cost(&one).sent_bytes > ONLINE);
    assert!(
        Budget::ADMINISTRATIVE
            .check(large.cost(&deny(Party::Anyone)))
            .is_ok()
    );

    assert_eq!(large.world.apply(one).events.len(), 1);
    let entrant = rooms::JoinRequest {
        session: client(0),
        serial: large.serial,
        nick: nick(0),
        presence: "".into(),
        password: None,
        create: None,
        history: rooms::HistoryRequest::default(),
        is_update: false,
    };
    let address = room("big");
    let joined = large
        .world
        .apply(rooms::Command::Enter { address, entrant });
    assert_eq!(joined.outcome, Err(Refusal::DeniedByRule));
}
