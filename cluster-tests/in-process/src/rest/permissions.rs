//! Administrators and delegated administrators, in the API and in the console.

use cluster_tests::{Client, Response};
use serde_json::{Value, json};

use super::users;
use crate::harness::TestNode;

fn node() -> TestNode {
    let node = TestNode::configured("[throttle]\nper_address = 0\nper_name = 30\n");
    users(&node, &["mira", "ben", "kim"]);
    node
}

fn request(client: &Client, method: &str, path: &str, body: &Value) -> Response {
    let bytes = body.to_string().into_bytes();
    let body = (!body.is_null()).then_some(("application/json", bytes.as_slice()));
    client.absolute(method, &format!("/hearth/v1{path}"), body)
}

#[track_caller]
fn grant_scopes(client: &Client, name: &str, scopes: &[&str]) {
    let path = format!("/users/{name}/rights");
    request(client, "PUT", &path, &json!({ "scopes": scopes })).assert_status(200);
}

fn as_mira(node: &TestNode) -> Client {
    node.http().json().basic("mira", "secret")
}

#[test]
fn a_delegated_administrator_is_limited_to_the_granted_scopes() {
    let node = node();
    let (admin, mira) = (node.client(), as_mira(&node));
    assert_eq!(mira.get("/users").status, 401);
    grant_scopes(&admin, "mira", &["users:write", "groups:read"]);
    assert_eq!(mira.get("/users").status, 200);
    assert_eq!(mira.delete("/users/ben").status, 200);
    let refused = mira.delete("/groups/Crew");
    assert_eq!(refused.status, 403);
    let message = "mira lacks the scope groups:write";
    assert_eq!(refused.value()["message"], message);
    for (path, body) in [
        ("/users/mira/rights", json!({ "administrator": true })),
        (
            "/keys",
            json!({ "name": "a", "scopes": [], "expires": null }),
        ),
    ] {
        let method = if path == "/keys" { "POST" } else { "PUT" };
        assert_eq!(request(&mira, method, path, &body).status, 403, "{path}");
    }
    request(&admin, "DELETE", "/users/mira/rights", &Value::Null).assert_status(200);
    assert_eq!(mira.get("/users").status, 401);
    let log = super::json(&node, "/logs/security");
    assert!(log.contains("made mira@example.org an assistant"), "{log}");
}

#[test]
fn a_delegated_administrator_cannot_escalate_permissions() {
    let node = node();
    let (admin, mira) = (node.client(), as_mira(&node));
    grant_scopes(&admin, "mira", &["keys:write", "users:write"]);
    grant_scopes(&admin, "kim", &["rooms:write"]);
    grant_scopes(&mira, "ben", &["users:read"]);
    let rights = |name: &str, body: Value| {
        let path = format!("/users/{name}/rights");
        request(&mira, "PUT", &path, &body).status
    };
    assert_eq!(rights("ben", json!({ "scopes": ["rooms:read"] })), 403);
    assert_eq!(rights("mira", json!({ "scopes": ["rooms:read"] })), 403);
    assert_eq!(rights("ben", json!({ "administrator": true })), 403);
    let password = r#"{"password":"mine"}"#;
    for name in ["kim", "admin"] {
        let path = format!("/users/{name}");
        assert_eq!(mira.body("PUT", &path, password).status, 403, "{name}");
    }
}

