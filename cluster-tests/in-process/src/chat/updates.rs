//! The state of a message: edits, retractions and reactions, in fetches, lists and the feed.

use super::support::*;
use crate::harness::user::RETRACT;

const CREATED: &str = "messages.created";
const UPDATED: &str = "messages.updated";
const DELETED: &str = "messages.deleted";

fn changes(events: &Value) -> Value {
    pick_each(events, &["type", "data/id", "data/body"])
}

/// Each emoji with its count and its sorted senders.
fn emojis(state: &Value) -> Value {
    let summary = |one: &Value| json!([one["emoji"], one["count"], sorted(&one["from"])]);
    state["reactions"].items().iter().map(summary).collect()
}

#[test]
fn a_correction_can_name_the_previous_correction() {
    let node = TestNode::start();
    for talk in Dialogue::each_kind(&node) {
        let one = talk.write(&body("one"));
        let two = talk.edit(By::Client, &one, "two");
        talk.edit(By::Client, &two, "three");
        assert_json!(
            pick_each(&talk.states(), &["id", "body"]),
            [[one.stanza_id(), "three"]]
        );
    }
}

#[test]
fn a_correction_applies_to_the_latest_message_with_a_reused_client_id() {
    let (node, api) = start();
    for talk in Dialogue::each_kind(&node) {
        let one = talk.write_with_id("reused", &body("one"));
        talk.write_with_id("reused", &body("two"));
        talk.write(&correction("two, corrected", "reused"));
        talk.write_with_id("reused", &body("three"));
        assert_json!(
            talk.states().each("body"),
            ["one", "two, corrected", "three"]
        );
        api.edit(&talk.archive, one.stanza_id(), "one, edited").ok();
        assert_json!(
            talk.states().each("body"),
            ["one, edited", "two, corrected", "three"]
        );
    }
}

#[test]
fn a_list_with_updates_has_each_message_once_on_its_pages_and_searches_the_latest_text() {
    let (node, api) = start();
    for talk in Dialogue::each_kind(&node) {
        let sent = [0, 1, 2, 3].map(|number| talk.say(By::Client, &format!("old {number}")));
        for number in [2, 0] {
            talk.edit(By::Client, &sent[number], &format!("new {number}"));
            talk.answer(&reactions(talk.reference(&sent[number]), "👍"));
        }
        let (owner, one_by_one) = (&talk.archive, api.updates().query("limit", 1));
        let paged = |query: &[(&str, &str)]| one_by_one.queries(query).paged_bodies(owner);
        assert_json!(paged(&[]), ["new 0", "old 1", "new 2", "old 3"]);
        assert_eq!(paged(&[("order", "newest")]), reversed(&paged(&[])));
        assert_json!(sorted(&paged(&[("text", "new")])), ["new 0", "new 2"]);
        assert_json!(paged(&[("text", "old")]), ["old 1", "old 3"]);
        assert_eq!(api.query("text", "old").archived(owner).items().len(), 4);
        api.query("updates", "perhaps")
            .get(&archive_path(owner))
            .fails(INVALID);
    }
}

#[test]
fn a_retraction_leaves_no_version_and_is_reported_under_the_id_of_the_original() {
    let (node, api) = start();
    for talk in Dialogue::each_kind(&node) {
        for (sent_by, retracted_by) in [(By::Api, By::Client), (By::Client, By::Api)] {
            case(&(sent_by, retracted_by));
            let (start, sent) = (api.position(), talk.say(sent_by, "secret 0"));
            talk.edit(By::Api, &sent, "secret 1");
            talk.edit(By::Client, &sent, "secret 2");
            talk.answer(&reactions(talk.reference(&sent), "👍"));
            let retraction = talk.retract(retracted_by, &sent);
            assert_eq!(
                retraction.all("retract")[0].attr("id"),
                talk.reference(&sent)
            );
            let state = talk.state(&sent);
            assert_json!(
                pick(&state, &["retracted", "body", "reactions"]),
                [true, null, []]
            );
            assert_json!(state["edited"], null);
            assert_eq!(last(&talk.states()), state);
            for feed in [api.updates(), api.updates().queries(&[talk.feed_filter()])] {
                assert_json!(
                    pick_each(&feed.events(&start), &["type", "data"]),
                    [[DELETED, state]]
                );
            }
            assert_json!(api.events(&start), []);
            api.edit(&talk.archive, state["id"].str(), "again")
                .fails(NOT_ALLOWED);
        }
        assert_eq!(talk.states().items().len(), 2);
        assert!(!mentions(&talk.versions(), "secret"));
        assert!(!mentions(&api.archived(&talk.bobs_archive), "secret"));
        let room = if talk.is_room { &talk.archive } else { "" };
        assert!(
            !contents(&talk.bob.archive(room))
                .concat()
                .contains("secret")
        );
    }
}

