//! The `from` of a message is a valid `to`: occupants in private, guests and users of components.

use super::support::*;

/// Waits for the one message that a bot gets after a position. Returns its id and its sender.
fn question(api: &ChatApi, start: &str, bot: &str) -> [String; 2] {
    let events = || api.query("to", bot).events(start);
    eventually("the question", || !events().items().is_empty());
    let [event] = exactly(&events());
    assert_eq!(event["data"]["type"], "chat");
    ["id", "from"].map(|field| event["data"][field].str().to_owned())
}

#[test]
fn a_private_message_is_edited_and_retracted_in_both_archives() {
    let (node, api) = start();
    for by in [By::Api, By::Client] {
        case(&by);
        let mut talk = Dialogue::new(&node, Kind::Room);
        talk.to_bob += "/Bob";
        talk.to_ann += "/Ann";
        talk.is_room = false;
        let (ann, bob, start) = (&talk.ann.name, &talk.bob.name, api.position());
        match by {
            By::Api => _ = api.send(ann, &talk.to_bob, "first"),
            By::Client => _ = talk.ann.message(&talk.to_bob, &body("first")),
        }
        let sent = talk.bob.expect(message().having("body"));
        talk.answer(&reactions(sent.attr("id"), "👍"));
        talk.answer(&correction("forged", sent.attr("id")));
        let id = api.archived(ann)[0]["id"].str().to_owned();
        api.edit(bob, sent.stanza_id(), "forged").fails(NOT_ALLOWED);

        api.edit(ann, &id, "second").ok();
        let from_ann = |child| talk.bob.expect(message().from(&talk.to_ann).having(child));
        assert_eq!(
            from_ann("replace").one("replace").attr("id"),
            sent.attr("id")
        );
        for owner in [ann, bob] {
            let states = api.updates().archived(owner);
            assert_json!(states.each("body"), ["second", "forged"]);
            assert_json!(states[0]["reactions"].each("emoji"), ["👍"]);
            assert_json!(states[1]["reactions"], []);
        }

        api.retract(ann, &id).ok();
        assert_eq!(
            from_ann("retract").all("retract")[0].attr("id"),
            sent.attr("id")
        );
        for bodies in [api.bodies(ann), api.bodies(bob)] {
            assert!(!mentions(&bodies, "first") && !mentions(&bodies, "second"));
        }
        let event = last(&api.updates().query("to", bob).events(&start));
        assert_eq!(event["type"], "messages.deleted");
        assert_eq!(event["data"]["id"], sent.stanza_id());
    }
}

#[test]
fn a_private_message_is_retracted_after_its_recipient_has_left() {
    let (node, api) = start();
    let talk = Dialogue::new(&node, Kind::Room);
    let id = api.send(&talk.ann.name, &format!("{}/Bob", talk.archive), "secret");
    talk.bob.leave(&talk.archive, "Bob");
    api.retract(&talk.ann.name, &id).ok();
    assert_json!(api.updates().bodies(&talk.ann.name), [null]);
    assert_json!(api.updates().bodies(&talk.bob.name), [null]);
}

#[test]
fn the_edit_of_a_private_message_does_not_go_to_the_next_owner_of_the_nickname() {
    let (node, api) = start();
    let (talk, successor) = (Dialogue::new(&node, Kind::Room), node.online());
    let room = &talk.archive;
    talk.ann.leave(room, "Ann");
    talk.ann.join(room, "Desk");
    let id = api.send(&talk.bob.name, &format!("{room}/Desk"), "Your PIN is 1243");
    talk.ann.leave(room, "Desk");
    successor.join(room, "Desk");
    let edit = api.edit(&talk.bob.name, &id, "Your PIN is 1234");
    assert!(matches!(edit.status, 404 | 409));
    assert_no_message(&successor);
    assert_json!(api.archived(&successor.name), []);
}

#[test]
fn a_private_message_needs_two_occupants_who_may_write_to_each_other() {
    let (node, api) = start();
    let (talk, outsider) = (Dialogue::new(&node, Kind::Room), node.account());
    let (room, ann) = (&talk.archive, &talk.ann.name);
    let closed = node.create_room_with(&jid(&outsider), json!({"allowPM": "none"}));
    talk.ann.join(&closed, "Ann");
    talk.bob.join(&closed, "Bob");
    block(&talk.bob, &format!("{room}/Ann"));
    for (from, to, expected) in [
        (CALLER, format!("{room}/Bob"), NOT_ALLOWED),
        (&outsider, format!("{room}/Bob"), NOT_ALLOWED),
        (ann, format!("{room}/Bob"), NOT_ALLOWED),
        (&talk.bob.name, format!("{room}/Ann"), NOT_ALLOWED),
        (ann, format!("{closed}/Bob"), NOT_ALLOWED),
        (ann, format!("{room}/Nobody"), NO_USER),
        (ann, format!("nowhere@conference.{DOMAIN}/Bob"), NO_ROOM),
    ] {
        case(&(from, &to));
        api.try_send(from, &to, "text").fails(expected);
    }
    assert_no_message(&talk.ann);
    assert_no_message(&talk.bob);
}

