#![allow(clippy::unwrap_used)]

use super::*;
use crate::groups;
use crate::testing::{World, domain, name};

const ROOM: &str = "lobby@rooms.elsewhere.org";

fn jid(user: &str) -> BareJid {
    BareJid::new(Some(&name(user)), &domain())
}

#[test]
fn a_bookmark_follows_accounts_and_groups_and_not_their_names() {
    let mut world = World::with_users(&["ann", "bob"]);
    let join = groups::Command::Join {
        jid: jid("ann"),
        groups: vec!["Crew".into()],
    };
    let bookmark = Bookmark {
        groups: ["Crew".into()].into(),
        users: [name("bob")].into(),
        ..Bookmark::default()
    };
    let room = BareJid::parse(ROOM).unwrap();
    let set = Command::Set((Address::of(&room).unwrap(), bookmark.into()));
    assert_eq!(
        world.apply(set.clone()).outcome,
        Err(Refusal::GroupNotFound("Crew".into()))
    );
    world.apply(join.clone());
    world.apply(set).outcome.unwrap();
    let holders = |world: &World| {
        let bookmark = world.state.shared_bookmarks.get(ROOM).unwrap();
        ["ann", "bob", "rob"]
            .map(|user| bookmark.is_for(&jid(user), &domain(), &world.state.groups))
    };
    assert_eq!(holders(&world), [true, true, false]);

    world.rename("bob", "rob");
    let deleted = world.apply(groups::Command::Delete("Crew".into()));
    let change = BookmarkChange::Regrouped {
        rooms: [room].into(),
        users: vec![jid("ann")],
    };
    assert!(
        deleted
            .events
            .contains(&Event::SharedBookmarksChanged(change.into()))
    );
    world.apply(join);
    assert_eq!(holders(&world), [false, false, true]);
}
