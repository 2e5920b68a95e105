//! Conversations, their unread counts, and marking them as read.

use super::support::*;

/// The node through which a user's clients share what they have displayed (XEP-0490).
const SYNC: &str = "urn:xmpp:mds:displayed:0";

#[test]
fn conversations_are_chats_and_logged_rooms_with_the_most_recent_first() {
    let (node, api) = start();
    let (ann, [bob, cyd]) = (node.user(), &accounts(&node));
    let [owned, entered, foreign] = &[&ann.name, bob, bob].map(|name| node.create_room(&jid(name)));
    let group = node.create_group(&[&ann.name]);
    let by_group = &node.create_room_with(&jid(bob), json!({"memberGroups": [group]}));
    let unlogged = &node.create_room_with(&ann.jid, json!({"logEnabled": false}));
    ann.join(entered, "Ann");
    api.send(bob, &ann.name, "early");
    for room in [owned, entered, foreign, by_group, unlogged] {
        api.send(bob, room, "news");
    }
    api.send(&ann.name, cyd, "question");
    api.send(CALLER, &ann.name, "notice");
    api.send(bob, &ann.name, "late");
    assert_json!(
        api.conversations(&ann.name),
        [
            [jid(bob), "late", 2],
            [DOMAIN, "notice", 1],
            [jid(cyd), "question", 0],
            [by_group, "news", 1],
            [entered, "news", 1],
            [owned, "news", 1]
        ]
    );
    let pages = api.query("limit", 2).pages(&conversations_path(&ann.name));
    let [first, second, third] = exactly(&pages.each("conversations"));
    assert_json!(first.each("with"), [jid(bob), DOMAIN]);
    assert_json!(second.each("with"), [jid(cyd), by_group]);
    assert_json!(third.each("with"), [entered, owned]);
    assert_json!(api.query("with", DOMAIN).bodies(&ann.name), ["notice"]);
}

#[test]
fn a_correction_is_not_unread() {
    let (node, api) = start();
    let (ann, bob) = (node.account(), node.online());
    bob.message(&jid(&ann), &body("helo"));
    bob.message(&jid(&ann), &correction("hello", "x")).settle();
    assert_json!(api.conversations(&ann), [[bob.jid, "hello", 1]]);
}

#[test]
fn markers_and_own_messages_lower_the_unread_count() {
    let (node, api) = start();
    for talk in Dialogue::each_kind(&node) {
        let (bob, peer) = (&talk.bob, &talk.to_ann);
        let sent = [0, 1, 2, 3, 4].map(|number| talk.say(By::Api, &format!("number {number}")));
        assert_json!(talk.inbox(), ["number 4", 5]);
        // The second marker is from a device that is behind, and changes nothing.
        for marked in [&sent[1], &sent[0]] {
            bob.message(peer, &displayed(talk.reference(marked)))
                .settle();
            assert_json!(talk.inbox(), ["number 4", 3]);
        }

        let by = &talk.to_bob;
        // Neither an older nor an unknown message moves the synchronised marker back.
        for id in [sent[3].stanza_id(), sent[2].stanza_id(), "unknown"] {
            let publish = format!(
                "<publish node='{SYNC}'><item id='{peer}'><displayed xmlns='{SYNC}'>\
                 <stanza-id xmlns='urn:xmpp:sid:0' by='{by}' id='{id}'/></displayed></item></publish>"
            );
            bob.change("", &pubsub(&publish));
            assert_json!(talk.inbox(), ["number 4", 1]);
        }

        talk.answer(&body("reply"));
        assert_json!(talk.inbox(), ["reply", 0]);
        talk.say(By::Api, "again");
        assert_json!(talk.inbox(), ["again", 1]);
        api.send(&bob.name, peer, "reply over REST");
        assert_json!(talk.inbox(), ["reply over REST", 0]);
    }
}

