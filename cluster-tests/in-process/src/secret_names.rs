//! One list of secret names serves the API, the audit log, reports and exports.

use serde_json::json;

use crate::harness::{Checked, Json, TestNode};

const SECRETS: [&str; 7] = [
    "ldap.adminPassword",
    "oidc.clientSecret",
    "plugin.push.apiKey",
    "plugin.push.api_key",
    "plugin.bot.token",
    "plugin.jwt.privateKey",
    "xmpp.socket.ssl.keypass",
];

fn node_with_secrets() -> TestNode {
    let node = TestNode::start();
    for key in SECRETS {
        node.set_property(key, "planted-first");
    }

    let patch = json!({"plugin.bot.token": "planted-second", "plugin.bot.token.url": "visible"});
    node.api().patch("/properties", patch).ok();
    node
}

#[test]
fn no_reader_shows_a_secret_property() {
    let node = node_with_secrets();
    let (api, openfire) = (node.api().accept("*/*"), node.openfire());

    for (reader, path) in [
        (&openfire, "/system/properties"),
        (&openfire, "/system/properties/plugin.bot.token"),
        (&openfire, "/logs/security"),
        (&api, "/properties"),
        (&api, "/effective-properties"),
        (&api, "/cluster/diagnostics"),
        (&api, "/export"),
    ] {
        let response = reader.get(path);
        assert_eq!(response.status, 200, "{path}");
        assert!(!response.text().contains("planted"), "{path}");
    }
    assert_eq!(
        api.get("/properties").ok()["plugin.bot.token.url"],
        "visible"
    );
}

#[test]
fn writing_back_what_was_read_never_stores_the_mask() {
    let node = node_with_secrets();
    let audited = || node.openfire().get("/logs/security").text();

    let before = audited();
    node.api()
        .patch("/properties", node.api().get("/properties").ok())
        .ok();
    for key in SECRETS {
        let path = format!("/system/properties/{key}");
        let read = node.openfire().get(&path).ok();
        assert_eq!(read["value"], "***", "{key}");
        node.openfire().put(&path, read.clone()).with_status(400);
        node.openfire()
            .post("/system/properties", read)
            .with_status(400);
    }

    assert_eq!(audited(), before);
}

#[test]
fn an_export_names_the_secrets_that_it_leaves_out_and_has_nothing_to_import_for_them() {
    let node = node_with_secrets();
    node.set_property("xmpp.relay.secret", "");
    let export = node.api().accept("*/*").get("/export").text();

    for key in SECRETS.into_iter().chain(["plugin.restapi.secret"]) {
        assert!(
            export.contains(&format!("<omitted-property key='{key}'/>")),
            "{key}"
        );
        let mentions = export.matches(key).count() - export.matches(&format!("{key}.")).count();
        assert_eq!(mentions, 1, "{key}");
    }
    assert!(!export.contains("xmpp.relay.secret"));
    assert!(export.contains("visible"));
}

#[test]
fn the_audit_log_has_only_the_origin_of_a_webhook() {
    let node = TestNode::start();
    let webhook = json!({"url": "https://localhost:1/planted?token=planted", "types": ["rooms"]});
    let id = node.api().post("/webhooks", webhook).ok()["id"].clone();
    let moved = json!({"url": "https://localhost:2?planted"});
    node.api().patch(&format!("/webhooks/{id}"), moved).ok();

    let log = node.openfire().get("/logs/security").ok();
    assert!(!log.to_string().contains("planted"), "{log}");
    let summaries = log["logs"].each("summary");
    for expected in [
        "created a webhook to https://localhost:1".to_owned(),
        format!("changed webhook {id} to https://localhost:2"),
    ] {
        assert!(summaries.items().contains(&json!(expected)), "{summaries}");
    }
}
