//! Entity tags and conditional requests.

use cluster_tests::{Client, Response};

use super::users;
use crate::harness::TestNode;

/// The ETag of a path, requested the way `curl --etag-compare` does the first time.
#[track_caller]
fn tag(client: &Client, path: &str) -> String {
    let response = client.clone().header("If-None-Match", r#""""#).get(path);
    assert_eq!(response.status, 200, "{path}: {}", response.text());
    let tag = response.header("etag");
    tag.unwrap_or_else(|| panic!("no tag of {path}")).to_owned()
}

fn write(client: &Client, (name, value): (&str, &str), write: &Write<'_>) -> Response {
    let client = client.clone().header(name, value);
    let (method, path, body) = *write;
    match body {
        "" => client.send(method, path, None),
        body => client.body(method, path, body),
    }
}

type Write<'a> = (&'a str, &'a str, &'a str);

/// Each resource, and two changes that its ETag guards.
const ITEMS: &[(&str, Write<'static>, Write<'static>)] = &[
    (
        "/users/ann",
        ("PUT", "/users/ann", r#"{"name":"Ann"}"#),
        ("DELETE", "/users/ann", ""),
    ),
    (
        "/users/ann/roster",
        ("POST", "/users/ann/roster", r#"{"jid":"bob@localhost"}"#),
        ("DELETE", "/users/ann/roster/bob@localhost", ""),
    ),
    (
        "/users/ann/vcard",
        ("PUT", "/users/ann/vcard", "<vCard xmlns='vcard-temp'/>"),
        ("DELETE", "/users/ann/vcard", ""),
    ),
    (
        "/groups/crew",
        ("POST", "/users/ann/groups/crew", ""),
        (
            "PUT",
            "/groups/crew",
            r#"{"name":"crew","description":"d"}"#,
        ),
    ),
    (
        "/system/properties/a.b",
        (
            "PUT",
            "/system/properties/a.b",
            r#"{"key":"a.b","value":"2"}"#,
        ),
        ("DELETE", "/system/properties/a.b", ""),
    ),
    (
        "/chatrooms/tea",
        ("POST", "/chatrooms/tea/members/ann", ""),
        (
            "PUT",
            "/chatrooms/tea",
            r#"{"roomName":"tea","description":"d"}"#,
        ),
    ),
];

fn populated_node() -> TestNode {
    let node = TestNode::start();
    users(&node, &["ann", "bob"]);
    let client = node.client();
    let vcard = "<vCard xmlns='vcard-temp'><FN>Ann</FN></vCard>";
    client
        .body("PUT", "/users/ann/vcard", vcard)
        .assert_status(200);
    for (path, body) in [
        ("/groups", r#"{"name":"crew","description":""}"#),
        ("/system/properties", r#"{"key":"a.b","value":"1"}"#),
        ("/chatrooms", r#"{"roomName":"tea"}"#),
    ] {
        client.body("POST", path, body).assert_status(201);
    }
    node
}

#[test]
fn a_write_with_a_stale_etag_changes_nothing() {
    let node = populated_node();
    let client = node.client();
    for (path, first, second) in ITEMS.iter().rev() {
        let old = tag(&client, path);
        let done = write(&client, ("If-Match", &old), first);
        assert!(done.status < 300, "{first:?}: {}", done.text());
        let new = tag(&client, path);
        assert_ne!(old, new, "{path}");
        write(&client, ("If-Match", &old), second).assert_error(
            412,
            "PreconditionFailedException",
            "The resource does not match the precondition of the request",
            &format!("/plugins/restapi/v1{}", second.1),
        );
        assert_eq!(new, tag(&client, path), "{path}");
        let (version, _) = new.split_once('.').unwrap();
        let zipped = format!("W/{version}.other-gzip\"");
        let done = write(&client, ("If-Match", &zipped), second);
        assert!(done.status < 300, "{second:?}: {}", done.text());
    }
}

#[test]
fn a_current_etag_gets_304() {
    let node = populated_node();
    let client = node.client().json();
    for path in [
        "/users/ann",
        "/users",
        "/chatrooms",
        "/system/properties",
        "/sessions",
    ] {
        let tag = tag(&client, path);
        for known in [tag.clone(), format!(r#""x", W/{tag}"#), "*".into()] {
            let response = client.clone().header("If-None-Match", &known).get(path);
            assert_eq!(
                (response.status, response.text().as_str()),
                (304, ""),
                "{path}"
            );
            assert_eq!(response.header("etag"), Some(tag.as_str()));
        }
        let other = node.client().xml().header("If-None-Match", &tag).get(path);
        assert_eq!(other.status, 200, "another format has another ETag: {path}");
        let outdated = client.clone().header("If-Match", r#""x""#).get(path);
        assert_eq!(outdated.status, 412, "{path}");
    }
    let before = tag(&client, "/users");
    users(&node, &["cyd"]);
    assert_ne!(before, tag(&client, "/users"));
}

#[test]
fn an_unconditional_request_gets_no_etag() {
    let node = populated_node();
    for (path, ..) in ITEMS {
        let response = node.client().get(path);
        assert_eq!((response.status, response.header("etag")), (200, None));
    }
}

#[test]
fn other_errors_take_precedence_over_preconditions() {
    let node = populated_node();
    let client = node.client();
    let star = ("If-Match", "*");
    let status = |header, request: Write<'_>| write(&client, header, &request).status;
    assert_eq!(status(star, ("DELETE", "/users/eve", "")), 404);
    assert_eq!(
        status(
            star,
            ("PUT", "/groups/none", r#"{"name":"none","description":""}"#)
        ),
        404
    );
    let room = r#"{"roomName":"new"}"#;
    assert_eq!(status(star, ("PUT", "/chatrooms/new", room)), 412);
    let new = ("If-None-Match", "*");
    assert_eq!(status(new, ("PUT", "/chatrooms/new", room)), 200);
    assert_eq!(status(new, ("PUT", "/chatrooms/new", room)), 412);
    // The request changes nothing, but the precondition is still evaluated.
    assert_eq!(
        status(("If-Match", r#""x""#), ("PUT", "/users/ann", "")),
        412
    );
    assert_eq!(status(star, ("DELETE", "/users/a@b@c/vcard", "")), 412);
    for bad in ["x", r#""x" "y""#, r#""x",*"#] {
        assert_eq!(status(("If-Match", bad), ("DELETE", "/users/ann", "")), 400);
    }
    let user = r#"{"username":"eve","password":"p"}"#;
    assert_eq!(status(star, ("POST", "/users", user)), 400);
    assert_eq!(client.get("/users/eve").status, 404);
}

#[test]
fn a_retry_of_a_conditional_write_gets_the_original_response() {
    let node = populated_node();
    let client = node.client().header("Idempotency-Key", "k");
    let old = tag(&node.client(), "/users/ann");
    let change = ("PUT", "/users/ann", r#"{"name":"Ann"}"#);
    write(&client, ("If-Match", &old), &change).assert_status(200);
    write(&client, ("If-Match", &old), &change).assert_status(200);
    let newer = tag(&node.client(), "/users/ann");
    assert_eq!(write(&client, ("If-Match", &newer), &change).status, 422);
}
