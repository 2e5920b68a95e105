//! What an administrator sees of the restrictions of a deleted group, and how they end. `access` checks that they hold.

use serde_json::{Value, json};

use crate::harness::user::MUC;
use crate::harness::{Checked, TestNode, localpart, presence};
use crate::import::company::{self, Options};

/// A room that bans the deleted group `Interns`, whose only member was `ann`.
fn room_with_lost_ban(node: &TestNode) -> String {
    node.create_user("ann");
    node.openfire()
        .post("/groups", json!({"name": "Interns", "members": ["ann"]}))
        .ok();
    let room = node.create_room_with("admin", json!({"outcastGroups": ["Interns"]}));

    node.openfire().delete("/groups/Interns").ok();
    room
}

fn enters(node: &TestNode, name: &str, room: &str) -> bool {
    let client = node.log_in(name, &node.unique("r"));
    let occupant = format!("{room}/{name}");

    client.send(&format!(
        "<presence to='{occupant}'><x xmlns='{MUC}'/></presence>"
    ));
    client.expect(presence().from(&occupant)).error().is_none()
}

#[test]
fn the_ban_of_a_deleted_group_is_listed_and_reported_until_it_is_lifted() {
    let node = TestNode::start();
    let room = room_with_lost_ban(&node);
    let path = format!("/chatrooms/{}", localpart(&room));

    let definition = node.openfire().get(&path).ok();
    assert_eq!(definition["outcastGroups"], json!(["Interns (deleted)"]));
    node.openfire().put(&path, definition).ok();
    assert!(!enters(&node, "ann", &room));
    assert!(
        node.finding("communication_rules")
            .contains("its last members (1) stay banned")
    );

    let group = |list: &str| format!("{path}/{list}/group/Interns (deleted)");
    node.openfire()
        .post(&group("members"), Value::Null)
        .with_status(404);
    node.openfire().delete(&group("outcasts")).ok();
    assert!(enters(&node, "ann", &room));
    assert_eq!(node.finding("communication_rules"), "");
}

#[test]
fn a_later_group_of_that_name_is_not_banned() {
    let node = TestNode::start();
    let room = room_with_lost_ban(&node);
    node.create_user("bob");
    node.openfire()
        .post(
            "/groups",
            json!({"name": "Interns", "members": ["ann", "bob"]}),
        )
        .ok();

    assert_eq!(
        ["ann", "bob"].map(|name| enters(&node, name, &room)),
        [false, true]
    );
}

#[test]
fn the_ban_outlasts_a_group_with_the_name_under_which_it_is_listed() {
    let node = TestNode::start();
    let room = room_with_lost_ban(&node);

    let namesake = json!({"name": "Interns (deleted)"});
    node.openfire().post("/groups", namesake).ok();
    node.openfire().delete("/groups/Interns (deleted)").ok();

    assert!(!enters(&node, "ann", &room));
}

#[test]
fn the_ban_outlasts_an_import_that_replaces_the_room() {
    let node = TestNode::start();
    let room = room_with_lost_ban(&node);

    let line = company::room(localpart(&room), &[]);
    company::import(&node, &[line], Options::REPLACE);

    assert!(!enters(&node, "ann", &room));
}

#[test]
fn a_copy_of_the_room_has_the_ban_too() {
    let node = TestNode::start();
    room_with_lost_ban(&node);

    let copy = node.create_room_with("admin", json!({"outcastGroups": ["Interns (deleted)"]}));

    assert!(!enters(&node, "ann", &copy));
}

#[test]
fn the_deny_rule_of_a_deleted_group_is_reported_until_it_is_deleted() {
    let node = TestNode::start();
    let [ann, bob] = [node.account(), node.account()];
    let group = node.create_group(&[&ann]);
    let rule = json!({"action": "deny", "from": format!("group:{group}"), "to": "anyone"});
    let id = node.api().post("/communication-rules", rule).ok()["id"].clone();
    node.openfire().delete(&format!("/groups/{group}")).ok();

    let send = || {
        node.api().post(
            "/messages",
            json!({"from": ann, "to": bob, "body": "hello"}),
        )
    };
    send().with_status(409);
    assert!(
        node.finding("communication_rules")
            .contains("still hold for its last members (1)")
    );

    node.api()
        .delete(&format!("/communication-rules/{id}"))
        .ok();
    send().ok();
}
