use std::time::Duration;

use hearth_service::undelete::Selection;
use serde_json::{Value, json};

use super::Desk;
use crate::harness::user::MUC;
use crate::harness::{Checked, Clock, TestNode, jid};
use crate::undelete::Backup;

const ROOM: &str = "deals@conference.example.org";
const ANN: &str = "ann.lee";

fn create_room(node: &TestNode, description: &str) {
    let room = json!({"roomName": "deals", "description": description, "persistent": true, "owners": [jid("farah")]});
    node.openfire().post("/chatrooms", room).ok();
}

/// Makes anna a member of farah's room, renames her to meier, and has farah destroy the room.
fn release_names(node: &TestNode) {
    let api = node.openfire();
    node.create_user("anna");
    node.create_user("farah");
    create_room(node, "the first");
    api.post("/chatrooms/deals/members/anna", Value::Null).ok();
    api.put("/users/anna", json!({"username": "meier"})).ok();

    let query = format!("<query xmlns='{MUC}#owner'><destroy/></query>");
    node.log_in("farah", "desk").change(ROOM, &query);
}

/// Creates another anna, who is locked out, and another room of the same name.
fn reuse_names(node: &TestNode) {
    node.create_user("anna");
    create_room(node, "the second");
    node.openfire().post("/lockouts/anna", Value::Null).ok();
}

fn check_destroyed_room(node: &TestNode) {
    Desk::new(node)
        .open(&format!("audit?about={ROOM}"))
        .says("farah destroyed MUC room deals")
        .says("affiliation to member");
}

fn check_namesakes(node: &TestNode) {
    let mut desk = Desk::new(node);
    desk.open("user?name=meier&tab=history")
        .says("affiliation to member for anna")
        .says("renamed to meier")
        .lacks("locked out");
    desk.open("user?name=anna&tab=history")
        .says("locked out")
        .lacks("affiliation")
        .lacks("renamed");
    desk.open(&format!("room?name={ROOM}&tab=history"))
        .says("the second")
        .lacks("the first")
        .lacks("destroyed");

    // A later page starts before the rename.
    let entries = node.openfire().get("/logs/security").ok();
    let mut entries = entries["logs"].as_array().unwrap().iter();
    let rename = entries
        .find(|entry| entry["summary"] == "edited user anna")
        .unwrap();
    desk.open(&format!("audit?user=meier&before={}", rename["logId"]))
        .says("affiliation to member for anna");
}

#[test]
fn a_history_follows_a_rename_and_has_nothing_of_a_namesake() {
    let clock = Clock::exclusive();
    let node = TestNode::start();
    release_names(&node);
    check_destroyed_room(&node);

    clock.advance(Duration::from_secs(1));
    reuse_names(&node);
    check_namesakes(&node);
}

/// In the first sample, 0.7 has done what `release_names` does, while it wrote format 6: 0.6 does not audit what an owner
/// destroys. In the second, 0.6 has done that and what `reuse_names` does.
#[test]
fn the_entries_of_format_6_are_found_by_their_text() {
    let node = TestNode::on_sample("6/history-first-holders");
    check_destroyed_room(&node);
    reuse_names(&node);
    check_namesakes(&node);

    check_namesakes(&TestNode::on_sample("6/history-namesakes"));
}

#[test]
fn an_undeleted_account_has_its_deletion_in_its_history() {
    let node = TestNode::start();
    node.create_user("farah");
    let backup = Backup::of(&node);

    node.openfire().delete("/users/farah").ok();
    backup
        .try_undelete(&node.api(), &Selection::Missing)
        .unwrap();

    let mut desk = Desk::new(&node);
    desk.open("user?name=farah&tab=history")
        .says("full jid was farah");
}

#[test]
fn every_change_of_an_account_is_in_its_history() {
    let node = TestNode::start();
    node.create_user("farah");
    create_room(&node, "");
    node.create_user("lee");
    node.openfire()
        .post("/groups", json!({"name": "Crew"}))
        .ok();
    let mut desk = Desk::new(&node);

    let member = jid(ANN);
    let openfire = [
        (
            "POST",
            "/users",
            json!({"username": ANN, "password": "secret"}),
        ),
        (
            "PUT",
            "/users/ann.lee",
            json!({"username": ANN, "password": "secret"}),
        ),
        ("POST", "/lockouts/ann.lee", Value::Null),
        ("DELETE", "/lockouts/ann.lee", Value::Null),
        ("DELETE", "/sessions/ann.lee", Value::Null),
        (
            "POST",
            "/users/ann.lee/roster",
            json!({"jid": jid("farah")}),
        ),
        ("POST", "/users/farah/roster", json!({"jid": member})),
        ("POST", "/users/ann.lee/groups/Crew", Value::Null),
        (
            "PUT",
            "/groups/Crew",
            json!({"name": "Crew", "members": []}),
        ),
        (
            "POST",
            "/groups",
            json!({"name": "Other", "members": [ANN]}),
        ),
        ("DELETE", "/groups/Other", Value::Null),
        ("POST", "/chatrooms/deals/admins/ann.lee", Value::Null),
        (
            "POST",
            "/chatrooms/deals/invite/ann.lee",
            json!({"reason": "come"}),
        ),
        (
            "PUT",
            "/chatrooms/deals",
            json!({"roomName": "deals", "admins": []}),
        ),
        (
            "POST",
            "/chatrooms",
            json!({"roomName": "tea", "members": [member]}),
        ),
    ];
    let own = [
        ("PATCH", "/groups/Crew", json!({"members": {ANN: "admin"}})),
        (
            "POST",
            "/manifest",
            json!({"rooms": {"deals": {"affiliations": {ANN: "outcast"}}}}),
        ),
        (
            "POST",
            "/communication-rules",
            json!({"action": "deny", "from": "user:ann.lee", "to": "anyone"}),
        ),
        (
            "PUT",
            "/users/ann.lee/rights",
            json!({"scopes": ["users:read"]}),
        ),
        ("POST", "/users/ann.lee/logins", json!({"seconds": 60})),
        ("DELETE", "/users/ann.lee/devices", Value::Null),
        ("GET", "/users/ann.lee/messages", Value::Null),
    ];

    let requests = openfire
        .map(|request| (node.openfire(), request))
        .into_iter()
        .chain(own.map(|request| (node.api(), request)));
    for (api, (method, path, body)) in requests {
        api.call(method, path, body).ok();

        let newest = node.openfire().query("limit", 1).get("/logs/security").ok();
        let row = format!("id=\"e{}\"", newest["logs"][0]["logId"]);
        assert!(
            desk.open("user?name=ann.lee&tab=history")
                .html
                .contains(&row),
            "{method} {path}"
        );
        assert!(
            !desk.open("user?name=lee&tab=history").html.contains(&row),
            "{method} {path}"
        );
    }
}

#[test]
fn a_room_has_the_deletion_of_its_owner_in_its_history() {
    let node = TestNode::start();
    node.create_user("farah");
    create_room(&node, "");

    node.openfire().delete("/users/farah").ok();
    Desk::new(&node)
        .open(&format!("room?name={ROOM}&tab=history"))
        .says("deleted user farah");
}
