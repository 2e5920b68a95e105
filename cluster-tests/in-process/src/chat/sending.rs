//! Sending messages over REST to users, groups and rooms.

use std::time::Duration;

use cluster_tests::PASSWORD;
use hearth_base::clock::{DAY, Timestamp};

use super::support::*;
use crate::harness::Clock;
use crate::harness::user::MUC;

const COUNTS: &[&str] = &["accepted", "offline", "rejected"];

/// How much of the daily quota a user has consumed.
fn bytes_used(api: &ChatApi, username: &str) -> u64 {
    let quotas = api.read(&format!("/users/{username}/quotas"));
    let usage = quotas["usages"]
        .items()
        .iter()
        .find(|one| one["quota"] == "messages.bytes");
    usage.unwrap()["used"].as_u64().unwrap()
}

#[test]
fn a_message_of_the_server_has_the_same_id_in_the_response_the_stanza_and_the_archive() {
    let (node, api) = start();
    let (ann, text) = (node.online(), "<b>Tea</b> & 'cake' ]]>\nfür zwei 🍰");
    for to in [&ann.name, &ann.jid, &ann.jid.to_uppercase()] {
        case(to);
        let sent = api.try_send(CALLER, to, text).with_status(201);
        let stanza = ann.expect(message());
        assert_json!(sent, {
            "id": stanza.stanza_id(), "accepted": 1, "offline": 0, "rejected": 0, "rejections": [],
        });
        assert_eq!((stanza.attr("from"), stanza.attr("type")), (DOMAIN, "chat"));
        assert_eq!(stanza.body(), Some(text));
        assert_eq!(sent["id"], ann.archive("").last().unwrap().0);
    }
}

#[test]
fn messages_wait_in_order_for_a_user_who_is_offline() {
    let (node, api) = start();
    let (name, texts) = (node.account(), ["number 0", "number 1", "number 2"]);
    let responses = texts.map(|text| api.try_send(CALLER, &name, text).with_status(201));
    let client = node.log_in(&name, "r");
    client.send("<presence/>");
    for (text, sent) in texts.into_iter().zip(responses) {
        let stanza = client.expect(message().having("delay"));
        assert_eq!(stanza.body(), Some(text));
        assert_json!(pick(&sent, &["id", "offline"]), [stanza.stanza_id(), 1]);
    }
    assert_no_message(&client);
}

#[test]
fn each_local_member_of_a_group_except_the_sender_gets_a_message() {
    let (node, api) = start();
    let (sender, present, blocker) = (node.online(), node.online(), node.online());
    let [absent, outsider] = &accounts(&node);
    block(&blocker, &sender.jid);
    let remote = format!("{outsider}@elsewhere.example");
    let group = node.create_group(&[&sender.name, &present.name, &blocker.name, absent, &remote]);
    let request = json!({"from": sender.name, "group": group, "body": "lunch"});
    let sent = api.submit(request).with_status(201);
    assert_json!(pick(&sent, COUNTS), [2, 1, 1]);
    assert_json!(sent["rejections"].each("username"), [blocker.name]);

    let stanza = present.expect(message());
    assert_eq!(stanza.attr("from"), sender.jid);
    assert_eq!(stanza.attr("to").split('/').next().unwrap(), present.jid);
    assert_eq!(stanza.body(), Some("lunch"));
    let copies = api.archived(&sender.name);
    assert_eq!(
        sorted(&copies.each("to")),
        sorted(&json!([present.jid, jid(absent)]))
    );
    assert_eq!(copies[0]["id"], sent["id"]);
    assert_ne!(copies[1]["id"], sent["id"]);
    assert_no_message(&sender);
    assert_no_message(&blocker);
    assert_json!(api.archived(&blocker.name), []);
    assert_json!(api.archived(outsider), []);
}

#[test]
fn a_group_without_a_recipient_is_not_a_silent_success() {
    let (node, api) = start();
    let sender = node.account();
    for group in [node.create_group(&[]), node.create_group(&[&sender])] {
        case(&group);
        api.submit(json!({"from": sender, "group": group, "body": "anybody?"}))
            .fails(NOT_ALLOWED);
    }
}