#[test]
fn the_users_clients_get_a_carbon_copy_of_the_marker_once() {
    let (node, api) = start();
    let talk = Dialogue::new(&node, Kind::Chat);
    let (ann, bob) = (&talk.ann, &talk.bob);
    bob.change("", ENABLE_CARBONS);
    let sent = talk.write(&body("text"));
    for _ in 0..3 {
        api.idempotent("once").mark_read(&bob.name, &ann.name).ok();
    }
    ann.message_with_id(&bob.jid, "next", &body("next"));
    let mut copies = bob.collect(message().id("next"));
    copies.retain(|stanza| stanza.has("sent"));
    assert_eq!(copies.len(), 1, "{copies:?}");
    assert_eq!(copies[0].one("message").attr("to"), ann.jid);
    assert_eq!(copies[0].one("displayed").attr("id"), sent.attr("id"));
}

#[test]
fn a_retry_does_not_mark_what_has_arrived_since() {
    let (node, api) = start();
    for talk in Dialogue::each_kind(&node) {
        let (bob, peer) = (&talk.bob.name, &talk.to_ann);
        let first = talk.say(By::Api, "seen");
        api.idempotent(bob).mark_read(bob, peer).ok();
        talk.say(By::Api, "not seen");
        api.idempotent(bob).mark_read(bob, peer).ok();
        assert_json!(talk.inbox(), ["not seen", 1]);
        let request = pubsub(&format!("<items node='{SYNC}'><item id='{peer}'/></items>"));
        let synced = talk.bob.ask("get", "", &request);
        assert_eq!(synced.stanza_id(), first.stanza_id());
    }
}

#[test]
fn contacts_cannot_read_the_synchronised_markers() {
    let (node, api) = start();
    let talk = Dialogue::new(&node, Kind::Chat);
    let (ann, bob) = (&talk.ann, &talk.bob);
    for (user, contact) in [(ann, bob), (bob, ann)] {
        let item = json!({"jid": contact.jid, "subscriptionType": 3});
        node.openfire()
            .post(&format!("/users/{}/roster", user.name), item)
            .ok();
    }
    talk.say(By::Api, "text");
    api.mark_read(&bob.name, &ann.name).ok();
    let request = pubsub(&format!("<items node='{SYNC}'/>"));
    assert_eq!(ann.ask("get", &bob.jid, &request).attr("type"), "error");
}

#[test]
fn receipts_markers_reactions_and_corrections_neither_count_nor_hide_a_conversation() {
    let (node, api) = start();
    for talk in Dialogue::each_kind(&node) {
        let sent = [0, 1, 2].map(|number| talk.say(By::Client, &format!("number {number}")));
        assert_json!(talk.inbox(), ["number 2", 3]);
        let id = talk.reference(&sent[2]);
        let (receipt, reaction) = (receipt(id) + STORE, reactions(id, "👍"));
        for content in [&receipt, &(displayed(id) + STORE), &reaction].repeat(90) {
            talk.ann.message(&talk.to_bob, content);
        }
        talk.ann.settle();
        assert_json!(talk.inbox(), ["number 2", 3]);
        // Neither a receipt nor a reaction says that a message is read.
        talk.answer(&receipt);
        talk.answer(&reaction);
        assert_json!(talk.inbox(), ["number 2", 3]);

        talk.edit(By::Client, &sent[0], "an older one, edited");
        assert_json!(talk.inbox(), ["number 2", 3]);
        talk.edit(By::Api, &sent[2], "edited");
        assert_json!(talk.inbox(), ["edited", 3]);
        let found = &api.read(&conversations_path(&talk.bob.name))["conversations"];
        assert_json!(found.each("lastMessage"), [talk.state(&sent[2])]);
        talk.answer(&(displayed(talk.reference(&sent[1])) + STORE));
        assert_json!(talk.inbox(), ["edited", 1]);
    }
}

#[test]
fn editing_an_own_message_does_not_mark_later_ones_as_read() {
    let node = TestNode::start();
    for talk in Dialogue::each_kind(&node) {
        let own = talk.answer(&body("own"));
        talk.say(By::Api, "unread");
        talk.answer(&correction("own, edited", own.attr("id")));
        assert_json!(talk.inbox(), ["unread", 1]);
    }
}

