//! Chat rooms.

use cluster_tests::{Client, Response};

use super::PROLOG;
use crate::harness::TestNode;

const CREATE: &str = "Could not create the channel";
const UPDATE: &str = "Could not update the channel";
const DIFFERENT: &str =
    "Could not update the channel. The room name is different to the entity room name.";

#[track_caller]
fn assert_service_not_found(response: &Response, name: &str) {
    response.assert_error(
        404,
        "MUCServiceNotFoundException",
        "Chat service does not exist or is not accessible.",
        name,
    );
}

#[track_caller]
fn assert_room_not_found(response: &Response, name: &str) {
    response.assert_error(
        404,
        "RoomNotFoundException",
        "Chat room does not exist or is not accessible.",
        name,
    );
}

fn post(client: &Client, body: &str) -> Response {
    client.body("POST", "/chatrooms", body)
}

fn room(client: &Client, name: &str) -> serde_json::Value {
    client
        .clone()
        .json()
        .get(&format!("/chatrooms/{name}"))
        .value()
}

fn names(client: &Client, query: &str) -> Vec<String> {
    let list = client
        .clone()
        .json()
        .get(&format!("/chatrooms{query}"))
        .value();
    list["chatRooms"]
        .as_array()
        .unwrap()
        .iter()
        .map(|room| room["roomName"].as_str().unwrap().to_owned())
        .collect()
}

const FULL_JSON: &str = r#"{"roomName":"tea","naturalName":"Tea Room","description":"Leaves & kettles","password":"kettle","subject":"Green?","creationDate":1935648000510,"modificationDate":1935648000000,"maxUsers":12,"persistent":true,"publicRoom":true,"registrationEnabled":true,"canAnyoneDiscoverJID":true,"canOccupantsChangeSubject":true,"canOccupantsInvite":true,"canChangeNickname":true,"logEnabled":true,"loginRestrictedToNickname":true,"membersOnly":true,"moderated":true,"broadcastPresenceRoles":["moderator","visitor"],"owners":["ann@example.org"],"admins":["bob@example.org"],"members":["cid@example.org","dan@example.org"],"outcasts":["eve@example.org"],"ownerGroups":[],"adminGroups":[],"memberGroups":["Brewers"],"outcastGroups":[],"allowPM":"moderators"}"#;

fn full_xml() -> String {
    format!(
        "{PROLOG}<chatRoom><roomName>tea</roomName><naturalName>Tea Room</naturalName><description>Leaves &amp; kettles</description>\
         <password>kettle</password><subject>Green?</subject><creationDate>2031-05-04T08:00:00.510Z</creationDate>\
         <modificationDate>2031-05-04T08:00:00Z</modificationDate><maxUsers>12</maxUsers><persistent>true</persistent>\
         <publicRoom>true</publicRoom><registrationEnabled>true</registrationEnabled><canAnyoneDiscoverJID>true</canAnyoneDiscoverJID>\
         <canOccupantsChangeSubject>true</canOccupantsChangeSubject><canOccupantsInvite>true</canOccupantsInvite>\
         <canChangeNickname>true</canChangeNickname><logEnabled>true</logEnabled><loginRestrictedToNickname>true</loginRestrictedToNickname>\
         <membersOnly>true</membersOnly><moderated>true</moderated><broadcastPresenceRoles>\
         <broadcastPresenceRole>moderator</broadcastPresenceRole><broadcastPresenceRole>visitor</broadcastPresenceRole></broadcastPresenceRoles>\
         <owners><owner>ann@example.org</owner></owners><admins><admin>bob@example.org</admin></admins>\
         <members><member>cid@example.org</member><member>dan@example.org</member></members><outcasts><outcast>eve@example.org</outcast></outcasts>\
         <ownerGroups/><adminGroups/><memberGroups><memberGroup>Brewers</memberGroup></memberGroups><outcastGroups/>\
         <allowPM>moderators</allowPM></chatRoom>"
    )
}

fn with_group() -> (TestNode, Client) {
    let node = TestNode::start();
    let client = node.client();
    client
        .body(
            "POST",
            "/groups",
            r#"{"name":"Brewers","description":"d","members":["fay","cid"]}"#,
        )
        .assert_status(201);
    (node, client)
}

