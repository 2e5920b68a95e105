mod changes;
mod definitions;
mod domains;
mod occupants;
mod registration;
mod replicas;

use Affiliation::{Admin, Member, Outcast, Owner};
use hearth_base::clock::Timestamp;
use hearth_base::formats;
use hearth_base::jid::Resource;

use super::event::LeaveReason;
use super::*;
use crate::sessions::NewSession;
use crate::testing::arbitrary::create;
use crate::testing::{World, name as local};
use crate::{Collection, blocks, groups, messages, services, sessions};

/// Each of these users has one open session.
const USERS: [&str; 6] = ["ann", "bob", "cid", "dan", "eve", "fay"];

/// The chat service `conference`, and the group `Crew` with `cid` and `dan`.
struct Fixture {
    world: World,
    at: i64,
}

impl Fixture {
    fn new() -> Self {
        let (mut world, node) = (World::default(), uuid::Uuid::from_u128(7));
        world.start_node(node);
        for username in USERS {
            let open = NewSession {
                jid: session(username),
                node,
                incarnation: 1,
                stream: 1,
                limit: 10,
                carbons: false,
                device: None,
                login_token: None,
                account_created: None,
                address: None,
                secure: true,
                anonymous: true,
                replace: false,
            };
            world.apply(sessions::Command::Open(open)).outcome.unwrap();
        }
        let service = services::MucService {
            name: "conference".into(),
            description: None,
            hidden: false,
        };
        let domain = address().service;
        world.apply(services::Command::Create { domain, service });
        let definition = groups::Definition {
            members: Some(vec![bare("cid"), bare("dan")]),
            ..groups::Definition::default()
        };
        let name = "Crew".into();
        world.apply(groups::Command::Create { name, definition });
        Self { world, at: 1_000 }
    }

    fn rooms(&self) -> &Rooms {
        &self.world.state.rooms
    }

    fn cx(&self) -> Context {
        let domain = Domain::parse("example.org").unwrap();
        Context::new(
            self.at.unsigned_abs(),
            Timestamp(self.at),
            domain,
            formats::NEWEST,
        )
    }

    /// Executes a command of rooms alone, so that its effects can be seen.
    fn execute(&mut self, command: Command) -> Result<Output, Refusal> {
        let before: Vec<_> = self.rooms().records().collect();
        self.at += 1;
        let cx = self.cx();
        let state = &mut self.world.state;
        let mut rooms = std::mem::take(&mut state.rooms);
        let output = rooms.execute(&cx, command, state);
        state.rooms = rooms;
        let is_unchanged = || self.rooms().records().eq(before.iter().cloned());
        assert!(
            output.is_ok() || is_unchanged(),
            "a refusal changed something"
        );
        self.check_indexes();
        output
    }

    fn on_effect(&mut self, effect: Effect) -> Output {
        let cx = self.cx();
        let output = self.world.state.rooms.on_effect(&cx, effect);
        self.check_indexes();
        output
    }

    fn end_session(&mut self, username: &str) -> Output {
        let session = self.world.state.sessions.get(&session(username)).unwrap();
        self.on_effect(Effect::SessionsEnded {
            departures: Vec::new(),
            sessions: vec![session.clone()],
            reason: sessions::EndReason::Closed,
        })
    }

    /// Checks that the derived indexes equal those rebuilt from a snapshot.
    fn check_indexes(&self) {
        let (rooms, mut again) = (self.rooms(), Rooms::default());
        for record in rooms.records() {
            again.restore(&record).unwrap();
        }
        assert!(again.records().eq(rooms.records()));
        assert_eq!(again.by_affiliate, rooms.by_affiliate);
        assert_eq!(again.by_session, rooms.by_session);
        assert_eq!(again.count, rooms.count);
        assert_eq!(again.occupied, rooms.occupied);
        assert_eq!(again.abandoned, rooms.abandoned);
    }

    fn tea(&self) -> &Room {
        self.rooms().get("conference.example.org", "tea").unwrap()
    }

    /// The local parts of users, and groups with a `#`.
    fn list(&self, affiliation: Affiliation) -> Vec<String> {
        let name = |affiliate: &Affiliate| match affiliate {
            Affiliate::User(jid) => jid.node().unwrap_or_default().to_owned(),
            Affiliate::Group(name) => format!("#{name}"),
        };
        let listed = self.tea().affiliations.list(affiliation);
        listed.into_iter().map(name).collect()
    }
}

fn bare(name: &str) -> BareJid {
    BareJid::parse(&format!("{name}@example.org")).unwrap()
}

fn address() -> Address {
    Address {
        service: Domain::parse("conference.example.org").unwrap(),
        room: local("tea"),
    }
}

fn named(text: &str) -> UserOrGroup {
    let user = Localpart::parse(text).ok().map(|_| bare(text));
    UserOrGroup::Either(text.into(), user)
}

