//! The largest command of every kind that the budget admits stays within its estimate when it is applied to
//! a large state, and that state still snapshots.
//!
//! `HEARTH_TEST_SEED` tries other proportions of list length to text, and other random commands.

mod accounts;
mod chat;
mod components;
mod federation;
mod pubsub_nodes;
mod system;

use std::collections::BTreeSet;
use std::sync::LazyLock;

use proptest::prelude::*;
use proptest::strategy::ValueTree;
use proptest::test_runner::{RngAlgorithm, TestRng, TestRunner};

use super::*;
use crate::testing::kinds::{every_kind, kind};

/// Both exceed the budget, so that the budget or the state sets the limit.
const COUNT_MAX: usize = 16 << 10;
const TEXT_MAX: usize = 4 << 20;
/// The search for the largest admitted size ends within 1/64 of these.
const SEARCH_STEPS: usize = 64;
/// The length of the lists that [`populated`] adds.
const SETUP_COUNT: usize = 250;
/// The number of log entries that build a [`LargeState`].
const CROWD_ENTRIES: u64 = 5 + 3 * ONLINE as u64;

/// Commands without a list or free text, which change one small record. Random commands cover them.
const FIXED_SIZE: &str = "Audit::WriteEntry Audit::Expire Audit::BeginImport Audit::EndImport \
    Blocks::UnblockAll Certificates::Delete Changes::Expire Cleanups::Continue Devices::End \
    Components::Create Components::SetSecret Components::Delete Components::Connect \
    Components::Disconnect Components::Dequeue Components::AddDirected \
    Components::RemoveDirected Components::EndDirected Sessions::OpenGuest \
    Federation::SetRule Federation::DeleteRule Federation::AddGateway Federation::RemoveGateway \
    Federation::Confirm Federation::SetStatus Federation::AddDirected Federation::RemoveDirected \
    Rooms::Evict Identities::LogOut Identities::Unbind \
    Jobs::Begin Jobs::Start Jobs::RunNextChunk Jobs::Stop Jobs::Delete Keys::Rotate Keys::Delete Keys::Touch \
    Lockouts::Unlock Logins::Begin Logins::Touch Logins::End LoginTokens::Issue LoginTokens::Revoke \
    Messages::Purge Messages::UnlistBefore CommunicationRules::Update CommunicationRules::Delete SharedBookmarks::Delete \
    Nodes::AcceptLoss Nodes::PinLeader Nodes::SetZone Nodes::PinState Nodes::RaiseFormat Nodes::RecordBackup Nodes::SetRetention Properties::SetAdminRole PubSub::Unsubscribe \
    Nodes::AddSilence Nodes::EndSilence \
    Messages::Push::Enable Messages::Push::Disable Messages::Push::Delete Messages::Push::Wake \
    Nodes::BeginMaintenance Nodes::EndMaintenance Rooms::Revoke Rooms::Expire Rooms::ExpireLostOccupants Rosters::Remove \
    Sessions::Open Sessions::Detach Sessions::Resume Sessions::SetCarbons Sessions::Replace \
    Sessions::CloseReplaced Sessions::Move Sessions::CloseUnreachable \
    Users::UpgradeHash Users::RenameEntry Vcards::Delete Webhooks::Rotate Webhooks::Delete \
    Audit::EraseDetails Cleanups::ContinueRevocation Components::ConfirmCancellations Keys::DeleteWithIssued \
    Rooms::Decline Webhooks::TakeOver Webhooks::TakeOverWithin Components::AllowUpload Components::Update \
    Files::Delete Keys::TakeOver Messages::ReleaseRetention Nodes::RecordSync Nodes::ExpectTolerance Users::ForgetCredentials \
    Users::DeleteKeepingKeys Keys::DeleteKeepingKeys Devices::SignOut \
    Nodes::RecordRewind Nodes::RecordFollower Nodes::RetireFollower Nodes::RecordTime Nodes::ConfirmTime";

/// What a command is built from: lists of `count` items, and `text` bytes of text in all.
#[derive(Clone, Copy, Debug)]
struct Input {
    count: usize,
    text: usize,
    /// The serial of the first user's session.
    serial: u64,
}

type Builder = fn(Input) -> Command;

impl Input {
    /// Apostrophes grow most when they are escaped.
    fn text<T: From<String>>(self) -> T {
        "'".repeat(self.text).into()
    }

    /// One list item's share of the text.
    fn share<T: From<String>>(self) -> T {
        "'".repeat(self.text.div_ceil(self.count)).into()
    }

    fn list<T, L: FromIterator<T>>(self, item: impl FnMut(usize) -> T) -> L {
        (0..self.count).map(item).collect()
    }

    /// All users but the first, starting with those who are online.
    fn others(self) -> impl Iterator<Item = BareJid> {
        static USERS: LazyLock<Vec<BareJid>> =
            LazyLock::new(|| (1..=COUNT_MAX).map(user).collect());
        USERS.iter().take(self.count).cloned()
    }

