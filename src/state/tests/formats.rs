//! Entries of older formats, and raising the format.

use hearth_base::formats::{self, NEWEST, OLDEST};
use proptest::prelude::*;

use crate::properties::{GUESTS_ENABLED, OIDC_ISSUER};
use crate::testing::{World, arbitrary, empty, empty_with_format, name};
use crate::{
    Item, LogEntry, Precondition, Proposal, Refusal, State, TagKey, Tags, encoding, nodes,
    properties, users,
};

fn entry(format: u8, proposal: Proposal) -> LogEntry {
    LogEntry {
        format,
        ..proposal.into()
    }
}

/// Applies a proposal, unless the format cannot represent it.
fn apply_if_possible(state: &mut State, format: u8, proposal: &Proposal) {
    let entry = entry(format, proposal.clone());
    if entry.encode().is_ok() {
        state.apply(state.index + 1, entry);
    }
}

pub(super) fn restored(state: &State) -> State {
    let mut restored = State::default();
    for (collection, record) in state.records() {
        restored.restore(collection, &record).unwrap();
    }
    restored
}

proptest! {
    #![proptest_config(arbitrary::config(64))]

    #[test]
    fn the_rules_of_a_format_store_only_what_it_can_represent(proposals in arbitrary::proposals(120)) {
        for format in OLDEST..NEWEST {
            let mut state = empty_with_format(format);
            for proposal in &proposals {
                apply_if_possible(&mut state, format, proposal);
            }
            prop_assert_eq!(restored(&state).checksum(), state.checksum());
        }
    }

    /// A node that lags behind proposes in the format that it knows.
    #[test]
    fn an_entry_of_an_older_format_applies_to_a_newer_state(proposals in prop::collection::vec((OLDEST..=NEWEST, arbitrary::proposal()), 0..120)) {
        let mut state = empty();
        for (format, proposal) in &proposals {
            apply_if_possible(&mut state, *format, proposal);
        }
        prop_assert_eq!(restored(&state).checksum(), state.checksum());
    }
}

#[test]
#[should_panic(expected = "Refusal in store format 1: it needs storage format 2")]
fn a_record_that_cannot_be_encoded_stops_the_node() {
    formats::with_format(1, || encoding::record(&Refusal::TokenEnded));
}

#[test]
fn a_tag_does_not_match_if_the_format_of_the_entry_cannot_represent_the_item() {
    let mut world = World::with_users(&["ann"]);
    let delegation = users::Delegation {
        jid: hearth_base::jid::BareJid::parse("ann@example.org").unwrap(),
        permissions: Some(crate::permissions::Permissions::default()),
    };
    world
        .apply(users::Command::SetDelegation(delegation))
        .outcome
        .unwrap();
    let (key, item) = (TagKey::new("secret"), Item::User(name("ann")));
    let tag = world.state.tag(&key, &item).unwrap();
    let precondition = Precondition {
        item: Some(item),
        key,
        if_match: Some(Tags::These(vec![tag])),
        if_none_match: None,
    };
    let delete = Proposal {
        precondition: Some(Box::new(precondition)),
        ..arbitrary::command(users::Command::Delete(name("ann")).into())
    };
    let outcome = |format| {
        let entry = entry(format, delete.clone());
        world.state.clone().apply(3, entry).outcome.map(drop)
    };
    assert_eq!(outcome(1), Err(Refusal::PreconditionFailed));
    assert_eq!(outcome(NEWEST), Ok(()));
}

fn apply(state: &mut State, format: u8, command: impl Into<crate::Command>) {
    let proposal = Proposal {
        id: None,
        ..arbitrary::command(command.into())
    };
    let applied = state.apply(state.index + 1, entry(format, proposal));
    applied.outcome.unwrap();
}

/// Every upgrade, including those that skip formats.
fn raises() -> impl Iterator<Item = (u8, u8)> {
    (OLDEST..NEWEST).flat_map(|from| (from + 1..=NEWEST).map(move |to| (from, to)))
}

#[test]
fn settings_that_were_unguarded_are_dropped_by_the_raise_that_reaches_or_passes_format_3() {
    for (from, to) in raises() {
        for key in [OIDC_ISSUER, GUESTS_ENABLED] {
            let mut state = empty_with_format(from);
            let set = properties::Command::Set {
                key: key.into(),
                value: "true".into(),
            };
            apply(&mut state, from, set);
            apply(&mut state, to, nodes::Command::RaiseFormat(to));
            let is_dropped = state.properties.value(key).is_none();
            assert_eq!(is_dropped, from < 3 && to >= 3, "{key}, {from} to {to}");
        }
    }
}

#[test]
fn a_raise_expires_an_empty_feed_only_if_it_starts_the_feed_or_is_to_format_3() {
    for (from, to) in raises() {
        let mut state = empty_with_format(from);
        apply(&mut state, to, nodes::Command::RaiseFormat(to));
        let has_expired = state.changes != crate::changes::Changes::default();
        assert_eq!(has_expired, from == 1 || to == 3, "{from} to {to}");
    }
}

#[test]
fn the_golden_states_can_be_raised_to_the_newest_format() {
    for mut state in super::golden::released_states() {
        let users = state.users.len();
        apply(&mut state, NEWEST, nodes::Command::RaiseFormat(NEWEST));
        let restored = restored(&state);
        assert_eq!(
            (restored.nodes.format(), restored.users.len()),
            (NEWEST, users)
        );
        assert_eq!(restored.checksum(), state.checksum());
    }
}
