//! Tests of blocklists and privacy lists.
#![allow(clippy::unwrap_used)]

use proptest::prelude::*;

use super::*;
use crate::testing::{World, domain, name};
use crate::users;

fn jids(texts: &[&str]) -> Vec<Jid> {
    texts.iter().map(|text| Jid::parse(text).unwrap()).collect()
}

fn ann_blocks(blocked: &[&str]) -> World {
    let mut world = World::with_users(&["ann", "bob"]);
    block(&mut world, blocked).unwrap();
    world
}

fn block(world: &mut World, blocked: &[&str]) -> Result<Vec<Event>, Refusal> {
    let command = Command::Block {
        username: name("ann"),
        jids: jids(blocked),
    };
    let applied = world.apply(command);
    applied.outcome.map(|_| applied.events)
}

#[test]
fn an_entry_covers_more_specific_jids() {
    let ann = Jid::parse("ann@example.org").unwrap();
    for (entry, covered, free) in [
        ("bob@a.org/x", "bob@a.org/x", "bob@a.org/y"),
        ("bob@a.org/x", "bob@a.org/x", "bob@a.org"),
        ("bob@a.org", "bob@a.org/y", "cid@a.org"),
        ("a.org/x", "a.org/x", "a.org"),
        ("a.org", "cid@a.org/y", "b.a.org"),
        ("example.org", "bob@example.org", "ann@example.org/x"),
    ] {
        let world = ann_blocks(&[entry]);
        let is_blocked = |peer| {
            !world.state.privacy_allows(
                &domain(),
                &ann,
                &Jid::parse(peer).unwrap(),
                StanzaKind::Other,
            )
        };
        assert!(is_blocked(covered), "{entry} covers {covered}");
        assert!(!is_blocked(free), "{entry} does not cover {free}");
    }
}

#[test]
fn only_new_entries_are_reported() {
    let mut world = ann_blocks(&["bob@example.org"]);
    let events = block(&mut world, &["bob@example.org", "a.org", "a.org"]).unwrap();
    let changed = Event::BlocksChanged {
        owner: name("ann"),
        blocked: jids(&["a.org"]),
        unblocked: Vec::new(),
    };
    let edited = Event::PrivacyChanged {
        owner: name("ann"),
        edited: vec!["blocked".into()],
    };
    assert_eq!(events, [changed, edited]);
    assert_eq!(block(&mut world, &["a.org"]), Ok(Vec::new()));
}

#[test]
fn a_list_is_limited_in_size() {
    let full: Vec<_> = (0..MAX_ITEMS).map(|n| format!("u{n}@a.org")).collect();
    let full: Vec<_> = full.iter().map(String::as_str).collect();
    let mut world = ann_blocks(&full);
    assert!(block(&mut world, &["bob@example.org"]).is_err());
    block(&mut world, &full[..5]).unwrap();
}

#[test]
fn a_list_follows_the_accounts() {
    let mut world = ann_blocks(&["bob@example.org", "bob@example.org/phone", "a.org"]);
    world.rename("bob", "rob");
    world.rename("ann", "anna");
    let list: Vec<_> = world.state.blocks.of("anna").cloned().collect();
    assert_eq!(
        list,
        jids(&["a.org", "rob@example.org", "rob@example.org/phone"])
    );
    world.apply(users::Command::Delete(name("rob")));
    let list: Vec<_> = world.state.blocks.of("anna").cloned().collect();
    assert_eq!(list, jids(&["a.org"]));
    world.apply(users::Command::Delete(name("anna")));
    assert_eq!(world.state.blocks.records().count(), 0);
}

fn item(peer: Peer, allows: bool, kinds: &[StanzaKind]) -> Item {
    Item {
        peer,
        order: 0,
        allows,
        kinds: kinds.iter().copied().collect(),
    }
}

fn jid_peer(text: &str) -> Peer {
    Peer::Jid(Jid::parse(text).unwrap())
}

fn import_default(world: &mut World, items: Vec<Item>) {
    let mut lists = Lists::default();
    lists.put("work".into(), List::numbered(items));
    lists.set_default(Some("work".into()));
    world
        .apply(Command::Import((name("ann"), lists)))
        .outcome
        .unwrap();
}