/// Neither a user nor a group.
fn nobody() -> UserOrGroup {
    UserOrGroup::Either("a b".into(), None)
}

fn session(name: &str) -> Jid {
    Jid::new(bare(name), Some(Resource::parse("phone").unwrap()))
}

/// The log index at which the session was opened.
fn serial(name: &str) -> u64 {
    2 + USERS.iter().position(|username| *username == name).unwrap() as u64
}

fn definition(lists: &[(Affiliation, &str)]) -> Definition {
    let entry = |(affiliation, username): &(Affiliation, &str)| AffiliationEntry {
        affiliation: *affiliation,
        name: named(username),
        must_be_unique: true,
    };
    Definition {
        address: address(),
        service: None,
        permitted: true,
        settings: Settings {
            persistent: true,
            ..Settings::default()
        },
        subject: None,
        created: None,
        modified: None,
        affiliations: lists.iter().map(entry).collect(),
        invite: false,
        imported: None,
        overwrite: None,
    }
}

fn define(definition: Definition) -> Command {
    Command::Define(Box::new(definition))
}

/// A fixture with the room `tea`.
fn with(definition: Definition) -> Fixture {
    let mut fixture = Fixture::new();
    fixture.execute(define(definition)).unwrap();
    fixture
}

fn grant(affiliation: Affiliation, names: &[&str], replace: bool) -> Command {
    Command::Grant(Grant {
        address: address(),
        affiliation,
        names: names.iter().map(|username| named(username)).collect(),
        replace,
        invite: true,
    })
}

fn revoke(affiliation: Affiliation, name: UserOrGroup) -> Command {
    Command::Revoke {
        address: address(),
        affiliation,
        name,
    }
}

fn destroy(address: Address, retire: bool) -> Command {
    Command::Destroy {
        address,
        retire,
        by: None,
        reason: None,
        alternative: None,
        password: None,
    }
}

fn enter(username: &str, nick: &str) -> Command {
    Command::Enter {
        address: address(),
        entrant: JoinRequest {
            session: session(username),
            serial: serial(username),
            nick: Resource::parse(nick).unwrap(),
            presence: "".into(),
            password: None,
            create: None,
            history: HistoryRequest::default(),
            is_update: false,
        },
    }
}

fn leave(username: &str) -> Command {
    Command::Leave {
        address: address(),
        serial: serial(username),
        presence: "".into(),
    }
}

fn moderate(username: &str, what: ModerationAction) -> Command {
    Command::Moderate {
        address: address(),
        by: session(username),
        serial: serial(username),
        changes: vec![Change {
            action: what,
            reason: None,
        }],
    }
}

/// An occupant sends a groupchat message, which is assumed to be archived.
fn say(
    fixture: &mut Fixture,
    username: &str,
    body: &str,
    history_limit: u32,
) -> Result<Output, Refusal> {
    let speaker = fixture.tea().speaker(serial(username))?.clone();
    let message = GroupchatMessage {
        author: None,
        id: 1,
        nick: speaker.nick.clone(),
        from: speaker.session.clone(),
        body: body.into(),
        at: Timestamp(fixture.at),
    };
    Ok(fixture.on_effect(Effect::RoomMessageSent {
        address: address(),
        message: Arc::new(message),
        stanza: "<message/>".into(),
        is_subject: false,
        is_transient: false,
        history_size: history_limit,
    }))
}

fn events(output: Output) -> Vec<RoomEvent> {
    let event = |event| match event {
        Event::Room { event, .. } => Some(event),
        _ => None,
    };
    output.events.into_iter().filter_map(event).collect()
}

/// The invitees, each with the reason in the invitation.
fn invited(output: Output) -> Vec<(String, String)> {
    let invited = |effect| match effect {
        Effect::MessageOffered(message) => {
            let reason = message.stanza.split_once("<reason>");
            let reason = reason.and_then(|(_, rest)| rest.split_once("</reason>"));
            let reason = reason.map_or("", |(reason, _)| reason);
            Some((message.to.to_string(), reason.to_owned()))
        }
        _ => None,
    };
    output.effects.into_iter().filter_map(invited).collect()
}

/// The changed occupants with their affiliation, and their new role or the reason for leaving.
fn changes(output: Output) -> Vec<(String, Option<Affiliation>, Result<Role, LeaveReason>)> {
    let change = |event| match event {
        RoomEvent::Changed(occupant) => Some((
            occupant.nick.to_string(),
            occupant.affiliation,
            Ok(occupant.role),
        )),
        RoomEvent::Left(occupant, reason) => {
            Some((occupant.nick.to_string(), occupant.affiliation, Err(reason)))
        }
        _ => None,
    };
    events(output).into_iter().filter_map(change).collect()
}
