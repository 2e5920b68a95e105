//! Who can confirm the single sign-on binding of an account. `clients/auth/test_oidc.py` has the logins, which need a provider.

use cluster_tests::Response;
use cluster_tests::xmpp::PASSWORD;
use serde_json::{Value, json};

use crate::harness::{Checked, Json, TestNode};

/// Ann and Bob are administrators. Nothing here contacts the provider.
fn start() -> TestNode {
    let node = TestNode::configured("");
    let provider = json!({
        "oidc.issuer": "https://127.0.0.1:1",
        "oidc.clientId": "hearth",
        "oidc.consoleUrl": "https://chat.example.org/console",
    });
    node.api().patch("/properties", provider).ok();

    for name in ["ann", "bob"] {
        create_with_role(&node, name, json!({"administrator": true}));
    }
    node
}

fn create_with_role(node: &TestNode, name: &str, role: Value) {
    node.create_user(name);
    node.api().put(&format!("/users/{name}/rights"), role).ok();
}

fn bind_as(node: &TestNode, caller: &str, name: &str, subject: &str) -> Response {
    let body = json!({"subject": subject}).to_string();
    let path = format!("/hearth/v1/oidc/bindings/{name}");
    let client = node.http().basic(caller, PASSWORD).json();
    client.absolute("PUT", &path, Some(("application/json", body.as_bytes())))
}

fn subjects(node: &TestNode) -> Value {
    node.api().get("/oidc/bindings").ok()["bindings"].each("subject")
}

#[test]
fn only_another_administrator_without_limits_confirms_a_binding() {
    let node = start();
    let scopes = ["users:write", "keys:write", "properties:write"];
    create_with_role(&node, "delegated", json!({"scopes": scopes}));
    let limited = json!({"administrator": true, "addresses": ["127.0.0.0/8"]});
    create_with_role(&node, "limited", limited);
    let (_, key) = node.create_key(&scopes);

    for caller in ["delegated", "limited"] {
        for name in ["ann", caller] {
            bind_as(&node, caller, name, "1").assert_status(403);
        }
    }
    node.api()
        .key(&key)
        .put("/oidc/bindings/ann", json!({"subject": "1"}))
        .assert_status(403);
    bind_as(&node, "ann", "ann", "1").assert_status(400);
    assert_eq!(subjects(&node), json!([]));

    bind_as(&node, "bob", "ann", "1").assert_status(200);
    assert_eq!(subjects(&node), json!(["1"]));
}

#[test]
fn a_binding_needs_a_valid_subject_and_replaces_no_other() {
    let node = start();
    for subject in ["", "a\nb", &"a".repeat(256)] {
        bind_as(&node, "bob", "ann", subject).assert_status(400);
    }
    bind_as(&node, "bob", "nobody", "1").assert_status(404);

    for (subject, status) in [("1", 200), ("1", 200), ("2", 409)] {
        bind_as(&node, "bob", "ann", subject).assert_status(status);
    }
    bind_as(&node, "ann", "bob", "1").assert_status(409);

    node.api()
        .patch("/properties", json!({"oidc.issuer": null}))
        .ok();
    bind_as(&node, "ann", "bob", "2").assert_status(400);
}

#[test]
fn the_console_offers_the_confirmation_to_other_administrators() {
    const BUTTON: &str = "Confirm the identity";
    let node = start();
    let mut console = node.browser();
    console.log_in("bob", PASSWORD).assert_status(303);
    assert!(!console.page("user?name=bob").contains(BUTTON));

    console
        .submit("user?name=ann", "bind", &[("subject", "id-ann")])
        .assert_status(303);
    assert_eq!(subjects(&node), json!(["id-ann"]));
    assert!(!console.page("user?name=ann").contains(BUTTON));
}

#[test]
fn a_binding_that_nobody_has_used_does_not_prevent_a_lockout() {
    let node = start();
    bind_as(&node, "bob", "ann", "misspelt").assert_status(200);

    let required = json!({"oidc.requiredForAdmins": "true", "oidc.excludedUsers": ""});
    node.api()
        .patch("/properties", required)
        .fails((409, "AdminLockoutException"));
}
