//! Random commands.

use proptest::collection::vec;
use proptest::option;
use proptest::prelude::*;

use super::*;
use crate::{groups, sessions};

#[inline]
fn party() -> impl Strategy<Value = Party> {
    prop_oneof![
        1 => Just(Party::Anyone),
        1 => Just(Party::Guests),
        4 => sessions::arbitrary::jid().prop_map(|jid| Party::User(jid.bare)),
        2 => groups::arbitrary::name().prop_map(|name| Party::Group(name.into())),
        1 => Just(Party::Domain(crate::testing::domain())),
    ]
}

#[inline]
fn rule() -> impl Strategy<Value = Arc<Rule>> {
    let action = prop_oneof![Just(Action::Allow), Just(Action::Deny)];
    (action, party(), party(), "[xy]?").prop_map(|(action, from, to, description)| {
        Arc::new(Rule {
            action,
            from,
            to,
            is_enabled: true,
            description,
        })
    })
}

#[inline]
fn presumed() -> impl Strategy<Value = (PresumedGroup, Vec<BareJid>)> {
    let group = option::of(groups::arbitrary::name())
        .prop_map(|name| name.map_or(PresumedGroup::Any, |name| PresumedGroup::Named(name.into())));
    (
        group,
        vec(sessions::arbitrary::jid().prop_map(|jid| jid.bare), 0..3),
    )
}

#[inline]
pub fn command() -> BoxedStrategy<Command> {
    let index = || option::of(0..3_usize);
    let changes = (option::of(party()), any::<Option<bool>>(), index());
    let changes = changes.prop_map(|(to, is_enabled, index)| {
        Box::new(Changes {
            to,
            is_enabled,
            index,
            ..Changes::default()
        })
    });
    let changes = changes.boxed();
    let edit = prop_oneof![
        3 => (rule(), index()).prop_map(Edit::Add),
        1 => (1..5_u64, changes.clone()).prop_map(Edit::Update),
        1 => (1..5_u64).prop_map(Edit::Delete),
    ];
    prop_oneof![
        1 => vec(edit, 0..3).prop_map(Command::Patch),
        3 => (rule(), index()).prop_map(Command::Add),
        1 => (1..9_u64, changes).prop_map(Command::Update),
        1 => (1..9_u64).prop_map(Command::Delete),
        1 => vec(rule(), 0..3).prop_map(Command::Replace),
        1 => (presumed(), any::<bool>()).prop_map(|(presumed, adds)| match adds {
            true => Command::AddPresumed(presumed),
            false => Command::RemovePresumed(presumed),
        }),
    ]
    .boxed()
}
