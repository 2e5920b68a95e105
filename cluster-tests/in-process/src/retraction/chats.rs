//! Retraction in chats, and in private messages between occupants.

use super::{RETRACT_0, Version, delivered, meet, moderation};
use crate::harness::user::{RETRACT, contents, correction};
use crate::harness::{TestNode, body, message};

#[test]
fn a_chat_message_is_removed_from_both_archives_and_from_offline_storage() {
    let node = TestNode::start();
    for version in Version::ALL {
        println!("case: {version:?}");
        let (ann, bob, cid) = (node.user(), node.user(), node.user());
        ann.message_with_id(&cid.jid, "a", &body("another chat"))
            .settle();
        bob.message_with_id(&ann.jid, "a", &body("another author"))
            .settle();
        // The client sends the message twice, and does not wait before it retracts.
        ann.message_with_id(&bob.jid, "a", &body("hunter1"));
        ann.message_with_id(&bob.jid, "a", &body("hunter1"));
        ann.message_with_id(&bob.jid, "b", &correction("hunter2", "a"));
        ann.message_with_id(&bob.jid, "c", &body("lunch?"));
        ann.message_with_id(&bob.jid, "retraction", &version.retraction("a"));
        let expected = [
            "another chat",
            "another author",
            "retracted",
            "retracted",
            "retracted",
            "lunch?",
            "retract",
        ];
        assert_eq!(contents(&ann.archive("")), expected);
        assert_eq!(contents(&bob.archive("")), expected[1..]);

        let offline = bob.send("<presence/>").collect(message().id("retraction"));
        assert_eq!(delivered(&offline), expected[2..]);
        let first = offline.iter().find(|one| one.name == "message").unwrap();
        let current = first.child_in(RETRACT, "retracted");
        assert_eq!(current.attr("id"), "retraction");
        let fastened = first.child_in(RETRACT_0, "retracted");
        assert_eq!(fastened.child("origin-id").unwrap().attr("id"), "a");
    }
}

#[test]
fn an_offline_message_that_no_archive_lists_is_removed() {
    let node = TestNode::start();
    let (ann, bob) = (node.user(), node.user());
    let transient = body("hunter2") + "<no-permanent-store xmlns='urn:xmpp:hints'/>";
    ann.message_with_id(&bob.jid, "a", &transient);
    ann.retract(&bob.jid, "a").settle();
    let offline = bob.send("<presence/>").expect(message().id("a"));
    assert_eq!(offline.body(), None);
    assert!(offline.has("retracted"), "{offline:?}");
}

#[test]
fn a_private_message_in_a_room_is_removed_from_both_archives() {
    let node = TestNode::start();
    let (room, owner, author) = meet(&node);
    let (to_owner, to_author) = (format!("{room}/Owner"), format!("{room}/Author"));
    author.say(&room, "a", &body("public"));
    author.message_with_id(&to_owner, "a", &body("hunter1"));
    author.message_with_id(&to_owner, "b", &correction("hunter2", "a"));
    let private = owner.expect(message().of_type("chat").id("b"));
    let reply = owner.ask("set", &room, &moderation(private.stanza_id()));
    assert_eq!(reply.error(), Some("item-not-found"));
    assert_eq!(owner.retract(&to_author, "a").rejection(), "item-not-found");

    author.retract(&to_owner, "a");
    owner.expect(message().from(&to_author).id("retraction"));
    let expected = ["retracted", "retracted", "retract"];
    assert_eq!(contents(&owner.archive("")), expected);
    assert_eq!(contents(&author.archive("")), expected);
    for (_, archived) in owner.archive("") {
        assert!(!archived.source.contains(&author.jid), "{archived:?}");
    }
    assert_eq!(contents(&owner.archive(&room)), ["public"]);
}

#[test]
fn a_retraction_of_a_message_that_was_never_stored_is_delivered() {
    let node = TestNode::start();
    let (ann, bob) = (node.user(), node.user());
    ann.retract(&bob.jid, "unknown").settle();
    let offline = bob.send("<presence/>").expect(message().id("retraction"));
    assert!(offline.has("retract"), "{offline:?}");
}
