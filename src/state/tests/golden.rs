//! Golden files: a stored log and the records that applying it produced.
//!
//! They prove that stored bytes keep their meaning. Each line has the bytes in hexadecimal,
//! followed by a human-readable description that no test reads, so names can change. Each format
//! has its own directory, and the files of a released format never change. `make test-one
//! T=write_golden` writes the files of the newest format.

use std::collections::BTreeMap;

use hearth_base::formats::NEWEST;
use hearth_base::jid::{BareJid, Domain, Jid, Resource};
use proptest::strategy::{Strategy, ValueTree};
use proptest::test_runner::TestRunner;
use uuid::Uuid;

use crate::affiliations::Affiliation;
use crate::audit::Entry;
use crate::testing::{arbitrary, empty_with_format, name};
use crate::{Applied, Command, LogEntry, Proposal, State, Table, messages, nodes, rooms, sessions};

/// The golden files of one format.
struct Golden {
    format: u8,
    log: &'static str,
    records: &'static str,
    audit: &'static str,
    cases: &'static str,
}

macro_rules! golden {
    ($format:literal) => {
        Golden {
            format: $format,
            log: include_str!(concat!("golden/", $format, "/log.txt")),
            records: include_str!(concat!("golden/", $format, "/records.txt")),
            audit: include_str!(concat!("golden/", $format, "/audit.txt")),
            cases: include_str!(concat!("golden/", $format, "/cases.txt")),
        }
    };
}

const ALL: [Golden; NEWEST as usize] = [
    golden!(1),
    golden!(2),
    golden!(3),
    golden!(4),
    golden!(5),
    golden!(6),
    golden!(7),
    golden!(8),
];

/// The format whose files [`write_golden`] writes.
const UNRELEASED: u8 = 8;

fn bytes(file: &str) -> Vec<Vec<u8>> {
    let hex = file.lines().map(|line| line.split(' ').next().unwrap());
    hex.map(|hex| data_encoding::HEXLOWER.decode(hex.as_bytes()).unwrap())
        .collect()
}

fn line(bytes: &[u8], text: &str) -> String {
    format!("{} {text}\n", data_encoding::HEXLOWER.encode(bytes))
}

/// Applies a log, and returns the state and the entries of its audit log.
fn replay(format: u8, log: &[Vec<u8>]) -> (State, Vec<Vec<u8>>) {
    let (mut state, mut audit) = (empty_with_format(format), Vec::new());
    for (index, bytes) in (1..).zip(log) {
        let entry = LogEntry::decode(bytes).unwrap();
        assert_eq!(&entry.encode().unwrap(), bytes);
        let Applied { table, .. } = state.apply(index, entry);
        let puts = table.into_iter().filter(|put| put.table == Table::Audit);
        audit.extend(puts.map(|put| put.value));
    }
    (state, audit)
}

/// The state after the log of each released format.
pub(super) fn released_states() -> impl Iterator<Item = State> {
    let released = ALL.into_iter().filter(|golden| golden.format < UNRELEASED);
    released.map(|golden| replay(golden.format, &bytes(golden.log)).0)
}

/// The [golden cases](super::cases) of a format.
pub(super) fn cases(format: u8) -> &'static str {
    ALL.iter()
        .find(|golden| golden.format == format)
        .unwrap()
        .cases
}

fn records(format: u8, state: &State) -> Vec<Vec<u8>> {
    let with_number = |(collection, record): (u8, Vec<u8>)| [vec![collection], record].concat();
    state.records_in(format).map(with_number).collect()
}

/// Reports only the first difference.
fn assert_same(actual: &[Vec<u8>], expected: &[Vec<u8>]) {
    for (line, (actual, expected)) in actual.iter().zip(expected).enumerate() {
        assert_eq!(actual, expected, "line {}", line + 1);
    }
    assert_eq!(actual.len(), expected.len());
}

#[test]
fn replaying_a_golden_log_gives_the_golden_state() {
    for golden in ALL {
        let log = bytes(golden.log);
        assert!(log.len() >= 100, "only {} entries", log.len());
        let (state, audit) = replay(golden.format, &log);
        assert_same(&records(golden.format, &state), &bytes(golden.records));
        assert_same(&audit, &bytes(golden.audit));
    }
}

#[test]
fn stored_records_can_be_restored() {
    for golden in ALL {
        let mut state = State::default();
        for record in bytes(golden.records) {
            state.restore(record[0], &record[1..]).unwrap();
        }
        assert_same(&records(golden.format, &state), &bytes(golden.records));
    }
}

#[test]
fn a_stored_audit_log_is_unchanged() {
    for golden in ALL {
        let mut previous = [0; 32];
        for bytes in bytes(golden.audit) {
            let entry = Entry::decode(&bytes).unwrap();
            assert!(entry.follows(&previous));
            previous = entry.hash;
        }
        assert_ne!(previous, [0; 32]);
    }
}

