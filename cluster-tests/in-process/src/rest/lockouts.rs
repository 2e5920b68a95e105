//! Lockouts.

use super::{assert_refused, users};
use crate::harness::TestNode;

#[test]
fn a_locked_account_cannot_log_in_until_it_is_unlocked() {
    let node = TestNode::start();
    let admin = node.http().basic("admin", cluster_tests::node::PASSWORD);
    assert_eq!(admin.get("/users").status, 200);
    let client = node.client();
    client.post("/lockouts/ADMIN").assert_status(201);
    client.post("/lockouts/admin").assert_status(201);
    assert_eq!(admin.get("/users").status, 401);
    client.delete("/lockouts/Admin").assert_status(200);
    client.delete("/lockouts/admin").assert_status(200);
    assert_eq!(admin.get("/users").status, 200);
}

#[test]
fn a_lockout_is_renamed_and_deleted_with_its_account() {
    let node = TestNode::start();
    let client = node.client();
    let admin = node.http().basic("admin", cluster_tests::node::PASSWORD);
    // The role does not pass to a new account either.
    let grant_role = || {
        let list = r#"{"key":"admin.authorizedJIDs","value":"admin@example.org"}"#;
        client
            .body("POST", "/system/properties", list)
            .assert_status(201);
    };
    client.post("/lockouts/admin").assert_status(201);
    client
        .body("PUT", "/users/admin", r#"{"username":"boss"}"#)
        .assert_status(200);
    client
        .body(
            "POST",
            "/users",
            &format!(
                r#"{{"username":"admin","password":"{}"}}"#,
                cluster_tests::node::PASSWORD
            ),
        )
        .assert_status(201);
    grant_role();
    assert_eq!(admin.get("/users").status, 200);
    client.post("/lockouts/admin").assert_status(201);
    client.delete("/users/admin").assert_status(200);
    client
        .body(
            "POST",
            "/users",
            &format!(
                r#"{{"username":"admin","password":"{}"}}"#,
                cluster_tests::node::PASSWORD
            ),
        )
        .assert_status(201);
    grant_role();
    assert_eq!(admin.get("/users").status, 200);
}

#[test]
fn only_existing_accounts_can_be_locked() {
    let node = TestNode::start();
    users(&node, &["mira"]);
    let unknown = |name| (404, "UserNotFoundException", "Could not get user", name);
    assert_refused(
        &node,
        &[
            ("POST", "/lockouts/nobody", "", unknown("nobody")),
            ("DELETE", "/lockouts/nobody", "", unknown("nobody")),
            ("POST", "/lockouts/a%20b", "", unknown("a b")),
            (
                "DELETE",
                "/lockouts/mira@other.org",
                "",
                unknown("mira@other.org"),
            ),
        ],
    );
    let response = node.client().get("/lockouts/mira");
    assert_eq!(
        (response.status, response.header("allow")),
        (405, Some("POST,DELETE,OPTIONS"))
    );
    // The body is ignored, and so is its type.
    node.client()
        .send("POST", "/lockouts/mira", Some(("text/plain", b"<")))
        .assert_status(201);
}