#[test]
fn retracting_again_changes_nothing_and_a_retraction_is_audited() {
    let (node, api) = start();
    for talk in Dialogue::each_kind(&node) {
        let sent = talk.say(By::Api, "mistake");
        let (id, start, mut audit) = (sent.stanza_id(), api.position(), Audit::follow(&node));
        talk.retract(By::Api, &sent);
        let [entry] = exactly(&audit.read());
        assert!(mentions(&entry["details"], id) && !mentions(&entry, "mistake"));
        api.retract(&talk.archive, id).ok();
        assert_json!(
            changes(&api.updates().events(&start)),
            [[DELETED, id, null]]
        );
    }
}

#[test]
fn retries_of_an_edit_and_of_a_retraction_take_effect_once() {
    let (node, api) = start();
    for talk in Dialogue::each_kind(&node) {
        let sent = talk.say(By::Api, "first");
        let (id, start) = (sent.stanza_id(), api.position());
        let once = |change| api.idempotent(&format!("{id} {change}"));
        for text in ["second", "second", "third", "second", "third", "second"] {
            once(text).edit(&talk.archive, id, text).ok();
        }
        assert_json!(talk.versions().each("body"), ["first", "second", "third"]);
        for _ in 0..3 {
            once("retraction").retract(&talk.archive, id).ok();
        }
        assert_json!(
            changes(&api.updates().events(&start)),
            [[DELETED, id, null]]
        );
    }
}

#[test]
fn the_latest_reactions_of_each_sender_count_and_survive_an_edit() {
    let node = TestNode::start();
    for talk in Dialogue::each_kind(&node) {
        let sent = talk.write(&body("Tea?"));
        let (id, ann, bob) = (talk.reference(&sent), &talk.ann.jid, &talk.bob.jid);
        let current = || emojis(&talk.state(&sent));
        talk.answer(&reactions(id, "🍰👍👍"));
        talk.write(&reactions(id, "🍰"));
        assert_json!(
            current(),
            [["🍰", 2, sorted(&json!([ann, bob]))], ["👍", 1, [bob]]]
        );
        let edit = talk.edit(By::Api, &sent, "Coffee?");
        talk.answer(&reactions(talk.reference(&edit), "☕"));
        assert_json!(sorted(&current()), [["☕", 1, [bob]], ["🍰", 1, [ann]]]);
        talk.answer(&reactions(id, ""));
        let [listed] = exactly(&talk.states());
        assert_json!(emojis(&listed), [["🍰", 1, [ann]]]);
        talk.answer(&reactions(id, &('😀'..).take(60).collect::<String>()));
        assert_eq!(current().items().len(), 50);
    }
}

#[test]
fn nobody_but_the_author_can_correct_or_retract_a_message() {
    let (node, api) = start();
    for talk in Dialogue::each_kind(&node) {
        let (ann, bob, sent) = (&talk.ann, &talk.bob, talk.write(&body("genuine")));
        let (before, start, stranger) = (talk.state(&sent), api.position(), node.user());
        let ids = [sent.attr("id"), sent.stanza_id()];
        for id in ids {
            bob.retract(&talk.to_ann, id).settle();
        }
        for id in ids {
            talk.answer(&correction("forged", id));
            for victim in [&ann.jid, &bob.jid] {
                stranger.retract(victim, id);
                stranger.message(victim, &reactions(id, "👎")).settle();
            }
        }
        for id in ids {
            stranger
                .message(&bob.jid, &correction("forged elsewhere", id))
                .settle();
        }
        let misdirected = correction("in another conversation", sent.attr("id"));
        ann.message(&stranger.jid, &misdirected).settle();

        assert_eq!(talk.state(&sent), before);
        let search = api.query("text", "forged").query("with", &bob.name);
        let forged = search.updates().archived(&talk.archive);
        assert_json!(forged.each("from"), [bob.jid, bob.jid]);
        let mut types = api.updates().events(&start).each("type").items().to_vec();
        types.dedup();
        assert_eq!(types, [CREATED]);
    }
}