#[test]
fn a_retracted_message_is_not_unread() {
    let node = TestNode::start();
    for talk in Dialogue::each_kind(&node) {
        let sent = [0, 1, 2].map(|number| talk.say(By::Client, &format!("number {number}")));
        assert_json!(talk.inbox(), ["number 2", 3]);
        talk.retract(By::Api, &sent[0]);
        assert_json!(talk.inbox(), ["number 2", 2]);
        talk.retract(By::Client, &sent[2]);
        assert_json!(talk.inbox(), [null, 1]);
    }
}

#[test]
fn a_read_message_stays_read_when_it_is_edited_or_retracted() {
    let node = TestNode::start();
    for talk in Dialogue::each_kind(&node) {
        talk.write(&body("first"));
        let second = talk.write(&body("second"));
        talk.answer(&(displayed(talk.reference(&second)) + STORE));
        talk.edit(By::Client, &second, "edited");
        assert_json!(talk.inbox(), ["edited", 0]);
        talk.retract(By::Client, &second);
        assert_json!(talk.inbox(), [null, 0]);
    }
}

#[test]
fn an_update_does_not_move_a_conversation_up() {
    let (node, api) = start();
    let (talk, cyd) = (Dialogue::new(&node, Kind::Chat), node.account());
    let older = talk.say(By::Api, "older");
    api.send(&cyd, &talk.bob.name, "newer");
    talk.write(&reactions(talk.reference(&older), "👍"));
    talk.edit(By::Api, &older, "edited");
    api.mark_read(&talk.bob.name, &talk.ann.name).ok();
    assert_json!(
        api.conversations(&talk.bob.name),
        [[jid(&cyd), "newer", 1], [talk.ann.jid, "edited", 0]]
    );
}

#[test]
fn a_user_marks_a_room_without_being_in_it_and_the_messages_of_the_server_and_of_blocked_or_deleted_contacts()
 {
    let (node, api) = start();
    let (ann, [blocked, deleted]) = (node.user(), &accounts(&node));
    let room = node.create_room_with(&jid(blocked), json!({"members": [ann.jid]}));
    api.send(blocked, &room, "text");
    for from in [CALLER, blocked, deleted] {
        api.send(from, &ann.name, "text");
    }
    block(&ann, &jid(blocked));
    delete_user(&node, deleted);
    let contacts: [&str; 4] = [&jid(deleted), &jid(blocked), DOMAIN, &room];
    let mut expected = contacts.map(|contact| (contact, "text", 1));
    for (index, contact) in contacts.into_iter().enumerate() {
        api.mark_read(&ann.name, contact).ok();
        expected[index] = (contact, "text", 0);
        assert_json!(api.conversations(&ann.name), expected);
    }
    assert_json!(
        api.conversations(blocked),
        [[ann.jid, "text", 0], [room, "text", 0]]
    );
}

#[test]
fn the_list_follows_membership_and_does_not_pass_to_the_next_owner_of_a_name() {
    let (node, api) = start();
    let [ann, bob] = &accounts(&node);
    let room = node.create_room(&jid(bob));
    api.send(bob, ann, "chat");
    api.send(bob, &room, "room");
    let chat = json!([jid(bob), "chat", 1]);
    assert_json!(api.conversations(ann), [chat]);
    affiliate(&node, &room, "members", ann);
    assert_json!(api.conversations(ann), [[room, "room", 1], chat]);
    remove_member(&node, &room, ann);
    assert_json!(api.conversations(ann), [chat]);
    api.mark_read(ann, bob).ok();
    let renamed = rename_and_reuse(&node, ann);
    assert_json!(api.conversations(ann), []);
    assert_json!(api.conversations(&renamed), [[jid(bob), "chat", 0]]);
}

