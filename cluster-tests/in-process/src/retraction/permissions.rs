//! Only its author or a moderator can remove a message.

use serde_json::json;

use super::{FASTEN, MODERATE, MODERATE_0, RETRACT_0, Version, meet, moderation};
use crate::harness::user::{MUC, RETRACT, contents};
use crate::harness::{Checked, TestNode, body, message};

#[test]
fn only_a_moderator_of_that_room_can_moderate() {
    let node = TestNode::start();
    let (room, owner, author) = meet(&node);
    let id = owner.say(&room, "m", &body("stays"));
    let own_room = node.create_room(&author.jid);
    author.join(&own_room, "Boss");
    let long_reason = Version::Current.moderation(&id, &"x".repeat(1025));
    let no_action = format!("<moderate xmlns='{MODERATE}' id='{id}'/>");
    for (user, to, request, condition) in [
        (&author, &room, moderation(&id), "forbidden"),
        (&node.user(), &room, moderation(&id), "forbidden"),
        (&author, &own_room, moderation(&id), "item-not-found"),
        (&owner, &room, moderation("unknown"), "item-not-found"),
        (&owner, &room, long_reason, "not-acceptable"),
        (&owner, &room, no_action, "bad-request"),
    ] {
        println!("case: {} to {to}: {request:.200}", user.name);
        assert_eq!(user.ask("set", to, &request).error(), Some(condition));
    }
    assert_eq!(owner.retract(&room, "").rejection(), "bad-request");
    assert_eq!(contents(&owner.archive(&room)), ["stays"]);

    let item = "<item nick='Author' role='moderator'/>";
    owner.change(&room, &format!("<query xmlns='{MUC}#admin'>{item}</query>"));
    author.change(&room, &moderation(&id));
}

#[test]
fn an_occupant_cannot_forge_what_only_the_room_sends() {
    let node = TestNode::start();
    let (room, owner, author) = meet(&node);
    let id = author.say(&room, "m", &body("stays"));
    let notice = format!(
        "<retract xmlns='{RETRACT}' id='{id}'><moderated xmlns='{MODERATE}' by='Owner'/></retract>"
    );
    let fastened_notice = format!(
        "<apply-to xmlns='{FASTEN}' id='{id}'><moderated xmlns='{MODERATE_0}' by='Owner'>\
         <retract xmlns='{RETRACT_0}'/></moderated></apply-to>"
    );
    let tombstone = format!("<retracted xmlns='{RETRACT}' id='{id}'/>");
    for forgery in [notice, fastened_notice, tombstone] {
        for to in [&room, &format!("{room}/Owner")] {
            println!("case: {forgery} to {to}");
            author.message_with_id(to, "forged", &forgery);
            assert_eq!(author.rejection(), "forbidden");
        }
    }
    author.say(&room, "end", &body("end"));
    for stanza in owner.collect(message().id("end")) {
        assert_ne!(stanza.get("id"), Some("forged"), "{stanza:?}");
    }
    assert_eq!(contents(&owner.archive(&room)), ["stays", "end"]);
}

#[test]
fn a_reused_nickname_or_username_cannot_retract() {
    let node = TestNode::start();
    let (room, owner, author) = meet(&node);
    let to_owner = format!("{room}/Owner");
    let id = author.say(&room, "a", &body("in the room"));
    author.message_with_id(&owner.jid, "b", &body("in a chat"));
    author.message_with_id(&to_owner, "c", &body("in private"));
    author.leave(&room, "Author");
    let path = format!("/users/{}", author.name);
    node.openfire().delete(&path).with_status(200);
    node.create_user(&author.name);
    let namesake = node.log_in(&author.name, "r");

    for (case, user) in [("nickname", &node.user()), ("username", &namesake)] {
        println!("case: the same {case}");
        user.join(&room, "Author");
        assert_eq!(user.retract(&room, &id).rejection(), "forbidden");
        user.message(&room, &Version::Fastened.retraction("a"));
        assert_eq!(user.rejection(), "item-not-found");
        assert_eq!(user.retract(&to_owner, "c").rejection(), "item-not-found");
        user.leave(&room, "Author");
    }
    assert_eq!(namesake.retract(&owner.jid, "b").rejection(), "forbidden");
    assert_eq!(contents(&owner.archive(&room)), ["in the room"]);
    assert_eq!(contents(&owner.archive("")), ["in a chat", "in private"]);
}

#[test]
fn the_author_can_retract_under_another_nickname_and_username() {
    let node = TestNode::start();
    let (room, owner, author) = meet(&node);
    let id = author.say(&room, "m", &body("hunter1"));
    author.message_with_id(&owner.jid, "a", &body("hunter2"));
    author.settle();
    let path = format!("/users/{}", author.name);
    let rename = json!({"username": "renamed"});
    node.openfire().put(&path, rename).with_status(200);
    let renamed = node.log_in("renamed", "r");
    renamed.join(&room, "Renamed");
    renamed.retract(&room, &id);
    renamed.retract(&owner.jid, "a").settle();
    assert_eq!(contents(&owner.archive(&room)), ["retracted", "retract"]);
    assert_eq!(contents(&owner.archive("")), ["retracted", "retract"]);
}