#[test]
fn the_next_owner_of_a_nickname_or_a_username_cannot_change_earlier_messages() {
    let (node, api) = start();
    for talk in Dialogue::each_kind(&node) {
        let sent = talk.write(&body("genuine"));
        delete_user(&node, &talk.ann.name);
        node.create_user(&talk.ann.name);
        let successor = node.log_in(&talk.ann.name, "r").available();
        if talk.is_room {
            successor.join(&talk.archive, "Ann");
        }
        successor
            .retract(&talk.to_bob, talk.reference(&sent))
            .message(&talk.to_bob, &correction("forged", sent.attr("id")))
            .settle();
        let expected = if talk.is_room {
            NOT_ALLOWED
        } else {
            NO_MESSAGE
        };
        api.edit(&talk.archive, sent.stanza_id(), "forged")
            .fails(expected);
        assert_json!(
            api.updates().bodies(&talk.bobs_archive),
            ["genuine", "forged"]
        );
    }
}

#[test]
fn a_message_can_be_changed_after_a_rename() {
    let (node, api) = start();
    for (renames_author, renames_recipient) in [(true, false), (false, true), (true, true)] {
        case(&(renames_author, renames_recipient));
        let [mut author, mut recipient] = accounts(&node);
        let id = api.send(&author, &recipient, "first");
        let mut successors = Vec::new();
        for (name, renames) in [
            (&mut author, renames_author),
            (&mut recipient, renames_recipient),
        ] {
            if renames {
                successors.push(name.clone());
                *name = rename_and_reuse(&node, name);
            }
        }
        api.edit(&author, &id, "second").ok();
        assert_json!(api.updates().bodies(&author), ["second"]);
        assert_json!(api.updates().bodies(&recipient), ["second"]);
        api.retract(&author, &id).ok();
        assert_json!(api.updates().bodies(&author), [null]);
        assert_json!(api.updates().bodies(&recipient), [null]);
        for successor in &successors {
            assert_json!(api.updates().archived(successor), []);
        }
    }
}

#[test]
fn a_repeated_retraction_removes_a_late_correction() {
    let (node, api) = start();
    for talk in Dialogue::each_kind(&node) {
        let sent = talk.write(&body("secret"));
        talk.retract(By::Api, &sent);
        talk.edit(By::Client, &sent, "another secret");
        api.retract(&talk.archive, sent.stanza_id()).ok();
        assert_json!(api.query("text", "secret").archived(&talk.archive), []);
    }
}

#[test]
fn corrections_without_their_original_are_one_message() {
    let (node, api) = start();
    for talk in Dialogue::each_kind(&node) {
        let texts = ["secret 0", "secret 1", "secret 2"];
        let [first, _, latest] = texts.map(|text| talk.write(&correction(text, "expired")));
        assert_json!(
            pick_each(&talk.states(), &["id", "body"]),
            [[first.stanza_id(), "secret 2"]]
        );
        api.retract(&talk.archive, latest.stanza_id()).ok();
        assert_json!(api.query("text", "secret").archived(&talk.archive), []);
    }
}

#[test]
fn a_long_series_of_corrections_is_one_message() {
    let node = TestNode::start();
    for talk in Dialogue::each_kind(&node) {
        let sent = talk.write(&body("0 %"));
        for percent in 1..100 {
            let progress = correction(&format!("{percent} %"), sent.attr("id"));
            talk.ann
                .message_with_id(&talk.to_bob, &format!("progress{percent}"), &progress);
        }
        talk.edit(By::Client, &sent, "done");
        assert_json!(talk.states().each("body"), ["done"]);
        assert_json!(talk.inbox(), ["done", 1]);
    }
}

