//! An undeletion gives nobody more access than they had.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use cluster_tests::xmpp::PASSWORD;

use super::*;
use crate::harness::directory::{Directory, Entries};

const ADMIN_GROUP: &str = "provider.group.groupBasedAdminProvider.groupName";

pub(super) fn add_rule(node: &TestNode, action: &str, from: &str, to: &str) -> Value {
    node.api()
        .post(RULES, json!({"action": action, "from": from, "to": to}))
        .ok()
}

fn has_api_access(node: &TestNode, name: &str) -> bool {
    let basic = format!("Basic {}", STANDARD.encode(format!("{name}:{PASSWORD}")));
    node.http()
        .header("Authorization", &basic)
        .absolute("GET", "/hearth/v1/users", None)
        .status
        == 200
}

#[test]
fn a_reused_name_and_a_renamed_or_erased_account_are_left_alone() {
    let node = node_with(&["reused", "renamed", "moved", "erased", "late", "back"]);
    befriend(&node, "reused", "back");
    let (group, room) = (node.create_group(&["admin"]), node.create_room("admin"));
    let backup = Backup::of(&node);
    for (from, to) in [
        ("renamed", "other"),
        ("moved", "gone"),
        ("back", "away"),
        ("away", "back"),
    ] {
        rename(&node, from, to);
    }
    delete_users(&node, &["reused", "gone", "late", "back"]);
    node.create_user("reused");
    node.create_user("late");
    erase(&node, "late");
    erase(&node, "erased");
    node.openfire().delete(&format!("/groups/{group}")).ok();
    node.openfire().post("/groups", json!({"name": group})).ok();
    node.openfire().delete(&room_path(&room)).ok();
    node.create_room_with("admin", json!({"roomName": localpart(&room)}));

    let report = backup.undelete(&node, &Selection::Missing);
    assert_eq!(report.counts(Status::Undeleted), "1 user");
    assert_eq!(report.counts(Status::Skipped), "5 users, 1 group, 1 room");
    assert_has(
        &report.to_string(),
        &[
            "reused: left alone\n    the name has a new holder",
            "renamed: left alone\n    it was renamed to other",
            "moved: left alone\n    it was renamed to gone and then deleted",
            "erased: left alone\n    it was erased",
            "late: left alone\n    it was erased",
        ],
    );
    let users = node.openfire().get("/users").ok()["users"].each("username");
    assert_eq!(users, json!(["admin", "back", "other", "reused"]));
}

#[test]
fn links_follow_a_rename_and_never_pass_to_a_new_holder() {
    let node = node_with(&["ann", "bob", "cid"]);
    befriend(&node, "ann", "bob");
    befriend(&node, "ann", "cid");
    let group = format!("/groups/{}", node.create_group(&["ann"]));
    let replaced = node.create_room("ann");
    let room = node.create_room_with("cid", json!({"members": [jid("bob")]}));
    let backup = Backup::of(&node);
    delete_users(&node, &["ann", "cid"]);
    for path in [&group, &room_path(&room), &room_path(&replaced)] {
        node.openfire().delete(path).ok();
    }
    rename(&node, "bob", "robert");
    node.create_user("bob");
    node.create_user("cid");
    node.openfire()
        .post(&format!("/users/bob{group}"), Value::Null)
        .ok();
    node.create_room_with("bob", json!({"roomName": localpart(&replaced)}));

    assert_has(
        &backup.undelete_missing(&node),
        &["not linked to the deleted user cid"],
    );
    assert_eq!(contacts(&node, "ann"), ["robert"]);
    assert_eq!(contacts(&node, "robert"), ["ann"]);
    assert!(contacts(&node, "bob").is_empty() && contacts(&node, "cid").is_empty());
    let field = |path: &str, name: &str| node.openfire().get(path).ok()[name].clone();
    assert_eq!(field(&group, "members"), json!([jid("bob")]));
    assert_eq!(field(&room_path(&replaced), "owners"), json!([jid("bob")]));
    assert_eq!(field(&room_path(&room), "owners"), json!([jid("admin")]));
    assert_eq!(field(&room_path(&room), "members"), json!([jid("robert")]));
}

