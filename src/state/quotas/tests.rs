#![allow(clippy::unwrap_used, clippy::panic)]

use hearth_base::jid::{Domain, Jid};
use proptest::prelude::*;
use uuid::Uuid;

use super::*;
use crate::affiliations::Affiliation;
use crate::testing::{World, arbitrary, domain, empty, empty_with_format, name};
use crate::{LogEntry, Outcome, Proposal, RequestId, pubsub, rooms, rosters, users};

const PUBSUB_LIMITS: pubsub::Limits = pubsub::Limits {
    payload: 10_000,
    items: 1000,
    nodes: 1000,
    bytes: u64::MAX,
    subscribers: 1000,
};

fn jid(user: &str) -> BareJid {
    BareJid::parse(&format!("{user}@example.org")).unwrap()
}

fn used(state: &State, user: &str, quota: Quota) -> u64 {
    state.quota_usage(&domain(), &jid(user), quota, Timestamp(1_700_000_000_000))
}

fn all_usage(state: &State) -> Vec<[u64; 7]> {
    let of = |user| Quota::ALL.map(|quota| used(state, user, quota));
    ["ann", "bob", "cid", "dee"].map(of).into()
}

fn restored(state: &State) -> State {
    let mut copy = empty();
    for (collection, record) in state.records() {
        copy.restore(collection, &record).unwrap();
    }
    copy
}

/// Applies a command under one limit.
fn limited(world: &mut World, command: impl Into<Command>, limit: (Quota, u64)) -> Outcome {
    let index = world.state.index + 1;
    let proposal = Proposal {
        id: Some(RequestId(Uuid::from_u128(index.into()))),
        quotas: [limit].into_iter().collect(),
        ..arbitrary::command(command.into())
    };
    world.state.apply(index, proposal.into()).outcome
}

fn actor(user: &str) -> pubsub::Actor {
    let (user, session) = (jid(user), 1);
    pubsub::Actor { user, session }
}

fn create(address: &pubsub::Address, by: &str) -> pubsub::Command {
    pubsub::Command::Create(pubsub::Creation {
        address: address.clone(),
        by: actor(by),
        settings: Vec::new(),
        limits: PUBSUB_LIMITS,
    })
}

fn affiliate(
    address: &pubsub::Address,
    by: &str,
    changes: &[(&str, Option<pubsub::Affiliation>)],
) -> pubsub::Command {
    pubsub::Command::SetAffiliations(pubsub::AffiliationChanges {
        address: address.clone(),
        by: Some(actor(by)),
        changes: changes
            .iter()
            .map(|(username, to)| (jid(username), *to))
            .collect(),
    })
}

fn tea() -> rooms::Address {
    rooms::Address {
        service: Domain::parse("conference.example.org").unwrap(),
        room: name("tea"),
    }
}

fn define_tea(owner: &str) -> rooms::Command {
    rooms::Command::Define(Box::new(rooms::Definition {
        address: tea(),
        service: Some("conference".into()),
        permitted: true,
        settings: rooms::Settings::default(),
        subject: None,
        created: None,
        modified: None,
        affiliations: vec![rooms::AffiliationEntry {
            affiliation: Affiliation::Owner,
            name: rooms::UserOrGroup::Jid(jid(owner).into()),
            must_be_unique: true,
        }],
        invite: false,
        imported: None,
        overwrite: None,
    }))
}

fn moderate(by: &str, changes: &[(&str, Option<Affiliation>)]) -> rooms::Command {
    let change = |(username, to): &(&str, Option<Affiliation>)| rooms::Change {
        action: rooms::ModerationAction::Affiliation(jid(username), *to),
        reason: None,
    };
    rooms::Command::Moderate {
        address: tea(),
        by: Jid::from(jid(by)),
        serial: 0,
        changes: changes.iter().map(change).collect(),
    }
}