#[test]
fn a_room_reads_back_as_it_was_written_in_both_formats() {
    let (_node, client) = with_group();
    post(&client, FULL_JSON).assert_status(201);
    client
        .clone()
        .json()
        .get("/chatrooms/tea")
        .assert_body(FULL_JSON);
    client
        .clone()
        .xml()
        .get("/chatrooms/tea")
        .assert_body(&full_xml());
    client.delete("/chatrooms/tea").assert_status(200);
    post(&client, &full_xml()).assert_status(201);
    client
        .clone()
        .json()
        .get("/chatrooms/TEA?servicename=CONFERENCE")
        .assert_body(FULL_JSON);
    client
        .body("PUT", "/chatrooms/tea", &full_xml())
        .assert_status(200);
    client
        .clone()
        .json()
        .get("/chatrooms/tea")
        .assert_body(FULL_JSON);
    let expanded = FULL_JSON.replace(
        r#""dan@example.org"]"#,
        r#""dan@example.org","fay@example.org"]"#,
    );
    client
        .clone()
        .json()
        .get("/chatrooms/tea?expandGroups=TRUE")
        .assert_body(&expanded);
    let list = format!(
        "{PROLOG}<chatRooms>{}</chatRooms>",
        full_xml().strip_prefix(PROLOG).unwrap()
    );
    client.clone().xml().get("/chatrooms").assert_body(&list);
    client
        .json()
        .get("/chatrooms")
        .assert_body(&format!(r#"{{"chatRooms":[{FULL_JSON}]}}"#));
}

#[test]
fn the_old_form_of_lists_is_read() {
    let (_node, client) = with_group();
    let old = r#"{"roomName":"tea","naturalName":"Tea","maxUsers":"12","persistent":"true","owners":{"owner":"ann@example.org"},"admins":{"admin":["bob@example.org","cid@example.org"]},"members":null,"outcasts":{},"broadcastPresenceRoles":{"broadcastPresenceRole":["moderator"]},"memberGroups":{"memberGroup":"Brewers"}}"#;
    post(&client, old).assert_status(201);
    let room = room(&client, "tea");
    assert_eq!(
        room["admins"],
        serde_json::json!(["bob@example.org", "cid@example.org"])
    );
    assert_eq!(
        (room["maxUsers"].as_i64(), room["persistent"].as_bool()),
        (Some(12), Some(true))
    );
    assert_eq!(room["memberGroups"], serde_json::json!(["Brewers"]));
}

#[test]
fn missing_fields_are_reset_unless_they_protect_the_room() {
    let (_node, client) = with_group();
    post(&client, FULL_JSON).assert_status(201);
    client
        .body("PUT", "/chatrooms/tea", r#"{"roomName":"TEA"}"#)
        .assert_status(200);
    let mut room = room(&client, "tea");
    assert_eq!(
        room["creationDate"], 1_935_648_000_510_i64,
        "the old date stays"
    );
    assert!(room["modificationDate"].as_i64().unwrap() > 1_600_000_000_000);
    let dates = room.as_object_mut().unwrap();
    dates.remove("creationDate");
    dates.remove("modificationDate");
    let bare = r#"{"roomName":"tea","password":"kettle","maxUsers":12,"persistent":true,"publicRoom":false,"registrationEnabled":false,"canAnyoneDiscoverJID":false,"canOccupantsChangeSubject":false,"canOccupantsInvite":false,"canChangeNickname":false,"logEnabled":true,"loginRestrictedToNickname":true,"membersOnly":true,"moderated":true,"broadcastPresenceRoles":["moderator","visitor"],"owners":["ann@example.org"],"admins":["bob@example.org"],"members":["cid@example.org","dan@example.org"],"outcasts":["eve@example.org"],"ownerGroups":[],"adminGroups":[],"memberGroups":["Brewers"],"outcastGroups":[],"allowPM":"moderators"}"#;
    assert_eq!(
        room,
        serde_json::from_str::<serde_json::Value>(bare).unwrap()
    );
}

#[test]
fn odd_values_become_defaults() {
    let (_node, client) = with_group();
    post(
        &client,
        r#"{"roomName":"tea","maxUsers":-5,"allowPM":"","password":"","unknown":1}"#,
    )
    .assert_status(201);
    let tea = room(&client, "tea");
    assert_eq!(
        (&tea["maxUsers"], &tea["allowPM"], &tea["password"]),
        (&0.into(), &"anyone".into(), &"".into())
    );
    let names = r#"{"roomName":"tea","owners":["Ann","ann.example","Brewers"],"admins":["BOB@Example.org/desk"],"members":["adnmqp8=@example.org"],"adminGroups":["brewers"]}"#;
    post(&client, names).assert_status(201);
    let tea = room(&client, "tea");
    assert_eq!(
        tea["owners"],
        serde_json::json!(["ann@example.org", "ann.example", "brewers@example.org"])
    );
    assert_eq!(tea["adminGroups"], serde_json::json!(["Brewers"]));
    assert_eq!(tea["admins"], serde_json::json!(["bob@example.org"]));
}

#[test]
fn post_replaces_and_put_creates() {
    let node = TestNode::start();
    let client = node.client();
    post(
        &client,
        r#"{"roomName":"tea","naturalName":"One","owners":["ann"],"members":["bob"]}"#,
    )
    .assert_status(201);
    post(
        &client,
        r#"{"roomName":"tea","naturalName":"Two","owners":["bob"]}"#,
    )
    .assert_status(201);
    let tea = room(&client, "tea");
    assert_eq!(
        (&tea["naturalName"], &tea["owners"]),
        (&"Two".into(), &serde_json::json!(["bob@example.org"]))
    );
    client
        .body("PUT", "/chatrooms/mug", r#"{"roomName":"mug"}"#)
        .assert_status(200);
    assert_eq!(client.get("/chatrooms/mug").status, 200);
    client
        .body("PUT", "/chatrooms/bulk", r#"{"roomName":"bulk"}"#)
        .assert_status(200);
    assert_eq!(client.get("/chatrooms/bulk").status, 200);
    client.delete("/chatrooms/bulk").assert_status(200);
    assert_room_not_found(&client.get("/chatrooms/bulk"), "bulk");
}

#[test]
fn a_missing_service_is_created_unless_that_is_turned_off() {
    let node = TestNode::start();
    let client = node.client();
    client
        .body(
            "POST",
            "/chatrooms?servicename=Chat.example.org",
            r#"{"roomName":"tea"}"#,
        )
        .assert_status(201);
    client
        .body(
            "PUT",
            "/chatrooms/mug?servicename=chat",
            r#"{"roomName":"mug"}"#,
        )
        .assert_status(200);
    assert_eq!(names(&client, "?servicename=CHAT&type=all"), ["mug", "tea"]);
    let chat = &client.clone().json().get("/chatservices").value()["chatService"][0];
    assert_eq!(
        chat,
        &serde_json::json!({"serviceName": "Chat", "description": "Chat", "hidden": false})
    );
    for body in [
        r#"{"roomName":"tea"}"#,
        "<chatRoom><roomName>tea</roomName></chatRoom>",
    ] {
        assert_eq!(
            client
                .body("POST", "/chatrooms?servicename=a%20b", body)
                .status,
            400
        );
    }
}

#[test]
fn conflicting_affiliations_are_refused() {
    let (_node, client) = with_group();
    let twice = [
        r#"{"roomName":"Tea","owners":["ann@example.org","ann@example.org"]}"#,
        r#"{"roomName":"Tea","owners":["ann@example.org"],"members":["ANN@example.org/desk"]}"#,
        r#"{"roomName":"Tea","admins":["admin@example.org"]}"#,
    ];
    for body in twice {
        post(&client.clone().json(), body).assert_error(409, "NotAllowedException", CREATE, "tea");
        client.body("PUT", "/chatrooms/TEA", body).assert_error(
            409,
            "NotAllowedException",
            UPDATE,
            "tea",
        );
    }
    assert_room_not_found(&client.get("/chatrooms/Tea"), "tea");
    post(
        &client,
        r#"{"roomName":"tea","ownerGroups":["Brewers"],"memberGroups":["Brewers"]}"#,
    )
    .assert_status(201);
    assert_eq!(
        room(&client, "tea")["memberGroups"],
        serde_json::json!(["Brewers"])
    );
}

#[test]
fn a_user_named_without_a_domain_keeps_the_highest_affiliation() {
    let node = TestNode::start();
    let client = node.client().json();
    for (lists, owner) in [
        (r#""admins":["admin"]"#, "admin@example.org"),
        (
            r#""admins":["admin"],"members":["admin"]"#,
            "admin@example.org",
        ),
        (
            r#""owners":["ann"],"members":["ann@example.org"]"#,
            "ann@example.org",
        ),
    ] {
        let body = format!(r#"{{"roomName":"tea","naturalName":"n","description":"d",{lists}}}"#);
        post(&client, &body).assert_status(201);
        let tea = room(&client, "tea");
        let found = ["owners", "admins", "members", "outcasts"].map(|list| tea[list].clone());
        let none = serde_json::json!([]);
        let owners = serde_json::json!([owner]);
        assert_eq!(found, [owners, none.clone(), none.clone(), none], "{lists}");
    }
}

#[test]
fn roles_are_read_in_any_letter_case() {
    let node = TestNode::start();
    let client = node.client().json();
    let roles = r#"["Moderator","Participant","VISITOR"]"#;
    let body = format!(r#"{{"roomName":"tea","broadcastPresenceRoles":{roles}}}"#);
    post(&client, &body).assert_status(201);
    let roles = serde_json::json!(["moderator", "participant", "visitor"]);
    assert_eq!(room(&client, "tea")["broadcastPresenceRoles"], roles);
}

#[test]
fn owners_that_differ_only_in_their_resource_are_one() {
    let node = TestNode::start();
    let client = node.client().json();
    let owners = r#"["ann@example.org","ann@example.org/x"]"#;
    post(
        &client,
        &format!(r#"{{"roomName":"tea","owners":{owners}}}"#),
    )
    .assert_status(201);
    let tea = room(&client, "tea");
    assert_eq!(tea["owners"], serde_json::json!(["ann@example.org"]));
}

#[test]
fn a_date_may_lack_seconds_in_json_and_be_unreadable_in_xml() {
    let node = TestNode::start();
    let client = node.client().json();
    post(
        &client,
        r#"{"roomName":"tea","creationDate":"2014-02-12T15:52Z"}"#,
    )
    .assert_status(201);
    let created = |name: &str| room(&client, name)["creationDate"].as_i64().unwrap();
    assert_eq!(created("tea"), 1_392_220_320_000);
    let now = created("tea").max(1_750_000_000_000);
    let date = "<creationDate>Wed, 12 Feb 2014 15:52:37 GMT</creationDate>";
    let mug = format!("<chatRoom><roomName>mug</roomName>{date}</chatRoom>");
    post(&client, &mug).assert_status(201);
    assert!(created("mug") > now, "it was created now");
}

#[test]
fn bad_rooms_are_refused() {
    let node = TestNode::start();
    let client = node.client();
    let illegal = |response: Response, message: &str, about: &str| {
        response.assert_error(400, "IllegalArgumentException", message, about);
    };
    illegal(
        post(
            &client,
            r#"{"roomName":"Tea","owners":["a b@example.org"]}"#,
        ),
        "Unable to parse value as jid: a b@example.org",
        "tea",
    );
    illegal(
        post(&client, r#"{"roomName":"Tea","members":["a b"]}"#),
        "Unable to parse value as jid: a b",
        "tea",
    );
    illegal(
        post(&client, r#"{"roomName":"Tea","members":[""]}"#),
        "Unable to parse value as jid: ",
        "tea",
    );
    let unnamed = "Could not create the channel: roomName is missing";
    illegal(post(&client, "{}"), unnamed, "");
    illegal(post(&client, "<chatRoom/>"), unnamed, "");
    let bad_name = "Could not create the channel: not a valid chat room name: a b";
    illegal(post(&client, r#"{"roomName":"a b"}"#), bad_name, "a b");
    illegal(
        post(&client, "<chatRoom><roomName>a b</roomName></chatRoom>"),
        bad_name,
        "a b",
    );
    illegal(
        post(&client, r#"{"roomName":""}"#),
        "Could not create the channel: not a valid chat room name: ",
        "",
    );
    let role = "Could not create the channel: not a role: Owner";
    illegal(
        post(
            &client,
            r#"{"roomName":"Tea","broadcastPresenceRoles":["Owner"]}"#,
        ),
        role,
        "tea",
    );
    for body in [
        "null",
        "[]",
        "{",
        r#"{"roomName":"tea","maxUsers":"x"}"#,
        r#"{"roomName":"tea","persistent":"yes"}"#,
        "<room/>",
        "<chatRoom>",
    ] {
        assert_eq!(post(&client, body).status, 400, "{body}");
    }
    assert_eq!(client.post("/chatrooms").status, 400);
    assert_eq!(
        client
            .send("POST", "/chatrooms", Some(("text/plain", b"x")))
            .status,
        415
    );
    assert_eq!(
        client
            .send("POST", "/chatrooms", Some(("application/xml", b"")))
            .status,
        400
    );
    assert_eq!(names(&client, "?type=all"), Vec::<String>::new());
}

#[test]
fn a_room_cannot_be_renamed() {
    let node = TestNode::start();
    let client = node.client();
    for (path, body, about) in [
        ("/chatrooms/Tea", r#"{"roomName":"mug"}"#, "tea"),
        ("/chatrooms/Tea", "{}", "tea"),
        (
            "/chatrooms/tea",
            "<chatRoom><roomName>a b</roomName></chatRoom>",
            "tea",
        ),
        ("/chatrooms/a%20b", r#"{"roomName":"a b"}"#, "a b"),
    ] {
        client.body("PUT", path, body).assert_error(
            400,
            "IllegalArgumentException",
            DIFFERENT,
            about,
        );
    }
    assert_eq!(client.send("PUT", "/chatrooms/tea", None).status, 400);
}

#[test]
fn unknown_rooms_and_services_are_not_found() {
    let node = TestNode::start();
    let client = node.client();
    let below = [
        "",
        "/participants",
        "/occupants",
        "/chathistory",
        "/owners",
        "/admins",
        "/members",
        "/outcasts",
    ];
    for path in below {
        for accept in [client.clone().json(), client.clone().xml()] {
            assert_service_not_found(
                &accept.get(&format!("/chatrooms/Tea{path}?servicename=Nowhere")),
                "Nowhere",
            );
            assert_service_not_found(
                &accept.get(&format!("/chatrooms/Tea{path}?servicename=")),
                "",
            );
            assert_room_not_found(&accept.get(&format!("/chatrooms/Tea{path}")), "tea");
            assert_room_not_found(&accept.get(&format!("/chatrooms/a%20b{path}")), "a b");
        }
    }
    assert_service_not_found(&client.get("/chatrooms?servicename="), "");
    assert_service_not_found(
        &client.delete("/chatrooms/tea?servicename=nowhere"),
        "nowhere",
    );
    assert_room_not_found(&client.delete("/chatrooms/TEA"), "tea");
    assert_room_not_found(&client.delete("/chatrooms/a%20b"), "a b");
    assert_eq!(client.send("HEAD", "/chatrooms/tea", None).status, 404);
    for path in [
        "/chatrooms/tea/member/x/y",
        "/chatrooms/tea/Members",
        "/chatrooms/tea/foo",
        "/chatrooms/tea/foo/ann",
    ] {
        assert_eq!(client.get(path).status, 404, "{path}");
    }
    for (method, path) in [
        ("POST", "/chatrooms/tea"),
        ("PUT", "/chatrooms"),
        ("DELETE", "/chatrooms"),
        ("GET", "/chatrooms/tea/invite"),
    ] {
        assert_eq!(
            client.send(method, path, None).status,
            405,
            "{method} {path}"
        );
    }
    assert_eq!(
        client
            .header("Accept", "text/html")
            .get("/chatrooms")
            .status,
        406
    );
}

#[test]
fn rooms_are_listed_by_type_and_name() {
    let node = TestNode::start();
    let client = node.client();
    client
        .json()
        .get("/chatrooms")
        .assert_body(r#"{"chatRooms":[]}"#);
    for (name, natural, public) in [
        ("tea", "Green Leaves", true),
        ("mug", "Tea Cups", true),
        ("den", "Secret TEA", false),
        ("zoo", "Cats", true),
    ] {
        let body =
            format!(r#"{{"roomName":"{name}","naturalName":"{natural}","publicRoom":{public}}}"#);
        post(&node.client(), &body).assert_status(201);
    }
    let client = node.client();
    for (query, expected) in [
        ("", vec!["mug", "tea", "zoo"]),
        ("?type=public", vec!["mug", "tea", "zoo"]),
        ("?type=all", vec!["den", "mug", "tea", "zoo"]),
        ("?search=", vec!["mug", "tea", "zoo"]),
        ("?search=TEA", vec!["mug", "tea"]),
        ("?type=all&search=tea", vec!["den", "mug", "tea"]),
        ("?search=n%20l", vec!["tea"]),
        ("?search=nothing", vec![]),
    ] {
        assert_eq!(names(&client, query), expected, "{query}");
    }
}

#[test]
fn thousands_of_rooms_are_listed_completely() {
    let node = TestNode::start();
    let client = node.client();
    let rooms: Vec<String> = (0..2500)
        .map(|n| format!(r#"{{"roomName":"r{n:04}","publicRoom":{}}}"#, n % 2 == 0))
        .collect();
    for part in rooms.chunks(500) {
        let response = client.clone().json().body(
            "POST",
            "/chatrooms/bulk",
            &format!(r#"{{"chatRooms":[{}]}}"#, part.join(",")),
        );
        assert_eq!(
            response.value()["success"].as_array().map(Vec::len),
            Some(500)
        );
    }
    let all = names(&client, "?type=all");
    assert_eq!((all.len(), all.is_sorted()), (2500, true));
    assert_eq!(names(&client, "").len(), 1250);
    assert_eq!(
        client
            .clone()
            .xml()
            .get("/chatrooms?type=all")
            .text()
            .matches("<chatRoom>")
            .count(),
        2500
    );
}

#[test]
fn a_destroyed_room_is_gone() {
    let node = TestNode::start();
    let client = node.client();
    post(&client, r#"{"roomName":"tea"}"#).assert_status(201);
    client.delete("/chatrooms/tea").assert_status(200);
    assert_room_not_found(&client.get("/chatrooms/tea"), "tea");
    post(&client, r#"{"roomName":"tea"}"#).assert_status(201);
}

#[test]
fn an_empty_room_has_no_occupants_and_no_history() {
    let node = TestNode::start();
    let client = node.client();
    post(&client, r#"{"roomName":"tea"}"#).assert_status(201);
    for (path, xml, json) in [
        ("participants", "<participants/>", r#"{"participants":[]}"#),
        ("occupants", "<occupants/>", r#"{"occupants":[]}"#),
        ("chathistory", "<messages/>", r#"{"message":[]}"#),
    ] {
        client
            .clone()
            .xml()
            .get(&format!("/chatrooms/tea/{path}"))
            .assert_body(&format!("{PROLOG}{xml}"));
        client
            .clone()
            .json()
            .get(&format!("/chatrooms/tea/{path}"))
            .assert_body(json);
    }
}

#[test]
fn many_rooms_are_created_in_one_request() {
    let node = TestNode::start();
    let client = node.client();
    let body = r#"{"chatRooms":[{"roomName":"Tea"},{"roomName":"mug","owners":["a@x.org","b@x.org"],"admins":["a@x.org"],"members":["b@x.org"]},{"roomName":"a b"},{},{"roomName":"pot","broadcastPresenceRoles":["x"]},{"roomName":"tea","naturalName":"Again"},{"roomName":"jug","members":["@x"]}]}"#;
    client.clone().json().body("POST", "/chatrooms/bulk", body).assert_body(
        r#"{"success":[{"roomName":"tea","resultType":"Success","message":"Room was successfully created"},{"roomName":"tea","resultType":"Success","message":"Room was successfully created"}],"failure":[{"roomName":"mug","resultType":"Failure","message":"Room creation failed due to ConflictException: The requested room defines duplicate affiliations for the following entities: a@x.org, b@x.org"},{"roomName":"a b","resultType":"Failure","message":"Room creation failed due to IllegalArgumentException: not a valid chat room name: a b"},{"resultType":"Failure","message":"Room creation failed due to IllegalArgumentException: roomName is missing"},{"roomName":"pot","resultType":"Failure","message":"Room creation failed due to IllegalArgumentException: not a role: x"},{"roomName":"jug","resultType":"Failure","message":"Room creation failed due to IllegalArgumentException: Unable to parse value as jid: @x"}],"other":[]}"#,
    );
    assert_eq!(room(&client, "tea")["naturalName"], "Again");
    let response = client.body(
        "POST",
        "/chatrooms/bulk",
        "<chatRooms><chatRoom><roomName>pot</roomName></chatRoom></chatRooms>",
    );
    response.assert_body(&format!(
        "{PROLOG}<results><success><result><roomName>pot</roomName><resultType>Success</resultType><message>Room was successfully created</message>\
         </result></success><failure/><other/></results>"
    ));
    for body in [
        "{}",
        r#"{"chatRooms":[]}"#,
        r#"{"chatRooms":null}"#,
        "<chatRooms/>",
    ] {
        client
            .clone()
            .json()
            .body("POST", "/chatrooms/bulk", body)
            .assert_body(r#"{"success":[],"failure":[],"other":[]}"#);
    }
    assert_eq!(
        client
            .body(
                "POST",
                "/chatrooms/bulk",
                r#"{"chatRooms":[{"maxUsers":"x"}]}"#
            )
            .status,
        400
    );
    assert_eq!(client.post("/chatrooms/bulk").status, 400);
    assert_eq!(
        client
            .send("OPTIONS", "/chatrooms/bulk", None)
            .header("allow"),
        Some("GET,PUT,POST,DELETE,HEAD,OPTIONS")
    );
}

#[test]
fn affiliations_follow_accounts_and_groups() {
    let (node, client) = with_group();
    client
        .body("POST", "/users", r#"{"username":"ann","password":"p"}"#)
        .assert_status(201);
    client
        .body("POST", "/users", r#"{"username":"bob","password":"p"}"#)
        .assert_status(201);
    post(
        &client,
        r#"{"roomName":"tea","owners":["ann"],"members":["bob"],"memberGroups":["Brewers"]}"#,
    )
    .assert_status(201);
    client
        .body("PUT", "/users/ann", r#"{"username":"zoe"}"#)
        .assert_status(200);
    client.delete("/users/bob").assert_status(200);
    client.delete("/groups/Brewers").assert_status(200);
    let tea = room(&node.client(), "tea");
    assert_eq!(
        (&tea["owners"], &tea["members"], &tea["memberGroups"]),
        (
            &serde_json::json!(["zoe@example.org"]),
            &serde_json::json!([]),
            &serde_json::json!([])
        )
    );
}

/// As in Openfire.
#[test]
fn a_room_whose_only_owner_is_deleted_belongs_to_the_first_administrator() {
    let (node, client) = with_group();
    super::users(&node, &["ann", "zoe", "bob"]);
    let owners = |name: &str| room(&node.client(), name)["owners"].clone();
    for (name, owner) in [("tea", "ann"), ("mug", "bob")] {
        let body = format!(r#"{{"roomName":"{name}","owners":["{owner}"]}}"#);
        post(&client, &body).assert_status(201);
    }
    client.delete("/users/ann").assert_status(200);
    assert_eq!(owners("tea"), serde_json::json!(["admin@example.org"]));
    let admins = r#"{"key":"admin.authorizedJIDs","value":"bob@example.org,zoe@example.org"}"#;
    client
        .body("POST", "/system/properties", admins)
        .assert_status(201);
    client.delete("/users/bob").assert_status(200);
    assert_eq!(owners("mug"), serde_json::json!(["zoe@example.org"]));
}
