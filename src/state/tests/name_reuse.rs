//! An account with a reused name can do and see exactly what an account with a fresh name can.
//!
//! Two states apply the same random history, in which one account has the name [`REUSED`] in the first state
//! and [`OTHER`] in the second. That account ends, and both states get a new account [`REUSED`]. From then on,
//! every command must have the same outcome and the same events in both.

use std::collections::BTreeSet;

use hearth_base::clock::Timestamp;
use hearth_base::jid::Jid;
use proptest::strategy::{BoxedStrategy, Strategy, ValueTree};
use proptest::test_runner::{Config, RngAlgorithm, TestRng, TestRunner};

use crate::issuer::Issuer;
use crate::testing::{arbitrary, empty, name};
use crate::{
    Applied, Authority, CollectionId, Command, LogEntry, Proposal, State, components, federation,
    jobs, lockouts, messages, rooms, sessions, users, webhooks,
};

const REUSED: &str = "ann";
/// It has the same length and sorts next to [`REUSED`], so sizes and orders are the same in both states.
const OTHER: &str = "anm";
const HISTORY_LENGTH: usize = 900;
const FUTURE_LENGTH: usize = 300;
const VISIT_INTERVAL: u64 = 100;

/// For how long the records of a collection can contain a username.
#[derive(Debug, PartialEq)]
enum Retention {
    Never,
    UntilAccountEnds,
    /// Only for an account that is larger than a random history makes it. The tests of the budget have one.
    DuringCleanup,
    /// As a record of the past, which gives no right.
    Beyond,
}

/// A new collection does not compile until it has a line here. Unless that says `Never`, the test also fails
/// until [`arbitrary::proposal`] makes the collection store the name.
fn retention(collection: CollectionId) -> Retention {
    use CollectionId::*;
    match collection {
        Services | Undeletions | Nodes | Certificates | Changes | Atomic => Retention::Never,
        Cleanups => Retention::DuringCleanup,
        Users | Lockouts | Groups | Rosters | Vcards | Sessions | Messages | Properties
        | Private | Blocks | Logins | PubSub | Devices | Files | Identities | Components
        | Federation | CommunicationRules | SharedBookmarks | KnownNetworks => {
            Retention::UntilAccountEnds
        }
        // The issuer, for display.
        Keys | Webhooks | Jobs | LoginTokens => Retention::Beyond,
        // The journal of deletions and renames, which expires with the audit log.
        Audit => Retention::Beyond,
        // Who said what in a room's history.
        Rooms => Retention::Beyond,
    }
}

fn collections_with_name(state: &State) -> BTreeSet<CollectionId> {
    // A length or an `@` tells the name from a word that contains it.
    let spellings = [format!("\x03{REUSED}"), format!("{REUSED}@example.org")];
    let has_name = |record: &[u8]| {
        spellings.iter().any(|one| {
            record
                .windows(one.len())
                .any(|window| window == one.as_bytes())
        })
    };
    let found = state.records().filter(|(_, record)| has_name(record));
    let numbers: BTreeSet<u8> = found.map(|(number, _)| number).collect();
    let all = CollectionId::ALL.iter().copied();
    all.filter(|collection| numbers.contains(&(*collection as u8)))
        .collect()
}

/// Two users log in, join a room and write, which random commands rarely achieve.
fn visits(state: &State) -> Vec<Command> {
    let commands = super::golden::first_commands().into_iter();
    let is_needed = |command: &Command| match command {
        Command::Rooms(rooms::Command::Define(new)) => state
            .rooms
            .get(&new.address.service, &new.address.room)
            .is_none(),
        Command::Rooms(rooms::Command::Leave { .. }) => false,
        _ => true,
    };
    let accounts = [REUSED, "bob"].map(|user| {
        [
            arbitrary::create(user),
            lockouts::Command::Unlock(name(user)).into(),
        ]
    });
    accounts
        .into_iter()
        .flatten()
        .chain(commands.filter(is_needed))
        .collect()
}

/// Random proposals that mostly come from existing sessions, and sometimes from the account as an administrator.
struct Generator {
    runner: TestRunner,
    proposals: BoxedStrategy<Proposal>,
    scripted: Vec<Command>,
}