#[test]
fn permissions_are_listed_and_invalid_ones_refused() {
    let node = node();
    let admin = node.client();
    grant_scopes(&admin, "mira", &["users:read"]);
    let body = json!({ "administrator": true });
    request(&admin, "PUT", "/users/ben/rights", &body).assert_status(200);
    let listed = request(&admin, "GET", "/rights", &Value::Null).value();
    let named = |entry: &Value| (entry["username"].clone(), entry["administrator"].clone());
    let listed: Vec<_> = listed["rights"]
        .as_array()
        .unwrap()
        .iter()
        .map(named)
        .collect();
    let all = [("admin", true), ("ben", true), ("mira", false)];
    assert_eq!(
        listed,
        all.map(|(name, is_admin)| (json!(name), json!(is_admin)))
    );
    for (name, body, status) in [
        ("mira", json!({ "scopes": [] }), 400),
        ("mira", json!({ "scopes": ["users:all"] }), 400),
        (
            "mira",
            json!({ "scopes": ["users:read"], "expires": "soon" }),
            400,
        ),
        (
            "mira",
            json!({ "scopes": ["users:read"], "administrator": true }),
            400,
        ),
        ("ben", json!({ "scopes": ["users:read"] }), 409),
        ("nobody", json!({ "scopes": ["users:read"] }), 404),
        ("nobody", json!({ "administrator": true }), 404),
    ] {
        let response = request(&admin, "PUT", &format!("/users/{name}/rights"), &body);
        assert_eq!(
            response.status,
            status,
            "{name} {body}: {}",
            response.text()
        );
    }
}

#[test]
fn the_console_shows_a_delegated_administrator_only_permitted_pages_and_forms() {
    let node = node();
    let mut admin = node.console();
    let fields = [("scope", "users:read"), ("scope", "rooms:write")];
    let page = "user?name=mira&tab=rights";
    assert_eq!(admin.submit(page, "entrust", &fields).status, 303);
    assert!(admin.page(page).contains("users:read, rooms:write"));
    let mut mira = node.browser();
    assert_eq!(mira.log_in("mira", "secret").status, 303);
    let first = mira.page("");
    assert!(first.contains("href=\"users\"") && first.contains("href=\"rooms\""));
    for page in [
        "cluster",
        "audit",
        "settings",
        "keys",
        "groups",
        "user?name=ben&tab=rights",
    ] {
        assert!(!first.contains(&format!("href=\"{page}\"")), "{page}");
        assert_eq!(mira.open(page).status, 403, "{page}");
    }
    for page in ["users", "user?name=ben", "user?name=ben&do=delete"] {
        let text = mira.page(page);
        let forms = text.matches("method=\"post\"").count();
        assert_eq!(
            forms, 2,
            "{page} has more than the colours and the logout: {text}"
        );
    }
    let tea = [("name", "tea"), ("owner", "ben")];
    assert_eq!(mira.submit("new-room", "create", &tea).status, 303);
    // A form that was opened before the permissions were revoked.
    let (to, hidden) = cluster_tests::browser::form(&mira.page("new-room"), "create");
    admin.submit(page, "release", &[]);
    let hidden = hidden
        .iter()
        .map(|(name, value)| (name.as_str(), value.as_str()));
    let late: Vec<_> = hidden.chain([("name", "late"), ("owner", "ben")]).collect();
    let response = mira.send(&to, &late);
    assert_eq!(response.status, 401);
    assert!(response.text().contains("Your session has ended"));
    assert_eq!(node.client().get("/chatrooms/late").status, 404);
}

#[test]
fn the_console_creates_and_revokes_api_keys() {
    let node = node();
    let mut admin = node.console();
    let fields = [
        ("name", "portal"),
        ("scope", "users:read"),
        ("ends", "2999-12-31"),
    ];
    let made = admin.submit("new-key", "create", &fields);
    assert_eq!(made.status, 200);
    let text = made.text();
    let secret = text.split("id=\"secret\">").nth(1).unwrap();
    let secret = secret.split('<').next().unwrap();
    let portal = node
        .http()
        .header("Authorization", &format!("Bearer {secret}"));
    assert_eq!(portal.get("/users").status, 200);
    let listed = admin.page("keys");
    assert!(listed.contains("portal") && listed.contains("31 December 2999"));
    assert!(!listed.contains(secret));
    assert_eq!(
        admin.submit("keys", "end", &[]).status,
        200,
        "it asks first"
    );
    assert_eq!(portal.get("/users").status, 200);
    assert_eq!(admin.submit("keys", "end", &[("sure", "yes")]).status, 303);
    assert_eq!(portal.get("/users").status, 401);
}
