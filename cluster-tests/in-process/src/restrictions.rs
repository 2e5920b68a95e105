//! A restriction is applied or refused, and Openfire's routes do not reach the API's own settings.

use cluster_tests::node::SECRET;
use serde_json::json;

use crate::harness::{Checked, Json, TestNode};

const FORBIDDEN: (u16, &str) = (403, "NotAllowedException");

#[test]
fn a_restriction_that_would_be_ignored_is_refused() {
    let node = TestNode::configured("");

    for (key, value, advice) in [
        ("xmpp.client.login.allowed", "192.0.2.1", "use a firewall"),
        ("sasl.mechs.00001", "GSSAPI", "offers PLAIN and SCRAM"),
        (
            "adminConsole.access.ip-allowlist",
            "192.0.2.1",
            "plugin.restapi.allowedIPs",
        ),
        (
            "adminConsole.access.ip-allowList",
            "192.0.2.1",
            "did you mean",
        ),
        (
            "Plugin.restapi.allowedIps",
            "192.0.2.1",
            "did you mean plugin.restapi.allowedIPs?",
        ),
    ] {
        for response in [
            node.openfire()
                .post("/system/properties", json!({"key": key, "value": value})),
            node.api().patch("/properties", json!({key: value})),
            node.api()
                .post("/manifest", json!({"properties": {key: value}})),
        ] {
            let error = response.with_status(400);
            assert!(error["message"].str().contains(advice), "{error}");
        }
    }

    node.set_property("xmpp.client.login.allowed", "");
    node.set_property("xmpp.client.roster.active", "true");
}

#[test]
fn the_routes_of_openfire_do_not_reach_the_settings_of_the_api() {
    let node = TestNode::configured("[rest]\nnull_property_deletes = true");
    let openfire = node.openfire();
    assert!(
        !openfire
            .get("/system/properties")
            .text()
            .contains("plugin.restapi.")
    );
    assert!(
        node.api()
            .get("/effective-properties")
            .text()
            .contains("plugin.restapi.enabled")
    );

    for key in [
        "plugin.restapi.enabled",
        "plugin.restapi.enabled.",
        "plugin.restapi.unknown",
    ] {
        let (path, property) = (
            format!("/system/properties/{key}"),
            json!({"key": key, "value": "false"}),
        );
        openfire.get(&path).fails(FORBIDDEN);
        openfire.put(&path, property.clone()).fails(FORBIDDEN);
        openfire
            .post("/system/properties", property)
            .fails(FORBIDDEN);
        openfire.delete(&path).fails(FORBIDDEN);
    }

    for parent in ["plugin", "plugin.restapi"] {
        node.set_property(parent, "stored");
        let path = format!("/system/properties/{parent}");
        openfire.delete(&path).fails(FORBIDDEN);
        openfire.put(&path, json!({"key": parent})).fails(FORBIDDEN);
        openfire
            .post("/system/properties", json!({"key": parent}))
            .fails(FORBIDDEN);
    }
}

#[test]
fn either_switch_disables_the_user_service_and_the_kind_of_credentials_does_not() {
    for (in_file, property, expected) in [(true, true, 200), (true, false, 403), (false, true, 403)]
    {
        let node = TestNode::configured(&format!("[userservice]\nenabled = {in_file}"));
        let settings = json!({"plugin.userservice.enabled": property.to_string(), "plugin.restapi.httpAuth": "basic"});
        let api = node.api().query("confirmLockout", true);
        api.patch("/properties", settings).ok();

        let response = node
            .openfire()
            .get(&format!("/userservice?type=grouplist&secret={SECRET}"));
        assert_eq!(response.status, expected, "{}", response.text());
        assert_eq!(response.text().contains("<result"), expected == 200);
    }
}
