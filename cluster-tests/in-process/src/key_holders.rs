//! A takeover resumes a suspended API key. `access` checks that nothing else does.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use cluster_tests::xmpp::PASSWORD;
use serde_json::{Value, json};

use crate::harness::{Api, Checked, Json, TestNode};

/// A client of a new delegated administrator.
fn delegate(node: &TestNode, name: &str) -> Api {
    node.create_user(name);
    let rights = json!({"scopes": ["users:read", "keys:write"]});
    node.api()
        .put(&format!("/users/{name}/rights"), rights)
        .ok();

    let basic = STANDARD.encode(format!("{name}:{PASSWORD}"));
    node.api().authorized(&format!("Basic {basic}"))
}

/// Returns the secret of the new key `portal`.
fn create_key(holder: &Api) -> String {
    let key = json!({"name": "portal", "scopes": ["users:read"], "expires": null});
    holder.post("/keys", key).ok()["key"].str().to_owned()
}

fn works(node: &TestNode, secret: &str) -> bool {
    node.api().key(secret).get("/users").status == 200
}

#[test]
fn a_takeover_resumes_a_key_whose_holder_is_locked_or_deleted() {
    for (method, path) in [("POST", "/lockouts/mira"), ("DELETE", "/users/mira")] {
        let node = TestNode::start();
        let other = delegate(&node, "other");
        create_key(&delegate(&node, "mira"));
        node.openfire().call(method, path, Value::Null).ok();

        let rotated = node
            .api()
            .post("/keys/portal/rotate", json!({"overlap": 0}))
            .ok();
        assert!(
            rotated["warning"]
                .str()
                .contains("hearth key takeover portal")
        );
        other
            .post("/keys/portal/takeover", Value::Null)
            .with_status(403);
        assert!(!works(&node, rotated["key"].str()));

        node.api().post("/keys/portal/takeover", Value::Null).ok();
        assert!(works(&node, rotated["key"].str()));
        let key = node.api().get("/keys/portal").ok();
        assert_eq!(
            json!([key["assistant"], key["paused"], key["warning"]]),
            json!([null, false, null])
        );
    }
}

#[test]
fn an_edit_of_a_suspended_key_names_the_takeover() {
    let node = TestNode::start();
    let secret = create_key(&delegate(&node, "mira"));
    let edit = || {
        let settings = json!({"scopes": ["users:read"], "expires": null});
        let api = node.api().header("If-Match", "*");
        let response = api.put("/keys/portal", settings);
        response.ok();
        response.header("warning").map(str::to_owned)
    };

    node.openfire().post("/lockouts/mira", Value::Null).ok();
    assert!(edit().unwrap().contains("hearth key takeover portal"));
    assert!(!works(&node, &secret));

    node.api().post("/keys/portal/takeover", Value::Null).ok();
    assert_eq!(edit(), None);
}

#[test]
fn a_key_keeps_its_holder_and_also_depends_on_a_delegate_who_rotates_it() {
    let node = TestNode::start();
    create_key(&delegate(&node, "mira"));
    let rotated = delegate(&node, "other")
        .post("/keys/portal/rotate", json!({"overlap": 0}))
        .ok();
    assert_eq!(node.api().get("/keys/portal").ok()["assistant"], "mira");
    assert!(works(&node, rotated["key"].str()));

    node.api().delete("/users/other/rights").ok();
    assert!(!works(&node, rotated["key"].str()));
}
