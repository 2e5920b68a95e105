//! Odd input of scripts that were written for Openfire is read as Openfire reads it, or refused.

use cluster_tests::node::SECRET;
use serde_json::json;

use crate::harness::{Checked, TestNode};

const INVALID: (u16, &str) = (400, "IllegalArgumentException");

#[test]
fn escapes_that_are_not_utf8_store_nothing() {
    let node = TestNode::configured("[userservice]\nenabled = true");
    let api = node.openfire();
    api.post("/users", json!({"username": "ann", "password": "secret"}))
        .ok();

    api.send("POST", "/users/ann/groups/B%FCro", None)
        .fails(INVALID);
    api.get("/users?search=M%FCller").fails(INVALID);
    assert_eq!(api.get("/groups").ok()["groups"], json!([]));

    let add = format!("type=add&secret={SECRET}&username=bob&password=%EF%E0%F0&name=M%FCller");
    let form =
        |media_type: &str| api.send("POST", "/userservice", Some((media_type, add.as_bytes())));
    for refused in [
        api.get(&format!("/userservice?{add}")),
        form("application/x-www-form-urlencoded"),
    ] {
        assert!(refused.text().contains(INVALID.1), "{}", refused.text());
    }
    api.get("/users/bob").with_status(404);

    form("application/x-www-form-urlencoded; charset=ISO-8859-1");
    assert_eq!(api.get("/users/bob").ok()["name"], "Müller");
}

#[test]
fn an_empty_entry_is_skipped_in_a_group_and_refused_in_a_room() {
    let node = TestNode::start();
    let api = node.openfire();
    let ann = node.online();

    let xml = format!(
        "<group><name>Sales</name><admins><admin></admin></admins><members><member>{}</member><member/></members></group>",
        ann.name
    );
    api.send("POST", "/groups", Some(("application/xml", xml.as_bytes())))
        .ok();
    let group = api.get("/groups/Sales").ok();
    assert_eq!(group["members"], json!([ann.jid]));
    assert_eq!(group["admins"], json!([]));

    api.put(
        "/groups/Sales",
        json!({"name": "Sales", "members": ["", null], "admins": []}),
    )
    .ok();
    assert_eq!(api.get("/groups/Sales").ok()["members"], json!([]));

    // Openfire would admit the whole domain.
    let room =
        json!({"roomName": "lab", "naturalName": "Lab", "description": "", "memberGroups": [""]});
    api.post("/chatrooms", room).with_status(400);
}
