//! API keys.

use std::time::Duration;

use cluster_tests::{Client, Response, wait_for};
use hearth_base::clock::Timestamp;
use hearth_base::scopes::{Area, Scope};
use serde_json::{Value, json};

use super::users;
use crate::harness::TestNode;

const KEYS: &str = "/hearth/v1/keys";

fn request(client: &Client, method: &str, path: &str, body: &Value) -> Response {
    let bytes = body.to_string().into_bytes();
    let body = (!body.is_null()).then_some(("application/json", bytes.as_slice()));
    client.absolute(method, &format!("{KEYS}{path}"), body)
}

/// Creates a key, and returns its secret.
#[track_caller]
fn create(client: &Client, name: &str, scopes: &[&str], more: Value) -> String {
    let mut body = json!({ "name": name, "scopes": scopes, "expires": null });
    if let (Some(body), Value::Object(more)) = (body.as_object_mut(), more) {
        body.extend(more);
    }
    let response = request(client, "POST", "", &body);
    assert_eq!(response.status, 201, "{}", response.text());
    response.value()["key"].as_str().unwrap().to_owned()
}

fn client_with_key(node: &TestNode, key: &str) -> Client {
    node.http()
        .json()
        .header("Authorization", &format!("Bearer {key}"))
}

/// An endpoint that is not public.
struct Endpoint {
    method: String,
    path: String,
    /// The scope that an API key needs.
    scope: Option<Scope>,
}

/// A path for the template, with names that do not exist.
fn example_path(template: &str) -> String {
    let segments = template.split('/').map(|segment| match segment {
        "{affiliation}" => "members",
        "{kind}" => "groups",
        segment if segment.starts_with('{') => "nobody",
        segment => segment,
    });
    segments.collect::<Vec<_>>().join("/")
}

fn documented_scope(operation: &Value) -> Option<Scope> {
    let description = operation["description"].as_str()?;
    let (_, rest) = description.rsplit_once("An API key needs the scope `")?;
    rest.split_once('`')?.0.parse().ok()
}

/// The endpoints of both APIs, from their OpenAPI documents, which are generated from the routing
/// tables.
fn endpoints(node: &TestNode) -> Vec<Endpoint> {
    let mut endpoints = Vec::new();
    for base in ["/plugins/restapi/v1", "/hearth/v1"] {
        let url = format!("{base}/openapi.json");
        let document = node.client().absolute("GET", &url, None).value();
        let server = document["servers"][0]["url"].as_str().unwrap();
        let before = endpoints.len();
        for (template, operations) in document["paths"].as_object().unwrap() {
            for (method, operation) in operations.as_object().unwrap() {
                if operation["security"] != json!([]) {
                    endpoints.push(Endpoint {
                        method: method.to_uppercase(),
                        path: format!("{server}{}", example_path(template)),
                        scope: documented_scope(operation),
                    });
                }
            }
        }
        assert!(endpoints.len() - before > 20, "too few endpoints in {url}");
        // A document does not describe itself.
        endpoints.extend(["json", "yaml"].map(|format| Endpoint {
            method: "GET".to_owned(),
            path: format!("{base}/openapi.{format}"),
            scope: None,
        }));
    }
    endpoints
}

