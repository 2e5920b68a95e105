//! Who may create rooms, the related properties, and the audit log entries for rooms.

use cluster_tests::{Client, Response};

use super::users;
use crate::harness::TestNode;

const CREATE: &str = "Could not create the channel";

fn set(client: &Client, key: &str, value: &str) {
    let body = format!(r#"{{"key":"{key}","value":"{value}"}}"#);
    client
        .body("POST", "/system/properties", &body)
        .assert_status(201);
}

fn post(client: &Client, name: &str, owner: &str) -> Response {
    client.body(
        "POST",
        "/chatrooms",
        &format!(r#"{{"roomName":"{name}","owners":["{owner}"]}}"#),
    )
}

#[test]
fn only_some_users_may_create_rooms() {
    let node = TestNode::start();
    let client = node.client();
    users(&node, &["ann", "bob"]);
    client
        .body(
            "POST",
            "/groups",
            r#"{"name":"Some","description":"d","members":["fay"]}"#,
        )
        .assert_status(201);
    post(&client, "old", "zoe").assert_status(201);
    set(&client, "xmpp.muc.create.anyone", "true");
    set(
        &client,
        "xmpp.muc.create.jid",
        "bob@example.org, adnmqp8=@example.org/695c6ae413c00446733d926ccadefd8b",
    );
    set(&client, "xmpp.muc.sysadmin.jid", "root@other.example");
    let refused = |owner: &str| {
        post(&client, "Tea", owner).assert_error(403, "NotAllowedException", CREATE, "tea");
    };
    for owner in ["ann", "zoe@other.example", "bob@other.example", "Some"] {
        refused(owner);
    }
    for (n, owner) in ["bob", "Bob@example.org/desk", "fay", "root@other.example"]
        .into_iter()
        .enumerate()
    {
        post(&client, &format!("r{n}"), owner).assert_status(201);
    }
    set(&client, "xmpp.muc.create.all-registered", "TRUE");
    post(&client, "tea", "ann").assert_status(201);
    assert_put_and_bulk_refused(&client);
    // Existing rooms can still be changed.
    post(&client, "old", "zoe").assert_status(201);
    client
        .body(
            "PUT",
            "/chatrooms/old",
            r#"{"roomName":"old","owners":["zoe"]}"#,
        )
        .assert_status(200);
}

fn assert_put_and_bulk_refused(client: &Client) {
    let put = client.body(
        "PUT",
        "/chatrooms/mug",
        r#"{"roomName":"mug","owners":["zoe"]}"#,
    );
    put.assert_error(
        403,
        "NotAllowedException",
        "Could not update the channel",
        "mug",
    );
    let bulk = client.clone().json().body(
        "POST",
        "/chatrooms/bulk",
        r#"{"chatRooms":[{"roomName":"mug","owners":["zoe"]},{"roomName":"jug","owners":["ann"]}]}"#,
    );
    bulk.assert_body(
        r#"{"success":[{"roomName":"jug","resultType":"Success","message":"Room was successfully created"}],"failure":[{"roomName":"mug","resultType":"Failure","message":"Room creation failed due to NotAllowedException: null"}],"other":[]}"#,
    );
}

#[test]
fn names_of_destroyed_rooms_can_be_reserved() {
    let node = TestNode::start();
    let client = node.client();
    set(&client, "xmpp.muc.room.retireOnDeletion", "true");
    post(&client, "tea", "ann").assert_status(201);
    client.delete("/chatrooms/tea").assert_status(200);
    post(&client, "tea", "ann").assert_error(403, "NotAllowedException", CREATE, "tea");
    client
        .body(
            "POST",
            "/chatrooms?servicename=other",
            r#"{"roomName":"tea"}"#,
        )
        .assert_status(201);
}

#[test]
fn creating_missing_services_can_be_disabled() {
    let node = TestNode::start();
    let client = node.client();
    client.set_property(
        "plugin.restapi.muc.create-missing-services.enabled",
        "false",
    );
    for (method, path) in [("POST", "/chatrooms"), ("PUT", "/chatrooms/tea")] {
        let response = client.body(
            method,
            &format!("{path}?servicename=Nowhere"),
            r#"{"roomName":"tea"}"#,
        );
        response.assert_error(
            404,
            "MUCServiceNotFoundException",
            "Chat service does not exist or is not accessible.",
            "Nowhere",
        );
    }
    post(&client, "tea", "ann").assert_status(201);
    assert_eq!(
        client.json().get("/chatservices").value()["chatService"]
            .as_array()
            .map(Vec::len),
        Some(1)
    );
}

#[test]
fn a_bulk_request_with_one_idempotency_key_is_executed_once() {
    let node = TestNode::start();
    let client = node.client().json().header("Idempotency-Key", "k");
    let body = r#"{"chatRooms":[{"roomName":"tea"},{"roomName":"a b"}]}"#;
    let first = client.body("POST", "/chatrooms/bulk", body);
    node.client().delete("/chatrooms/tea").assert_status(200);
    assert_eq!(
        client.body("POST", "/chatrooms/bulk", body).text(),
        first.text()
    );
    assert_eq!(node.client().get("/chatrooms/tea").status, 404);
}

#[test]
fn changes_are_in_the_audit_log() {
    let node = TestNode::start();
    let client = node.client();
    client
        .body("POST", "/groups", r#"{"name":"Crew","description":"d"}"#)
        .assert_status(201);
    client
        .body(
            "POST",
            "/chatservices",
            r#"{"serviceName":"chat","description":"For talk"}"#,
        )
        .assert_status(201);
    let room = r#"{"roomName":"tea","subject":"Green?","naturalName":"Tea Room","description":"Leaves","maxUsers":3,"password":"hidden-word","owners":["ann"]}"#;
    client.body("POST", "/chatrooms", room).assert_status(201);
    client
        .body("PUT", "/chatrooms/tea", room)
        .assert_status(200);
    client.post("/chatrooms/tea/members/bob").assert_status(201);
    client.post("/chatrooms/tea/members/nobody@").assert_error(
        400,
        "IllegalArgumentException",
        "Unable to parse value as jid: nobody@",
        "tea",
    );
    client
        .post("/chatrooms/tea/admins/group/Crew")
        .assert_status(201);
    client
        .delete("/chatrooms/tea/members/bob")
        .assert_status(200);
    client.delete("/chatrooms/tea/members/bob").assert_error(
        409,
        "NotAllowedException",
        "Could not delete affiliation",
        "bob",
    );
    client
        .body(
            "PUT",
            "/chatrooms/tea/members",
            r#"{"members":["cid","dan"]}"#,
        )
        .assert_status(201);
    client
        .body("POST", "/chatrooms/tea/invite/bob", "{}")
        .assert_status(200);
    assert_eq!(
        client
            .body(
                "POST",
                "/chatrooms/bulk",
                r#"{"chatRooms":[{"roomName":"a"},{"roomName":"b"}]}"#
            )
            .status,
        200
    );
    client.delete("/chatrooms/tea").assert_status(200);
    let log = client.json().get("/logs/security");
    assert!(!log.text().contains("hidden-word"));
    let log = log.value();
    let entries = log["logs"].as_array().unwrap();
    let summaries: Vec<&str> = entries
        .iter()
        .filter_map(|entry| entry["summary"].as_str())
        .collect();
    let expected = [
        "destroyed MUC room tea",
        "created or updated 2 MUC rooms",
        "invited to MUC room tea",
        "set MUC affiliation to member for cid, dan in tea",
        "set MUC affiliation to none for bob in tea",
        "set MUC affiliation to admin for members of group Crew in tea",
        "set MUC affiliation to member for bob in tea",
        "updated MUC room tea",
        "created new MUC room tea",
        "created MUC service chat",
        "created new group Crew",
    ];
    assert_eq!(summaries[..expected.len()], expected);
    let details = |n: usize| entries[n]["details"].as_str().unwrap_or_default();
    let about = "subject = Green?\nroomdesc = Leaves\nroomname = Tea Room\nmaxusers = 3\nvia REST API from 127.0.0.1";
    assert_eq!((details(7), details(8)), (about, about));
    assert_eq!(details(1), "a\nb\nvia REST API from 127.0.0.1");
}