#[test]
fn a_payload_cannot_be_edited() {
    let (node, api) = start();
    for talk in Dialogue::each_kind(&node) {
        let sent = talk.post(json!({"metadata": {"order": 7}}));
        api.edit(&talk.archive, sent.stanza_id(), "text")
            .fails(NOT_ALLOWED);
    }
}

#[test]
fn a_message_is_found_only_in_its_own_archives_and_changed_only_in_its_authors() {
    let (node, api) = start();
    let [ann, bob, cyd] = &accounts(&node);
    let (tea, lab) = (&node.create_room(&jid(ann)), &node.create_room(&jid(ann)));
    let [chat, groupchat] = &[bob, tea].map(|to| api.send(ann, to, "text"));
    for (owner, id, expected) in [
        ("nobody", chat.as_str(), NO_USER),
        (&format!("nowhere@conference.{DOMAIN}"), groupchat, NO_ROOM),
        (cyd, chat, NO_MESSAGE),
        (tea, chat, NO_MESSAGE),
        (lab, groupchat, NO_MESSAGE),
        (ann, groupchat, NO_MESSAGE),
        (ann, "unknown", NO_MESSAGE),
        (tea, "0", NO_MESSAGE),
    ] {
        case(&(owner, id));
        api.get(&message_path(owner, id)).fails(expected);
        api.edit(owner, id, "new").fails(expected);
        api.retract(owner, id).fails(expected);
    }
    api.edit(bob, chat, "new").fails(NOT_ALLOWED);
    api.retract(bob, chat).fails(NOT_ALLOWED);

    let reader = api.key(&key_with_older_scopes(&node, &["archive:read"]));
    let writer = api.key(&key_with_older_scopes(&node, &["chat:write"]));
    for (owner, id) in [(ann, chat), (tea, groupchat)] {
        let path = message_path(owner, id);
        for fields in [
            json!({}),
            json!({"body": ""}),
            json!({"body": " "}),
            json!({"body": "\0"}),
            json!({"body": "x".repeat(32 * 1024 + 1)}),
            json!({"body": "new", "thread": "t"}),
        ] {
            case(&(owner, &fields));
            api.patch(&path, fields).with_status(400);
        }
        writer.get(&path).with_status(403);
        reader.edit(owner, id, "new").with_status(403);
        reader.retract(owner, id).with_status(403);
        assert_json!(api.bodies(owner), ["text"]);
    }
}

#[test]
fn a_message_of_the_server_can_be_edited_and_retracted() {
    let (node, api) = start();
    let ann = node.online();
    let room = node.create_room(&ann.jid);
    ann.join(&room, "Ann");
    for (owner, fields, sender) in [
        (&ann.name, json!({}), DOMAIN),
        (&room, json!({"nick": "News"}), &format!("{room}/News")),
    ] {
        case(owner);
        let id = api.send_with(CALLER, owner, "at noon", fields);
        api.edit(owner, &id, "at one").ok();
        let edit = ann.expect(message().from(sender).having("replace"));
        assert_eq!(edit.body(), Some("at one"));
        assert_eq!(api.fetch(owner, &id)["body"], "at one");
        api.retract(owner, &id).ok();
        ann.expect(message().having("retract"));
        assert_eq!(api.fetch(owner, &id)["retracted"], true);
    }
}

#[test]
fn an_encrypted_message_cannot_be_edited_but_can_be_retracted() {
    const ENCRYPTED: &str =
        "<encrypted xmlns='eu.siacs.conversations.axolotl'><payload>AAAA</payload></encrypted>";
    let (node, api) = start();
    for talk in Dialogue::each_kind(&node) {
        let sent = talk.write(&(body("fallback") + ENCRYPTED));
        api.edit(&talk.archive, sent.stanza_id(), "plain")
            .fails(NOT_ALLOWED);
        talk.retract(By::Api, &sent);
        assert_eq!(talk.state(&sent)["retracted"], true);
    }
}

