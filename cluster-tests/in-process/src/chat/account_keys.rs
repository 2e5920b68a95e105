//! API keys that are limited to one account.

use super::support::*;

const SCOPES: &[&str] = &["chat:write", "archive:read"];
/// The texts of [`Shop::talk`] that the bot may see.
const VISIBLE: [&str; 3] = ["question", "answer", "meeting"];

fn key_for(node: &TestNode, account: &str, scopes: &[&str]) -> (String, String) {
    node.create_key_with(json!({"scopes": scopes, "account": account}))
}

/// A bot with its key, and two other users.
struct Shop {
    bot: String,
    ann: String,
    bob: String,
    key: String,
    key_path: String,
    as_bot: ChatApi,
    /// The only room of which the bot is a member.
    own_room: String,
    other_room: String,
}

impl Shop {
    fn new(node: &TestNode) -> Self {
        let [bot, ann, bob] = accounts(node);
        let (key_name, key) = key_for(node, &bot, SCOPES);
        Self {
            own_room: node.create_room_with(&jid(&ann), json!({"members": [jid(&bot)]})),
            other_room: node.create_room(&jid(&ann)),
            key_path: format!("/keys/{key_name}"),
            as_bot: ChatApi::new(node).key(&key),
            key,
            bot,
            ann,
            bob,
        }
    }

    /// Sends messages that the bot must not see, and then those that it may.
    fn talk(&self, api: &ChatApi) {
        let (ann, bob, room) = (self.ann.as_str(), &self.bob, &self.other_room);
        for (from, to, owner) in [(ann, bob, ann), (CALLER, bob, bob), (ann, room, room)] {
            let id = api.send(from, to, "confidential");
            api.edit(owner, &id, "confidential too").ok();
            api.retract(owner, &api.send(from, to, "mistake")).ok();
        }
        api.send(ann, &self.bot, "question");
        api.send(&self.bot, ann, "answer");
        api.send(ann, &self.own_room, "meeting");
    }
}

#[test]
fn a_key_reads_and_changes_nothing_in_the_archives_of_others() {
    let (node, api) = start();
    let Shop {
        bot,
        ann,
        bob,
        as_bot,
        own_room,
        other_room,
        ..
    } = &Shop::new(&node);
    let [chat, groupchat] = &[bob, other_room].map(|to| api.send(ann, to, "confidential"));
    let shared = &api.send(bot, ann, "shared");
    for (owner, id) in [
        ("nobody", chat),
        (ann, chat),
        (ann, shared),
        (other_room, groupchat),
    ] {
        case(&(owner, id));
        for rest in [
            "",
            "?updates=true&text=confidential",
            &format!("/{id}"),
            "/unknown",
        ] {
            as_bot.get(&(archive_path(owner) + rest)).with_status(403);
        }
        as_bot.edit(owner, id, "forged").with_status(403);
        as_bot.retract(owner, id).with_status(403);
    }
    as_bot.get(&conversations_path(bob)).with_status(403);
    as_bot.mark_read(bob, ann).with_status(403);
    for (owner, id) in [(bot, chat), (bot, groupchat), (own_room, groupchat)] {
        as_bot.get(&message_path(owner, id)).fails(NO_MESSAGE);
    }
    as_bot
        .submit(json!({"to": bob, "body": "reply", "replyTo": chat}))
        .fails(INVALID);
    assert!(as_bot.mark_read(bot, other_room).status >= 400);
    assert_json!(api.conversations(bob), [[jid(ann), "confidential", 1]]);
    assert_json!(api.bodies(other_room), ["confidential"]);
}

