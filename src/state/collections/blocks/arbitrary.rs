//! Random commands for the property tests.

use proptest::prelude::*;

use super::*;
use crate::rosters::Subscription;
use crate::sessions;

#[inline]
fn name() -> impl Strategy<Value = Localpart> {
    prop::sample::select(vec!["ann", "bob", "cyd"])
        .prop_filter_map("a name", |name| Localpart::parse(name).ok())
}

#[inline]
fn jid() -> impl Strategy<Value = Jid> {
    let jids = prop::sample::select(vec![
        "ann@example.org",
        "bob@example.org",
        "bob@example.org/phone",
        "elsewhere.org",
    ]);
    jids.prop_filter_map("a JID", |jid| Jid::parse(jid).ok())
}

#[inline]
fn list_name() -> impl Strategy<Value = Arc<str>> {
    prop::sample::select(vec!["blocked", "work"]).prop_map(Arc::from)
}

#[inline]
fn list() -> impl Strategy<Value = List> {
    use StanzaKind::*;
    let peer = prop_oneof![
        Just(Peer::Everyone),
        jid().prop_map(Peer::Jid),
        Just(Peer::Group("Crew".into())),
        Just(Peer::Subscription(Subscription::None)),
    ];
    let kind = prop::sample::select(vec![Message, Iq, PresenceIn, PresenceOut]);
    let item = (peer, any::<bool>(), prop::collection::btree_set(kind, 0..2));
    let item = item.prop_map(|(peer, allows, kinds)| Item {
        peer,
        order: 0,
        allows,
        kinds,
    });
    prop::collection::vec(item, 0..4).prop_map(List::numbered)
}

/// Commands that every format has.
#[inline]
pub(crate) fn blocking_command() -> BoxedStrategy<Command> {
    let jids = || prop::collection::vec(jid(), 0..3);
    prop_oneof![
        3 => (name(), jids()).prop_map(|(username, jids)| Command::Block { username, jids }),
        1 => (name(), jids()).prop_map(|(username, jids)| Command::Unblock { username, jids }),
        1 => name().prop_map(Command::UnblockAll),
    ]
    .boxed()
}

#[inline]
pub fn command() -> BoxedStrategy<Command> {
    let change = prop_oneof![
        (list_name(), list()).prop_map(|(name, list)| Change::Put(name, list)),
        prop::option::of(list_name()).prop_map(Change::SetDefault),
        prop::option::of(list_name()).prop_map(Change::Activate),
    ];
    let request = (sessions::arbitrary::jid(), 1..20_u64, change);
    let request = request.prop_map(|(jid, serial, change)| Request {
        jid,
        serial,
        change,
    });
    let imported = (list_name(), list(), any::<bool>()).prop_map(|(name, list, is_default)| {
        let mut lists = Lists::default();
        lists.put(Arc::clone(&name), list);
        lists.set_default(is_default.then_some(name));
        lists
    });
    prop_oneof![
        2 => blocking_command(),
        1 => request.prop_map(Command::Change),
        1 => (name(), imported).prop_map(Command::Import),
    ]
    .boxed()
}
