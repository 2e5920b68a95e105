//! Restrictions that were added between the backup and the deletion.

use super::access::add_rule;
use super::*;
use crate::harness::released;
use crate::harness::user::{PUBSUB, contents, pubsub};

fn as_owner(payload: &str) -> String {
    format!("<query xmlns='http://jabber.org/protocol/muc#owner'>{payload}</query>")
}

fn setting(name: &str, value: &str) -> String {
    as_owner(&format!(
        "<x xmlns='jabber:x:data' type='submit'><field var='muc#roomconfig_{name}'><value>{value}</value></field></x>"
    ))
}

#[test]
fn a_room_is_no_more_open_than_when_it_was_destroyed() {
    let node = node_with(&["ann", "bob", "cid", "eve"]);
    let (ann, api) = (node.log_in("ann", "r"), node.openfire());
    let rooms = ["", "old", "", "old"].map(|password| {
        node.create_room_with(
            "ann",
            json!({"members": [jid("bob"), jid("cid")], "password": password}),
        )
    });
    let [closed, protected, banning, grown] = &rooms;
    let backup = Backup::of(&node);
    ann.change(closed, &setting("membersonly", "1"));
    api.delete(&format!("{}/members/bob", room_path(closed)))
        .ok();
    ann.change(protected, &setting("roomsecret", "new"));
    for (room, grant) in [
        (banning, "outcasts/eve"),
        (grown, "members/eve"),
        (grown, "admins/bob"),
    ] {
        api.post(&format!("{}/{grant}", room_path(room)), Value::Null)
            .ok();
    }
    ann.change(closed, &as_owner("<destroy/>"));
    for room in &rooms[1..] {
        api.delete(&room_path(room)).ok();
    }

    assert_has(
        &backup.undelete_missing(&node),
        &[
            "returns members-only, as it was",
            "revoked after the backup (1)",
            "it got a ban or a password",
        ],
    );
    let access = rooms.map(|room| {
        let room = api.get(&room_path(&room)).ok();
        json!([room["membersOnly"], room["members"]])
    });
    assert_eq!(
        json!(access),
        json!([
            [true, [jid("cid")]],
            [true, []],
            [true, []],
            [false, [jid("bob"), jid("cid")]]
        ])
    );
}

#[test]
fn a_room_without_a_tombstone_returns_closed_and_without_its_affiliations() {
    let node = node_with(&["ann"]);
    let ann = node.log_in("ann", "r");
    let room = node.create_room("ann");
    ann.join(&room, "ann");
    let backup = Backup::of(&node);
    ann.change(&room, &setting("persistentroom", "0"));
    ann.leave(&room, "ann");
    ann.settle();

    assert_has(&backup.undelete_missing(&node), &["it is unknown"]);
    let room = node.openfire().get(&room_path(&room)).ok();
    assert_eq!(
        json!([room["membersOnly"], room["owners"]]),
        json!([true, [jid("admin")]])
    );
}

#[test]
fn each_deletion_of_a_name_has_its_own_tombstone() {
    let node = node_with(&["ann"]);
    let group = node.create_group(&["ann"]);
    let backup = Backup::of(&node);
    node.openfire()
        .delete(&format!("/users/ann/groups/{group}"))
        .ok();
    node.openfire().post("/lockouts/ann", Value::Null).ok();
    delete_users(&node, &["ann"]);
    node.create_user("ann");
    delete_users(&node, &["ann"]);

    assert_has(
        &backup.undelete_missing(&node),
        &["revoked after the backup (1)", "returns locked out"],
    );
    assert_eq!(
        node.openfire().get(&format!("/groups/{group}")).ok()["members"],
        json!([])
    );
}

/// The backup of 0.5 has ann, her shared group Sales, and the room deals with both as members. In the sample, ann has
/// then lost that affiliation, and all three were deleted.
#[test]
fn a_deletion_before_format_6_returns_restricted() {
    let node = TestNode::on_sample("5/undelete");
    let backup = Backup(std::fs::read(released("5/undelete.backup")).unwrap());

    assert_has(
        &backup.undelete_missing(&node),
        &["locked out, because it is unknown", "returns unshared"],
    );
    let room = node.openfire().get("/chatrooms/deals").ok();
    assert_eq!(
        json!([room["membersOnly"], room["members"], room["memberGroups"]]),
        json!([false, [], ["Sales"]])
    );
    assert_eq!(
        node.openfire().get("/groups/Sales").ok()["members"],
        json!([jid("ann")])
    );
}