#[test]
fn marking_is_refused_for_unknown_conversations_and_messages_and_without_the_scope() {
    let (node, api) = start();
    let [ann, bob, cyd] = &accounts(&node);
    api.send(bob, ann, "text");
    let foreign_ids = [
        api.send(cyd, bob, "text"),
        api.send(cyd, &node.create_room(&jid(cyd)), "text"),
        api.send(CALLER, ann, "text"),
        "unknown".to_owned(),
    ];
    for contact in ["nobody", cyd, &format!("nowhere@conference.{DOMAIN}"), "@"] {
        case(&contact);
        api.mark_read(ann, contact)
            .fails((404, "ConversationNotFoundException"));
    }
    api.mark_read("nobody", bob).fails(NO_USER);
    let path = format!("/users/{ann}/conversations/{bob}/read");
    for id in foreign_ids {
        api.put(&path, json!({"upTo": id})).fails(INVALID);
    }
    api.put(&path, json!({"upTo": 1})).with_status(400);
    api.put(&path, json!({"until": "x"})).with_status(400);
    let weak = key_with_older_scopes(&node, &["archive:read"]);
    api.key(&weak).mark_read(ann, bob).with_status(403);
    lock_out(&node, ann);
    api.mark_read(ann, bob).fails(NOT_ALLOWED);
    assert_json!(
        api.conversations(ann),
        [[DOMAIN, "text", 1], [jid(bob), "text", 1]]
    );
}

#[test]
fn a_helpdesk_pages_through_many_conversations_and_every_page_has_the_total() {
    let (node, api) = start();
    let (domain, helpdesk) = (node.register_component(), bot_account(&node));
    let gateway = node.connect_component(&domain);
    let customer = |number: u32| format!("{number}@{domain}");
    let question = |number| chat_stanza(&customer(number), &jid(&helpdesk), "m", &body("help"));
    for number in (0..300).chain([0; 120]) {
        gateway.send(&question(number));
    }
    settle(&gateway);
    let path = conversations_path(&helpdesk);
    let pages = api.query("limit", 100).pages(&path);
    assert_json!(pages.each("unread"), [399, 399, 399]);
    let mut expected = vec![(customer(0), 100)];
    expected.extend((1..300).rev().map(|number| (customer(number), 1)));
    let found = flattened(&pages.each("conversations"));
    assert_json!(pick_each(&found, &["with", "unread"]), expected);

    api.mark_read(&helpdesk, &customer(0)).ok();
    api.mark_read(&helpdesk, &customer(1)).ok();
    gateway.send(&question(2));
    settle(&gateway);
    let page = api.query("limit", 2).read(&path);
    assert_eq!(page["unread"], 299);
    assert_json!(
        pick_each(&page["conversations"], &["with", "unread"]),
        [[customer(2), 2], [customer(0), 0]]
    );
}

#[test]
fn an_imported_message_is_unread_only_while_it_waits() {
    let (node, api) = start();
    let (ann, at) = (jid(&node.account()), hearth_base::clock::Timestamp::now());
    let room = node.create_room(&ann);
    let line = |from: &str, to: &str, text: &str| {
        let stanza = format!("<message xmlns='jabber:client'><body>{text}</body></message>");
        json!({"at": at, "from": from, "to": to, "stanza": stanza, "waits": text == "waits"})
    };
    let mut messages =
        vec![line(&format!("{room}/Ann"), &room, "old").with(json!({"said_by": ann}))];
    for name in ["early", "late"] {
        messages.extend(["old", "waits"].map(|text| line(&ann, &jid(name), text)));
    }
    let begin =
        json!({"source": "dump", "domain": DOMAIN, "messages": messages.len(), "about": []});
    let mut lines = vec![json!({"begin": begin}).to_string()];
    lines.extend(
        messages
            .iter()
            .map(|one| json!({"message": one}).to_string()),
    );
    lines.push(json!({"end": {"about": []}}).to_string());
    let (dump, import) = (lines.join("\n"), node.api().query("id", "ab".repeat(32)));
    // The second run backfills the messages of the account that was missing.
    for name in ["early", "late"] {
        node.create_user(name);
        affiliate(&node, &room, "members", name);
        let dump = Some(("application/x-ndjson", dump.as_bytes()));
        import.send("POST", "/import", dump).ok();
        api.send(&ann, name, "live");
        assert_json!(
            api.conversations(name),
            [[ann, "live", 2], [room, "old", 0]]
        );
        let client = node.log_in(name, "r");
        client.send("<presence/>").expect(message().having("delay"));
        assert_json!(api.conversations(name)[0], [ann, "live", 1]);
    }
}