#[test]
fn an_edit_is_refused_like_a_new_message_but_a_retraction_needs_no_recipient() {
    let (node, api) = start();
    for (obstacle, expected) in [("blocked", NOT_ALLOWED), ("deleted", NO_USER)] {
        case(&obstacle);
        let (ann, bob) = (node.account(), node.online());
        let (id, start) = (api.send(&ann, &bob.name, "first"), api.position());
        match obstacle {
            "blocked" => block(&bob, &jid(&ann)),
            _ => delete_user(&node, &bob.name),
        }
        api.edit(&ann, &id, "second").fails(expected);
        api.retract(&ann, &id).ok();
        assert_eq!(api.fetch(&ann, &id)["retracted"], true);
        assert_json!(
            changes(&api.updates().events(&start)),
            [[DELETED, id, null]]
        );
    }
}

#[test]
fn the_messages_of_a_user_who_is_locked_out_cannot_be_changed() {
    let (node, api) = start();
    let [ann, bob] = &accounts(&node);
    let id = api.send(ann, bob, "first");
    lock_out(&node, ann);
    api.edit(ann, &id, "second").fails(NOT_ALLOWED);
    api.retract(ann, &id).fails(NOT_ALLOWED);
    assert_json!(api.bodies(bob), ["first"]);
}

#[test]
fn an_edit_in_a_room_needs_the_authors_nickname_and_voice() {
    let (node, api) = start();
    let talk = Dialogue::new(&node, Kind::Room);
    let (room, sent) = (&talk.archive, talk.write(&body("first")));
    let edit = |text| api.edit(room, sent.stanza_id(), text);
    api.put(&occupant_path(room, "Ann"), json!({"role": "visitor"}))
        .ok();
    let (openfire, path) = (node.openfire(), room_path(room));
    let settings = openfire.get(&path).ok().with(json!({"moderated": true}));
    openfire.put(&path, settings).ok();
    edit("without voice").fails(NOT_ALLOWED);
    talk.ann.leave(room, "Ann");
    affiliate(&node, room, "members", &talk.ann.name);
    edit("from outside").ok();
    talk.bob.leave(room, "Bob");
    talk.bob.join(room, "Ann");
    edit("under a lost nickname").fails(NOT_ALLOWED);
    assert_json!(api.bodies(room), ["first", "from outside"]);
}

#[test]
fn a_user_who_was_offline_gets_the_edit_and_not_the_retracted_text() {
    let (node, api) = start();
    let [ann, bob] = &accounts(&node);
    let [kept, secret] = ["first", "secret"].map(|text| api.send(ann, bob, text));
    api.edit(ann, &kept, "second").ok();
    api.edit(ann, &secret, "secret too").ok();
    api.retract(ann, &secret).ok();
    let mut received = node
        .log_in(bob, "r")
        .send("<presence/>")
        .collect(message().having("retract"));
    assert!(!received.iter().any(|one| one.source.contains("secret")));
    received.pop();
    let bodies: Vec<_> = received.iter().filter_map(Element::body).collect();
    assert_eq!(bodies, ["first", "second"]);
}

#[test]
fn a_clients_update_is_matched_only_within_2000_messages() {
    let (node, api) = start();
    let (ann, bot) = (node.user(), bot_account(&node));
    let to = jid(&bot);
    ann.message_with_id(&to, "far", &body("too far"));
    ann.message_with_id(&to, "near", &body("near enough"));
    for number in 0..1999 {
        ann.message_with_id(&to, &format!("filler{number}"), &body("filler"));
    }
    ann.message(&to, &correction("matched", "near"));
    ann.message(&to, &(correction("unmatched", "far") + &reply("far")))
        .settle();
    let oldest = api.updates().query("limit", 2).archived(&bot);
    assert_json!(oldest.each("body"), ["too far", "matched"]);
    let newest = api.updates().query("limit", 1).query("order", "newest");
    assert_json!(
        pick_each(&newest.archived(&bot), &["body", "replyTo"]),
        [["unmatched", null]]
    );
    let far = oldest[0]["id"].str();
    api.edit(&ann.name, far, "the API has no such limit").ok();
    assert_eq!(api.fetch(&bot, far)["body"], "the API has no such limit");
}