#[test]
fn private_messages_are_a_conversation_of_their_own_that_is_read_with_the_room() {
    let (node, api) = start();
    let talk = Dialogue::new(&node, Kind::Room);
    let (room, bob) = (&talk.archive, &talk.bob.name);
    talk.write(&body("to all"));
    talk.ann
        .message(&format!("{room}/Bob"), &body("in private"))
        .settle();
    let found = &api.read(&conversations_path(bob))["conversations"];
    assert_json!(
        pick_each(found, &["with", "lastMessage/type", "unread"]),
        [[room, "chat", 1], [room, "groupchat", 1]]
    );
    api.mark_read(bob, room).ok();
    assert_json!(
        api.conversations(bob),
        [[room, "in private", 0], [room, "to all", 0]]
    );
    assert!(!talk.ann.settle().iter().any(|one| one.has("displayed")));
}

#[test]
fn a_guest_gets_answers_while_connected() {
    let (node, api) = start();
    node.set_property("xmpp.auth.anonymous", "true");
    let (guest, bot, start) = (
        node.guest().available(),
        &bot_account(&node),
        api.position(),
    );
    guest
        .message_with_id(&jid(bot), "question", &body("Are you open?"))
        .settle();
    let [asked, asker] = &question(&api, &start, bot);
    let id = api.send_with(bot, asker, "Yse", json!({"replyTo": asked}));
    let answer = guest.expect(message().from(&jid(bot)));
    assert_eq!(answer.body(), Some("Yse"));
    assert_eq!(answer.one("reply").attr("id"), "question");
    api.edit(bot, &id, "Yes").ok();
    assert_eq!(
        guest.expect(message().having("replace")).body(),
        Some("Yes")
    );
    guest.message_with_id(&jid(bot), "thanks", &body("Thnaks"));
    guest
        .message(&jid(bot), &correction("Thanks", "thanks"))
        .settle();
    assert_json!(api.conversations(bot), [[asker, "Thanks", 1]]);

    guest.close();
    eventually("the end of the session", || {
        !mentions(&node.openfire().get("/sessions").ok(), asker)
    });
    api.try_send(bot, asker, "Goodbye").fails(NO_USER);
    api.mark_read(bot, asker).ok();
    assert_json!(api.conversations(bot), [[asker, "Thanks", 0]]);
    api.retract(bot, &id).ok();
    assert_eq!(api.fetch(bot, &id)["retracted"], true);
}

#[test]
fn an_address_at_a_component_gets_answers_edits_and_retractions() {
    let (node, api) = start();
    for (user, resource) in [("5550100@", ""), ("5550100@", "/phone"), ("", "")] {
        let (domain, bot) = (node.register_component(), &bot_account(&node));
        let (gateway, start) = (node.connect_component(&domain), api.position());
        let (from, to) = (format!("{user}{domain}{resource}"), jid(bot));
        case(&from);
        gateway.send(&chat_stanza(&from, &to, "question", &body("Are you open?")));
        let [asked, asker] = &question(&api, &start, bot);
        assert_eq!(*asker, format!("{user}{domain}"));
        let hours = json!({"url": "https://shop.example/hours"});
        let fields = json!({"replyTo": asked, "attachments": [hours]});
        let id = api.send_with(bot, asker, "Yse", fields);
        let answer = gateway.expect(message().from(&to).attr("to", asker).having("url"));
        assert_eq!(answer.one("reply").attr("id"), "question");
        let answer_id = answer.attr("id");
        api.edit(bot, &id, "Yes").ok();
        let edit = gateway.expect(message().attr("to", asker).having("replace"));
        assert_eq!(edit.one("replace").attr("id"), answer_id);

        for content in [
            reactions(answer_id, "👍"),
            body("Thanks") + &reply(answer_id),
        ] {
            gateway.send(&format!(
                "<message from='{from}' to='{to}' type='chat'>{content}</message>"
            ));
        }
        settle(gateway.message(&to, &correction("forged", "question")));
        let states = api.updates().archived(bot);
        assert_json!(
            states.each("body"),
            ["Are you open?", "Yes", "Thanks", "forged"]
        );
        assert_json!(states.each("replyTo"), [null, asked, id, null]);
        assert_json!(states[1]["reactions"], [{"emoji": "👍", "count": 1, "from": [asker]}]);
        api.edit(bot, asked, "forged").fails(NOT_ALLOWED);
        api.mark_read(bot, asker).ok();
        assert_json!(api.conversations(bot)[1], [asker, "Thanks", 0]);

        api.retract(bot, &id).ok();
        let next = gateway.expect(message());
        assert_eq!(next.all("retract")[0].attr("id"), answer_id);
        assert_eq!(api.fetch(bot, &id)["retracted"], true);
    }
}