impl Generator {
    fn new(seed: u64) -> Self {
        let rng = TestRng::from_seed(RngAlgorithm::ChaCha, &seed.to_le_bytes().repeat(4));
        Self {
            runner: TestRunner::new_with_rng(Config::default(), rng),
            proposals: arbitrary::proposal().boxed(),
            scripted: Vec::new(),
        }
    }

    fn next(&mut self, state: &State) -> Proposal {
        if state.index.is_multiple_of(VISIT_INTERVAL) {
            self.scripted = visits(state).into_iter().rev().collect();
        }
        let mut proposal = match self.scripted.pop() {
            Some(command) => arbitrary::command(command),
            None => self.proposals.new_tree(&mut self.runner).unwrap().current(),
        };
        let authority = match proposal.id.map_or(0, |id| id.0.as_u128() % 7) {
            1 => Authority::Administrator(name(REUSED)),
            2 => Authority::DelegatedAdmin(name(REUSED)),
            _ => Authority::Full,
        };
        let issuer = Issuer {
            name: REUSED.into(),
            authority: Authority::Administrator(name(REUSED)),
        };
        let serial_of = |jid: &Jid| state.sessions.get(jid).map_or(0, |session| session.serial);
        match &mut proposal.command {
            Command::Sessions(sessions::Command::Open(new)) => {
                new.incarnation = state.nodes.get(new.node).map_or(0, |node| node.incarnation);
                new.anonymous = false;
            }
            Command::Sessions(sessions::Command::Presence { jid, serial, .. })
            | Command::Messages(messages::Command::Send {
                from: jid, serial, ..
            })
            | Command::Rooms(
                rooms::Command::Moderate {
                    by: jid, serial, ..
                }
                | rooms::Command::Invite {
                    by: Some((jid, serial)),
                    ..
                },
            ) => *serial = serial_of(jid),
            Command::Rooms(rooms::Command::Enter { entrant, .. }) => {
                entrant.serial = serial_of(&entrant.session)
            }
            // Otherwise no room would be left after a while.
            Command::Rooms(rooms::Command::Destroy { retire, .. }) => *retire = false,
            Command::Rooms(rooms::Command::Retire(addresses)) => addresses.clear(),
            Command::Federation(federation::Command::AddDirected(new)) => {
                new.session.serial = serial_of(&new.session.jid)
            }
            Command::Components(components::Command::AddDirected(new)) => {
                new.session.serial = serial_of(&new.session.jid)
            }
            Command::Jobs(jobs::Command::Begin(job)) if state.users.contains(REUSED) => {
                job.issuer = issuer
            }
            Command::Webhooks(webhooks::Command::Create { owner, .. })
                if state.users.contains(REUSED) =>
            {
                owner.issuer = issuer
            }
            _ => proposal.authority = authority,
        }
        proposal
    }
}

/// The outcome and the events, without what differs only because the first holder had another name.
fn visible(applied: &Applied) -> String {
    let mut text = format!("{:?}", (&applied.outcome, &applied.events)).replace(OTHER, REUSED);
    // An event has the whole room, with a digest of the JIDs of each invitation.
    while let Some(start) = text.find("parties: [") {
        text.replace_range(start..=start + text[start..].find(']').unwrap(), "");
    }
    text
}

/// The state in which the name is reused, and the one in which it is fresh.
struct States {
    reused: State,
    fresh: State,
}

impl States {
    fn entry(&self, proposal: Proposal) -> LogEntry {
        let at = Timestamp(i64::try_from(self.reused.index).unwrap());
        Proposal {
            id: None,
            at,
            ..proposal
        }
        .into()
    }

    /// Applies a proposal in which the name stands for its first holder.
    fn apply_past(&mut self, proposal: Proposal) {
        let entry = self.entry(proposal);
        let mut bytes = entry.encode().unwrap();
        for at in 0..bytes.len() {
            let rest = bytes[at..].strip_prefix(REUSED.as_bytes());
            if rest.is_some_and(|rest| !rest.starts_with(b"@") || rest.starts_with(b"@example.org"))
            {
                bytes[at..at + OTHER.len()].copy_from_slice(OTHER.as_bytes());
            }
        }
        let index = self.reused.index + 1;
        self.reused.apply(index, entry);
        self.fresh.apply(index, LogEntry::decode(&bytes).unwrap());
    }

    fn execute_past(&mut self, command: impl Into<Command>) {
        self.apply_past(arbitrary::command(command.into()));
    }

