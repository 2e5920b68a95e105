//! The checks that precede every endpoint.

use cluster_tests::{Client, node, rest::BASE};

use crate::harness::TestNode;

#[test]
fn requests_are_checked_in_a_fixed_order() {
    let node = TestNode::start();
    let anonymous = node.http();
    let path = |path: &str| format!("{BASE}{path}");
    // The order is: credentials, route, method, media types.
    anonymous.get("/nope").assert_error(
        401,
        "NotAuthorizedException",
        "Unauthorized",
        &path("/nope"),
    );
    anonymous.get("/users").assert_error(
        401,
        "NotAuthorizedException",
        "Unauthorized",
        &path("/users"),
    );
    let client = node.client();
    client
        .get("/nope")
        .assert_error(404, "NotFoundException", "Not Found", &path("/nope"));
    client
        .send("PATCH", "/users", Some(("text/plain", b"x")))
        .assert_error(
            405,
            "NotAllowedException",
            "Method Not Allowed",
            &path("/users"),
        );
    client
        .send("POST", "/users", Some(("text/plain", b"x")))
        .assert_error(
            415,
            "NotSupportedException",
            "Unsupported Media Type",
            &path("/users"),
        );
    client
        .send("POST", "/users", Some(("", b"{}")))
        .assert_error(
            415,
            "NotSupportedException",
            "Unsupported Media Type",
            &path("/users"),
        );
    client
        .send("POST", "/users", Some(("bogus", b"{}")))
        .assert_error(
            400,
            "IllegalArgumentException",
            "Bad Request",
            &path("/users"),
        );
    client
        .clone()
        .header("Accept", "text/html")
        .get("/users")
        .assert_error(
            406,
            "NotAcceptableException",
            "Not Acceptable",
            &path("/users"),
        );
}

#[test]
fn every_response_has_the_cors_and_cache_headers() {
    let node = TestNode::start();
    for response in [
        node.client().get("/users"),
        node.http().get("/users"),
        node.client().get("/nope"),
        node.http().send("OPTIONS", "/users", None),
    ] {
        assert_eq!(response.header("access-control-allow-origin"), Some("*"));
        let allowed = response.header("access-control-allow-headers").unwrap();
        let allowed: Vec<&str> = allowed.split(", ").collect();
        // The first four are Openfire's. Browsers send the others only if they are listed.
        let own = [
            "if-match",
            "if-none-match",
            "idempotency-key",
            "x-hearth-consistency",
            "last-event-id",
        ];
        assert_eq!(
            allowed[..4],
            ["origin", "content-type", "accept", "authorization"]
        );
        assert_eq!(allowed[4..], own);
        assert_eq!(
            response.header("access-control-allow-methods"),
            Some("GET, POST, PUT, DELETE, OPTIONS, HEAD")
        );
        assert_eq!(response.header("access-control-allow-credentials"), None);
        assert_eq!(response.header("cache-control"), Some("no-store"));
        assert_eq!(response.header("set-cookie"), None);
    }
}

#[test]
fn options_needs_no_credentials_and_lists_the_methods() {
    let node = TestNode::start();
    let response = node.http().send("OPTIONS", "/users/ann", None);
    response.assert_status(200);
    assert_eq!(
        response.header("allow"),
        Some("GET,PUT,DELETE,HEAD,OPTIONS")
    );
    assert_eq!(
        node.client()
            .send("PATCH", "/users/ann", None)
            .header("allow"),
        Some("GET,PUT,DELETE,HEAD,OPTIONS")
    );
    assert_eq!(node.http().send("OPTIONS", "/nope", None).status, 404);
}

#[test]
fn head_is_get_without_the_body() {
    let node = TestNode::start();
    let client = node.client();
    for path in ["/users/admin", "/users/nobody"] {
        let (get, head) = (client.get(path), client.send("HEAD", path, None));
        assert_eq!(
            (get.status, get.header("content-type")),
            (head.status, head.header("content-type"))
        );
        assert_eq!(
            head.header("content-length"),
            Some(get.body.len().to_string().as_str())
        );
        assert!(head.body.is_empty());
    }
    assert_eq!(client.send("HEAD", "/lockouts/admin", None).status, 405);
}

#[test]
fn administrators_and_holders_of_the_secret_may_call() {
    let node = TestNode::start();
    let status = |client: Client| client.get("/users").status;
    let with = |value: &str| node.http().header("Authorization", value);
    assert_eq!(status(node.client()), 200);
    assert_eq!(status(node.http().basic("admin", node::PASSWORD)), 200);
    assert_eq!(status(node.http().basic("ADMIN", node::PASSWORD)), 200);
    assert_eq!(status(with("basic YWRtaW46dGVzdC1wYXNzd29yZA==")), 200);
    assert_eq!(status(with("YWRtaW46dGVzdC1wYXNzd29yZA==")), 200);
    for wrong in [
        "",
        "Basic",
        "Basic !",
        "Basic YWRtaW4=",
        "Bearer test-secret-0123",
        " test-secret-012",
        "TEST-SECRET-0123",
    ] {
        assert_eq!(status(with(wrong)), 401, "{wrong:?}");
    }
    assert_eq!(status(node.http().basic("admin", "wrong")), 401);
    assert_eq!(status(node.http().basic("nobody", node::PASSWORD)), 401);
    assert_eq!(
        status(node.client().header("Authorization", node::SECRET)),
        401,
        "two headers are joined"
    );
}

#[test]
fn a_user_who_is_not_an_administrator_may_not_call() {
    let node = TestNode::start();
    node.client()
        .body(
            "POST",
            "/users",
            r#"{"username":"ann","password":"secret"}"#,
        )
        .assert_status(201);
    assert_eq!(node.http().basic("ann", "secret").get("/users").status, 401);
}

#[test]
fn a_changed_password_takes_effect_at_once() {
    let node = TestNode::start();
    let old = node.http().basic("admin", node::PASSWORD);
    assert_eq!(old.get("/users/admin").status, 200);
    old.body("PUT", "/users/admin", r#"{"password":"another"}"#)
        .assert_status(200);
    assert_eq!(old.get("/users/admin").status, 401);
    assert_eq!(
        node.http()
            .basic("admin", "another")
            .get("/users/admin")
            .status,
        200
    );
}

#[test]
fn requests_with_one_idempotency_key_are_executed_once() {
    let node = TestNode::start();
    let client = node.client().header("Idempotency-Key", "k1");
    let body = r#"{"username":"ann","password":"secret"}"#;
    client.body("POST", "/users", body).assert_status(201);
    client.body("POST", "/users", body).assert_status(201);
    node.client().body("POST", "/users", body).assert_error(
        409,
        "UserAlreadyExistsException",
        "Could not create new user",
        "ann",
    );
    let other = client.body(
        "POST",
        "/users",
        r#"{"username":"bob","password":"secret"}"#,
    );
    other.assert_error(
        422,
        "IllegalArgumentException",
        "The Idempotency-Key was used with another request",
        "Idempotency-Key",
    );
    assert_eq!(node.client().get("/users/bob").status, 404);
}

#[test]
fn large_bodies_are_refused() {
    let node = TestNode::configured("[limits]\nbody_bytes = 2000\nbulk_body_bytes = 4000\n");
    let client = node.client();
    let user = |length: usize| {
        format!(
            r#"{{"username":"ann","password":"{}"}}"#,
            "x".repeat(length)
        )
    };
    assert_eq!(client.body("POST", "/users", &user(5000)).status, 413);
    assert_eq!(client.body("PUT", "/users/admin", &user(3000)).status, 413);
    assert_eq!(client.body("POST", "/users", &user(3000)).status, 201);
}