    fn scaled(self, numerator: usize, denominator: usize) -> Self {
        Self {
            count: (self.count * numerator).div_ceil(denominator),
            text: (self.text * numerator).div_ceil(denominator),
            ..self
        }
    }
}

fn builders() -> Vec<Builder> {
    let areas = [
        accounts::builders(),
        chat::builders(),
        components::builders(),
        federation::builders(),
        pubsub_nodes::builders(),
        system::builders(),
    ];
    areas.concat()
}

/// These have no estimate, because they must always be possible. The state's limits keep them within the budget.
fn removals() -> Vec<Builder> {
    fn order(input: Input) -> pubsub::OwnerRequest {
        let (address, by) = (node(), Some(actor(input.serial)));
        pubsub::OwnerRequest { address, by }
    }
    vec![
        |_| users::Command::Delete(name("u0")).into(),
        |_| crate::lockouts::Command::Lock(name("u0")).into(),
        |input| pubsub::Command::Purge(order(input)).into(),
        |input| pubsub::Command::Delete(order(input)).into(),
        |Input { serial, .. }| {
            let (jid, confirmed) = (client(0), 0);
            Command::from(sessions::Command::Close {
                jid,
                serial,
                confirmed,
            })
        },
        |_| {
            let (username, resource) = (name("u0"), None);
            sessions::Command::Kick { username, resource }.into()
        },
        |_| {
            let (node, incarnation) = (NODE, 1);
            crate::nodes::Command::Down { node, incarnation }.into()
        },
        // A restart ends the sessions of the node's last run.
        |_| {
            Command::from(crate::nodes::Command::Up {
                node: NODE,
                host: "h".repeat(253),
                address: None,
            })
        },
    ]
}

/// A [`LargeState`] with something for every command to change.
fn populated() -> LargeState {
    let mut fixture = LargeState::new();
    assert_eq!(fixture.world.state.index, CROWD_ENTRIES);
    let input = Input {
        count: SETUP_COUNT,
        text: SETUP_COUNT,
        serial: fixture.serial,
    };
    let areas = [
        system::setup(),
        accounts::setup(input),
        chat::setup(input),
        pubsub_nodes::setup(input),
    ];
    for command in areas.concat() {
        let kind = kind(&command);
        let outcome = fixture.world.apply(command).outcome;
        assert!(outcome.is_ok(), "{kind}: {outcome:?}");
    }
    components::connect(&mut fixture.world);
    fixture
}

fn seeded_runner() -> TestRunner {
    let seed: u64 = std::env::var("HEARTH_TEST_SEED").map_or(0, |seed| seed.parse().unwrap());
    println!("HEARTH_TEST_SEED={seed}");
    let rng = TestRng::from_seed(RngAlgorithm::ChaCha, &seed.to_le_bytes().repeat(4));
    TestRunner::new_with_rng(arbitrary::config(1), rng)
}

/// The largest fraction of `input` whose command the budget admits.
fn largest_admitted(fixture: &LargeState, build: Builder, input: Input) -> Input {
    let admits = |input: &Input| Budget::CLIENT.check(fixture.cost(&build(*input))).is_ok();
    if admits(&input) {
        return input;
    }
    let steps: Vec<_> = (1..SEARCH_STEPS)
        .map(|step| input.scaled(step, SEARCH_STEPS))
        .collect();
    match steps.partition_point(admits).checked_sub(1) {
        Some(step) => steps[step],
        None if input.count * input.text == 1 => input,
        None => largest_admitted(fixture, build, steps[0]),
    }
}

/// The bytes that the events of an entry put on sockets, without their markup.
fn sent_bytes(applied: &Applied, state: &State) -> usize {
    let of_event = |event: &Event| match event {
        Event::Message(sent) => {
            sent.message.stanza.len() * (sent.recipients.len() + sent.copied.len())
        }
        Event::Room {
            room, event, cause, ..
        } => {
            let reason = cause.reason.as_ref().map_or(0, |reason| reason.len());
            match event {
                RoomEvent::Message { stanza, .. } => stanza.len() * room.occupant_count(),
                RoomEvent::Changed(_) | RoomEvent::Left(..) => reason * room.occupant_count(),
                RoomEvent::Destroyed(occupants) => reason * occupants.len(),
                _ => reason,
            }
        }
        Event::PubSub(notice) => match &notice.change {
            pubsub::NodeChange::Published(Some((_, payload))) => {
                payload.len() * notice.node.subscriber_count().min(state.sessions.len())
            }
            _ => 0,
        },
        Event::Broadcast { text, .. } => text.len() * state.sessions.len(),
        _ => 0,
    };
    applied.events.iter().map(of_event).sum()
}

