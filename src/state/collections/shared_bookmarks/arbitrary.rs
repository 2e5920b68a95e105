//! Random commands.

use proptest::collection::{btree_set, vec};
use proptest::prelude::*;
use proptest::{option, sample};

use super::*;
use crate::testing::name;
use crate::{groups, rooms};

#[inline]
pub fn command() -> BoxedStrategy<Command> {
    let remote = || {
        Just("lobby@rooms.elsewhere.org")
            .prop_filter_map("a room", |jid| Address::of(&BareJid::parse(jid).ok()?))
    };
    let room = || prop_oneof![rooms::arbitrary::address(), remote()];
    let groups = btree_set(groups::arbitrary::name().prop_map(Arc::from), 0..2);
    let users = btree_set(sample::select(vec!["ann", "bob"]).prop_map(name), 0..2);
    let bookmark = (option::of("[xy]"), any::<[bool; 2]>(), groups, users).prop_map(
        |(name, [autojoin, is_for_everyone], groups, users)| {
            Arc::new(Bookmark {
                name,
                autojoin,
                is_for_everyone,
                groups,
                users,
            })
        },
    );
    let groups = vec(
        (groups::arbitrary::name().prop_map(Arc::from), any::<bool>()),
        0..2,
    );
    let users = vec(
        (
            sample::select(vec!["ann", "bob"]).prop_map(name),
            any::<bool>(),
        ),
        0..2,
    );
    let patch = (
        option::of(option::of("[xy]")),
        any::<[Option<bool>; 2]>(),
        groups,
        users,
    )
        .prop_map(|(name, [autojoin, is_for_everyone], groups, users)| {
            Box::new(Patch {
                name,
                autojoin,
                is_for_everyone,
                groups,
                users,
            })
        });
    prop_oneof![
        2 => (room(), patch).prop_map(Command::Patch),
        3 => (room(), bookmark).prop_map(Command::Set),
        1 => room().prop_map(|room| Command::Delete(room.jid())),
    ]
    .boxed()
}