#[test]
fn every_endpoint_needs_its_scope() {
    let node = TestNode::start();
    // These need no scope: the change feed is filtered by what the key can read, and webhooks and
    // jobs belong to their creator.
    let open = [
        "/openapi.yaml",
        "/openapi.json",
        "/keys/self",
        "/whoami",
        "/changes",
        "/webhooks",
        "/webhooks/nobody",
        "/webhooks/nobody/rotate",
        "/webhooks/nobody/takeover",
        "/jobs",
        "/jobs/nobody",
        "/jobs/nobody/failures",
        // Their scopes depend on the kinds, as the in-process tests of manifests check.
        "/manifest",
        "/manifest/diff",
        "/manifest/groups",
        // No scope is enough for this one.
        "/certificate",
    ];
    let endpoints = endpoints(&node);
    for (area, name) in Area::ALL {
        for writes in [false, true] {
            if writes && !area.is_writable() {
                continue;
            }
            let scope = Scope { area, writes };
            let name = format!("{name}-{writes}");
            let client = client_with_key(
                &node,
                &create(&node.client(), &name, &[&scope.to_string()], json!({})),
            );
            for endpoint in &endpoints {
                let Endpoint { method, path, .. } = endpoint;
                // Draining the node would end the test.
                if path.ends_with("/drain") {
                    continue;
                }
                let response = client.absolute(method, path, None);
                // A backup is not UTF-8.
                let text = String::from_utf8_lossy(&response.body);
                let what = format!("{scope}: {method} {path}: {text}");
                let Some(needed) = endpoint.scope else {
                    assert!(open.iter().any(|open| path.ends_with(open)), "{what}");
                    if path.contains("/openapi.") {
                        assert_ne!(response.status, 403, "{what}");
                    }
                    continue;
                };
                if scope.includes(needed) {
                    assert!(!text.contains("lacks the scope"), "{what}");
                    continue;
                }
                assert_eq!(response.status, 403, "{what}");
                let message = format!("The API key {name} lacks the scope {needed}");
                assert_eq!(response.value()["message"], message, "{what}");
                let challenge = format!(r#"Bearer error="insufficient_scope", scope="{needed}""#);
                assert_eq!(
                    response.header("www-authenticate"),
                    Some(challenge.as_str())
                );
            }
        }
    }
}

#[test]
fn old_clients_use_a_key_in_place_of_the_secret_or_the_password() {
    let node = TestNode::start();
    users(&node, &["ann"]);
    let key = create(&node.client(), "portal", &["users:read"], json!({}));
    for client in [
        node.http().header("Authorization", &key),
        node.http().basic("whoever", &key),
        client_with_key(&node, &key),
    ] {
        assert_eq!(client.get("/users/ann").status, 200);
        assert_eq!(client.delete("/users/ann").status, 403);
    }
    let wrong = format!("{}0", &key[..key.len() - 1]);
    for wrong in [
        wrong.as_str(),
        "hearth_portal_",
        "hearth__",
        "hearth_other_x",
    ] {
        if wrong != key {
            assert_eq!(client_with_key(&node, wrong).get("/users/ann").status, 401);
        }
    }
    let own = request(&client_with_key(&node, &key), "GET", "/self", &Value::Null).value();
    assert_eq!(own["scopes"], json!(["users:read"]));
    request(&node.client(), "DELETE", "/portal", &Value::Null).assert_status(200);
    assert_eq!(client_with_key(&node, &key).get("/users/ann").status, 401);
}

mod timing {
    use super::*;

    #[test]
    fn a_key_expires_on_time() {
        let node = TestNode::start();
        let soon = Timestamp(Timestamp::now().millis() + 3000);
        let expires = json!({ "expires": soon.to_stamp() });
        let key = create(&node.client(), "short", &["users:read"], expires);
        assert_eq!(client_with_key(&node, &key).get("/users").status, 200);
        wait_for("the key to expire", Duration::from_secs(20), || {
            let status = client_with_key(&node, &key).get("/users").status;
            if status == 401 {
                Ok(())
            } else {
                Err(status.to_string())
            }
        });
    }
}

#[test]
fn after_a_rotation_both_secrets_are_valid_during_the_overlap() {
    let node = TestNode::start();
    let client = node.client().json();
    let first = create(&client, "portal", &["users:read"], json!({}));
    let rotate = |overlap: u64| {
        let rotated = request(
            &client,
            "POST",
            "/portal/rotate",
            &json!({ "overlap": overlap }),
        );
        assert_eq!(rotated.status, 200, "{}", rotated.text());
        rotated.value()["key"].as_str().unwrap().to_owned()
    };
    let works = |key: &str| client_with_key(&node, key).get("/users").status == 200;
    let second = rotate(3600);
    assert!(first != second && works(&first) && works(&second));
    let third = rotate(0);
    assert!(!works(&first) && !works(&second) && works(&third));
    // A retry after a lost response gets the same secret.
    let client = client.clone().header("Idempotency-Key", "once");
    let again = || request(&client, "POST", "/portal/rotate", &json!({ "overlap": 0 }));
    let (fourth, retried) = (again().value(), again().value());
    assert_eq!(fourth, retried);
    assert!(works(fourth["key"].as_str().unwrap()));
}

#[test]
fn updating_a_key_requires_its_current_etag() {
    let node = TestNode::start();
    let client = node.client().json();
    let key = create(&client, "portal", &["users:read"], json!({}));
    let body = json!({ "scopes": ["groups:read"], "expires": null });
    assert_eq!(request(&client, "PUT", "/portal", &body).status, 428);
    let read = request(&client, "GET", "/portal", &Value::Null);
    assert!(!read.text().contains(&key[key.len() - 20..]));
    let tag = read.header("etag").unwrap();
    let matching = client.clone().header("If-Match", tag);
    request(&matching, "PUT", "/portal", &body).assert_status(200);
    assert_eq!(request(&matching, "PUT", "/portal", &body).status, 412);
    assert_eq!(client_with_key(&node, &key).get("/users").status, 403);
    assert_eq!(client_with_key(&node, &key).get("/groups").status, 200);
}

#[test]
fn bad_keys_are_refused() {
    let node = TestNode::start();
    let client = node.client().json();
    let good = json!({ "name": "a", "scopes": ["users:read"], "expires": null });
    for (member, value) in [
        ("name", json!("A b")),
        ("name", json!("self")),
        ("name", json!("")),
        ("scopes", json!([])),
        ("scopes", json!(["users:all"])),
        ("expires", json!("tomorrow")),
        ("expires", json!("2001-01-01T00:00:00Z")),
        ("addresses", json!(["here"])),
        ("rate", json!({ "requests": 0, "seconds": 1 })),
        ("rat", json!(1)),
    ] {
        let mut body = good.clone();
        body[member] = value;
        let response = request(&client, "POST", "", &body);
        assert_eq!(response.status, 400, "{body}: {}", response.text());
    }
    let silent = json!({ "name": "a", "scopes": ["users:read"] });
    assert_eq!(request(&client, "POST", "", &silent).status, 400);
    assert_eq!(request(&client, "POST", "", &good).status, 201);
    assert_eq!(request(&client, "POST", "", &good).status, 409);
}

#[test]
fn a_key_works_only_from_its_addresses() {
    let node = TestNode::start();
    let from = |addresses: &str| json!({ "addresses": [addresses] });
    let here = create(&node.client(), "here", &["users:read"], from("127.0.0.0/8"));
    let there = create(&node.client(), "there", &["users:read"], from("10.0.0.0/8"));
    assert_eq!(client_with_key(&node, &here).get("/users").status, 200);
    assert_eq!(client_with_key(&node, &there).get("/users").status, 401);
}

#[test]
fn room_passwords_are_hidden_without_the_write_scope() {
    let node = TestNode::start();
    let room = r#"{"roomName":"tea","password":"sesame","persistent":true}"#;
    node.client()
        .body("POST", "/chatrooms", room)
        .assert_status(201);
    for (name, scope, sees) in [("r", "rooms:read", false), ("w", "rooms:write", true)] {
        let client = client_with_key(&node, &create(&node.client(), name, &[scope], json!({})));
        for path in ["/chatrooms/tea", "/chatrooms?type=all"] {
            let response = client.get(path);
            assert_eq!(response.status, 200);
            assert_eq!(response.text().contains("sesame"), sees, "{scope} {path}");
        }
    }
}
