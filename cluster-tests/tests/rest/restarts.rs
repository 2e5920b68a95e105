//! What the API shows after a restart.

use cluster_tests::{Node, node};

const FULL_JSON: &str = r#"{"roomName":"tea","naturalName":"Tea Room","description":"Leaves & kettles","password":"kettle","subject":"Green?","creationDate":1935648000510,"modificationDate":1935648000000,"maxUsers":12,"persistent":true,"publicRoom":true,"registrationEnabled":true,"canAnyoneDiscoverJID":true,"canOccupantsChangeSubject":true,"canOccupantsInvite":true,"canChangeNickname":true,"logEnabled":true,"loginRestrictedToNickname":true,"membersOnly":true,"moderated":true,"broadcastPresenceRoles":["moderator","visitor"],"owners":["ann@example.org"],"admins":["bob@example.org"],"members":["cid@example.org","dan@example.org"],"outcasts":["eve@example.org"],"ownerGroups":[],"adminGroups":[],"memberGroups":["Brewers"],"outcastGroups":[],"allowPM":"moderators"}"#;

#[test]
fn rooms_survive_a_restart() {
    let data = tempfile::tempdir().unwrap();
    let node = Node::start_on(data.path());
    node.client()
        .body("POST", "/groups", r#"{"name":"Brewers","description":"d"}"#)
        .assert_status(201);
    node.client()
        .body("POST", "/chatrooms", FULL_JSON)
        .assert_status(201);
    node.kill();
    let node = Node::start_on(data.path());
    node.client()
        .json()
        .get("/chatrooms/tea")
        .assert_body(FULL_JSON);
}

#[test]
fn a_restart_ends_the_report_of_a_change_that_needs_one() {
    let data = tempfile::tempdir().unwrap();
    let first = Node::start_on(data.path());
    first
        .client()
        .body(
            "POST",
            "/system/properties",
            r#"{"key":"xmpp.jmx.port","value":"1100"}"#,
        )
        .assert_status(201);
    assert_eq!(first.anonymous_client().get("/system/liveness").status, 503);
    assert!(first.stop().success());
    Node::start_on(data.path())
        .anonymous_client()
        .get("/system/liveness")
        .assert_status(200);
}

/// The API's own properties can lock everybody out. Anyone who can start the process can restore
/// access.
#[test]
fn access_can_be_restored_at_a_start() {
    let dir = tempfile::tempdir().unwrap();
    let mistakes = [
        ("plugin.restapi.enabled", "false"),
        ("plugin.restapi.httpAuth", "basic"),
        ("plugin.restapi.allowedIPs", "10.0.0.1"),
    ];
    for (key, value) in mistakes {
        let node = Node::start_on(dir.path());
        node.client().set_property(key, value);
        assert!(
            matches!(node.client().get("/users").status, 401 | 403),
            "{key} blocks access"
        );
        assert!(node.stop().success());
        let node = Node::start_on(dir.path());
        assert!(
            matches!(node.client().get("/users").status, 401 | 403),
            "{key} is kept"
        );
        assert!(node.stop().success());

        let mut command = node::serve(dir.path());
        command
            .arg("--restore-access")
            .env("HEARTH_API_SECRET", "found-again-0123");
        let node = Node::spawn(command, dir.path());
        let client = node
            .anonymous_client()
            .header("Authorization", "found-again-0123");
        assert_eq!(client.get("/users").status, 200);
        assert!(
            client.get("/logs/security").text().contains("operator"),
            "it is in the audit log"
        );
        assert!(!node.log().contains("found-again-0123"));
        client.set_property("plugin.restapi.secret", node::SECRET);
        assert!(node.stop().success());
    }
    assert_eq!(
        Node::start_on(dir.path()).client().get("/users").status,
        200
    );
}