#[test]
fn a_key_reads_marks_edits_and_retracts_as_its_account() {
    let (node, api) = start();
    let shop = Shop::new(&node);
    let (bot, ann, room, as_bot) = (&shop.bot, &shop.ann, &shop.own_room, &shop.as_bot);
    for (owner, contact, to) in [(bot, &jid(ann), ann), (room, room, room)] {
        case(owner);
        let own = as_bot.send(CALLER, to, "own");
        for id in [ann, CALLER].map(|from| api.send(from, owner, "other")) {
            assert!(matches!(
                as_bot.edit(owner, &id, "forged").status,
                403 | 409
            ));
            assert!(matches!(as_bot.retract(owner, &id).status, 403 | 409));
        }
        assert_json!(as_bot.bodies(owner), ["own", "other", "other"]);
        as_bot.mark_read(bot, contact).ok();
        let read = json!([contact, "other", 0]);
        assert!(as_bot.conversations(bot).items().contains(&read));
        as_bot.edit(owner, &own, "edited").ok();
        assert_eq!(as_bot.fetch(owner, &own)["body"], "edited");
        as_bot.retract(owner, &own).ok();
        let state = as_bot.fetch(owner, &own);
        assert_eq!(state["retracted"], true);
        assert!(!state["stanza"].str().contains("moderate"));
    }
}

#[test]
fn a_key_has_only_the_scopes_that_it_was_given() {
    let (node, api) = start();
    let [bot, ann] = &accounts(&node);
    let reader = api.key(&key_for(&node, bot, &["archive:read"]).1);
    reader.try_send(CALLER, ann, "text").with_status(403);
    reader.upload("a.png").with_status(403);
    let writer = api.key(&key_for(&node, bot, &["chat:write"]).1);
    writer.get(&archive_path(bot)).with_status(403);
    writer.get("/messages").with_status(403);
}

#[test]
fn a_key_cannot_moderate_even_a_room_that_its_account_owns() {
    let (node, api) = start();
    let talk = Dialogue::new(&node, Kind::Room);
    let as_bob = api.key(&key_for(&node, &talk.bob.name, SCOPES).1);
    let (room, sent) = (&talk.archive, talk.write(&body("text")));
    let ann = occupant_path(room, "Ann");
    as_bob.delete(&ann).with_status(403);
    as_bob
        .put(&ann, json!({"role": "visitor"}))
        .with_status(403);
    as_bob.delete(&archive_path(room)).with_status(403);
    as_bob.retract(room, sent.stanza_id()).fails(NOT_ALLOWED);
    talk.write(&body("still here"));
    assert_json!(api.bodies(room), ["text", "still here"]);
}

#[test]
fn a_key_gets_neither_presence_nor_anything_else_about_users_and_the_cluster() {
    let (node, api) = start();
    let shop = Shop::new(&node);
    let (bot, ann) = (&shop.bot, &shop.ann);
    let (_, key) = key_for(&node, bot, &["chat:read", "chat:write", "archive:read"]);
    let (as_bot, openfire) = (api.key(&key), node.openfire().key(&key));
    let start = api.read("/changes");
    let logins = format!("/users/{bot}/logins");
    for path in [
        "/users",
        "/users?filter=online=true",
        &format!("/users/{ann}"),
        &format!("/users/{bot}/export"),
        &logins,
        "/files",
        "/keys",
        "/cluster",
        "/backup",
    ] {
        assert_eq!(as_bot.get(path).status, 403, "{path}");
    }
    let history = room_path(&shop.other_room) + "/chathistory";
    let unread = format!("/archive/messages/unread/{}", jid(ann));
    for path in ["/users", "/sessions", &history, &unread] {
        assert_eq!(openfire.get(path).status, 403, "{path}");
    }
    as_bot.post(&logins, Value::Null).with_status(403);
    let wider = json!({"name": "wider", "scopes": SCOPES, "expires": null});
    as_bot.post("/keys", wider).with_status(403);
    openfire
        .post("/messages/users", json!({"body": "broadcast"}))
        .with_status(403);
    let name = node.account();
    let changes = as_bot.query("after", start["next"].str()).get("/changes");
    assert!(!changes.text().contains(&name));
}