    /// Returns whether the command was accepted.
    fn apply_and_compare(&mut self, proposal: Proposal) -> bool {
        let (entry, index) = (self.entry(proposal), self.reused.index + 1);
        let [reused, fresh] =
            [&mut self.reused, &mut self.fresh].map(|state| state.apply(index, entry.clone()));
        assert_eq!(
            visible(&reused),
            visible(&fresh),
            "after {:?}",
            entry.proposal
        );
        reused.outcome.is_ok()
    }

    fn finish_cleanups(&mut self) {
        while let Some(next) = self.reused.cleanups.next() {
            self.execute_past(next);
        }
    }

    /// Ends the requests that have not been executed yet, and the stanzas that have not been delivered. They
    /// can name any user.
    fn empty_queues(&mut self) {
        let state = self.reused.clone();
        for (number, _) in state.jobs.iter() {
            self.execute_past(jobs::Command::Stop(number));
        }
        for (link, _) in state.federation.queues.iter() {
            self.execute_past(federation::Command::Confirm((link.clone(), u64::MAX)));
        }
        for (domain, component) in state.components.iter() {
            // A component is owed the unavailable presence of sessions that have ended.
            let sessions = component.directed.iter().map(|one| one.session);
            for ended in sessions.filter(|one| state.sessions.get(&one.jid).is_none()) {
                let end = components::Command::EndDirected((domain.clone(), ended.serial));
                self.execute_past(end);
            }
            self.execute_past(components::Command::ConfirmCancellations((
                domain.clone(),
                (u64::MAX, 0),
            )));
        }
    }
}

/// What the histories have reached.
#[derive(Default)]
struct Coverage {
    /// Those that have stored the name.
    collections: BTreeSet<CollectionId>,
    /// After the name was reused.
    joins: usize,
}

fn check_history(seed: u64, coverage: &mut Coverage) {
    let mut generator = Generator::new(seed);
    let mut states = States {
        reused: empty(),
        fresh: empty(),
    };
    for step in 0..HISTORY_LENGTH {
        states.apply_past(generator.next(&states.reused));
        if step % 20 == 0 {
            coverage
                .collections
                .extend(collections_with_name(&states.reused));
        }
    }
    states.finish_cleanups();
    states.execute_past(arbitrary::create(REUSED));
    states.execute_past(match seed % 2 {
        0 => users::Command::Delete(name(REUSED)),
        _ => users::Command::Rename {
            from: name(REUSED),
            to: name("renamed"),
            raw_username: "renamed".into(),
            changes: users::Changes::default(),
        },
    });
    states.finish_cleanups();
    states.empty_queues();
    for collection in collections_with_name(&states.reused) {
        assert_eq!(
            retention(collection),
            Retention::Beyond,
            "{collection:?} still has the name"
        );
    }

    for (_, key) in states.reused.keys.iter() {
        assert_ne!(key.permissions.account, Some(name(REUSED)));
    }

    assert!(states.apply_and_compare(arbitrary::command(arbitrary::create(REUSED))));
    for _ in 0..FUTURE_LENGTH {
        let proposal = generator.next(&states.reused);
        let is_join = matches!(
            proposal.command,
            Command::Rooms(rooms::Command::Enter { .. })
        );
        coverage.joins += usize::from(states.apply_and_compare(proposal) && is_join);
    }
}

#[test]
fn a_reused_name_inherits_nothing() {
    let seeds = std::env::var("HEARTH_SIM_SEEDS").map_or(10, |count| count.parse().unwrap());
    let mut coverage = Coverage::default();
    // The fixed seeds guarantee the coverage.
    let extra = std::env::var("HEARTH_TEST_SEED").map(|seed| seed.parse::<u64>().unwrap());
    for seed in (0..seeds).chain(extra.ok().filter(|seed| *seed >= seeds)) {
        println!("seed {seed}");
        check_history(seed, &mut coverage);
    }
    let expected = CollectionId::ALL
        .iter()
        .copied()
        .filter(|one| !matches!(retention(*one), Retention::Never | Retention::DuringCleanup));
    assert!(coverage.joins >= 10, "only {} joins", coverage.joins);
    assert_eq!(
        coverage.collections,
        expected.collect(),
        "the collections that stored the name"
    );
}
