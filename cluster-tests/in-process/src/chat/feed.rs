//! The message feed: long polling, server-sent events and webhooks.

use std::thread;
use std::time::{Duration, Instant};

use super::support::*;

/// The text of each message that somebody has missed, and their sorted JIDs.
fn missed(api: &ChatApi, after: &str) -> Value {
    let messages = api.query("offline", true).events(after).each("data");
    let summary = |one: &Value| json!([one["body"], sorted(&one["offline"])]);
    messages.items().iter().map(summary).collect()
}

#[test]
fn a_long_poll_returns_with_the_first_message_that_its_filter_selects() {
    let (node, api) = start();
    let [bot, other] = &accounts(&node);
    let (start, mut audit) = (api.position(), Audit::follow(&node));
    let request = api.queries(&[("after", &start), ("to", bot), ("wait", "25")]);
    let poll = thread::spawn(move || request.read("/messages"));
    eventually("the start of the poll", || !audit.read().items().is_empty());
    api.send(CALLER, other, "for another user");
    api.send(CALLER, bot, "for the bot");
    let sent_at = Instant::now();
    let page = poll.join().unwrap();
    assert!(sent_at.elapsed() < Duration::from_secs(15));
    assert_json!(texts(&page["events"]), ["for the bot"]);
    let next = page["next"].str();
    let request = api.queries(&[("after", next), ("to", bot), ("wait", "1")]);
    assert_json!(request.read("/messages"), {"events": [], "next": next});
}

#[test]
fn the_filters_for_users_and_rooms_add_up() {
    let (node, api) = start();
    let [ann, bob, cyd] = &accounts(&node);
    let (tea, lab) = (&node.create_room(&jid(ann)), &node.create_room(&jid(ann)));
    let start = api.position();
    for to in [ann, bob, cyd, tea, lab] {
        api.send(ann, to, to);
    }
    let selected = |query: &[(&str, &str)]| texts(&api.queries(query).events(&start));
    assert_json!(selected(&[]), [ann, bob, cyd, tea, lab]);
    assert_json!(selected(&[("to", ann)]), [ann]);
    assert_json!(
        selected(&[("to", &format!("{cyd},{}", jid(bob)))]),
        [bob, cyd]
    );
    assert_json!(selected(&[("room", localpart(tea))]), [tea]);
    assert_json!(
        selected(&[("room", &format!("{lab},{}", localpart(tea)))]),
        [tea, lab]
    );
    assert_json!(selected(&[("to", bob), ("room", lab)]), [bob, lab]);
}

#[test]
fn a_filter_finds_a_message_behind_many_that_it_skips() {
    let (node, api) = start();
    let (ann, [bot, other]) = (node.user(), &accounts(&node));
    let start = api.position();
    let mut sent: Vec<_> = (0..150).map(|number| number.to_string()).collect();
    for text in &sent {
        ann.message(&jid(other), &body(text));
    }
    ann.message(&jid(bot), &body("last")).settle();
    sent.push("last".to_owned());
    let feed = api.query("after", &start);
    assert_json!(
        texts(&feed.query("to", bot).read("/messages")["events"]),
        ["last"]
    );
    assert_eq!(feed.read("/messages")["events"].items().len(), 100);
    assert_json!(texts(&api.query("limit", 7).events(&start)), sent);
}

#[test]
fn the_feed_omits_what_archives_do_not_list_and_what_was_removed() {
    let (node, api) = start();
    let (ann, bob) = (node.user(), node.online());
    let logged = node.create_room(&ann.jid);
    let unlogged = node.create_room_with(&ann.jid, json!({"logEnabled": false}));
    let start = api.position();
    api.send(CALLER, &unlogged, "not logged");
    api.retract(&logged, &api.send(CALLER, &logged, "moderated"))
        .ok();
    for content in [
        "<body>not stored</body><no-store xmlns='urn:xmpp:hints'/>",
        &receipt("x"),
        &displayed("x"),
        "<composing xmlns='http://jabber.org/protocol/chatstates'/>",
    ] {
        ann.message(&bob.jid, content);
    }
    ann.message_with_id(&bob.jid, "mistake", &body("retracted"))
        .settle();
    ann.retract(&bob.jid, "mistake");
    ann.message(&bob.jid, &body("kept")).settle();
    assert_json!(texts(&api.events(&start)), ["kept"]);
}