#[test]
fn a_key_reads_a_room_while_its_account_is_in_it_or_is_affiliated_with_it() {
    let (node, api) = start();
    let (bot, owner) = (node.online(), jid(&node.account()));
    let as_bot = api.key(&key_for(&node, &bot.name, SCOPES).1);
    let (room, start) = (node.create_room(&owner), api.position());
    let group = node.create_group(&[&bot.name]);
    let by_group = node.create_room_with(&owner, json!({"memberGroups": [group]}));
    api.send(CALLER, &room, "text");
    let reads = || {
        [
            as_bot.get(&archive_path(&room)).status == 200,
            as_bot.query("room", &room).get("/messages").status == 200,
            !as_bot.events(&start).items().is_empty(),
            !as_bot.conversations(&bot.name).items().is_empty(),
        ]
    };
    assert_eq!(reads(), [false; 4]);
    assert_json!(as_bot.archived(&by_group), []);
    bot.join(&room, "Bot");
    assert_eq!(reads(), [true; 4]);
    bot.leave(&room, "Bot");
    assert_eq!(reads(), [false; 4]);
    affiliate(&node, &room, "members", &bot.name);
    assert_eq!(reads(), [true; 4]);
    affiliate(&node, &room, "outcasts", &bot.name);
    assert_eq!(reads(), [false; 4]);
}

#[test]
fn a_key_learns_the_real_jids_of_a_room_only_if_its_account_could() {
    let (node, api) = start();
    for (affiliation, is_public, sees_jids) in [
        ("members", false, false),
        ("members", true, true),
        ("admins", false, true),
    ] {
        case(&(affiliation, is_public));
        let (ann, bot) = (node.online(), node.account());
        let settings = json!({"canAnyoneDiscoverJID": is_public, affiliation: [jid(&bot)]});
        let room = node.create_room_with(&ann.jid, settings);
        let (as_bot, start) = (api.key(&key_for(&node, &bot, SCOPES).1), api.position());
        ann.join(&room, "Ann");
        let id = ann.say(&room, "first", &body("first"));
        ann.message(&room, &correction("second", "first"));
        ann.message(&room, &reactions(&id, "👍")).settle();

        let (state, occupant) = (as_bot.fetch(&room, &id), format!("{room}/Ann"));
        let sender = if sees_jids { &ann.jid } else { &occupant };
        assert_json!(state["from"], sender);
        assert_json!(state["reactions"][0]["from"], [sender]);
        for read in [
            state,
            as_bot.archived(&room),
            as_bot.read(&conversations_path(&bot)),
            as_bot.events(&start),
            as_bot.updates().events(&start),
            as_bot.query("offline", true).events(&start),
        ] {
            assert_eq!(mentions(&read, &ann.jid), sees_jids, "{read}");
        }
        let by_author = as_bot.query("with", &ann.name).get(&archive_path(&room));
        let finds = by_author.status == 200 && !by_author.value()["messages"].items().is_empty();
        assert_eq!(finds, sees_jids);
    }
}

#[test]
fn the_feed_has_only_what_the_account_could_read() {
    let (node, api) = start();
    let (shop, start) = (Shop::new(&node), api.position());
    let (bot, bob, as_bot) = (&shop.bot, &shop.bob, &shop.as_bot);
    shop.talk(&api);
    assert_json!(texts(&as_bot.events(&start)), VISIBLE);
    assert_json!(texts(&as_bot.updates().events(&start)), VISIBLE);
    let filtered = as_bot.query("to", bot).query("room", &shop.own_room);
    assert_json!(texts(&filtered.events(&start)), ["question", "meeting"]);

    affiliate(&node, &shop.own_room, "members", bob);
    let missed = as_bot.query("offline", true).events(&start);
    assert_json!(
        pick_each(&missed, &["data/body", "data/offline"]),
        [["question", [jid(bot)]], ["meeting", [jid(bot)]]]
    );
    for query in [
        "to=nobody",
        &format!("to={bob}"),
        &format!("to={bot},{bob}"),
        &format!("room={}", shop.other_room),
    ] {
        case(&query);
        as_bot.get(&format!("/messages?{query}")).with_status(403);
        assert_eq!(
            EventStream::request(&node, Some(&shop.key), query).status,
            403
        );
    }
}