fn ann_allows(world: &World, peer: &str, kind: StanzaKind) -> bool {
    let [ann, peer] = ["ann@example.org", peer].map(|jid| Jid::parse(jid).unwrap());
    world.state.privacy_allows(&domain(), &ann, &peer, kind)
}

#[test]
fn the_first_item_that_matches_peer_and_stanza_decides() {
    use StanzaKind::{Iq, Message, Other, PresenceIn};
    let mut world = World::with_users(&["ann"]);
    let items = vec![
        item(jid_peer("a.org"), true, &[Iq]),
        item(jid_peer("bob@a.org/x"), false, &[Message, Iq]),
        item(jid_peer("bob@a.org"), true, &[Message]),
        item(Peer::Everyone, false, &[Message, Iq]),
    ];
    import_default(&mut world, items);
    for (peer, kind, expected) in [
        ("bob@a.org/x", Iq, true),
        ("bob@a.org/x", Message, false),
        ("bob@a.org/y", Message, true),
        ("cid@a.org", Message, false),
        ("cid@b.org", Iq, false),
        ("cid@b.org", PresenceIn, true),
        ("cid@b.org", Other, true),
        ("ann@example.org/phone", Message, true),
    ] {
        assert_eq!(ann_allows(&world, peer, kind), expected, "{peer} {kind:?}");
    }
}

#[test]
fn blocking_overrides_an_earlier_item_that_allows() {
    let mut world = World::with_users(&["ann"]);
    let shadowed = item(jid_peer("bob@a.org"), false, &[]);
    import_default(&mut world, vec![item(Peer::Everyone, true, &[]), shadowed]);
    assert!(ann_allows(&world, "bob@a.org", StanzaKind::Message));
    block(&mut world, &["bob@a.org"]).unwrap();
    assert!(!ann_allows(&world, "bob@a.org", StanzaKind::Message));
    assert_eq!(world.state.blocks.lists("ann").unwrap().item_count(), 2);
}

#[test]
fn an_import_unblocks_nobody_and_can_be_repeated() {
    let mut world = ann_blocks(&["bob@a.org"]);
    let items = vec![item(Peer::Everyone, true, &[])];
    import_default(&mut world, items.clone());
    assert!(!ann_allows(&world, "bob@a.org", StanzaKind::Message));
    let first = world.state.blocks.copy_of("ann");
    assert_eq!(first.default_name(), Some(&"work".into()));
    import_default(&mut world, items);
    assert_eq!(world.state.blocks.copy_of("ann"), first);
}

proptest! {
    /// A node that has applied the log and one that has received a snapshot must have the same default
    /// list when the cluster moves to format 3.
    #[test]
    fn a_blocklist_survives_a_snapshot_in_format_2(
        commands in prop::collection::vec(arbitrary::blocking_command(), 0..20),
    ) {
        let mut world = World::with_users(&["ann", "bob", "cyd"]);
        for command in commands {
            world.apply(command);
        }
        world.rename("bob", "abe");
        let mut restored = Blocks::default();
        for record in hearth_base::formats::with_format(2, || Vec::from_iter(world.state.blocks.records())) {
            restored.restore(&record).unwrap();
        }
        prop_assert_eq!(restored.by_owner, world.state.blocks.by_owner);
    }
}

#[test]
fn the_lists_of_a_user_do_not_apply_to_a_namesake_in_another_domain() {
    let state = ann_blocks(&["bob@example.org"]).state;
    let [local, remote, bob] = ["ann@example.org", "ann@elsewhere.org", "bob@example.org"]
        .map(|text| Jid::parse(text).unwrap());
    assert!(!state.privacy_allows(&domain(), &local, &bob, StanzaKind::Message));
    assert!(state.privacy_allows(&domain(), &remote, &bob, StanzaKind::Message));
    // Entries of older formats keep their results.
    for (format, finds_lists) in [(2, true), (3, false)] {
        let cx = Context::new(9, hearth_base::clock::Timestamp(0), domain(), format);
        let found = state.rejects_invitations(&cx, &remote.bare, &bob);
        assert_eq!(found, finds_lists, "format {format}");
    }
}