proptest! {
    #![proptest_config(arbitrary::config(128))]

    #[test]
    fn usage_is_the_same_after_a_snapshot(proposals in arbitrary::proposals(120)) {
        let _limits = crate::limit::reduce();
        let mut state = World::with_users(&["ann", "bob", "cid"]).state;
        for (index, proposal) in (10..).zip(proposals) {
            state.apply(index, proposal.into());
        }
        prop_assert_eq!(all_usage(&state), all_usage(&restored(&state)));
    }

    #[test]
    fn no_command_takes_its_payer_over_a_limit(proposals in arbitrary::proposals(120)) {
        let _limits = crate::limit::reduce();
        let mut state = World::with_users(&["ann", "bob", "cid"]).state;
        for (index, mut proposal) in (10..).zip(proposals) {
            let payer = payer(&proposal.command).map(|(user, quotas)| (user.clone(), quotas));
            let (at, before) = (proposal.at, state.clone());
            if let Some((user, quotas)) = payer.as_ref().filter(|_| index % 3 == 0) {
                let current = |quota: &Quota| (*quota, before.quota_usage(&domain(), user, *quota, at));
                proposal.quotas = quotas.iter().map(current).collect();
                state.apply(index, proposal.into());
                for quota in Quota::ALL {
                    prop_assert!(state.quota_usage(&domain(), user, quota, at) <= before.quota_usage(&domain(), user, quota, at), "{quota:?}");
                }
            } else {
                state.apply(index, proposal.into());
            }
        }
    }
}

#[test]
fn a_refused_write_is_rolled_back_and_names_its_quota() {
    let mut world = World::with_users(&["ann"]);
    let set = |nickname: &str| rosters::Command::Set {
        owner: jid("ann"),
        contact: jid("bob"),
        nickname: Some(nickname.into()),
        groups: Vec::new(),
    };
    let limit = (Quota::RosterBytes, 100);
    let refusal = limited(&mut world, set("Bob"), limit).unwrap_err();
    assert_eq!(
        refusal.to_string(),
        "quota exceeded: xmpp.quota.roster.bytes limits each account to 100 bytes"
    );
    assert_eq!(world.state.rosters.of("ann").count(), 0);
    world.apply(set("Robert")).outcome.unwrap();
    assert!(limited(&mut world, set("Roberta"), limit).is_err());
    assert!(limited(&mut world, set("Bob"), limit).is_ok(), "it shrinks");
}

#[test]
fn charges_follow_a_renamed_account_and_end_with_a_deleted_one() {
    let mut world = World::with_users(&["ann", "bob"]);
    let shared = pubsub::Address::new(pubsub::Host::Service, "news");
    for address in [&shared, &pubsub::Address::of_account(&name("ann"), "own")] {
        world.apply(create(address, "ann")).outcome.unwrap();
        let owner = [("bob", Some(pubsub::Affiliation::Owner))];
        let granted = world.apply(affiliate(address, "ann", &owner));
        granted.outcome.unwrap();
    }
    let usage = all_usage(&world.state);
    assert_eq!(used(&world.state, "ann", Quota::PubSubAffiliations), 2);
    world.rename("ann", "cid");
    assert_eq!(all_usage(&world.state), [[0; 7], [0; 7], usage[0], [0; 7]]);
    let deleted = world.apply(users::Command::Delete(name("cid")));
    deleted.outcome.unwrap();
    assert!(world.state.pubsub.get(&shared).is_some());
    assert_eq!(all_usage(&world.state), [[0; 7]; 4]);
}

#[test]
fn a_room_of_an_older_format_counts_for_its_first_owner_even_after_a_handover() {
    let mut old = empty_with_format(2);
    let commands = [arbitrary::create("ann"), define_tea("ann").into()];
    for (index, command) in (1..).zip(commands) {
        let entry = LogEntry {
            format: 2,
            proposed_after: u64::MAX,
            proposal: Proposal {
                id: None,
                ..arbitrary::command(command)
            },
        };
        old.apply(index, entry).outcome.unwrap();
    }
    let mut world = World::default();
    world.state.users = old.users;
    (world.state.rooms, world.state.services) = (old.rooms, old.services);
    assert_eq!(used(&world.state, "ann", Quota::Rooms), 1);

    let handover = moderate("ann", &[("bob", Some(Affiliation::Owner)), ("ann", None)]);
    world.apply(handover).outcome.unwrap();
    for state in [&world.state, &restored(&world.state)] {
        assert_eq!(used(state, "ann", Quota::Rooms), 1);
        assert!(used(state, "ann", Quota::MucBytes) > 0);
        assert_eq!(all_usage(state)[1], [0; 7]);
    }
    let destroy = rooms::Command::Destroy {
        address: tea(),
        retire: false,
        by: Some(jid("bob")),
        reason: None,
        alternative: None,
        password: None,
    };
    world.apply(destroy).outcome.unwrap();
    assert_eq!(all_usage(&world.state), [[0; 7]; 4]);
}
