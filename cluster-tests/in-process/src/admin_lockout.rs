//! A change that removes the last working administrator login needs a confirmation of its own.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use cluster_tests::node::PASSWORD as ADMIN_PASSWORD;
use serde_json::{Value, json};

use crate::harness::{Api, Checked, Json, TestNode, eventually, jid};

const ADMINS: &str = "admin.authorizedJIDs";
const ADMIN_GROUP: &str = "provider.group.groupBasedAdminProvider.groupName";
const LOCKOUT: (u16, &str) = (409, "AdminLockoutException");

fn as_admin(api: Api) -> Api {
    let credentials = STANDARD.encode(format!("admin:{ADMIN_PASSWORD}"));
    api.authorized(&format!("Basic {credentials}"))
}

/// Its only administrator is `ann`, through the group `Admins`.
fn administered_by_a_group() -> TestNode {
    let node = TestNode::configured("");
    node.create_user("ann");
    node.create_user("bob");

    let manifest = json!({
        "groups": {"Admins": {"members": {"ann": "member"}}},
        "properties": {ADMIN_GROUP: "Admins"},
    });
    node.api().post("/manifest", manifest).ok();
    node.api().delete("/users/admin/rights").ok();
    node
}

fn group_members(node: &TestNode) -> Value {
    node.openfire().get("/groups/Admins").ok()["members"].clone()
}

#[test]
fn every_write_that_removes_the_last_administrator_is_refused_until_it_is_confirmed() {
    let node = administered_by_a_group();
    let own = [
        ("POST", "/users/ann/erasure".to_owned(), Value::Null),
        ("PUT", "/groups/Admins".into(), json!({"members": []})),
        ("PATCH", "/groups/Admins".into(), json!({"members": null})),
        ("DELETE", "/groups/Admins".into(), Value::Null),
        ("PATCH", "/properties".into(), json!({ADMIN_GROUP: null})),
        ("DELETE", format!("/properties/{ADMIN_GROUP}"), Value::Null),
        (
            "POST",
            "/manifest".into(),
            json!({"groups": {"Admins": null}}),
        ),
    ];
    let openfire = [
        ("DELETE", "/users/ann".to_owned(), Value::Null),
        ("POST", "/lockouts/ann".into(), Value::Null),
        ("DELETE", "/users/ann/groups/Admins".into(), Value::Null),
        (
            "DELETE",
            "/users/ann/groups".into(),
            json!({"groupnames": ["Admins"]}),
        ),
        (
            "PUT",
            "/groups/Admins".into(),
            json!({"name": "Admins", "members": []}),
        ),
        ("DELETE", "/groups/Admins".into(), Value::Null),
        (
            "POST",
            "/system/properties".into(),
            json!({"key": ADMIN_GROUP, "value": ""}),
        ),
        (
            "PUT",
            format!("/system/properties/{ADMIN_GROUP}"),
            json!({"key": ADMIN_GROUP, "value": ""}),
        ),
        (
            "DELETE",
            format!("/system/properties/{ADMIN_GROUP}"),
            Value::Null,
        ),
    ];

    let confirmed = |api: Api| api.query("dryRun", true).query("confirmLockout", true);
    for (method, path, body) in own {
        node.api().call(method, &path, body.clone()).fails(LOCKOUT);
        confirmed(node.api()).call(method, &path, body).ok();
    }
    for (method, path, body) in openfire {
        let asking = node.openfire().query("confirmLockout", false);
        asking.call(method, &path, body.clone()).fails(LOCKOUT);
        confirmed(node.openfire()).call(method, &path, body).ok();
    }
    assert_eq!(group_members(&node), json!([jid("ann")]));
}

#[test]
fn only_the_shared_secret_needs_no_confirmation_in_the_api_of_openfire() {
    let node = TestNode::configured("");

    as_admin(node.openfire())
        .delete("/users/admin")
        .fails(LOCKOUT);
    node.api().delete("/users/admin/rights").fails(LOCKOUT);

    node.openfire().post("/lockouts/admin", Value::Null).ok();
    as_admin(node.openfire()).get("/users").with_status(401);
}

