//! What a room's occupants, history and archive show of a removed message.

use serde_json::{Value, json};

use super::{
    FASTEN, MODERATE, MODERATE_0, RETRACT_0, Version, delivered, meet, meet_with, moderation,
};
use crate::harness::user::{MUC, RETRACT, contents, correction};
use crate::harness::{Checked, DOMAIN, Element, Json, TestNode, body, localpart, message};

/// How Openfire's API shows a moderated message and its notice.
const MODERATED: [&str; 2] = ["[removed by a moderator]", "[removed a message]"];

fn chat_history(node: &TestNode, room: &str) -> Value {
    let path = format!("/chatrooms/{}/chathistory", localpart(room));
    node.openfire().get(&path).ok()["message"].each("body")
}

#[track_caller]
fn occupant_id(parent: &Element) -> &str {
    parent.child("occupant-id").unwrap().attr("id")
}

#[test]
fn rooms_accounts_and_the_server_advertise_both_versions() {
    let node = TestNode::start();
    let (room, owner, _author) = meet(&node);
    let [of_room, of_account, of_server] = [&room, "", DOMAIN].map(|to| owner.features(to));
    for feature in [RETRACT, RETRACT_0] {
        println!("case: {feature}");
        let tombstone = format!("{feature}#tombstone");
        assert!(of_room.contains(feature) && of_room.contains(&tombstone));
        assert!(of_account.contains(feature) && of_account.contains(&tombstone));
        assert!(of_server.contains(feature));
    }
    for feature in [MODERATE, MODERATE_0, "urn:xmpp:occupant-id:0"] {
        assert!(of_room.contains(feature), "{feature}");
    }
}

#[test]
fn a_moderation_reaches_occupants_the_history_and_the_archive_in_both_versions() {
    let node = TestNode::start();
    for version in Version::ALL {
        println!("case: {version:?}");
        let (room, owner, author) = meet(&node);
        let content = body("hunter2") + "<x xmlns='jabber:x:oob'><url>hunter2</url></x>";
        let id = author.say(&room, "m", &content);
        let (archived_id, original) = author.archive(&room).remove(0);
        assert_eq!(archived_id, id);
        owner.change(&room, &version.moderation(&id, "a &lt;password"));

        let live = author.expect(message().from(&room).having("moderated"));
        let history = node.user().join(&room, "Late");
        assert_eq!(history.len(), 2, "{history:?}");
        let (ids, archive): (Vec<_>, Vec<_>) = author.archive(&room).into_iter().unzip();
        assert_eq!(ids, [&id, live.stanza_id()]);
        for notice in [&live, &history[1], &archive[1]] {
            assert_eq!(notice.attr("from"), room);
            let retract = notice.child_in(RETRACT, "retract");
            assert_eq!(retract.attr("id"), id);
            let moderated = retract.child_in(MODERATE, "moderated");
            assert_eq!(moderated.attr("by"), format!("{room}/Owner"));
            assert_ne!(occupant_id(moderated), "");
            let fastened = notice.child_in(FASTEN, "apply-to");
            assert_eq!(fastened.attr("id"), id);
            let moderated = fastened.child_in(MODERATE_0, "moderated");
            assert_eq!(moderated.child("retract").unwrap().namespace, RETRACT_0);
            let reasons: Vec<_> = notice.all("reason").iter().map(|one| &one.text).collect();
            assert_eq!(reasons, ["a <password"; 2]);
        }
        for tombstone in [&history[0], &archive[0]] {
            assert_eq!(tombstone.attr("from"), format!("{room}/Author"));
            assert_eq!(tombstone.attr("id"), "m");
            assert_eq!(occupant_id(tombstone), occupant_id(&original));
            let retracted = tombstone.child_in(RETRACT, "retracted");
            assert_eq!(retracted.attr("id"), live.attr("id"));
            let moderated = tombstone.child_in(MODERATE_0, "moderated");
            assert_ne!(moderated.child_in(RETRACT_0, "retracted").attr("stamp"), "");
            assert!(!tombstone.source.contains("hunter2"), "{tombstone:?}");
        }
    }
}

#[test]
fn an_occupant_who_rejoins_gets_a_retraction_without_a_body() {
    let node = TestNode::start();
    for version in Version::ALL {
        for by_stanza_id in [true, false] {
            println!("case: {version:?}, by stanza id: {by_stanza_id}");
            let (room, owner, author) = meet(&node);
            let content = body("hunter2") + "<origin-id xmlns='urn:xmpp:sid:0' id='origin'/>";
            let stanza_id = author.say(&room, "m", &content);
            owner.leave(&room, "Owner");
            let id = if by_stanza_id { &stanza_id } else { "origin" };
            author.say(&room, "retraction", &version.retraction(id));

            let join = format!("<x xmlns='{MUC}'><history maxstanzas='1'/></x>");
            owner.send(&format!("<presence to='{room}/Owner'>{join}</presence>"));
            let retraction = owner.expect(message());
            assert!(retraction.has("retract") && retraction.has("occupant-id"));
            assert!(owner.expect(message()).has("subject"), "the history ends");
            assert_eq!(contents(&owner.archive(&room)), ["retracted", "retract"]);
        }
    }
}