#[test]
fn a_room_message_has_the_requested_the_current_or_the_default_nickname() {
    let (node, api) = start();
    let (owner, outsider) = (node.user(), &node.account());
    let room = node.create_room_with(&owner.jid, json!({"password": "sesame"}));
    owner.send(&format!(
        "<presence to='{room}/Owner'><x xmlns='{MUC}'><password>sesame</password></x></presence>"
    ));
    owner.expect(message().having("subject"));
    let mut ids = Vec::new();
    for (from, fields, shown) in [
        (CALLER, json!({}), DOMAIN),
        (CALLER, json!({"nick": "News"}), "News"),
        (outsider, json!({}), outsider),
        (outsider, json!({"nick": "Guest"}), "Guest"),
        (&owner.name, json!({}), "Owner"),
    ] {
        case(&shown);
        let text = format!("as {shown}");
        let sent = api
            .submit(draft(from, &room, &text).with(fields))
            .with_status(201);
        assert_json!(pick(&sent, COUNTS), [1, 0, 0]);
        let stanza = owner.expect(message().of_type("groupchat").having("body"));
        assert_eq!(stanza.attr("from"), format!("{room}/{shown}"));
        assert_eq!(stanza.body().unwrap(), text);
        assert_eq!(stanza.stanza_id(), sent["id"]);
        ids.push(sent["id"].clone());
    }
    let archived: Vec<_> = owner.archive(&room).into_iter().map(|(id, _)| id).collect();
    assert_eq!(archived, ids);
    for from in [CALLER, outsider] {
        api.submit(draft(from, &room, "forged").with(json!({"nick": "Owner"})))
            .fails(NOT_ALLOWED);
    }
}

#[test]
fn a_reserved_nickname_is_the_default_of_its_holder_and_refused_to_others() {
    let (node, api) = start();
    let (ann, bob) = (node.user(), node.account());
    let room = node.create_room_with(&jid(&bob), json!({"registrationEnabled": true}));
    let form = form(&format!("{MUC}#register"), "muc#register_roomnick", "Annie");
    ann.change(
        &room,
        &format!("<query xmlns='jabber:iq:register'>{form}</query>"),
    );
    api.send(&ann.name, &room, "hello");
    for from in [CALLER, &bob] {
        api.submit(draft(from, &room, "forged").with(json!({"nick": "Annie"})))
            .fails(NOT_ALLOWED);
    }
    assert_json!(api.archived(&room).each("nick"), ["Annie"]);
}

#[test]
fn a_user_who_could_not_speak_in_a_room_cannot_be_its_sender() {
    let (node, api) = start();
    let [owner, outsider] = &accounts(&node);
    for settings in [
        json!({"membersOnly": true}),
        json!({"moderated": true}),
        json!({"outcasts": [jid(outsider)]}),
    ] {
        case(&settings);
        let room = node.create_room_with(&jid(owner), settings);
        api.try_send(outsider, &room, "outsider").fails(NOT_ALLOWED);
        api.send(owner, &room, "owner");
        api.send(CALLER, &room, "server");
        assert_json!(api.bodies(&room), ["owner", "server"]);
    }
}

#[test]
fn a_room_without_a_log_delivers_the_message_and_keeps_it_in_its_history() {
    let (node, api) = start();
    let owner = node.user();
    let room = node.create_room_with(&owner.jid, json!({"logEnabled": false}));
    api.send(CALLER, &room, "before");
    let history = owner.join(&room, "Owner");
    let bodies: Vec<_> = history.iter().map(Element::body).collect();
    assert_eq!(bodies, [Some("before")]);
    api.send(CALLER, &room, "after");
    assert_eq!(owner.expect(message().having("body")).body(), Some("after"));
    assert_json!(api.archived(&room), []);
}

#[test]
fn a_block_stops_messages_in_both_directions() {
    let (node, api) = start();
    let (ann, bob) = (node.online(), node.online());
    block(&ann, &bob.jid);
    api.try_send(&bob.name, &ann.name, "to the blocker")
        .fails(NOT_ALLOWED);
    api.try_send(&ann.name, &bob.name, "from the blocker")
        .fails(NOT_ALLOWED);
    api.send(CALLER, &ann.name, "from the server");
    assert_eq!(ann.expect(message()).body(), Some("from the server"));
    assert_eq!(contents(&ann.archive("")), ["from the server"]);
    assert_eq!(bob.archive(""), []);
}