#[test]
fn a_pep_node_is_no_more_open_than_at_the_deletion() {
    let node = node_with(&["ann", "bob"]);
    let ann = node.log_in("ann", "r");
    let access = |model: &str| {
        format!(
            "<x xmlns='jabber:x:data' type='submit'><field var='pubsub#access_model'><value>{model}</value></field></x>"
        )
    };
    let as_node_owner =
        |request: &str| format!("<pubsub xmlns='{PUBSUB}#owner'>{request}</pubsub>");
    for name in ["kept", "closed", "gone"] {
        ann.change(
            "",
            &pubsub(&format!(
                "<create node='{name}'/><configure>{}</configure>",
                access("open")
            )),
        );
    }
    let backup = Backup::of(&node);
    ann.change(
        "",
        &as_node_owner(&format!(
            "<configure node='closed'>{}</configure>",
            access("presence")
        )),
    );
    ann.change("", &as_node_owner("<delete node='gone'/>"));
    delete_users(&node, &["ann"]);

    backup.undelete_missing(&node);
    let bob = node.log_in("bob", "r");
    let read = |name| {
        bob.ask(
            "get",
            &jid("ann"),
            &pubsub(&format!("<items node='{name}'/>")),
        )
    };
    assert_eq!(
        ["kept", "closed", "gone"].map(|name| read(name).attr("type") == "result"),
        [true, false, false]
    );
}

#[test]
fn an_account_escapes_no_later_ban_block_or_group() {
    let names = ["denied", "banned", "grouped", "blocked", "free"];
    let node = node_with(&names);
    let (bob, api) = (node.user(), node.openfire());
    let [pupils, outcasts, harmless] = [(); 3].map(|()| node.create_group(&[]));
    let left = node.create_group(&["free"]);
    let room = room_path(&node.create_room("admin"));
    add_rule(&node, "deny", &format!("group:{pupils}"), "anyone");
    let backup = Backup::of(&node);
    for path in [
        format!("/users/denied/groups/{pupils}"),
        format!("/users/grouped/groups/{outcasts}"),
        format!("/users/free/groups/{harmless}"),
        format!("{room}/outcasts/banned"),
        format!("{room}/outcasts/group/{outcasts}"),
    ] {
        api.post(&path, Value::Null).ok();
    }
    api.delete(&format!("/users/free/groups/{left}")).ok();
    bob.change("", &block("blocked"));
    delete_users(&node, &names);

    assert_has(
        &backup.undelete_missing(&node),
        &[
            &format!("joined the restricted group {pupils}"),
            "it was blocked or banned",
        ],
    );
    for name in names {
        write(&node, name, &bob.name, name);
    }
    assert_eq!(contents(&bob.archive("")), ["free"]);
    assert_eq!(
        api.get(&format!("/groups/{left}")).ok()["members"],
        json!([])
    );
}

#[test]
fn an_account_is_locked_out_unless_its_denied_group_returns_too() {
    let names = ["alone", "together"];
    let node = node_with(&names);
    let (bob, api, group) = (node.user(), node.api(), node.create_group(&names));
    add_rule(&node, "deny", &format!("group:{group}"), "user:admin");
    let backup = Backup::of(&node);
    node.openfire().delete(&format!("/groups/{group}")).ok();
    delete_users(&node, &names);

    for (selection, is_locked) in [(only("/users/alone"), true), (Selection::Missing, false)] {
        let plan = backup
            .plan(&selection, &|body| post(&api, &body))
            .unwrap()
            .report();
        for report in [plan, backup.undelete(&node, &selection)] {
            assert_eq!(
                report.to_string().contains("locked out"),
                is_locked,
                "{report}"
            );
        }
    }
    for name in names {
        write(&node, name, &bob.name, name);
    }
    assert_eq!(contents(&bob.archive("")), ["together"]);
}