#[test]
fn of_concurrent_removals_one_is_refused() {
    let node = TestNode::configured("");
    let names = Vec::from_iter((0..8).map(|_| node.account()));
    let list = Vec::from_iter(names.iter().map(|name| jid(name))).join(",");
    node.api()
        .post("/manifest", json!({"properties": {ADMINS: list}}))
        .ok();

    let statuses = std::thread::scope(|scope| {
        let removals = Vec::from_iter(names.iter().enumerate().map(|(number, name)| {
            let api = node.openfire().query("confirmLockout", false);
            scope.spawn(move || match number % 2 {
                0 => api.delete(&format!("/users/{name}")).status,
                _ => api.post(&format!("/lockouts/{name}"), Value::Null).status,
            })
        }));
        Vec::from_iter(removals.into_iter().map(|removal| removal.join().unwrap()))
    });

    let failures = Vec::from_iter(statuses.into_iter().filter(|status| *status >= 300));
    assert_eq!(failures, [409]);
}

#[test]
fn a_job_that_removes_the_last_administrator_is_refused_as_a_whole() {
    let node = administered_by_a_group();
    let lines = ["bob", "ann"]
        .map(|name| json!({"method": "DELETE", "path": format!("users/{name}")}).to_string());
    let lines = lines.join("\n");
    let submit = |api: Api| {
        api.send(
            "POST",
            "/jobs",
            Some(("application/x-ndjson", lines.as_bytes())),
        )
    };

    submit(node.api()).fails(LOCKOUT);
    node.openfire().get("/users/bob").ok();

    submit(node.api().query("confirmLockout", true)).ok();
    eventually("the job", || {
        node.openfire().get("/users/ann").status == 404
    });
}

#[test]
fn a_user_list_can_replace_the_administrators_but_not_remove_them() {
    let node = administered_by_a_group();
    let send = |path: &str, rows: &str| {
        let list = format!("username,groups\nann,Staff\n{rows}");
        node.api()
            .send("POST", path, Some(("text/csv", list.as_bytes())))
    };

    // A locked account is no replacement.
    node.create_user("dan");
    node.openfire().post("/lockouts/dan", Value::Null).ok();
    for path in ["/users", "/jobs"] {
        send(path, "dan,Admins").fails(LOCKOUT);
    }

    let summary = send("/users", "bob,Admins").ok();
    assert_eq!(summary["refused"], json!([]));
    assert_eq!(group_members(&node), json!([jid("bob")]));
}

#[test]
fn requiring_a_single_sign_on_that_nobody_has_used_needs_a_confirmation() {
    let node = TestNode::configured("");
    let provider = json!({
        "oidc.issuer": "https://127.0.0.1:1",
        "oidc.clientId": "hearth",
        "oidc.consoleUrl": "https://chat.example.org/console",
        "oidc.requiredForAdmins": "true",
    });
    node.api().patch("/properties", provider).ok();

    let nobody = json!({"oidc.excludedUsers": ""});
    node.api()
        .patch("/properties", nobody.clone())
        .fails(LOCKOUT);
    node.api()
        .post("/manifest", json!({"properties": nobody}))
        .fails(LOCKOUT);

    let mut console = node.browser().into_admin();
    let question = console
        .submit(
            "setting?key=oidc.excludedUsers",
            "set",
            &[("key", "oidc.excludedUsers"), ("value", "")],
        )
        .text();
    assert!(question.contains("Leave no administrator?"), "{question}");
    as_admin(node.api()).get("/keys").ok();

    let (page, fields) = cluster_tests::browser::form(&question, "set");
    let fields = Vec::from_iter(
        fields
            .iter()
            .map(|(name, value)| (name.as_str(), value.as_str())),
    );
    console.send(&page, &fields).assert_status(303);
    as_admin(node.api()).get("/keys").with_status(401);
}

#[test]
fn settings_that_close_the_api_to_their_author_need_a_confirmation() {
    let node = TestNode::configured("");

    for patch in [
        json!({"plugin.restapi.allowedIPs": "192.0.2.1"}),
        json!({"plugin.restapi.enabled": "false"}),
        json!({"plugin.restapi.httpAuth": "basic"}),
    ] {
        let error = node.api().patch("/properties", patch).fails(LOCKOUT);
        assert!(error["message"].str().contains("confirmLockout=true"));
    }
}
