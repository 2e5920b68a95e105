//! Chat services.

use super::PROLOG;
use crate::harness::TestNode;

const CREATE: &str = "Could not create the chat service";

#[test]
fn the_default_service_exists_from_the_start() {
    let node = TestNode::start();
    node.client().get("/chatservices").assert_body(&format!(
        "{PROLOG}<chatServices><chatService><serviceName>conference</serviceName><description>Public Chatrooms</description>\
         <hidden>false</hidden></chatService></chatServices>"
    ));
    let json = r#"{"chatService":[{"serviceName":"conference","description":"Public Chatrooms","hidden":false}]}"#;
    node.client().json().get("/chatservices").assert_body(json);
}

#[test]
fn services_are_created_and_listed_by_name() {
    let node = TestNode::start();
    let client = node.client();
    client
        .body(
            "POST",
            "/chatservices",
            "<chatService><serviceName>Tearooms</serviceName><hidden>true</hidden></chatService>",
        )
        .assert_status(201);
    client
        .body(
            "POST",
            "/chatservices",
            r#"{"serviceName":"bar.example.org","description":"For drinks"}"#,
        )
        .assert_status(201);
    client
        .body(
            "POST",
            "/chatservices",
            r#"{"serviceName":"cafe","description":"  "}"#,
        )
        .assert_status(201);
    client.json().get("/chatservices").assert_body(
        r#"{"chatService":[{"serviceName":"Tearooms","description":"Public Chatrooms","hidden":true},{"serviceName":"bar","description":"For drinks","hidden":false},{"serviceName":"cafe","description":"Public Chatrooms","hidden":false},{"serviceName":"conference","description":"Public Chatrooms","hidden":false}]}"#,
    );
}

#[test]
fn a_duplicate_name_is_refused() {
    let node = TestNode::start();
    for name in ["conference", "Conference", "conference.example.org"] {
        let body = format!(r#"{{"serviceName":"{name}"}}"#);
        node.client()
            .json()
            .body("POST", "/chatservices", &body)
            .assert_error(409, "AlreadyExistsException", CREATE, name);
    }
}

#[test]
fn bad_services_are_refused() {
    let node = TestNode::start();
    for body in [
        r#"{"description":"x"}"#,
        r#"{"serviceName":""}"#,
        r#"{"serviceName":"a b"}"#,
        "null",
        "{",
        "<chatService/>",
        "<service/>",
    ] {
        assert_eq!(
            node.client().body("POST", "/chatservices", body).status,
            400,
            "{body}"
        );
    }
    assert_eq!(node.client().post("/chatservices").status, 400);
    assert_eq!(
        node.client()
            .send(
                "POST",
                "/chatservices",
                Some(("text/plain", b"<chatService/>"))
            )
            .status,
        415
    );
    assert_eq!(
        node.client()
            .header("Accept", "text/html")
            .get("/chatservices")
            .status,
        406
    );
    assert_eq!(node.client().delete("/chatservices").status, 405);
    assert_eq!(node.client().get("/chatservices/conference").status, 404);
}