#[test]
fn administrative_rights_and_credentials_are_named_and_do_not_return() {
    let names = ["listed", "member", "delegate", "relisted"];
    let node = node_with(&names);
    let set_admins = |names: &[&str]| {
        node.set_property(
            "admin.authorizedJIDs",
            &Vec::from_iter(names.iter().copied().map(jid)).join(","),
        )
    };
    set_admins(&["admin", "listed", "relisted"]);
    node.set_property(ADMIN_GROUP, &node.create_group(&["member"]));
    node.api()
        .put("/users/delegate/rights", json!({"scopes": ["users:read"]}))
        .ok();
    node.api()
        .post(
            "/users/delegate/logins",
            json!({"seconds": 600, "name": "phone"}),
        )
        .ok();
    let (key, secret) =
        node.create_key_with(json!({"scopes": ["chat:write"], "account": "delegate"}));
    assert_eq!(names.map(|name| has_api_access(&node, name)), [true; 4]);
    let backup = Backup::of(&node);
    delete_users(&node, &names);
    let entries = Entries {
        users: [(0, "relisted".to_owned())].into(),
        ..Entries::default()
    };
    Directory::briefly(&node, entries, || set_admins(&["admin", "relisted"]));

    assert_has(
        &backup.undelete_missing(&node),
        &[
            "member: undeleted",
            "does not return: the administrator role",
            "which grants administrative rights",
            &format!("delegated permissions, API key {key}, login tokens and app passwords (1)"),
            "relisted: left alone",
        ],
    );
    assert_eq!(
        node.api()
            .key(&secret)
            .get("/users/delegate/messages")
            .status,
        401
    );
    assert!(
        !node
            .api()
            .get("/users/delegate/logins")
            .ok()
            .to_string()
            .contains("phone")
    );
    assert_eq!(names.map(|name| has_api_access(&node, name)), [false; 4]);
}

#[test]
fn the_group_of_administrators_returns_without_members() {
    let node = node_with(&["ann"]);
    let group = node.create_group(&["ann"]);
    node.set_property(ADMIN_GROUP, &group);
    let backup = Backup::of(&node);
    node.openfire().delete(&format!("/groups/{group}")).ok();

    backup.undelete_missing(&node);
    node.openfire().get(&format!("/groups/{group}")).ok();
    assert!(!has_api_access(&node, "ann"));
}

#[test]
fn lockouts_deny_rules_and_blocks_return() {
    let names = [
        "locked", "late", "denied", "pupil", "unknown", "blocked", "freed",
    ];
    let node = node_with(&names);
    let bob = node.user();
    let lock = |name| {
        node.openfire()
            .post(&format!("/lockouts/{name}"), Value::Null)
            .ok()
    };
    lock("locked");
    lock("freed");
    let pupils = node.create_group(&["pupil"]);
    add_rule(&node, "deny", "user:denied", "anyone");
    add_rule(&node, "deny", &format!("group:{pupils}"), "anyone");
    let lifted = add_rule(&node, "deny", "user:freed", "anyone");
    add_rule(&node, "allow", "anyone", "anyone");
    bob.change("", &block("blocked"));
    node.set_property("oidc.excludedUsers", "admin,freed");
    let backup = Backup::of(&node);
    lock("late");
    node.openfire().delete("/lockouts/freed").ok();
    node.api().delete(&format!("{RULES}/{}", lifted["id"])).ok();
    add_rule(&node, "deny", "user:unknown", "anyone");
    delete_users(&node, &names);
    node.openfire().delete(&format!("/groups/{pupils}")).ok();

    let report = backup.undelete(&node, &Selection::Missing);
    assert_eq!(report.counts(Status::Undeleted), "7 users, 1 group");
    assert_has(
        &report.to_string(),
        &["locked out, because communication rule 5"],
    );
    for name in names {
        write(&node, name, &bob.name, name);
    }
    assert_eq!(crate::harness::user::contents(&bob.archive("")), ["freed"]);
    let excluded = node
        .openfire()
        .get("/system/properties/oidc.excludedUsers")
        .ok();
    assert_eq!(excluded["value"], "admin,freed");
}

#[test]
fn an_account_does_not_get_the_messages_of_a_later_holder_of_its_name() {
    let node = node_with(&["ann", "bob"]);
    let first = Backup::of(&node);
    write(&node, "bob", "ann", "to the first");
    delete_users(&node, &["ann"]);
    node.create_user("ann");
    write(&node, "bob", "ann", "to the second");
    let second = Backup::of(&node);

    for (backup, other, text) in [
        (&first, &second, "to the first"),
        (&second, &first, "to the second"),
    ] {
        delete_users(&node, &["ann"]);
        backup.undelete_missing(&node);
        assert_has(
            &other.undelete_missing(&node),
            &["the name has a new holder"],
        );
        assert_eq!(
            node.api().get("/users/ann/messages").ok()["messages"].each("body"),
            json!([text])
        );
    }
}