/// Applies the command and reports which limits of `allowed` it exceeded.
fn apply_within(world: &mut World, command: Command, allowed: Cost) -> (Applied, Vec<String>) {
    let entry = LogEntry::from(arbitrary::command(command.clone()));
    let applied = world.apply(command);
    let stored = applied.table.iter().map(|put| put.value.len()).sum();
    let sent = sent_bytes(&applied, &world.state);
    let outputs = applied.events.len() + applied.table.len();
    // Small commands write a few entries that the estimate ignores, such as those of the feed.
    let storable = (allowed.stored_bytes + (64 << 10)).min(Budget::CLIENT.0.stored_bytes);
    let used = [
        (
            "entry",
            entry.encode().unwrap().len(),
            allowed.entry_bytes + 16,
        ),
        ("stored", stored, storable),
        ("sent", sent, allowed.sent_bytes + 1024),
        ("outputs", outputs, allowed.work + 50),
    ];
    let exceeded = used.into_iter().filter(|(_, used, max)| used > max);
    let exceeded = exceeded.map(|(what, used, max)| format!("{what} {used} > {max}"));
    (applied, exceeded.collect())
}

/// Applies the largest command that both the budget and the state accept to a copy of the state.
fn check_maximal(fixture: &LargeState, build: Builder, input: Input) -> Result<(), String> {
    let mut input = largest_admitted(fixture, build, input);
    loop {
        let command = build(input);
        let cost = fixture.cost(&command);
        Budget::CLIENT
            .check(cost)
            .map_err(|over| over.to_string())?;
        let state = fixture.world.state.clone();
        let mut world = World { state };
        println!("    {input:?}, {cost:?}");
        let (applied, exceeded) = apply_within(&mut world, command, cost);
        println!("    accepted: {}", applied.outcome.is_ok());
        match applied.outcome {
            _ if !exceeded.is_empty() => return Err(format!("{input:?}: {exceeded:?}")),
            Ok(_) => {
                assert_snapshots(&world.state);
                return Ok(());
            }
            Err(refusal) if input.count * input.text == 1 => return Err(format!("{refusal:?}")),
            Err(_) => input = input.scaled(1, 2),
        }
    }
}

#[test]
fn every_kind_of_command_is_maximised_or_has_a_fixed_size() {
    let input = Input {
        count: 1,
        text: 1,
        serial: 1,
    };
    let built = [builders(), removals()].concat().into_iter();
    let mut covered: BTreeSet<_> = built.map(|build| kind(&build(input))).collect();
    covered.extend(FIXED_SIZE.split_whitespace());
    let all = every_kind();
    let differences: Vec<_> = all.symmetric_difference(&covered).collect();
    assert!(differences.is_empty(), "{differences:?}");
}

#[test]
#[ignore = "long"]
fn maximal_commands_stay_within_their_estimates_and_can_be_snapshotted() {
    let fixture = populated();
    let (mut runner, serial) = (seeded_runner(), fixture.serial);
    let mut failures = Vec::new();
    for build in builders() {
        let mixed = (2..=COUNT_MAX, 2..=TEXT_MAX).new_tree(&mut runner).unwrap();
        let sized = |(count, text)| Input {
            count,
            text,
            serial,
        };
        let smallest = build(sized((1, 1)));
        println!("{}", kind(&smallest));
        let has_list = build(sized((2, 1))) != smallest;
        let has_text = build(sized((1, 2))) != smallest;
        let shapes = [
            ((COUNT_MAX, 1), has_list),
            ((1, TEXT_MAX), has_text || !has_list),
            (mixed.current(), has_list && has_text),
        ];
        for (shape, _) in shapes.into_iter().filter(|(_, applies)| *applies) {
            if let Err(failure) = check_maximal(&fixture, build, sized(shape)) {
                failures.push(format!("{}: {failure}", kind(&smallest)));
            }
        }
    }
    assert!(failures.is_empty(), "{failures:#?}");
}

#[test]
fn removing_something_large_stays_within_the_budget() {
    let fixture = populated();
    let input = Input {
        count: 1,
        text: 1,
        serial: fixture.serial,
    };
    for build in removals() {
        let (command, state) = (build(input), fixture.world.state.clone());
        let (kind, mut world) = (kind(&command), World { state });
        let (applied, exceeded) = apply_within(&mut world, command, Budget::CLIENT.0);
        assert!(exceeded.is_empty(), "{kind}: {exceeded:?}");
        assert!(applied.outcome.is_ok(), "{kind}: {:?}", applied.outcome);
        assert_snapshots(&world.state);
    }
}

#[test]
fn random_commands_stay_within_their_estimates_and_can_be_snapshotted() {
    let mut fixture = LargeState::new();
    let commands = prop::collection::vec(arbitrary::any_command(), 1000);
    let mut admitted = 0;
    for command in commands.new_tree(&mut seeded_runner()).unwrap().current() {
        let (kind, cost) = (kind(&command), fixture.cost(&command));
        if Budget::CLIENT.check(cost).is_ok() {
            let (_, exceeded) = apply_within(&mut fixture.world, command, cost);
            assert!(exceeded.is_empty(), "{kind}: {exceeded:?}");
            admitted += 1;
        }
    }
    assert!(admitted > 990, "{admitted}");
    assert_snapshots(&fixture.world.state);
}