#[test]
fn clearing_a_room_erases_its_archive_and_history_without_an_event() {
    let (node, api) = start();
    let talk = Dialogue::new(&node, Kind::Room);
    let (room, other) = (&talk.archive, node.create_room(&talk.ann.jid));
    let (start, sent) = (api.position(), talk.write(&body("first")));
    talk.edit(By::Api, &sent, "second");
    let kept = api.send(CALLER, &other, "in another room");
    let weak = key_with_older_scopes(&node, &["archive:read"]);
    api.key(&weak).delete(&archive_path(room)).with_status(403);
    api.retract(room, "").fails(NO_MESSAGE);

    let mut audit = Audit::follow(&node);
    api.delete(&archive_path(room)).ok();
    assert_json!(
        audit.summaries(),
        [format!("cleared the messages of MUC room {room}")]
    );
    assert_json!(talk.versions(), []);
    assert_json!(talk.states(), []);
    assert_json!(chat_history(&node, room), []);
    assert_eq!(node.user().join(room, "Late"), []);
    assert_eq!(talk.bob.archive(room), []);
    assert_json!(api.conversations(&talk.bob.name), []);
    api.get(&message_path(room, sent.stanza_id()))
        .fails(NO_MESSAGE);
    assert_json!(
        changes(&api.updates().events(&start)),
        [[CREATED, kept, "in another room"]]
    );

    talk.say(By::Api, "afterwards");
    assert_json!(api.bodies(room), ["afterwards"]);
    assert_json!(talk.inbox(), ["afterwards", 1]);
    api.delete("/rooms/nowhere/messages").fails(NO_ROOM);
}

#[test]
fn the_messages_of_another_chat_service_need_its_servicename() {
    let (node, api) = start();
    let (openfire, room) = (node.openfire(), &format!("chess@games.{DOMAIN}"));
    openfire
        .post("/chatservices", json!({"serviceName": "games"}))
        .ok();
    let settings = json!({"roomName": "chess", "persistent": true, "logEnabled": true});
    openfire.post("/chatrooms?servicename=games", settings).ok();
    let id = api.send(CALLER, room, "first");
    api.edit(room, &id, "second").fails(NO_ROOM);
    let games = api.query("servicename", "games");
    games.edit(room, &id, "second").ok();
    assert_eq!(games.fetch(room, &id)["body"], "second");
    games.delete(&archive_path(room)).ok();
    assert_json!(games.archived(room), []);
}

#[test]
fn the_feed_reports_changes_only_with_updates() {
    let (node, api) = start();
    for talk in Dialogue::each_kind(&node) {
        let (start, sent) = (api.position(), talk.say(By::Api, "first"));
        let (id, edit) = (sent.stanza_id(), talk.edit(By::Api, &sent, "second"));
        talk.answer(&(displayed(talk.reference(&sent)) + STORE));
        talk.answer(&reactions(talk.reference(&sent), "👍"));
        assert_json!(
            changes(&api.events(&start)),
            [
                [CREATED, id, "first"],
                [CREATED, edit.stanza_id(), "second"]
            ]
        );

        let events = api.updates().events(&start);
        assert_json!(
            changes(&events),
            [
                [CREATED, id, "first"],
                [UPDATED, id, "second"],
                [UPDATED, id, "second"]
            ]
        );
        assert_eq!(events[2]["data"], talk.state(&sent));
        assert_json!(emojis(&events[2]["data"]), [["👍", 1, [talk.bob.jid]]]);
        assert_json!(events.each("subject"), vec![format!("messages/{id}"); 3]);
        let [first, second, third] = exactly(&events.each("id"));
        assert!(first != second && second != third && first != third);
        let filtered = api.updates().queries(&[talk.feed_filter(), ("limit", "1")]);
        assert_eq!(filtered.events(&start), events);
        assert_json!(api.updates().events(first.str()), events.items()[1..]);
    }
}