#[test]
fn an_event_stream_and_a_webhook_have_only_what_the_account_could_read_at_the_time() {
    let (receiver, node, api) = start_with_receiver();
    let shop = Shop::new(&node);
    for filter in [
        json!({"to": [shop.bob]}),
        json!({"room": [shop.other_room]}),
    ] {
        shop.as_bot
            .post("/webhooks", receiver.webhook(filter))
            .with_status(403);
    }
    let mut stream = EventStream::open(&node, Some(&shop.key), "updates=true").started();
    let webhook = receiver.subscribe(&shop.as_bot, json!({"updates": true}));
    let wider = receiver.webhook(json!({"to": [shop.bob]}));
    shop.as_bot.put(&webhook, wider).with_status(403);
    shop.talk(&api);
    assert_json!(texts(&stream.by_ref().take(3).collect()), VISIBLE);
    assert_json!(texts(&receiver.wait_for(3)), VISIBLE);

    remove_member(&node, &shop.own_room, &shop.bot);
    api.send(CALLER, &shop.own_room, "confidential");
    api.send(CALLER, &shop.bot, "last");
    assert_eq!(stream.next().unwrap()["data"]["body"], "last");
    assert_eq!(texts(&receiver.wait_for(4)).items()[3..], ["last"]);
}

#[test]
fn a_key_and_its_webhook_follow_a_rename_and_not_the_name() {
    let (receiver, node, api) = start_with_receiver();
    let (shop, start) = (Shop::new(&node), api.position());
    let (old, as_bot) = (&shop.bot, &shop.as_bot);
    receiver.subscribe(as_bot, json!({}));
    let new = rename_and_reuse(&node, old);
    assert_eq!(api.read(&shop.key_path)["account"], new);
    api.send(CALLER, old, "confidential");
    let id = as_bot.send(CALLER, &shop.ann, "renamed");
    assert_eq!(api.fetch(&shop.ann, &id)["from"], jid(&new));
    as_bot.get(&archive_path(old)).with_status(403);
    as_bot.try_send(old, &shop.ann, "forged").with_status(403);
    assert_json!(texts(&as_bot.events(&start)), ["renamed"]);
    assert_json!(texts(&receiver.wait_for(1)), ["renamed"]);
}

#[test]
fn an_open_event_stream_does_not_pass_to_the_next_owner_of_the_name() {
    let (node, api) = start();
    let shop = Shop::new(&node);
    let mut stream = EventStream::open(&node, Some(&shop.key), "").started();
    let new = rename_and_reuse(&node, &shop.bot);
    api.send(CALLER, &shop.bot, "confidential");
    api.send(CALLER, &new, "own");
    assert!(!mentions(
        &stream.next().unwrap_or_default(),
        "confidential"
    ));
}

#[test]
fn a_key_is_refused_during_a_lockout_and_its_webhook_misses_nothing() {
    let (receiver, node, api) = start_with_receiver();
    let shop = Shop::new(&node);
    let (bot, ann, as_bot) = (&shop.bot, &shop.ann, &shop.as_bot);
    let (id, start) = (api.send(bot, ann, "text"), api.position());
    receiver.subscribe(as_bot, json!({}));
    lock_out(&node, bot);
    api.send(CALLER, &shop.own_room, "during the lockout");
    let responses = [
        as_bot.get(&archive_path(bot)),
        as_bot.get(&archive_path(&shop.own_room)),
        as_bot.get(&conversations_path(bot)),
        as_bot.query("after", &start).get("/messages"),
        as_bot.try_send(CALLER, ann, "text"),
        as_bot.upload("a.png"),
        as_bot.edit(bot, &id, "new"),
        as_bot.retract(bot, &id),
    ];
    assert_eq!(responses.map(|one| one.status >= 400), [true; 8]);
    assert_json!(receiver.events(), []);

    node.openfire().delete(&format!("/lockouts/{bot}")).ok();
    as_bot.send(CALLER, ann, "afterwards");
    for events in [receiver.wait_for(2), as_bot.events(&start)] {
        assert_json!(texts(&events), ["during the lockout", "afterwards"]);
    }
}