/// Two clients join a room. Random commands would rarely get that far.
pub(super) fn first_commands() -> Vec<Command> {
    let node = Uuid::from_u128(9);
    let up = nodes::Command::Up {
        node,
        host: "here".into(),
        address: None,
    };
    let [ann, bob] = ["ann", "bob"].map(|name| {
        let resource = Resource::parse("phone").unwrap();
        Jid::new(
            BareJid::parse(&format!("{name}@example.org")).unwrap(),
            Some(resource),
        )
    });
    let open = |jid: &Jid| {
        sessions::Command::Open(sessions::NewSession {
            jid: jid.clone(),
            node,
            incarnation: 1,
            stream: 77,
            limit: 10,
            carbons: false,
            device: None,
            login_token: None,
            account_created: None,
            address: None,
            secure: true,
            anonymous: true,
            replace: false,
        })
    };
    let presence = sessions::Command::Presence {
        jid: ann.clone(),
        serial: 2,
        presence: sessions::Presence {
            available: true,
            show: sessions::Show::Away,
            status: Some("at lunch".into()),
            priority: -1,
            children: Some("<c xmlns='http://jabber.org/protocol/caps'/>".into()),
        },
    };
    let address = rooms::Address {
        service: Domain::parse("conference.example.org").unwrap(),
        room: name("tea"),
    };
    let owner = rooms::AffiliationEntry {
        affiliation: Affiliation::Owner,
        name: rooms::UserOrGroup::Jid(ann.clone()),
        must_be_unique: true,
    };
    let define = rooms::Command::Define(Box::new(rooms::Definition {
        address: address.clone(),
        service: Some("conference".into()),
        permitted: true,
        settings: rooms::Settings::default(),
        subject: Some("Green?".into()),
        created: None,
        modified: None,
        affiliations: vec![owner],
        invite: false,
        imported: None,
        overwrite: None,
    }));
    let enter = |session: &Jid, serial| rooms::Command::Enter {
        address: address.clone(),
        entrant: rooms::JoinRequest {
            session: session.clone(),
            serial,
            nick: Resource::parse(session.node().unwrap()).unwrap(),
            presence: "<show>away</show>".into(),
            password: None,
            create: None,
            history: rooms::HistoryRequest::default(),
            is_update: false,
        },
    };
    let say = messages::Command::Send {
        from: ann.clone(),
        serial: 2,
        messages: vec![messages::NewMessage {
            number: 1,
            to: address.jid().into(),
            stanza: "<message type='groupchat'><body>hi</body></message>".into(),
            handling: messages::Handling::default(),
            room: Some(messages::RoomMessageKind::Body("hi".into())),
        }],
        history: 3,
    };
    let leave = rooms::Command::Leave {
        address: address.clone(),
        serial: 3,
        presence: "".into(),
    };
    vec![
        up.into(),
        open(&ann).into(),
        open(&bob).into(),
        presence.into(),
        define.into(),
        enter(&ann, 2).into(),
        enter(&bob, 3).into(),
        say.into(),
        leave.into(),
    ]
}

/// A log of random proposals, with a few successful commands of each kind.
fn proposals() -> Vec<Proposal> {
    const OF_EACH_KIND: usize = 6;
    let mut runner = TestRunner::deterministic();
    let mut random = || {
        arbitrary::proposal()
            .new_tree(&mut runner)
            .unwrap()
            .current()
    };
    let (mut state, mut log) = (empty_with_format(UNRELEASED), Vec::new());
    for (index, command) in (1..).zip(first_commands()) {
        let proposal = Proposal {
            command,
            ..random()
        };
        state.apply(index, proposal.clone().into()).outcome.unwrap();
        log.push(proposal);
    }
    let next = log.len() as u64 + 1;
    for (index, command) in (next..).zip(super::reach::golden_commands(next)) {
        let proposal = Proposal {
            id: None,
            ..arbitrary::command(command)
        };
        state.apply(index, proposal.clone().into()).outcome.unwrap();
        log.push(proposal);
    }
    let contact = BareJid::parse("ann@elsewhere.org").unwrap();
    let undelete = crate::undeletions::tests::undelete([contact], "<vCard/>", state.index);
    let proposal = Proposal {
        id: None,
        ..arbitrary::command(undelete)
    };
    state
        .apply(state.index + 1, proposal.clone().into())
        .outcome
        .unwrap();
    log.push(proposal);
    let mut kinds = BTreeMap::<String, usize>::new();
    for _ in 0..10_000 {
        let (index, proposal) = (log.len() as u64 + 1, random());
        let text = format!("{:?}", proposal.command);
        let kind = text.split(['{', '"', '[']).next().unwrap().to_owned();
        let seen = kinds.entry(kind).or_default();
        if *seen < OF_EACH_KIND && state.apply(index, proposal.clone().into()).outcome.is_ok() {
            *seen += 1;
            log.push(proposal);
        }
    }
    log
}

#[test]
#[ignore = "writes the files that the other tests read"]
fn write_golden() {
    let proposals = proposals();
    let text = |proposal: &Proposal| format!("{:?}", proposal.command).replace('\n', " ");
    let texts: Vec<_> = proposals.iter().map(text).collect();
    let entry = |(proposed_after, proposal)| LogEntry {
        format: UNRELEASED,
        proposed_after,
        proposal,
    };
    let entries = (0..).zip(proposals).map(entry);
    let log: Vec<_> = entries.map(|entry| entry.encode().unwrap()).collect();
    let (state, audit) = replay(UNRELEASED, &log);
    let dir = std::path::Path::new(env!("CARGO_MANIFEST_DIR"))
        .join("tests/golden")
        .join(UNRELEASED.to_string());
    let write = |name: &str, lines: Vec<String>| {
        std::fs::write(dir.join(name), lines.concat()).unwrap();
    };
    let log = log.iter().zip(&texts);
    write(
        "log.txt",
        log.map(|(bytes, text)| line(bytes, text)).collect(),
    );
    let record = |record: &Vec<u8>| line(record, &format!("of collection {}", record[0]));
    write(
        "records.txt",
        records(UNRELEASED, &state).iter().map(record).collect(),
    );
    let summary = |bytes: &Vec<u8>| line(bytes, &Entry::decode(bytes).unwrap().text.summary);
    write("audit.txt", audit.iter().map(summary).collect());
    write("cases.txt", vec![super::cases::record(UNRELEASED)]);
}
