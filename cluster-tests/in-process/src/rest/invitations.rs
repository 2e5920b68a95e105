//! Invitations to a chat room, and unread messages.
//!
//! `clients/api/test_invitations.py` checks who gets an invitation.

use cluster_tests::{Client, Response};

use super::PROLOG;
use crate::harness::TestNode;

fn start() -> (TestNode, Client) {
    let node = TestNode::start();
    let client = node.client();
    for name in ["ann", "bob", "cid"] {
        client
            .body(
                "POST",
                "/users",
                &format!(r#"{{"username":"{name}","password":"p"}}"#),
            )
            .assert_status(201);
    }
    client
        .body(
            "POST",
            "/groups",
            r#"{"name":"Brewers","description":"d","members":["bob","cid","ghost"]}"#,
        )
        .assert_status(201);
    client
        .body(
            "POST",
            "/chatrooms",
            r#"{"roomName":"tea","owners":["ann"]}"#,
        )
        .assert_status(201);
    (node, client)
}

#[test]
fn one_user_or_a_group_is_invited_in_every_form() {
    let (_node, client) = start();
    for body in [
        r#"{"reason":"Tea is served"}"#,
        "{}",
        "<mucInvitation/>",
        "<mucInvitation><reason>Tea</reason></mucInvitation>",
        "<mucInvitations/>",
    ] {
        client
            .body("POST", "/chatrooms/tea/invite/ann", body)
            .assert_status(200);
    }
    client
        .body(
            "POST",
            "/chatrooms/tea/invite/ann@example.org%2Fdesk",
            r#"{"jidsToInvite":["bob"]}"#,
        )
        .assert_status(200);
    client
        .body("POST", "/chatrooms/tea/invite/zoe@other.example", "{}")
        .assert_status(200);
    client
        .body("POST", "/chatrooms/tea/invite/ghost", "{}")
        .assert_status(200);
    client
        .body("POST", "/chatrooms/tea/invite/Brewers", "{}")
        .assert_status(200);
}

#[test]
fn many_are_invited_in_every_form() {
    let (_node, client) = start();
    let invite = |body: &str| client.body("POST", "/chatrooms/tea/invite", body);
    invite(r#"{"reason":"Tea","jidsToInvite":["bob@example.org","bob","Brewers","ann"]}"#)
        .assert_status(200);
    invite("<mucInvitations><jidsToInvite><jid>ann</jid></jidsToInvite></mucInvitations>")
        .assert_status(200);
    invite("<mucInvitation><jidsToInvite><jid>ann</jid></jidsToInvite></mucInvitation>")
        .assert_status(200);
    invite(r#"{"jidsToInvite":{"jid":["ann"]}}"#).assert_status(200);
    let bad = "Unable to parse value as jid: a b";
    invite(r#"{"jidsToInvite":["ann","a b"]}"#).assert_error(
        400,
        "IllegalArgumentException",
        bad,
        "tea",
    );
    for body in ["{}", "<mucInvitations/>", r#"{"jidsToInvite":[]}"#] {
        invite(body).assert_status(200);
    }
}

#[test]
fn the_first_of_several_errors_is_returned() {
    let (_node, client) = start();
    let no_service = |response: Response| {
        response.assert_error(
            404,
            "MUCServiceNotFoundException",
            "Chat service does not exist or is not accessible.",
            "nowhere",
        );
    };
    let no_room = |response: Response| {
        response.assert_error(
            404,
            "RoomNotFoundException",
            "Chat room does not exist or is not accessible.",
            "mug",
        );
    };
    for (path, body) in [
        ("/invite/ann", "{}"),
        ("/invite", r#"{"jidsToInvite":["ann"]}"#),
        ("/invite", "{}"),
    ] {
        no_service(client.body(
            "POST",
            &format!("/chatrooms/mug{path}?servicename=nowhere"),
            body,
        ));
        no_room(client.body("POST", &format!("/chatrooms/Mug{path}"), body));
    }
    for path in ["/invite/a%20b", "/invite/@b", "/invite/a@"] {
        let entry = path.rsplit('/').next().unwrap().replace("%20", " ");
        let message = format!("Unable to parse value as jid: {entry}");
        client
            .body(
                "POST",
                &format!("/chatrooms/mug{path}?servicename=nowhere"),
                "{}",
            )
            .assert_error(400, "IllegalArgumentException", &message, "mug");
    }
    for path in ["/chatrooms/tea/invite", "/chatrooms/tea/invite/ann"] {
        for body in ["null", "{", "<invitation/>"] {
            assert_eq!(client.body("POST", path, body).status, 400, "{path} {body}");
        }
        assert_eq!(client.post(path).status, 400);
        assert_eq!(client.get(path).status, 405);
        assert_eq!(
            client.send("POST", path, Some(("text/plain", b"x"))).status,
            415
        );
    }
}

#[test]
fn a_user_who_was_never_online_has_no_unread_messages_for_any_jid_form() {
    let (_node, client) = start();
    for given in [
        "Ann@Example.org",
        "ann@example.org%2Fdesk",
        "ann@other.example",
        "nobody@example.org",
        "example.org",
    ] {
        let response = client
            .clone()
            .xml()
            .get(&format!("/archive/messages/unread/{given}"));
        response.assert_body(&format!(
            "{PROLOG}<archive><jid>{}</jid><count>0</count></archive>",
            given.replace("%2F", "/")
        ));
    }
    client.get("/archive/messages/unread/a@b@c").assert_error(
        400,
        "IllegalArgumentException",
        "Illegal JID",
        "a@b@c",
    );
}