#[test]
fn a_filter_selects_a_change_if_it_selects_the_original_or_the_change() {
    let (node, api) = start();
    let (talk, other) = (Dialogue::new(&node, Kind::Chat), node.account());
    let (sent, start) = (talk.say(By::Api, "first"), api.position());
    talk.edit(By::Api, &sent, "second");
    talk.answer(&reactions(talk.reference(&sent), "👍"));
    let room = node.create_room(&talk.ann.jid);
    for (name, value, count) in [
        ("offline", "true", 0),
        ("to", &talk.bob.name, 2),
        ("to", &talk.ann.name, 1),
        ("to", &other, 0),
        ("room", &room, 0),
    ] {
        case(&(name, value));
        let events = api.updates().query(name, value).events(&start);
        assert_json!(
            changes(&events),
            vec![[UPDATED, sent.stanza_id(), "second"]; count]
        );
    }
}

#[test]
fn the_last_event_for_several_reactions_in_a_room_has_all_of_them() {
    let (node, api) = start();
    let talk = Dialogue::new(&node, Kind::Room);
    let (sent, start) = (talk.say(By::Api, "Tea?"), api.position());
    talk.answer(&reactions(talk.reference(&sent), "👍"));
    talk.write(&reactions(talk.reference(&sent), "👍"));
    let events = api.updates().events(&start);
    assert!(events.items().iter().all(|event| event["type"] == UPDATED));
    let both = sorted(&json!([talk.ann.jid, talk.bob.jid]));
    assert_json!(emojis(&last(&events)["data"]), [["👍", 2, both]]);
}

#[test]
fn the_feed_reports_a_moderation_by_a_client() {
    let (node, api) = start();
    let talk = Dialogue::new(&node, Kind::Room);
    let spam = talk.write(&body("spam"));
    let (id, start) = (spam.stanza_id(), api.position());
    let request = format!(
        "<moderate xmlns='urn:xmpp:message-moderate:1' id='{id}'>\
         <retract xmlns='{RETRACT}'/><reason>spam</reason></moderate>"
    );
    talk.bob.change(&talk.archive, &request);
    let events = api.updates().query("room", &talk.archive).events(&start);
    assert_json!(changes(&events), [[DELETED, id, null]]);
    assert_json!(api.events(&start), []);
}

#[test]
fn an_event_stream_and_a_webhook_report_changes_as_they_happen() {
    let (receiver, node, api) = start_with_receiver();
    let mut seen = Vec::new();
    for talk in Dialogue::each_kind(&node) {
        let (name, value) = talk.feed_filter();
        let query = format!("updates=true&{name}={value}");
        let mut stream = EventStream::open(&node, None, &query).started();
        receiver.subscribe(&api, json!({"updates": true, name: [value]}));
        let mut reported = || {
            seen.push(stream.next().unwrap());
            let delivered = receiver.wait_for(seen.len());
            assert_json!(delivered, seen);
            last(&changes(&delivered))
        };
        let sent = talk.write(&body("first"));
        assert_json!(reported(), [CREATED, sent.stanza_id(), "first"]);
        talk.edit(By::Client, &sent, "second");
        assert_json!(reported(), [UPDATED, sent.stanza_id(), "second"]);
        talk.retract(By::Api, &sent);
        assert_json!(reported(), [DELETED, sent.stanza_id(), null]);
        let payload = talk.post(json!({"metadata": {"a": 1}}));
        assert_json!(reported(), [CREATED, payload.stanza_id(), null]);
    }
}

#[test]
fn a_webhook_without_updates_gets_only_new_texts() {
    let (receiver, node, api) = start_with_receiver();
    let talk = Dialogue::new(&node, Kind::Chat);
    let earlier = talk.say(By::Api, "earlier");
    receiver.subscribe(&api, json!({"to": [talk.bob.name]}));
    talk.retract(By::Api, &earlier);
    talk.post(json!({"metadata": {"a": 1}}));
    let sent = talk.say(By::Api, "first");
    let edit = talk.edit(By::Api, &sent, "second");
    assert_json!(
        changes(&receiver.wait_for(2)),
        [
            [CREATED, sent.stanza_id(), "first"],
            [CREATED, edit.stanza_id(), "second"]
        ]
    );
}