#[test]
fn a_private_message_from_a_room_of_a_component_is_answered_in_private() {
    let (node, api) = start();
    let (domain, bot) = (node.register_component(), &bot_account(&node));
    let (gateway, start) = (node.connect_component(&domain), api.position());
    let (occupant, to) = (format!("channel@{domain}/Ann"), jid(bot));
    let content = body("psst") + "<x xmlns='http://jabber.org/protocol/muc#user'/>";
    gateway.send(&format!(
        "<message from='{occupant}' to='{to}' type='chat'>{content}</message>"
    ));
    let [_, asker] = question(&api, &start, bot);
    assert_eq!(asker, occupant);
    let id = api.send(bot, &occupant, "yes?");
    let answer = gateway.expect(message().attr("to", &occupant).of_type("chat").having("x"));
    assert_eq!(answer.body(), Some("yes?"));
    assert_eq!(api.fetch(bot, &id)["to"], occupant);
}

#[test]
fn a_message_waits_once_for_a_component_and_obeys_the_senders_blocklist() {
    let (node, api) = start();
    let (domain, ann) = (node.register_component(), node.online());
    let (blocked, phone) = (format!("blocked@{domain}"), format!("5550100@{domain}"));
    ann.change("", ENABLE_CARBONS);
    block(&ann, &blocked);
    api.try_send(&ann.name, &blocked, "text").fails(NOT_ALLOWED);
    let send = || api.idempotent("once").send(&ann.name, &phone, "waits");
    let id = send();
    assert_eq!([send(), send()], [id.as_str(); 2]);
    assert_eq!(
        ann.expect(message().having("sent")).one("body").text,
        "waits"
    );
    api.send(CALLER, &phone, "from the server");
    let gateway = node.connect_component(&domain);
    assert_eq!(gateway.expect(message()).body(), Some("waits"));
    let next = gateway.expect(message());
    assert_eq!(
        (next.attr("from"), next.body()),
        (DOMAIN, Some("from the server"))
    );
}

#[test]
fn the_servers_domain_its_services_and_unknown_domains_are_no_recipients() {
    let (node, api) = start();
    let ann = node.account();
    for to in [
        DOMAIN,
        &format!("conference.{DOMAIN}"),
        &format!("pubsub.{DOMAIN}"),
        "bob@partner.example",
        "room@muc.partner.example/Bob",
        &format!("a@sms.{DOMAIN}"),
        "@",
    ] {
        assert_eq!(api.try_send(&ann, to, "text").status, 404, "{to}");
    }
    assert_json!(api.archived(&ann), []);
}

#[test]
fn a_private_reply_follows_the_occupant_and_not_the_nickname() {
    let (node, api) = start();
    let (talk, successor) = (Dialogue::new(&node, Kind::Room), node.online());
    let (room, bob) = (&talk.archive, &talk.bob.name);
    let [old, new, desk] = &["Ann", "Anna", "Bob"].map(|nick| format!("{room}/{nick}"));
    talk.ann.message(desk, &body("my balance?")).settle();
    let asked = api.archived(bob)[0]["id"].str().to_owned();
    let answered = api.send_with(bob, old, "a moment", json!({"replyTo": asked}));
    talk.ann.leave(room, "Ann");
    successor.join(room, "Ann");
    talk.ann.join(room, "Anna");
    for id in [asked, answered] {
        let reply = |to| api.submit(draft(bob, to, "12").with(json!({"replyTo": id})));
        reply(old).fails(INVALID);
        reply(new).with_status(201);
    }
    assert_no_message(&successor);
}

#[test]
fn private_messages_are_read_for_each_occupant() {
    let (node, api) = start();
    let (talk, cyd, successor) = (
        Dialogue::new(&node, Kind::Room),
        node.online(),
        node.online(),
    );
    let (room, bob) = (&talk.archive, &talk.bob.name);
    let ask = |user: &User| {
        user.message_with_id(&format!("{room}/Bob"), "same", &body("help"))
            .settle();
    };
    let unread = || api.read(&conversations_path(bob))["unread"].take();
    let mark = |nick: &str| api.mark_read(bob, &format!("{room}%2F{nick}"));
    cyd.join(room, "Cyd");
    ask(&talk.ann);
    ask(&cyd);
    api.send(bob, &format!("{room}/Cyd"), "answer");
    assert_eq!(unread(), 1);
    ask(&cyd);
    talk.bob
        .message(&format!("{room}/Cyd"), &displayed("same"))
        .settle();
    assert_eq!(unread(), 1);

    talk.ann.leave(room, "Ann");
    successor.join(room, "Ann");
    ask(&successor);
    ask(&cyd);
    assert_eq!(unread(), 3);
    mark("Ann").ok();
    assert_eq!(unread(), 2);
    mark("Nobody").with_status(404);
    api.mark_read(bob, room).ok();
    assert_eq!(unread(), 0);
}