#[test]
fn offline_selects_the_messages_that_no_connected_client_got() {
    let (node, api) = start();
    let (present, sleeping) = (node.online(), &hibernate(&node, node.online()));
    let (away, queueless, start) = (&node.account(), &bot_account(&node), api.position());
    for (name, offline) in [(&present.name, 0), (sleeping, 1), (away, 1), (queueless, 1)] {
        let sent = api.try_send(CALLER, name, name).with_status(201);
        assert_eq!(sent["offline"], offline, "{name}");
    }
    present.message(&jid(away), &body("from a client")).settle();
    // A later login does not change the events.
    let _returned = node.log_in(away, "r").available();
    assert_json!(
        missed(&api, &start),
        [
            [sleeping, [jid(sleeping)]],
            [away, [jid(away)]],
            [queueless, [jid(queueless)]],
            ["from a client", [jid(away)]]
        ]
    );
    let filtered = api.query("to", format!("{},{sleeping}", present.name));
    assert_json!(missed(&filtered, &start), [[sleeping, [jid(sleeping)]]]);
    for event in api.query("offline", false).events(&start).items() {
        assert_eq!(event["data"].get("offline"), None);
    }
}

#[test]
fn offline_lists_the_absent_members_of_a_room() {
    let (node, api) = start();
    let (inside, sleeping, outside) = (node.online(), node.online(), node.online());
    let [owner, admin, by_group, banned, sender] = &accounts(&node);
    let remote = format!("{banned}@elsewhere.example");
    let settings = json!({
        "admins": [jid(admin)],
        "members": [inside.jid, sleeping.jid, outside.jid, jid(sender), remote],
        "memberGroups": [node.create_group(&[by_group, banned])],
        "outcasts": [jid(banned)],
    });
    let room = node.create_room_with(&jid(owner), settings);
    let attended = node.create_room(&inside.jid);
    inside.join(&room, "Inside");
    inside.join(&attended, "Inside");
    sleeping.join(&room, "Sleeping");
    let (sleeping, start) = (hibernate(&node, sleeping), api.position());
    api.send(CALLER, &attended, "everybody is here");
    api.send(sender, &room, "meeting");

    let mut absent = [&sleeping, &outside.name, owner, admin, by_group]
        .map(|name| jid(name))
        .to_vec();
    absent.sort();
    let filtered = |name, value: &str| missed(&api.query(name, value), &start);
    assert_json!(missed(&api, &start), [["meeting", absent]]);
    assert_json!(filtered("room", &room), [["meeting", absent]]);
    assert_json!(
        filtered("to", &format!("{by_group},{}", inside.name)),
        [["meeting", [jid(by_group)]]]
    );
    assert_json!(filtered("to", &inside.name), []);
    assert_json!(filtered("room", &attended), []);
    outside.join(&room, "Outside");
    absent.retain(|member| *member != outside.jid);
    assert_json!(missed(&api, &start), [["meeting", absent]]);
}

#[test]
fn invalid_filters_and_foreign_positions_are_rejected() {
    let (node, api) = start();
    let ann = node.account();
    let unlogged = node.create_room_with(&jid(&ann), json!({"logEnabled": false}));
    for (name, value, expected) in [
        ("offline", "perhaps", INVALID),
        ("room", &unlogged, INVALID),
        ("wait", "26", INVALID),
        ("limit", "0", INVALID),
        ("limit", "1001", INVALID),
        ("after", "?", INVALID),
        ("types", "users", INVALID),
        ("to", "nobody", NO_USER),
        ("to", &format!("{ann}@elsewhere"), NO_USER),
        ("to", &format!("{ann},nobody"), NO_USER),
        ("room", "nowhere", NO_ROOM),
    ] {
        case(&(name, value));
        api.query(name, value).get("/messages").fails(expected);
    }
    let foreign = api.query("after", api.read("/changes")["next"].str());
    assert_eq!(foreign.get("/messages").fails(GONE)["now"], api.position());
    api.query("after", api.position())
        .get("/changes")
        .with_status(410);
}