#[test]
fn a_key_is_deleted_with_its_account() {
    let (receiver, node, api) = start_with_receiver();
    let shop = Shop::new(&node);
    let stream = EventStream::open(&node, Some(&shop.key), "").started();
    let webhook = receiver.subscribe(&shop.as_bot, json!({}));
    delete_user(&node, &shop.bot);
    node.create_user(&shop.bot);
    api.send(CALLER, &shop.bot, "confidential");
    assert!(!mentions(&stream.collect(), "confidential"));
    api.get(&shop.key_path).with_status(404);
    shop.as_bot.get(&archive_path(&shop.bot)).with_status(401);
    assert_eq!(api.read(&webhook)["state"], "resting");
    assert_json!(receiver.events(), []);
}

#[test]
fn a_key_needs_an_existing_account_and_chat_scopes_and_keeps_both() {
    let (node, api) = start();
    let shop = Shop::new(&node);
    let (bot, ann, path) = (&shop.bot, &shop.ann, &shop.key_path);
    let settings = json!({"scopes": SCOPES, "expires": null});
    let create = |fields| {
        api.post(
            "/keys",
            settings.with(fields).with(json!({"name": "refused"})),
        )
    };
    let update = |path: &str, fields| {
        let conditional = api.header("If-Match", api.get(path).header("etag").unwrap());
        conditional.put(path, settings.with(fields))
    };
    for scope in [
        "users:read",
        "logins:write",
        "messages:write",
        "keys:write",
        "backup:read",
    ] {
        case(&scope);
        let wider = [SCOPES, &[scope]].concat();
        create(json!({"scopes": wider, "account": bot})).fails(INVALID);
        update(path, json!({"scopes": wider})).fails(INVALID);
    }
    for name in ["nobody", "", &format!("{bot}@elsewhere.example")] {
        case(&name);
        assert!(matches!(create(json!({"account": name})).status, 400 | 404));
    }
    update(path, json!({"account": ann})).fails(INVALID);
    let unlimited = format!("/keys/{}", node.create_key(SCOPES).0);
    update(&unlimited, json!({"account": ann})).fails(INVALID);
    for fields in [json!({}), json!({"account": null}), json!({"account": bot})] {
        case(&fields);
        update(path, fields).ok();
        assert_json!(api.read(path)["account"], bot);
    }
    let rotation = api.post(&format!("{path}/rotate"), json!({"overlap": 0}));
    let rotated = api.key(rotation.ok()["key"].str());
    rotated.get(&archive_path(bot)).with_status(200);
    rotated.get(&archive_path(ann)).with_status(403);
}

#[test]
fn a_key_neither_bypasses_a_room_password_nor_speaks_as_the_server() {
    let (node, api) = start();
    let Shop {
        bot, ann, as_bot, ..
    } = &Shop::new(&node);
    let room = node.create_room_with(&jid(ann), json!({"password": "sesame"}));
    as_bot.try_send(CALLER, &room, "outsider").with_status(409);
    affiliate(&node, &room, "members", bot);
    as_bot
        .submit(json!({"to": room, "body": "forged", "nick": DOMAIN}))
        .with_status(409);
    as_bot.send(CALLER, &room, "member");
    assert_json!(api.bodies(&room), ["member"]);
}
