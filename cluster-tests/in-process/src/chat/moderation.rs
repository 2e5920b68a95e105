//! The presence of users, and the moderation of rooms.

use super::support::*;

const REASON: &str = "off <topic> & loud";
const NO_OCCUPANT: (u16, &str) = (404, "OccupantNotFoundException");

/// An object with the role of each nickname.
fn roles(node: &TestNode, room: &str) -> Value {
    let list = node.openfire().get(&(room_path(room) + "/occupants")).ok();
    let occupants = list["occupants"].items().iter();
    occupants
        .map(|one| {
            (
                one["jid"].str().split_once('/').unwrap().1,
                one["role"].str(),
            )
        })
        .collect()
}

/// The requests that remove a message, change the role of an occupant, and kick them.
fn moderations(room: &str, id: &str, nick: &str, role: &str) -> [(&'static str, String, Value); 3] {
    [
        ("DELETE", message_path(room, id), Value::Null),
        ("PUT", occupant_path(room, nick), json!({"role": role})),
        ("DELETE", occupant_path(room, nick), Value::Null),
    ]
}

#[test]
fn a_session_that_waits_to_be_resumed_is_not_online() {
    let (node, api) = start();
    let name = hibernate(&node, node.online());
    let user = api.read(&format!("/users/{name}"));
    assert_eq!(user["online"], false);
    assert!(user["lastSeen"].is_number());
}

#[test]
fn presence_needs_chat_read_or_sessions_read() {
    let (node, api) = start();
    let client = node.online();
    let name = &client.name;
    for (scope, may_see) in [
        ("chat:read", true),
        ("sessions:read", true),
        ("archive:read", false),
    ] {
        case(&scope);
        let api = api.key(&node.create_key(&["users:read", scope]).1);
        let [listed] = exactly(&api.read(&format!("/users?filter=username={name}"))["users"]);
        for user in [listed, api.read(&format!("/users/{name}"))] {
            assert_json!(user["online"], may_see.then_some(true));
            assert_eq!(user.get("lastSeen").is_some(), may_see);
        }
        let online = api.get("/users?filter=online=true");
        assert_eq!(online.text().contains(name), may_see);
    }
}

#[test]
fn presence_changes_entity_tags_but_does_not_fail_a_conditional_write() {
    const NO_TAG: &str = "\"\"";
    let (node, api) = start();
    let name = node.account();
    let path = format!("/users/{name}");
    let unless = |tag: &str| api.header("If-None-Match", tag);
    let [tag, list_tag] = [&path, "/users"].map(|path| {
        let response = unless(NO_TAG).get(path);
        response.header("etag").unwrap_or(NO_TAG).to_owned()
    });
    let _client = node.log_in(&name, "r").available();
    assert_eq!(unless(&tag).read(&path)["online"], true);
    unless(&list_tag).get("/users").with_status(200);
    // A client can write back what it has read, including the presence.
    let user = api.read(&path).with(json!({"name": "Ann"}));
    node.openfire()
        .header("If-Match", &tag)
        .put(&path, user)
        .ok();
}

#[test]
fn a_kicked_occupant_gets_the_reason_and_can_join_again() {
    let (node, api) = start();
    let (room, owner, author) = &meet(&node, json!({}));
    let (path, occupant) = (occupant_path(room, "Author"), format!("{room}/Author"));
    let mut audit = Audit::follow(&node);
    api.query("reason", REASON).delete(&path).with_status(200);
    for (client, codes) in [(owner, vec![307]), (author, vec![110, 307])] {
        let kick = client.expect(presence().from(&occupant).of_type("unavailable"));
        assert_eq!(Vec::from_iter(kick.codes()), codes);
        assert_eq!(kick.one("item").attr("role"), "none");
        assert_eq!(kick.one("reason").text, REASON);
    }
    let [entry] = exactly(&audit.read());
    assert_eq!(
        entry["summary"],
        format!("removed occupants of MUC room {}", localpart(room))
    );
    assert!(mentions(&entry["details"], "Author") && mentions(&entry["details"], REASON));
    assert_json!(roles(&node, room), {"Owner": "moderator"});
    api.delete(&path).fails(NO_OCCUPANT);

    author.join(room, "Zoë / 100%");
    for nick in ["Zo%C3%AB%20%2F%20100%25", "Owner"] {
        api.delete(&occupant_path(room, nick)).ok();
    }
    assert_json!(roles(&node, room), {});
}

#[test]
fn a_role_change_and_a_kick_from_the_console_keep_their_reason() {
    let (node, _) = start();
    let (room, owner, author) = &meet(&node, json!({"moderated": true}));
    let (page, occupant) = (format!("room?name={room}"), format!("{room}/Author"));
    owner.expect(presence().from(&occupant));

    let mut console = node.console();
    for (button, role) in [("participant", "participant"), ("", "none")] {
        case(&role);
        let fields = [("nick", "Author"), ("role", button), ("reason", REASON)];
        assert_eq!(console.submit(&page, "role", &fields).status, 303);

        for client in [owner, author] {
            let change = client.expect(presence().from(&occupant));
            assert_eq!(change.one("item").attr("role"), role);
            assert_eq!(change.one("reason").text, REASON);
        }
    }
}

#[test]
fn a_role_decides_who_can_speak_and_lasts_until_the_occupant_leaves() {
    let (node, api) = start();
    let (room, owner, author) = &meet(&node, json!({"moderated": true}));
    let (path, occupant) = (occupant_path(room, "Author"), format!("{room}/Author"));
    owner.expect(presence().from(&occupant));
    let mut audit = Audit::follow(&node);
    for (role, error, status) in [
        ("participant", None, 201),
        ("visitor", Some("forbidden"), 409),
        ("moderator", None, 201),
    ] {
        case(&role);
        api.put(&path, json!({"role": role, "reason": REASON}))
            .with_status(200);
        for client in [owner, author] {
            let change = client.expect(presence().from(&occupant));
            assert_eq!(change.one("item").attr("role"), role);
            assert_eq!(change.one("reason").text, REASON);
        }
        assert_json!(
            audit.summaries(),
            [format!("set MUC role to {role} in {}", localpart(room))]
        );
        author.message_with_id(room, role, &body(role));
        assert_eq!(author.expect(message().id(role)).error(), error);
        api.try_send(&author.name, room, role).with_status(status);
    }
    author.leave(room, "Author");
    author.join(room, "Author");
    assert_json!(roles(&node, room), {"Owner": "moderator", "Author": "visitor"});
}

#[test]
fn a_message_that_was_sent_over_rest_is_removed_by_the_id_of_the_response() {
    let (node, api) = start();
    for settings in [json!({"logEnabled": true}), json!({"logEnabled": false})] {
        case(&settings);
        let owner = node.user();
        let room = node.create_room_with(&owner.jid, settings);
        for from in [CALLER, &owner.name] {
            let id = api.send(from, &room, "hunter2");
            api.retract(&room, &id).with_status(200);
        }
        let history = owner.join(&room, "Owner");
        assert!(!history.is_empty());
        assert!(!history.iter().any(|one| one.source.contains("hunter2")));
    }
}

#[test]
fn invalid_requests_and_dry_runs_change_nothing() {
    let (node, api) = start();
    let (room, owner, author) = &meet(&node, json!({}));
    let id = author.say(room, "m", &body("kept"));
    let in_chat = api.send(CALLER, &owner.name, "foreign");
    let in_other_room = api.send(CALLER, &node.create_room(&owner.jid), "foreign");
    let mut audit = Audit::follow(&node);

    let nowhere = format!("nowhere@conference.{DOMAIN}");
    for (method, path, fields) in moderations(&nowhere, &id, "Author", "visitor") {
        case(&(method, &path));
        api.call(method, &path, fields).fails(NO_ROOM);
    }
    for other in ["unknown", &in_chat, &in_other_room] {
        api.retract(room, other).fails(NO_MESSAGE);
    }
    for (nick, change, expected) in [
        ("Nobody", json!({"role": "visitor"}), NO_OCCUPANT),
        ("Owner", json!({"role": "visitor"}), NOT_ALLOWED),
        ("Author", json!({}), INVALID),
        ("Author", json!({"role": "none"}), INVALID),
        ("Author", json!({"role": "owner"}), INVALID),
        ("Author", json!({"role": "visitor", "why": "typo"}), INVALID),
    ] {
        case(&(nick, &change));
        api.put(&occupant_path(room, nick), change).fails(expected);
    }
    for reason in ["\x07", &"x".repeat(1025)] {
        case(&reason);
        let api = api.query("reason", reason);
        api.delete(&occupant_path(room, "Author")).fails(INVALID);
        api.retract(room, &id).fails(INVALID);
    }
    for (method, path, fields) in moderations(room, &id, "Author", "visitor") {
        case(&(method, &path));
        api.query("dryRun", true)
            .call(method, &path, fields)
            .with_status(200);
    }
    assert_json!(audit.read(), []);
    assert_json!(roles(&node, room), {"Owner": "moderator", "Author": "participant"});
    assert_eq!(contents(&owner.archive(room)), ["kept"]);
}

#[test]
fn moderation_needs_chat_write() {
    let (node, api) = start();
    let (room, _owner, author) = &meet(&node, json!({}));
    let id = author.say(room, "m", &body("spam"));
    let weak = key_with_older_scopes(&node, &["chat:read", "archive:read"]);
    let (name, key) = node.create_key(&["chat:write"]);
    let mut audit = Audit::follow(&node);
    for (method, path, fields) in moderations(room, &id, "Author", "moderator") {
        case(&(method, &path));
        let refused = api.key(&weak).call(method, &path, fields.clone());
        assert!(mentions(&refused.with_status(403), "chat:write"));
        api.key(&key).call(method, &path, fields).with_status(200);
        let [entry] = exactly(&audit.read());
        assert!(mentions(&entry["username"], &name));
    }
}

#[test]
fn servicename_selects_a_room_of_another_chat_service() {
    let (node, api) = start();
    let (ann, room) = (node.user(), &format!("tea@sales.{DOMAIN}"));
    let settings = json!({
        "roomName": "tea", "persistent": true, "logEnabled": true, "owners": [jid("admin")],
    });
    node.openfire()
        .post("/chatrooms?servicename=sales", settings)
        .with_status(201);
    ann.join(room, "Ann");
    let id = api.send(CALLER, room, "offer");
    let sales = api.query("servicename", "sales");
    api.get(&archive_path(room)).fails(NO_ROOM);
    assert_json!(sales.bodies(room), ["offer"]);
    for (method, path, fields) in moderations(room, &id, "Ann", "moderator") {
        case(&(method, &path));
        api.call(method, &path, fields.clone()).fails(NO_ROOM);
        sales.call(method, &path, fields).with_status(200);
    }
    assert_json!(sales.archived(room).each("retracted"), [true]);
    ann.expect(presence().of_type("unavailable").code(307));
}
