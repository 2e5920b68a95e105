//! Groups.

use cluster_tests::Response;

use super::{PROLOG, assert_refused, json, users};
use crate::harness::TestNode;

const ILLEGAL: &str = "IllegalArgumentException";
const UNKNOWN: &str = "GroupNotFoundException";
const CREATE: &str = "Could not create new group";
const UPDATE: &str = "Could not update new group";

#[test]
fn a_group_is_created_and_read_in_both_forms() {
    let node = TestNode::start();
    let client = node.client();
    client
        .body(
            "POST",
            "/groups",
            "<group><name>Night Shift</name><description>22-06</description><admins><admin>mira</admin></admins>\
             <members><member>tobias@example.org/x</member><member>MIRA</member><member>z@else.org</member></members><shared>true</shared></group>",
        )
        .assert_status(201);
    let people = "<admins><admin>mira@example.org</admin></admins><members><member>tobias@example.org</member><member>z@else.org</member></members>";
    client
        .get("/groups/Night%20Shift")
        .assert_body(&format!("{PROLOG}<group><name>Night Shift</name><description>22-06</description>{people}<shared>true</shared></group>"));
    let mira = r#""admins":["mira@example.org"],"members":["tobias@example.org","z@else.org"]"#;
    client
        .json()
        .get("/groups/Night%20Shift")
        .assert_body(&format!(
            r#"{{"name":"Night Shift","description":"22-06",{mira},"shared":true}}"#
        ));
}