#[test]
fn all_versions_of_a_corrected_message_are_removed() {
    let node = TestNode::start();
    for by_moderator in [false, true] {
        for named in 0..3 {
            println!("case: version {named}, by a moderator: {by_moderator}");
            let (room, owner, author) = meet(&node);
            let versions = [
                author.say(&room, "a", &body("v0")),
                author.say(&room, "b", &correction("v1", "a")),
                author.say(&room, "c", &correction("v2", "b")),
            ];
            owner.say(&room, "d", &correction("another author", "a"));
            author.say(&room, "e", &correction("v3", "a"));
            author.say(&room, "a", &body("the id again"));
            author.say(&room, "f", &correction("its correction", "a"));
            let mut expected = vec![
                "retracted",
                "retracted",
                "retracted",
                "another author",
                "retracted",
                "the id again",
                "its correction",
            ];
            if by_moderator {
                owner.change(&room, &moderation(&versions[named]));
                expected.extend(["retract"; 2]);
            } else {
                author.retract(&room, &versions[named]).settle();
                expected.push("retract");
            }
            assert_eq!(contents(&owner.archive(&room)), expected);
        }
    }
}

#[test]
fn more_corrections_than_fit_into_one_log_entry_are_removed() {
    let node = TestNode::start();
    let (room, owner, author) = meet(&node);
    let id = author.say(&room, "a", &body("hunter2"));
    for number in 0..300 {
        author.message_with_id(&room, &format!("c{number}"), &correction("hunter2", "a"));
    }
    author.settle();
    owner.change(&room, &moderation(&id));
    let archive = owner.archive(&room);
    assert_eq!(contents(&archive)[..98], ["retracted"; 98]);
    assert_eq!(contents(&archive)[98..], ["retract"; 2]);
    let export = node.api().get(&format!("/users/{}/export", author.name));
    assert_eq!(export.status, 200);
    assert!(!export.text().contains("hunter2"));
}

#[test]
fn a_room_without_an_archive_removes_the_text_from_its_history() {
    let node = TestNode::start();
    let (room, owner, author) = meet_with(&node, json!({"logEnabled": false}));
    let first = author.say(&room, "a", &body("hunter1"));
    owner.change(&room, &moderation(&first));
    let second = author.say(&room, "b", &body("hunter2"));
    author.retract(&room, &second).settle();
    let history = node.user().join(&room, "Late");
    assert_eq!(delivered(&history), ["retracted", "retract"].repeat(2));
    assert_eq!(owner.archive(&room), []);
}

#[test]
fn messages_without_a_body_are_archived_by_one_rule_in_chats_and_rooms() {
    let node = TestNode::start();
    let (room, owner, author) = meet(&node);
    let reaction =
        "<reactions xmlns='urn:xmpp:reactions:0' id='x'><reaction>+</reaction></reactions>";
    for to in [&room, &format!("{room}/Owner"), &owner.jid] {
        for content in [
            reaction,
            "<displayed xmlns='urn:xmpp:chat-markers:0' id='x'/>",
            "<encrypted xmlns='urn:xmpp:omemo:2'/>",
            "<composing xmlns='http://jabber.org/protocol/chatstates'/>",
            &format!("{reaction}<no-store xmlns='urn:xmpp:hints'/>"),
        ] {
            author.message(to, content);
        }
    }
    author.settle();
    let stored = ["reactions", "displayed", "encrypted"];
    assert_eq!(contents(&owner.archive(&room)), stored);
    assert_eq!(contents(&owner.archive("")), stored.repeat(2));
    assert_eq!(contents(&author.archive("")), stored.repeat(2));
    for (_, archived) in owner.archive(&room) {
        let ids = archived.attrs_of("occupant-id", "id");
        assert_eq!(ids, [occupant_id(&archived)]);
    }
    assert_eq!(node.user().join(&room, "Late"), []);
}

#[test]
fn a_storage_hint_does_not_protect_a_message_from_moderation() {
    let node = TestNode::start();
    for hint in ["no-store", "no-permanent-store"] {
        println!("case: {hint}");
        let (room, owner, author) = meet(&node);
        let content = format!("<body>spam</body><{hint} xmlns='urn:xmpp:hints'/>");
        owner.change(&room, &moderation(&author.say(&room, "m", &content)));
        assert_eq!(chat_history(&node, &room), json!(MODERATED));
    }
}

#[test]
fn a_repeated_moderation_adds_no_notice() {
    let node = TestNode::start();
    let (room, owner, author) = meet(&node);
    let id = author.say(&room, "m", &body("spam"));
    for _ in 0..3 {
        owner.change(&room, &moderation(&id));
    }
    assert_eq!(chat_history(&node, &room), json!(MODERATED));
}
