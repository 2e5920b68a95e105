//! CSV user import.

use cluster_tests::Response;
use serde_json::{Value, json};

use super::users;
use crate::harness::TestNode;

fn send(node: &TestNode, query: &str, list: &[u8]) -> Response {
    let path = format!("/hearth/v1/users?{query}");
    let body = Some(("text/csv", list));
    node.client().absolute("POST", &path, body)
}

fn import(node: &TestNode, query: &str, list: &[u8]) -> Value {
    let response = send(node, query, list);
    assert_eq!(response.status, 200, "{}", response.text());
    response.value()
}

#[test]
fn an_import_creates_updates_and_locks_users() {
    let node = TestNode::start();
    users(&node, &["ann", "bob", "cyd"]);
    node.client()
        .post("/users/ann/groups/Day")
        .assert_status(201);
    // As Excel saves it on German Windows.
    let list = b"Benutzername;Voller Name;Anzeigename;Passwort;Gruppen\r\nANN;;Ann Wei\xdf;;Night\r\nbob;;;;\r\n;;;;\r\ndan;;Dan;pass-1;Day, Night\r\neve;;Eve;;\r\n";
    let dry_run = import(&node, "absent=lock&dryRun=true", list);
    assert_eq!(node.client().get("/users/dan").status, 404);
    let done = import(&node, "absent=lock", list);
    assert_eq!(dry_run, done);
    let changes = ["name = Ann Weiß", "joins Night", "leaves Day"];
    assert_eq!(done["created"], json!(["dan"]));
    assert_eq!(
        done["changed"],
        json!([{ "username": "ann", "changes": changes }])
    );
    assert_eq!(done["left"], json!(["cyd"]));
    assert_eq!(done["refused"][0]["line"], 6);
    assert_eq!(done["encoding"], "windows-1252");
    let again = import(&node, "absent=lock", list);
    for kind in ["created", "changed", "left"] {
        assert_eq!(again[kind], json!([]), "{kind}");
    }
    let night = node.client().json().get("/groups/Night").value();
    assert_eq!(
        night["members"],
        json!(["ann@example.org", "dan@example.org"])
    );
}

#[test]
fn an_incomplete_list_removes_no_users() {
    let node = TestNode::start();
    users(&node, &["ann", "bob", "cyd", "dan", "eve", "fay", "gus"]);
    let left = send(&node, "absent=delete", b"user\nann\n");
    assert_eq!(left.status, 400);
    assert!(left.text().contains("most=6"), "{}", left.text());
    let unclear = send(&node, "absent=delete&most=9", b"user,name\nann,Ann\n,Bob\n");
    assert_eq!(unclear.status, 400);
    assert_eq!(node.client().get("/users/gus").status, 200);
    let done = import(&node, "absent=delete&most=6", b"user\nann\n");
    assert_eq!(done["left"].as_array().unwrap().len(), 6);
    assert_eq!(node.client().get("/users/admin").status, 200);
}