#[test]
fn a_group_needs_only_a_name() {
    let node = TestNode::start();
    node.client()
        .get("/groups")
        .assert_body(&format!("{PROLOG}<groups/>"));
    node.client()
        .json()
        .get("/groups")
        .assert_body(r#"{"groups":[]}"#);
    node.client()
        .body("POST", "/groups", "<group><name>B</name></group>")
        .assert_status(201);
    node.client().body("POST", "/groups", r#"{"name":"A","description":"","isshared":"TRUE","members":{"member":"ann"},"admins":null}"#).assert_status(201);
    node.client().get("/groups/B").assert_body(&format!(
        "{PROLOG}<group><name>B</name><admins/><members/><shared>false</shared></group>"
    ));
    assert_eq!(
        json(&node, "/groups/A"),
        r#"{"name":"A","description":"","admins":[],"members":["ann@example.org"],"shared":true}"#
    );
    assert_eq!(
        json(&node, "/groups"),
        r#"{"groups":[{"name":"A","description":"","shared":true},{"name":"B","shared":false}]}"#
    );
    node.client().get("/groups").assert_body(&format!(
        "{PROLOG}<groups><group><name>A</name><description></description><shared>true</shared></group><group><name>B</name><shared>false</shared></group></groups>"
    ));
}

#[test]
fn bad_groups_are_refused() {
    let node = TestNode::start();
    node.client()
        .body("POST", "/groups", r#"{"name":"Crew"}"#)
        .assert_status(201);
    let nameless = (400, ILLEGAL, CREATE, "groups");
    let long = "x".repeat(51);
    let too_long = format!(r#"{{"name":"{long}"}}"#);
    let long_description = format!(r#"{{"name":"New","description":"{}"}}"#, "x".repeat(256));
    let member = |value: &str| format!("Cannot parse a member value as a JID: {value}");
    let long_member = format!("{}@x", "x".repeat(99));
    let long_body = format!(r#"{{"name":"New","members":["{long_member}"]}}"#);
    assert_refused(
        &node,
        &[
            ("POST", "/groups", "", nameless),
            ("POST", "/groups", "null", nameless),
            ("POST", "/groups", "{}", nameless),
            ("POST", "/groups", "<group/>", nameless),
            ("POST", "/groups", "<group><name/></group>", nameless),
            ("POST", "/groups", r#"{"name":" \t"}"#, nameless),
            ("POST", "/groups", &too_long, (400, ILLEGAL, CREATE, &long)),
            (
                "POST",
                "/groups",
                &long_description,
                (400, ILLEGAL, CREATE, "New"),
            ),
            (
                "POST",
                "/groups",
                r#"{"name":"New","members":["a b"],"admins":["@"]}"#,
                (400, ILLEGAL, &member("a b"), "New"),
            ),
            (
                "POST",
                "/groups",
                &long_body,
                (400, ILLEGAL, &member(&long_member), "New"),
            ),
            (
                "POST",
                "/groups",
                r#"{"name":"Crew","members":["a b"]}"#,
                (400, ILLEGAL, &member("a b"), "Crew"),
            ),
            (
                "POST",
                "/groups",
                r#"{"name":"Crew"}"#,
                (
                    409,
                    "GroupAlreadyExistsException",
                    "Could not create a group",
                    "Crew",
                ),
            ),
        ],
    );
    assert_eq!(
        node.client()
            .body("POST", "/groups", r#"{"name":"New","shared":"perhaps"}"#)
            .status,
        400
    );
    assert_eq!(node.client().get("/groups/New").status, 404);
}

#[test]
fn an_update_replaces_the_given_fields() {
    let node = TestNode::start();
    let client = node.client();
    let start =
        r#"{"name":"Crew","description":"d","admins":["ann"],"members":["bob"],"shared":true}"#;
    let cases = [
        (
            r#"{"name":"Crew"}"#,
            r#""admins":["ann@example.org"],"members":["bob@example.org"],"shared":true"#,
        ),
        (
            r#"{"shared":0}"#,
            r#""admins":["ann@example.org"],"members":["bob@example.org"],"shared":false"#,
        ),
        (
            r#"{"admins":[]}"#,
            r#""admins":[],"members":["bob@example.org"],"shared":true"#,
        ),
        (
            r#"{"admins":[],"members":["ann"]}"#,
            r#""admins":[],"members":["ann@example.org"],"shared":true"#,
        ),
        (
            r#"{"admins":["bob"],"members":["bob","cyd"]}"#,
            r#""admins":["bob@example.org"],"members":["cyd@example.org"],"shared":true"#,
        ),
        (
            "<group><members/></group>",
            r#""admins":["ann@example.org"],"members":[],"shared":true"#,
        ),
    ];
    for (body, expected) in cases {
        client.body("POST", "/groups", start).assert_status(201);
        for _ in 0..2 {
            client.body("PUT", "/groups/Crew", body).assert_status(200);
            assert_eq!(
                json(&node, "/groups/Crew"),
                format!(r#"{{"name":"Crew",{expected}}}"#),
                "{body}"
            );
        }
        client.delete("/groups/Crew").assert_status(200);
    }
}

#[test]
fn bad_changes_of_groups_are_refused() {
    let node = TestNode::start();
    node.client()
        .body("POST", "/groups", r#"{"name":"Crew","description":"kept"}"#)
        .assert_status(201);
    let nameless = (400, ILLEGAL, UPDATE, "groups");
    let other =
        "Could not update the group. The group name is different to the payload group name.";
    assert_refused(
        &node,
        &[
            ("PUT", "/groups/Crew", "", nameless),
            ("PUT", "/groups/Crew", "null", nameless),
            ("PUT", "/groups/Crew", r#"{"name":""}"#, nameless),
            (
                "PUT",
                "/groups/Crew",
                r#"{"name":"crew"}"#,
                (400, ILLEGAL, other, "Crew != crew"),
            ),
            (
                "PUT",
                "/groups/Gone",
                "<group><name>Gone</name></group>",
                (404, UNKNOWN, "Could not find group", "Gone"),
            ),
            (
                "PUT",
                "/groups/Gone",
                r#"{"members":["a b"]}"#,
                (404, UNKNOWN, "Could not find group", "Gone"),
            ),
            (
                "PUT",
                "/groups/Crew",
                r#"{"members":["a b"]}"#,
                (
                    400,
                    ILLEGAL,
                    "Cannot parse a member value as a JID: a b",
                    "Crew",
                ),
            ),
            (
                "PUT",
                "/groups/Crew",
                r#"{"admins":["a@"]}"#,
                (
                    400,
                    ILLEGAL,
                    "Cannot parse a admin value as a JID: a@",
                    "Crew",
                ),
            ),
            (
                "GET",
                "/groups/Gone",
                "",
                (404, UNKNOWN, "Could not find group", "Gone"),
            ),
            (
                "DELETE",
                "/groups/crew",
                "",
                (404, UNKNOWN, "Could not find group", "crew"),
            ),
            (
                "DELETE",
                "/groups/Gone",
                "",
                (404, UNKNOWN, "Could not find group", "Gone"),
            ),
        ],
    );
    assert_eq!(
        node.client()
            .body("PUT", "/groups/Crew", r#"{"shared":"no"}"#)
            .status,
        400
    );
    assert!(json(&node, "/groups/Crew").contains("kept"));
}

#[test]
fn deleting_a_group_removes_its_memberships_and_roster_items() {
    let node = TestNode::start();
    users(&node, &["ann", "bob"]);
    node.client()
        .body(
            "POST",
            "/groups",
            r#"{"name":"A/B %","members":["ann","bob"],"shared":true}"#,
        )
        .assert_status(201);
    assert!(json(&node, "/users/ann/roster").contains("bob@example.org"));
    node.client()
        .delete("/groups/A%2FB%20%25")
        .assert_status(200);
    assert_eq!(json(&node, "/users/ann/roster"), r#"{"rosterItem":[]}"#);
    assert_eq!(json(&node, "/users/ann/groups"), r#"{"groupnames":[]}"#);
    assert_eq!(json(&node, "/groups"), r#"{"groups":[]}"#);
}

#[test]
fn many_groups_are_listed_in_chunks() {
    let node = TestNode::start();
    users(&node, &["ann"]);
    let names: Vec<String> = (0..1500).map(|n| format!("group {n:04}")).collect();
    for some in names.chunks(500) {
        let body = format!(r#"{{"groupnames":["{}"]}}"#, some.join("\",\""));
        node.client()
            .body("POST", "/users/ann/groups", &body)
            .assert_status(201);
    }
    let listed = node.client().json().get("/groups").value();
    let listed: Vec<_> = listed["groups"]
        .as_array()
        .unwrap()
        .iter()
        .map(|group| group["name"].as_str().unwrap().to_owned())
        .collect();
    assert_eq!(listed, names);
    assert_eq!(
        node.client()
            .xml()
            .get("/groups")
            .text()
            .matches("<group>")
            .count(),
        1500
    );
}

#[test]
fn changes_are_in_the_audit_log() {
    let node = TestNode::start();
    users(&node, &["mira"]);
    let client = node.client();
    client
        .body(
            "POST",
            "/groups",
            r#"{"name":"Crew","description":"d","members":["ann"]}"#,
        )
        .assert_status(201);
    client.body("PUT", "/groups/Crew", "{}").assert_status(200);
    client.post("/users/mira/groups/Crew").assert_status(201);
    client.delete("/users/mira/groups/Crew").assert_status(200);
    client.delete("/groups/Crew").assert_status(200);
    client
        .delete("/groups/Crew")
        .assert_error(404, UNKNOWN, "Could not find group", "Crew");
    client
        .body("POST", "/users/mira/roster", r#"{"jid":"a@b"}"#)
        .assert_status(201);
    client
        .body("PUT", "/users/mira/roster/a@b", "{}")
        .assert_status(200);
    client.delete("/users/mira/roster/a@b").assert_status(200);
    client
        .body("PUT", "/users/mira/vcard", "<vCard xmlns=\"vcard-temp\"/>")
        .assert_status(200);
    let log = client.json().get("/logs/security").value();
    let summaries: Vec<_> = log["logs"]
        .as_array()
        .unwrap()
        .iter()
        .map(|entry| entry["summary"].as_str().unwrap().to_owned())
        .collect();
    let expected = [
        "edited user mira",
        "deleted roster item from mira",
        "updated roster item for mira",
        "added roster item for mira",
        "deleted group Crew",
        "updated group membership for Crew",
        "added group member to Crew",
        "edited group Crew",
        "created new group Crew",
        "created new user mira",
    ];
    assert_eq!(summaries[..expected.len()], expected);
    let created = log["logs"]
        .as_array()
        .unwrap()
        .iter()
        .find(|entry| entry["summary"] == "created new group Crew")
        .unwrap();
    assert_eq!(created["username"], "REST API");
    assert_eq!(
        created["details"],
        "description = d\nshared = false, admins = , members = ann@example.org\nvia REST API from 127.0.0.1"
    );
}

#[test]
fn json_false_is_not_read_as_a_member_or_group_name() {
    let node = TestNode::start();
    users(&node, &["mira"]);
    let client = node.client();
    let staff = r#"{"name":"staff","description":"d","members":false,"admins":false}"#;
    client.body("POST", "/groups", staff).assert_status(201);
    assert!(json(&node, "/groups/staff").contains(r#""admins":[],"members":[]"#));
    let none = client.body("POST", "/users/mira/groups", r#"{"groupnames":false}"#);
    assert_eq!(none.status, 400);
    assert_eq!(client.get("/groups/false").status, 404);
}

#[test]
fn a_name_that_xml_cannot_hold_is_refused() {
    let node = TestNode::start();
    users(&node, &["mira"]);
    let text = |what| format!("The {what} has a control character");
    for (path, body, what) in [
        (
            "/groups",
            r#"{"name":"a\u0001b","description":"d"}"#,
            "group name",
        ),
        (
            "/users/mira/groups",
            r#"{"groupnames":["a\u0001b"]}"#,
            "group name",
        ),
        (
            "/users/mira/roster",
            r#"{"jid":"a@x.org","groups":["a\u0001b"]}"#,
            "roster group",
        ),
        (
            "/system/properties",
            r#"{"key":"a\u0001b","value":"v"}"#,
            "property key",
        ),
        (
            "/users",
            r#"{"username":"u","password":"x","properties":[{"key":"a\uffff","value":"v"}]}"#,
            "property key",
        ),
    ] {
        let response = node.client().json().body("POST", path, body);
        assert_eq!(response.status, 400, "{path}");
        assert_eq!(response.value()["message"], text(what), "{path}");
    }
}

/// Calls Hearth's own API.
fn own(node: &TestNode, method: &str, path: &str, body: &str) -> Response {
    let path = format!("/hearth/v1/groups{path}");
    let body = ("application/json", body.as_bytes());
    let body = Some(body).filter(|(_, body)| !body.is_empty());
    node.client().json().absolute(method, &path, body)
}

#[test]
fn a_shared_group_has_a_display_name_and_an_audience() {
    let node = TestNode::start();
    users(&node, &["ann", "bob", "cyd"]);
    let client = node.client();
    let own = |method, path, body| own(&node, method, path, body);
    client
        .body("POST", "/groups", r#"{"name":"sales"}"#)
        .assert_status(201);
    let help = r#"{"name":"help","members":["ann"],"shared":true,"displayName":"Help Desk","sharedWithEverybody":true}"#;
    own("POST", "", help).assert_status(201);
    let members = r#""admins":[],"members":["ann@example.org"],"shared":true"#;
    let sharing = r#""displayName":"Help Desk","sharedWithEverybody":true,"sharedWithGroups":[]"#;
    own("GET", "/help", "").assert_body(&format!(r#"{{"name":"help",{members},{sharing}}}"#));
    let contact = |kind| {
        format!(
            r#"{{"rosterItem":[{{"jid":"ann@example.org","nickname":"ann","subscriptionType":{kind},"groups":[]}}]}}"#
        )
    };
    assert_eq!(json(&node, "/users/cyd/roster"), contact(1));
    assert_eq!(json(&node, "/users/ann/roster"), r#"{"rosterItem":[]}"#);

    // Openfire's API neither shows nor changes the sharing settings.
    let plain = format!(r#"{{"name":"help",{members}}}"#);
    assert_eq!(json(&node, "/groups/help"), plain);
    client
        .body("PUT", "/groups/help", &plain)
        .assert_status(200);
    own("GET", "/help", "").assert_body(&format!(r#"{{"name":"help",{members},{sharing}}}"#));

    let change = r#"{"shared":true,"sharedWithGroups":["sales","help"]}"#;
    own("PUT", "/help", change).assert_status(200);
    client.post("/users/bob/groups/sales").assert_status(201);
    assert_eq!(json(&node, "/users/bob/roster"), contact(1));
    assert_eq!(json(&node, "/users/cyd/roster"), r#"{"rosterItem":[]}"#);
    own("GET", "", "").assert_body(
        r#"{"groups":[{"name":"help","shared":true,"displayName":"help","sharedWithEverybody":false,"sharedWithGroups":["sales"]},{"name":"sales","shared":false,"displayName":"sales","sharedWithEverybody":false,"sharedWithGroups":[]}]}"#,
    );
}

#[test]
fn a_wrong_audience_is_refused() {
    let node = TestNode::start();
    let client = node.client();
    client
        .body("POST", "/groups", r#"{"name":"help"}"#)
        .assert_status(201);
    let absent = (404, UNKNOWN, "Could not find group");
    let long = format!(r#"{{"displayName":"{}"}}"#, "x".repeat(256));
    for (method, path, body, (status, exception, message), resource) in [
        (
            "PUT",
            "/help",
            r#"{"sharedWithGroups":["sale"]}"#,
            absent,
            "sale",
        ),
        (
            "POST",
            "",
            r#"{"name":"new","sharedWithGroups":["sale"]}"#,
            absent,
            "sale",
        ),
        (
            "PUT",
            "/gone",
            r#"{"sharedWithGroups":["sale"]}"#,
            absent,
            "gone",
        ),
        ("PUT", "/help", &long, (400, ILLEGAL, UPDATE), "help"),
    ] {
        let response = own(&node, method, path, body);
        response.assert_error(status, exception, message, resource);
    }
    assert_eq!(
        json(&node, "/groups"),
        r#"{"groups":[{"name":"help","shared":false}]}"#
    );
}