#[test]
fn a_position_before_the_retained_archive_is_gone_and_names_where_to_continue() {
    let (node, api) = start_configured("[xmpp]\narchive_messages = 2");
    let (bot, start) = (bot_account(&node), api.position());
    for number in 0..5 {
        api.send(CALLER, &bot, &format!("number {number}"));
    }
    node.run_worker("archive-retention");
    assert_json!(api.bodies(&bot), ["number 3", "number 4"]);
    let gone = api.query("after", &start).get("/messages").fails(GONE);
    assert_json!(
        texts(&api.events(gone["now"].str())),
        ["number 3", "number 4"]
    );
    let mut stream = EventStream::open(&node, None, &format!("after={start}"));
    let first_event = stream.find(|data| data.get("type").is_some());
    assert_eq!(first_event.unwrap()["type"], "changes.lost");
}

#[test]
fn the_feed_needs_archive_read_and_is_audited_once() {
    let (receiver, node, api) = start_with_receiver();
    let ann = node.account();
    let weak = key_with_older_scopes(&node, &["chat:write", "logins:write"]);
    let (name, key) = node.create_key(&["archive:read"]);
    let mut audit = Audit::follow(&node);
    api.key(&weak).get("/messages").with_status(403);
    assert_eq!(EventStream::request(&node, Some(&weak), "").status, 403);
    let webhook = receiver.webhook(json!({}));
    api.key(&weak).post("/webhooks", webhook).with_status(403);
    for _ in 0..2 {
        api.key(&key).query("to", &ann).read("/messages");
    }
    let [entry] = exactly(&audit.read());
    assert_eq!(entry["summary"], "read the message feed");
    assert!(mentions(&entry["username"], &name) && mentions(&entry["details"], &ann));
}

#[test]
fn an_event_stream_ends_when_its_key_is_deleted() {
    let (node, api) = start();
    let (ann, (name, key)) = (node.account(), node.create_key(&["archive:read"]));
    let stream = EventStream::open(&node, Some(&key), "").started();
    api.delete(&format!("/keys/{name}")).ok();
    api.send(CALLER, &ann, "confidential");
    assert!(!mentions(&stream.collect(), "confidential"));
}

#[test]
fn a_filter_follows_the_account_and_not_its_name() {
    let (receiver, node, api) = start_with_receiver();
    let (old, start) = (node.account(), api.position());
    let path = receiver.subscribe(&api, json!({"to": [old]}));
    api.send(CALLER, &old, "before the rename");
    receiver.wait_for(1);
    let new = rename_and_reuse(&node, &old);
    api.send(CALLER, &old, "for the next owner of the name");
    api.send(CALLER, &new, "after the rename");
    for events in [api.query("to", &new).events(&start), receiver.wait_for(2)] {
        assert_json!(texts(&events), ["before the rename", "after the rename"]);
    }
    assert_json!(
        texts(&api.query("to", &old).events(&start)),
        ["for the next owner of the name"]
    );
    delete_user(&node, &new);
    let [webhook] = exactly(&api.read("/webhooks")["webhooks"]);
    assert_json!(pick(&webhook, &["messages/to", "state"]), [[new], "off"]);
    api.delete(&path).ok();
}

#[test]
fn a_webhook_with_an_invalid_filter_is_not_created() {
    let (receiver, _node, api) = start_with_receiver();
    for (fields, status) in [
        (json!({"messages": {"to": ["nobody"]}}), 404),
        (json!({"messages": {"room": ["nowhere"]}}), 404),
        (json!({"messages": {"from": ["admin"]}}), 400),
        (json!({"messages": {}, "types": ["users"]}), 400),
    ] {
        case(&fields);
        let webhook = receiver.webhook(json!({})).with(fields);
        api.post("/webhooks", webhook).with_status(status);
    }
}