#[test]
fn a_user_who_is_locked_out_cannot_be_the_sender() {
    let (node, api) = start();
    let [ann, bob] = &accounts(&node);
    lock_out(&node, ann);
    api.try_send(ann, bob, "hello").fails(NOT_ALLOWED);
}

#[test]
fn the_daily_quota_applies_to_the_sender_and_not_to_the_server() {
    const QUOTA: &str = "xmpp.quota.messages.bytes";
    // Begin at midnight, so that the quota is not reset during the test.
    let clock = Clock::exclusive();
    let since_midnight = Timestamp::now().since_epoch().as_secs() % DAY.as_secs();
    clock.advance(DAY - Duration::from_secs(since_midnight));
    let (node, api) = start();
    let [ann, bob] = &accounts(&node);
    let (room, text) = (node.create_room(&jid(ann)), "x".repeat(2000));
    node.set_property(QUOTA, "5000");
    api.send(ann, bob, &text);
    api.send(ann, &room, &text);
    let used = bytes_used(&api, ann);
    assert!((4001..=5000).contains(&used), "{used}");
    for to in [bob, &room] {
        let error = api.try_send(ann, to, &text).fails(NOT_ALLOWED);
        assert!(mentions(&error, QUOTA), "{error}");
    }
    assert_eq!(bytes_used(&api, ann), used);
    api.send(bob, ann, &text);
    api.send(CALLER, bob, &text.repeat(3));
    let property = format!("/system/properties/{QUOTA}");
    node.openfire().delete(&property).ok();
}

#[test]
fn a_full_offline_queue_rejects_messages_unless_the_account_has_no_queue() {
    let (node, api) = start();
    let (sender, away, bot) = (node.user(), &node.account(), &bot_account(&node));
    for name in [away, bot] {
        let to = jid(name);
        let filler = format!("<message to='{to}' type='chat'><body>filler</body></message>");
        sender.send(&filler.repeat(999)).settle();
        api.send(CALLER, name, "number 1000");
    }
    api.try_send(CALLER, away, "number 1001").fails(NOT_ALLOWED);
    api.send(CALLER, bot, "number 1001");
    let newest = api.query("order", "newest").query("limit", 1);
    assert_json!(newest.bodies(away), ["number 1000"]);
    assert_json!(newest.bodies(bot), ["number 1001"]);
    let client = node.log_in(bot, "r").available();
    api.send(CALLER, bot, "live");
    assert_eq!(client.expect(message()).body(), Some("live"));
}

#[test]
fn an_unknown_recipient_or_sender_is_not_found() {
    let (node, api) = start();
    let ann = node.account();
    let room = node.create_room(&jid(&ann));
    let (remote, name) = (format!("{ann}@elsewhere"), localpart(&room));
    for (to, expected) in [
        ("nobody", NO_USER),
        (&jid("nobody"), NO_USER),
        (&remote, NO_USER),
        (&format!("{ann}@elsewhere.example"), NO_USER),
        (&format!("{name}@conference.elsewhere.example"), NO_USER),
        (&format!("nowhere@conference.{DOMAIN}"), NO_ROOM),
        (&format!("{name}@other.{DOMAIN}"), NO_ROOM),
    ] {
        case(&to);
        api.try_send(CALLER, to, "hello").fails(expected);
    }
    let error = api.try_send(CALLER, &remote, "hello").value();
    assert!(mentions(&error["message"], "an allowed server"), "{error}");
    api.submit(json!({"group": "Nobody", "body": "hello"}))
        .fails((404, "GroupNotFoundException"));
    for from in ["nobody", &remote, &room] {
        case(&from);
        api.try_send(from, &ann, "hello").fails(NO_USER);
        api.try_send(from, &room, "hello").fails(NO_USER);
    }
    assert_json!(api.archived(&ann), []);
    assert_json!(api.archived(&room), []);
}

