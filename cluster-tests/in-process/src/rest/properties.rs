//! System properties.

use cluster_tests::rest::Client;

use super::PROLOG;
use crate::harness::TestNode;

const PATH: &str = "/system/properties";
const UNKNOWN: (u16, &str, &str) = (404, "PropertyNotFoundException", "Could not find property");

fn assert_not_found(client: &Client, method: &str, key: &str) {
    let (status, exception, message) = UNKNOWN;
    client
        .send(method, &format!("{PATH}/{key}"), None)
        .assert_error(status, exception, message, key);
}

fn json(key: &str, value: &str) -> String {
    format!(r#"{{"key":"{key}","value":"{value}"}}"#)
}

#[test]
fn a_property_is_created_read_updated_and_deleted() {
    let node = TestNode::start();
    let (xml, client) = (node.client().xml(), node.client().json());
    assert_not_found(&client, "GET", "lamp.color");
    client
        .body(
            "POST",
            PATH,
            r#"<property key="lamp.color" value="amber"/>"#,
        )
        .assert_status(201);
    client
        .get("/system/properties/lamp.color")
        .assert_body(r#"{"key":"lamp.color","value":"amber"}"#);
    xml.get("/system/properties/lamp.color")
        .assert_body(&format!(
            r#"{PROLOG}<property key="lamp.color" value="amber"/>"#
        ));
    // It never conflicts, and scalars become text.
    client
        .body("POST", PATH, r#"{"key":"lamp.color","value":12.50}"#)
        .assert_status(201);
    client
        .get("/system/properties/lamp.color")
        .assert_body(&json("lamp.color", "12.50"));
    client
        .body(
            "PUT",
            "/system/properties/lamp.color",
            r#"{"@key":"lamp.color","@value":"red"}"#,
        )
        .assert_status(200);
    client
        .get("/system/properties/lamp.color")
        .assert_body(&json("lamp.color", "red"));
    client
        .body(
            "PUT",
            "/system/properties/lamp.color",
            &json("lamp.color", ""),
        )
        .assert_status(200);
    xml.get("/system/properties/lamp.color")
        .assert_body(&format!(r#"{PROLOG}<property key="lamp.color" value=""/>"#));
    client
        .delete("/system/properties/lamp.color")
        .assert_status(200);
    assert_not_found(&client, "GET", "lamp.color");
    assert_not_found(&client, "DELETE", "lamp.color");
    assert_not_found(&client, "GET", "LAMP.color");
}

#[test]
fn keys_are_stored_without_a_trailing_dot_or_surrounding_space() {
    let node = TestNode::start();
    let client = node.client().json();
    for (given, stored) in [
        ("dot.", "dot"),
        (" space ", "space"),
        ("..", "."),
        (" . ", "."),
    ] {
        client
            .body("POST", PATH, &json(given, "1"))
            .assert_status(201);
        client
            .get(&format!("{PATH}/{}", stored.replace(' ', "%20")))
            .assert_body(&json(stored, "1"));
    }
    // Names have no structure, whatever they look like.
    for key in ["x.jsp", "a..b", "a/b", "50%", "\u{e9}"] {
        client
            .body("POST", PATH, &json(key, "1"))
            .assert_status(201);
        let escaped: String = key.bytes().map(|byte| format!("%{byte:02X}")).collect();
        client
            .get(&format!("{PATH}/{escaped}"))
            .assert_body(&json(key, "1"));
    }
}

#[test]
fn deleting_a_property_deletes_its_children() {
    let node = TestNode::start();
    let client = node.client().json();
    for key in ["t", "t.a", "t.a.b", "tt", "u.a"] {
        client
            .body("POST", PATH, &json(key, "1"))
            .assert_status(201);
    }
    assert_not_found(&client, "DELETE", "u");
    client.delete("/system/properties/t").assert_status(200);
    for key in ["t", "t.a", "t.a.b"] {
        assert_not_found(&client, "GET", key);
    }
    client
        .get("/system/properties/tt")
        .assert_body(&json("tt", "1"));
    client
        .get("/system/properties/u.a")
        .assert_body(&json("u.a", "1"));
    let log = client.get("/logs/security?limit=1").value();
    assert_eq!(log["logs"][0]["summary"], "deleted server property t");
    let details = log["logs"][0]["details"].as_str().unwrap();
    assert!(
        details.starts_with("also deleted: t.a, t.a.b\n")
            && details.ends_with("via REST API from 127.0.0.1"),
        "{details}"
    );
}

#[test]
fn an_update_is_checked_in_order() {
    let node = TestNode::start();
    let client = node.client().json();
    let mismatch = "Path property name and entity property name doesn't match";
    client
        .body("POST", PATH, &json("here", "1"))
        .assert_status(201);
    let put = |path: &str, body: &str| client.body("PUT", &format!("{PATH}/{path}"), body);
    // A missing property is reported first, with the key of the body.
    put("none", &json("none", "1")).assert_error(
        404,
        "PropertyNotFoundException",
        "Could not find property for update",
        "none",
    );
    put("none", &json("here", "1")).assert_error(
        404,
        "PropertyNotFoundException",
        "Could not find property for update",
        "here",
    );
    let unnamed = put("none", r#"{"value":"1"}"#);
    assert_eq!(
        (unnamed.status, unnamed.text().as_str()),
        (
            404,
            r#"{"message":"Could not find property for update","exception":"PropertyNotFoundException"}"#
        )
    );
    put("here", &json("there", "1")).assert_error(
        400,
        "IllegalArgumentException",
        mismatch,
        "here",
    );
    put("here", &json("Here", "1")).assert_error(400, "IllegalArgumentException", mismatch, "here");
    put("here", r#"{"value":"1"}"#).assert_error(400, "IllegalArgumentException", mismatch, "here");
    put("here", "").assert_error(400, "IllegalArgumentException", mismatch, "here");
    put("here", "null").assert_error(400, "IllegalArgumentException", mismatch, "here");
    put("here", r#"{"key":"here"}"#).assert_error(
        400,
        "IllegalArgumentException",
        "Property value is missing",
        "here",
    );
    client
        .get("/system/properties/here")
        .assert_body(&json("here", "1"));
}

#[test]
fn bad_properties_are_refused() {
    let node = TestNode::start();
    let client = node.client().json();
    let long = |n: usize| "x".repeat(n);
    for body in [
        r#"{"value":"1"}"#,
        r#"{"key":"","value":"1"}"#,
        r#"{"key":".","value":"1"}"#,
        "{}",
        "null",
        "",
    ] {
        client.body("POST", PATH, body).assert_error(
            400,
            "IllegalArgumentException",
            "Property key is missing",
            "",
        );
    }
    client.body("POST", PATH, r#"{"key":"k"}"#).assert_error(
        400,
        "IllegalArgumentException",
        "Property value is missing",
        "k",
    );
    client
        .body("POST", PATH, &json("k", &long(16_384)))
        .assert_status(201);
    client
        .body("POST", PATH, &json("k", &long(16_385)))
        .assert_error(
            400,
            "IllegalArgumentException",
            "The property value is longer than 16384 characters",
            "k",
        );
    client
        .body("POST", PATH, &json(&long(255), "v"))
        .assert_status(201);
    client
        .body("POST", PATH, &json(&long(256), "v"))
        .assert_error(
            400,
            "IllegalArgumentException",
            "The property key is longer than 255 characters",
            &long(256),
        );
    for (kind, body) in [
        ("application/json", "{"),
        ("application/json", "[1]"),
        ("application/xml", "<property"),
        ("application/xml", "<wrong/>"),
    ] {
        assert_eq!(
            client
                .send("POST", PATH, Some((kind, body.as_bytes())))
                .status,
            400,
            "{body}"
        );
    }
}

#[test]
fn the_list_has_the_effective_values_in_order() {
    let node = TestNode::start();
    let (xml, client) = (node.client().xml(), node.client().json());
    client
        .body("POST", PATH, &json("Zed", "1"))
        .assert_status(201);
    client
        .body("POST", PATH, &json("update.frequency", "nonsense"))
        .assert_status(201);
    client
        .body("POST", PATH, &json("httpbind.CSP.enabled", "yes"))
        .assert_status(201);
    let listing = client.get(PATH).value();
    let properties = listing["property"].as_array().unwrap();
    assert!(properties.len() > 270);
    let keys: Vec<Vec<u16>> = properties
        .iter()
        .map(|property| property["key"].as_str().unwrap().encode_utf16().collect())
        .collect();
    assert!(keys.is_sorted());
    let value = |key: &str| {
        properties
            .iter()
            .find(|property| property["key"] == key)
            .map(|property| property["value"].clone())
    };
    assert_eq!(value("Zed").unwrap(), "1");
    assert_eq!(value("xmpp.client.idle").unwrap(), "360000");
    assert_eq!(value("update.frequency").unwrap(), "48");
    assert_eq!(value("xmpp.domain").unwrap(), "example.org");
    assert!(value("sasl.realm").unwrap().is_null());
    assert_eq!(value("ldap.host"), None);
    // For a boolean every text but `true` is false, whatever the default.
    assert_eq!(value("httpbind.CSP.enabled").unwrap(), "false");
    assert!(
        xml.get(PATH)
            .text()
            .contains(r#"<property key="sasl.realm"/>"#)
    );
    assert!(xml.get(PATH).text().starts_with(&format!(
        r#"{PROLOG}<properties><property key="Zed" value="1"/>"#
    )));
    // Registered properties can be read and updated before they are stored, but not deleted.
    client
        .get("/system/properties/sasl.realm")
        .assert_body(r#"{"key":"sasl.realm"}"#);
    client
        .get("/system/properties/xmpp.auth.anonymous")
        .assert_body(&json("xmpp.auth.anonymous", "false"));
    assert_not_found(&client, "DELETE", "xmpp.auth.anonymous");
    client
        .body(
            "PUT",
            "/system/properties/xmpp.auth.anonymous",
            &json("xmpp.auth.anonymous", "TRUE"),
        )
        .assert_status(200);
    // The list has the effective value, the property itself the stored text.
    client
        .get("/system/properties/xmpp.auth.anonymous")
        .assert_body(&json("xmpp.auth.anonymous", "TRUE"));
    assert!(
        client
            .get(PATH)
            .text()
            .contains(&json("xmpp.auth.anonymous", "true"))
    );
    client
        .get("/system/properties/update.frequency")
        .assert_body(&json("update.frequency", "nonsense"));
    client
        .delete("/system/properties/xmpp.auth.anonymous")
        .assert_status(200);
    client
        .get("/system/properties/xmpp.auth.anonymous")
        .assert_body(&json("xmpp.auth.anonymous", "false"));
}

#[test]
fn secrets_are_masked_and_the_mask_is_refused_as_a_value() {
    let node = TestNode::start();
    let client = node.client().json();
    client.set_property("xmpp.relay.secret", "sesame");
    client
        .get("/system/properties/xmpp.relay.secret")
        .assert_body(&json("xmpp.relay.secret", "***"));
    let listed = client.get(PATH).text();
    assert!(listed.contains(&json("xmpp.relay.secret", "***")) && !listed.contains("sesame"));
    let refusal =
        "xmpp.relay.secret cannot be set to the mask that hides its value; send the real value";
    client
        .body("POST", PATH, &json("xmpp.relay.secret", "***"))
        .assert_error(
            400,
            "IllegalArgumentException",
            refusal,
            "xmpp.relay.secret",
        );
    client
        .body("POST", PATH, &json("lamp", "***"))
        .assert_status(201);
    client
        .body("POST", PATH, &json("mail.smtp.Password", "hunter2"))
        .assert_status(201);
    client
        .get("/system/properties/mail.smtp.Password")
        .assert_body(&json("mail.smtp.Password", "***"));
    assert!(!client.get("/logs/security").text().contains("hunter2"));
    let clear = TestNode::configured("[rest]\nmask_secrets = false\n");
    let client = clear.client().json();
    client.set_property("xmpp.relay.secret", "sesame");
    client
        .get("/system/properties/xmpp.relay.secret")
        .assert_body(&json("xmpp.relay.secret", "sesame"));
}

#[test]
fn the_secret_is_never_empty() {
    let node = TestNode::start();
    let (client, admin) = (
        node.client().json(),
        node.http()
            .json()
            .basic("admin", cluster_tests::node::PASSWORD),
    );
    let own_path = "/hearth/v1/properties/plugin.restapi.secret";
    let stored = || admin.absolute("GET", own_path, None).value()["value"].clone();
    client.set_property("plugin.restapi.secret", "other-secret");
    assert_eq!(client.get(PATH).status, 401);
    let other = node.http().header("Authorization", "other-secret");
    other
        .absolute("DELETE", &format!("{own_path}?recursive=true"), None)
        .assert_status(200);
    for offered in ["other-secret", "", " ", "***"] {
        assert_eq!(
            node.http()
                .header("Authorization", offered)
                .get(PATH)
                .status,
            401,
            "{offered:?}"
        );
    }
    assert_eq!(stored(), "***");
    admin.set_property("plugin.restapi.secret", "");
    assert_eq!(stored(), "***");
    assert_eq!(
        node.http().header("Authorization", "").get(PATH).status,
        401
    );
}

#[test]
fn dynamic_properties_take_effect_at_once() {
    let node = TestNode::start();
    let (client, admin) = (
        node.client().json(),
        node.http()
            .json()
            .basic("admin", cluster_tests::node::PASSWORD),
    );
    let set = |key: &str, value: &str| admin.set_property(key, value);
    set("plugin.restapi.httpAuth", "basic");
    assert_eq!(
        (client.get(PATH).status, admin.get(PATH).status),
        (401, 200)
    );
    set("plugin.restapi.allowedIPs", "127.0.0.0/8");
    assert_eq!(admin.get(PATH).status, 200);
    set("plugin.restapi.enabled", "false");
    assert_eq!(
        (
            admin.get(PATH).status,
            node.http().get("/system/liveness").status
        ),
        (403, 200)
    );
}

#[test]
fn a_missing_value_deletes_if_that_is_configured() {
    let node = TestNode::configured("[rest]\nnull_property_deletes = true\n");
    let client = node.client().json();
    client
        .body("POST", PATH, &json("t", "1"))
        .assert_status(201);
    client
        .body("POST", PATH, &json("t.a", "1"))
        .assert_status(201);
    client
        .body(
            "PUT",
            "/system/properties/t.a",
            r#"{"key":"t.a","value":null}"#,
        )
        .assert_status(200);
    assert_not_found(&client, "GET", "t.a");
    client
        .body("POST", PATH, r#"{"key":"t"}"#)
        .assert_status(201);
    assert_not_found(&client, "GET", "t");
    client
        .body("POST", PATH, r#"{"key":"t"}"#)
        .assert_status(201);
}