#[test]
fn a_change_reaches_all_copies_of_a_message_to_a_group() {
    let (node, api) = start();
    let ([office, ann, bob], cyd) = (&accounts(&node), node.online());
    let group = node.create_group(&[ann, bob, &cyd.name]);
    let request = json!({"from": office, "group": group, "body": "nine"});
    let [_, sent, _] = [(); 3].map(|()| api.submit(request.clone()).with_status(201));
    let id = sent["id"].str();
    let assert_texts = |texts: Value| {
        for (member, text) in [ann, bob, &cyd.name].into_iter().zip(texts.items()) {
            assert_json!(api.updates().bodies(member), ["nine", text, "nine"]);
        }
    };
    api.idempotent("edit").edit(office, id, "ten").ok();
    assert_texts(json!(["ten", "ten", "ten"]));

    block(&cyd, &jid(office));
    for _ in 0..2 {
        let error = api.edit(office, id, "noon").with_status(409);
        assert!(mentions(&error, "1 of the 3 copies"), "{error}");
    }
    assert_texts(json!(["noon", "noon", "ten"]));
    assert_json!(api.bodies(ann), ["nine", "nine", "nine", "ten", "noon"]);

    let bobs = api.archived(bob)[1]["id"].take();
    api.retract(bob, bobs.str()).fails(NOT_ALLOWED);
    let mut audit = Audit::follow(&node);
    api.idempotent("retract").retract(office, bobs.str()).ok();
    assert_eq!(audit.summaries().items().len(), 1);
    assert_texts(json!([null, null, null]));
}

#[test]
fn an_edit_keeps_the_type_and_the_other_payloads() {
    let node = TestNode::start();
    let talk = Dialogue::new(&node, Kind::Chat);
    talk.ann.send(&format!(
        "<message to='{0}' id='m' type='normal'><subject>Plan</subject><body>Bob, hi</body>\
         <reference xmlns='urn:xmpp:reference:0' type='mention' begin='0' end='3' uri='xmpp:{0}'/>\
         <spoiler xmlns='urn:xmpp:spoiler:0'/><order xmlns='urn:example'>7</order>\
         <html xmlns='http://jabber.org/protocol/xhtml-im'><p>Bob, hi</p></html></message>",
        talk.to_bob
    ));
    let edit = talk.edit(By::Api, &talk.bob.expect(message().id("m")), "Grüße, Bob");
    assert_eq!(edit.attr("type"), "normal");
    assert_eq!(edit.one("subject").text, "Plan");
    assert_eq!(edit.one("order").text, "7");
    assert!(edit.has("spoiler") && !edit.has("html"));
    let mention = edit.all("reference")[0];
    assert_eq!([mention.attr("begin"), mention.attr("end")], ["7", "10"]);
}

#[test]
fn markers_and_retractions_name_the_id_attribute_and_replies_the_origin_id() {
    let (node, api) = start();
    let talk = Dialogue::new(&node, Kind::Chat);
    talk.bob.change("", ENABLE_CARBONS);
    let origin = "<origin-id xmlns='urn:xmpp:sid:0' id='origin'/>";
    let sent = talk.write_with_id("attribute", &(body("text") + origin));
    api.mark_read(&talk.bob.name, &talk.ann.name).ok();
    let marker = talk.bob.expect(message().having("sent"));
    assert_eq!(marker.one("displayed").attr("id"), "attribute");
    let reply = talk.post(json!({"body": "more", "replyTo": sent.stanza_id()}));
    assert_eq!(reply.one("reply").attr("id"), "origin");
    let retraction = talk.retract(By::Api, &sent);
    assert_eq!(retraction.all("retract")[0].attr("id"), "attribute");
    assert_eq!(retraction.one("apply-to").attr("id"), "origin");
}

#[test]
fn an_archived_message_cannot_be_edited_while_archiving_is_off() {
    let (node, api) = start();
    let [ann, bob] = &accounts(&node);
    let archived = api.send(ann, bob, "archived");
    node.set_property("conversation.messageArchiving", "false");
    api.edit(ann, &archived, "new").fails(NOT_ALLOWED);
    api.edit(ann, &api.send(ann, bob, "unarchived"), "new").ok();
    api.retract(ann, &archived).ok();
    assert_json!(api.updates().bodies(bob), [null]);
}