#[test]
fn an_invalid_request_sends_nothing() {
    let (node, api) = start();
    let ann = node.account();
    let (room, group) = (node.create_room(&jid(&ann)), node.create_group(&[&ann]));
    let phone = jid(&ann) + "/phone";
    for request in [
        json!({"body": "no recipient"}),
        json!({"to": ann}),
        json!({"to": ann, "group": group, "body": "both"}),
        json!({"to": ann, "body": ""}),
        json!({"to": ann, "body": " \n"}),
        json!({"to": ann, "body": "bell \x07"}),
        json!({"to": ann, "body": "\u{fffe}"}),
        json!({"to": ann, "body": "é".repeat(16385)}),
        json!({"to": ann, "body": 7}),
        json!({"to": ann, "body": null}),
        json!({"to": [ann], "body": "list"}),
        json!({"to": ann, "body": "unknown field", "sender": ann}),
        json!({"to": phone, "body": "resource"}),
        json!({"to": ann, "from": phone, "body": "resource"}),
        json!({"to": ann, "nick": "Nick", "body": "not a room"}),
        json!({"to": room, "nick": "", "body": "nickname"}),
        json!({"to": room, "nick": "x".repeat(2000), "body": "nickname"}),
        json!({"to": room, "nick": "bell \x07", "body": "nickname"}),
    ] {
        case(&request);
        api.submit(request).fails(INVALID);
    }
    node.api()
        .send(
            "POST",
            "/messages",
            Some(("application/json", br#"{"to":"#)),
        )
        .with_status(400);
    assert_json!(api.archived(&ann), []);
    assert_json!(api.archived(&room), []);
}

#[test]
fn the_longest_body_arrives_even_if_every_character_is_escaped() {
    let (node, api) = start();
    let (ann, text) = (node.online(), "&".repeat(32768));
    let room = node.create_room(&ann.jid);
    ann.join(&room, "Ann");
    for to in [&ann.name, &room] {
        case(to);
        api.send(CALLER, to, &text);
        assert_eq!(ann.expect(message().having("body")).body().unwrap(), text);
    }
}

#[test]
fn sending_needs_chat_write_and_is_recorded_in_the_archive_instead_of_the_audit_log() {
    let (node, api) = start();
    let [ann, bob] = &accounts(&node);
    let (_, reader) = node.create_key(&["chat:read", "archive:read", "logins:write"]);
    for weak in [key_with_older_scopes(&node, &[]), reader] {
        let refused = api.key(&weak).try_send(CALLER, ann, "refused");
        assert!(mentions(&refused.with_status(403), "chat:write"));
    }
    let (name, key) = node.create_key(&["chat:write"]);
    let mut audit = Audit::follow(&node);
    api.key(&key).send(bob, ann, "accepted");
    assert_json!(audit.read(), []);
    assert_json!(
        pick_each(&api.archived(ann), &["body", "sentBy"]),
        [["accepted", format!("API key {name}")]]
    );
}

#[test]
fn only_an_administrator_can_send_as_an_administrator() {
    let (node, api) = start();
    let ann = node.account();
    let (room, group) = (node.create_room(&jid(&ann)), node.create_group(&[&ann]));
    let writer = api.key(&node.create_key(&["chat:write"]).1);
    for from in ["admin", "ADMIN", &jid("admin")] {
        for (field, target) in [("to", &ann), ("to", &room), ("group", &group)] {
            case(&(from, target));
            writer
                .submit(json!({"from": from, field: target, "body": "forged"}))
                .with_status(403);
        }
    }
    writer.send(&ann, "admin", "to an administrator");
    let request = draft("admin", &ann, "genuine").to_string();
    let request = Some(("application/json", request.as_bytes()));
    node.http()
        .json()
        .basic("admin", PASSWORD)
        .absolute("POST", "/hearth/v1/messages", request)
        .with_status(201);
    assert_json!(api.bodies(&ann), ["to an administrator", "genuine"]);
}

#[test]
fn a_dry_run_has_the_status_of_the_request_and_delivers_nothing() {
    let (node, api) = start();
    let (ann, bob) = (node.online(), node.account());
    let room = node.create_room(&ann.jid);
    ann.join(&room, "Ann");
    let dry_run = api.query("dryRun", true);
    for to in [&ann.name, &room] {
        let response = dry_run.idempotent("dry").try_send(&bob, to, "dry");
        assert_eq!(response.with_status(201)["accepted"], 1, "{to}");
    }
    dry_run.try_send(CALLER, "nobody", "dry").with_status(404);
    assert_eq!(bytes_used(&api, &bob), 0);
    api.idempotent("dry").send(CALLER, &ann.name, "real");
    assert_eq!(ann.expect(message().having("body")).body(), Some("real"));
    assert_json!(api.bodies(&ann.name), ["real"]);
    assert_json!(api.archived(&room), []);
}
