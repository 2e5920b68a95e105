use serde_json::{Value, json};

use super::Desk;
use crate::harness::{Checked, TestNode, jid, localpart};

const RESTORE: &str = "restore-membership";

fn with_sales(node: &TestNode) -> Desk {
    node.create_user("ann");
    node.create_user("bob");
    node.openfire()
        .post(
            "/groups",
            json!({"name": "Sales", "members": ["ann"], "admins": ["bob"]}),
        )
        .ok();
    Desk::new(node)
}

fn members(node: &TestNode) -> Value {
    let group = node.openfire().get("/groups/Sales").ok();
    json!([group["members"], group["admins"]])
}

#[test]
fn an_undo_returns_to_the_state_before_its_action() {
    let node = TestNode::start();
    let mut desk = with_sales(&node);
    let before = members(&node);

    desk.open("group?name=Sales")
        .submit("add", &[("user", "ann")]);
    desk.says("Nothing was changed: ann is already in the group Sales")
        .lacks("Undo");

    desk.submit("remove", &[("user", &jid("bob"))])
        .says("bob was removed");
    desk.submit(RESTORE, &[]).says("bob is now an admin");
    assert_eq!(members(&node), before);

    let room = node.create_room_with("admin", json!({"members": ["ann"]}));
    desk.open(&format!("room?name={room}&tab=people"))
        .submit("grant", &[("who", "ann"), ("affiliation", "outcast")]);
    desk.submit("restore", &[]).says("is now member");
}

#[test]
fn an_undo_leaves_a_later_change_alone() {
    let node = TestNode::start();
    let mut desk = with_sales(&node);
    desk.open("user?name=ann")
        .submit("leave", &[])
        .says("ann was removed from the group Sales");

    node.api()
        .patch("/groups/Sales", json!({"members": {"ann": "admin"}}))
        .ok();
    let changed = members(&node);
    desk.submit(RESTORE, &[]).says("Nothing was undone");
    assert_eq!(members(&node), changed);
}

#[test]
fn an_action_without_an_effect_says_so() {
    let node = TestNode::start();
    let mut desk = with_sales(&node);
    let room = node.create_room_with("admin", json!({"adminGroups": ["Sales"]}));
    let page = format!("room?name={room}");

    desk.open("user?name=ann")
        .submit("edit", &[])
        .says("Nothing was changed");
    desk.submit("end-all", &[]).says("ann has no session");
    desk.submit("lock", &[])
        .submit("unlock", &[])
        .submit("lock", &[("do", "unlock")])
        .says("ann was not locked");

    desk.open(&format!("{page}&tab=people"))
        .submit("grant", &[("who", "ann"), ("affiliation", "outcast")]);
    desk.says("In effect, ann is admin through the group Sales")
        .says("outcast but admin through the group Sales");

    let visitor = node.online();
    visitor.join(&room, "sam");
    desk.open(&page)
        .submit("role", &[("nick", "sam"), ("role", "visitor")])
        .says("the room is not moderated");
}

#[test]
fn an_invitation_that_admits_nobody_offers_the_membership() {
    let node = TestNode::start();
    let mut desk = with_sales(&node);
    let room = node.create_room_with("admin", json!({"membersOnly": true}));

    desk.open(&format!("room?name={room}"))
        .submit("invite", &[("who", "ann")]);
    desk.says("ann cannot join, because the room is members-only")
        .submit("grant", &[]);
    node.log_in("ann", "desk").join(&room, "ann");
}

#[test]
fn a_mutual_contact_is_in_both_rosters() {
    let node = TestNode::start();
    let mut desk = with_sales(&node);
    node.openfire()
        .post(
            "/users/bob/roster",
            json!({"jid": jid("admin"), "subscriptionType": 3}),
        )
        .ok();

    desk.open("user?name=ann&tab=contacts")
        .submit("add-contact", &[("jid", "bob"), ("subscription", "3")])
        .lacks("one-way");
    let roster = node.openfire().get("/users/bob/roster").ok();
    assert_eq!(roster["rosterItem"][1]["jid"], jid("ann"));
    assert_eq!(roster["rosterItem"][1]["subscriptionType"], 3);
    desk.open("user?name=bob&tab=contacts").says("one-way");
}

#[test]
fn a_question_shows_what_the_dry_run_does() {
    let node = TestNode::start();
    let mut desk = with_sales(&node);
    let owned = node.create_room_with("ann", json!({"outcastGroups": ["Sales"]}));
    node.create_room_with("admin", json!({"memberGroups": ["Sales"]}));
    node.api()
        .post(
            "/communication-rules",
            json!({"action": "deny", "from": "group:Sales", "to": "anyone"}),
        )
        .ok();

    desk.open("user?name=ann&do=delete")
        .says("passes to admin")
        .says(localpart(&owned));

    let kept = "remain subject to 1 ban from a room and 1 rule that denies contact";
    desk.open("group?name=Sales&do=delete")
        .says("its affiliations with 1 room")
        .says(kept)
        .lacks("stop applying");
    desk.submit("delete", &[("typed", "Sales")]).says(kept);
    desk.open("user?name=bob&tab=rooms")
        .says(localpart(&owned))
        .says("outcast");
}

#[test]
fn making_a_room_temporary_asks_first() {
    let node = TestNode::start();
    let room = node.create_room("admin");
    let is_persistent =
        || node.api().get(&format!("/rooms/{}", localpart(&room))).ok()["persistent"] == true;

    let mut desk = Desk::new(&node);
    desk.open(&format!("room?name={room}&tab=settings"))
        .submit("settings", &[("maxUsers", "0"), ("allowPM", "anyone")]);
    desk.says("is destroyed when its next visitor leaves");
    assert!(is_persistent());

    desk.submit("settings", &[]).says("The settings were saved");
    assert!(!is_persistent());
}

#[test]
fn a_password_is_set_whatever_else_has_changed() {
    let node = TestNode::start();
    let mut desk = with_sales(&node);
    let room = node.create_room("admin");

    desk.open("user?name=ann");
    node.openfire()
        .put("/users/ann", json!({"username": "ann", "email": "n/a"}))
        .ok();
    desk.submit("password", &[("password", "new secret")])
        .says("The password of ann was changed");
    assert!(node.try_log_in("ann", "new secret").is_some());

    desk.open(&format!("room?name={room}&tab=settings"));
    node.openfire()
        .post(
            &format!("/chatrooms/{}/members/bob", localpart(&room)),
            Value::Null,
        )
        .ok();
    desk.submit("password", &[("password", "sesame")])
        .says("The password was set");
    assert_eq!(
        node.api().get(&format!("/rooms/{}", localpart(&room))).ok()["password"],
        "sesame"
    );
}
