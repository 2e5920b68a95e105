//! Whoever is denied a room or a profile gets nothing more from it.

use std::collections::BTreeSet;

use cluster_tests::xmpp::PASSWORD;
use serde_json::{Value, json};

use crate::harness::directory::{Directory, Entries};
use crate::harness::user::{MUC, PUBSUB};
use crate::harness::{Checked, DOMAIN, TestNode, User, body, jid, localpart, presence};

const RULES: &str = "/communication-rules";

fn rule(action: &str, from: &str, to: &str) -> Value {
    json!({"action": action, "from": from, "to": to})
}

fn set_rules(node: &TestNode, rules: &[Value]) {
    node.api().put(RULES, json!({"rules": rules})).ok();
}

/// A room with its owner and another occupant.
fn occupied_room(node: &TestNode) -> (String, User, User) {
    let (owner, ann) = (node.online(), node.online());
    let room = node.create_room(&owner.jid);
    owner.join(&room, "Owner");
    ann.join(&room, "Ann");
    (room, owner, ann)
}

fn hears(user: &User, room: &str, owner: &User) -> bool {
    owner.say(room, "m", &body("confidential"));
    user.received().iter().any(|text| text == "confidential")
}

#[track_caller]
fn assert_removed(user: &User, room: &str, owner: &User) {
    let left = user.settle();
    let ban = presence().of_type("unavailable").code(301);
    assert!(left.iter().any(|one| one.matches(&ban)), "{left:?}");
    assert!(!hears(user, room, owner));
}

/// The error that a join gets.
fn try_join(user: &User, room: &str) -> Option<String> {
    user.send(&format!(
        "<presence to='{room}/{}'><x xmlns='{MUC}'/></presence>",
        user.name
    ));
    let replies = user.settle();
    replies.iter().find_map(|one| Some(one.error()?.to_owned()))
}

fn set_member(node: &TestNode, method: &str, user: &User, group: &str) {
    let path = format!("/users/{}/groups", user.name);
    node.openfire()
        .call(method, &path, json!({"groupnames": [group]}))
        .ok();
}

#[test]
fn a_deny_rule_removes_the_occupants_whom_it_names_until_it_ends() {
    let node = TestNode::start();
    let (room, owner, ann) = occupied_room(&node);
    let other_room = node.create_room(&owner.jid);
    owner.join(&other_room, "Owner");
    ann.join(&other_room, "Ann");
    let ann_party = format!("user:{}", ann.name);

    set_rules(&node, &[rule("deny", &ann_party, "anyone")]);
    assert!(hears(&ann, &room, &owner));

    node.api()
        .post(RULES, rule("deny", &ann_party, &format!("user:{room}")))
        .ok();
    assert_removed(&ann, &room, &owner);
    assert!(hears(&ann, &other_room, &owner));

    set_rules(&node, &[]);
    ann.join(&room, "Ann");
    assert!(hears(&ann, &room, &owner));

    set_rules(
        &node,
        &[rule(
            "deny",
            &ann_party,
            &format!("domain:conference.{DOMAIN}"),
        )],
    );
    assert_removed(&ann, &room, &owner);
    assert!(!hears(&ann, &other_room, &owner));
}

#[test]
fn joining_a_denied_group_removes_an_occupant() {
    let node = TestNode::start();
    let (room, owner, ann) = occupied_room(&node);
    let group = node.create_group(&[]);
    set_rules(
        &node,
        &[rule(
            "deny",
            &format!("group:{group}"),
            &format!("user:{room}"),
        )],
    );
    assert!(hears(&ann, &room, &owner));

    set_member(&node, "POST", &ann, &group);
    assert_removed(&ann, &room, &owner);
}

#[test]
fn losing_an_exception_removes_an_occupant() {
    let node = TestNode::start();
    for loss in ["membership", "group", "rule"] {
        println!("case: {loss}");
        let (room, owner, ann) = occupied_room(&node);
        let (group, to) = (node.create_group(&[&ann.name]), format!("user:{room}"));
        let exception = rule("allow", &format!("group:{group}"), &to);
        let denial = rule("deny", &format!("user:{}", ann.name), &to);
        set_rules(&node, &[exception, denial.clone()]);
        assert!(hears(&ann, &room, &owner));

        match loss {
            "membership" => set_member(&node, "DELETE", &ann, &group),
            "group" => {
                let path = format!("/groups/{}", group.replace(' ', "%20"));
                node.openfire().delete(&path).ok();
            }
            _ => set_rules(&node, &[denial]),
        }
        assert_removed(&ann, &room, &owner);
    }
}

#[test]
fn a_manifest_removes_only_those_whom_its_result_denies() {
    let node = TestNode::start();
    let (room, owner, ann) = occupied_room(&node);
    let to = format!("user:{room}");
    let exception = |group: &str| {
        let denial = rule("deny", &format!("user:{}", ann.name), &to);
        json!([rule("allow", &format!("group:{group}"), &to), denial])
    };
    let members = |role: Value| json!({"members": {&ann.name: role}});
    let apply = |manifest| node.api().post("/manifest", manifest).ok();
    apply(json!({"groups": {"Day": members(json!("member"))}, "rules": exception("Day")}));

    let groups = json!({"Day": members(Value::Null), "Night": members(json!("member"))});
    apply(json!({"groups": groups, "rules": exception("Night")}));
    assert!(hears(&ann, &room, &owner));

    apply(json!({"groups": {"Night": members(Value::Null)}}));
    assert_removed(&ann, &room, &owner);
}

#[test]
fn an_occupant_stays_while_a_node_of_the_last_release_would_keep_them() {
    let node = TestNode::configured("[cluster]\nformat = 7");
    let (room, owner, ann) = occupied_room(&node);

    set_rules(
        &node,
        &[rule(
            "deny",
            &format!("user:{}", ann.name),
            &format!("user:{room}"),
        )],
    );
    assert!(hears(&ann, &room, &owner));
}

#[test]
fn a_temporary_room_ends_with_its_last_denied_occupant() {
    let node = TestNode::start();
    let ann = node.online();
    let room = node.create_room_with(&ann.jid, json!({"persistent": false}));
    ann.join(&room, "Ann");

    set_rules(&node, &[rule("deny", "anyone", &format!("user:{room}"))]);
    let path = format!("/chatrooms/{}", localpart(&room));
    node.openfire().get(&path).with_status(404);
}

#[test]
fn a_new_directory_user_is_under_the_bans_of_directory_groups_until_a_sync() {
    let node = TestNode::start();
    let entries = Entries {
        users: [(0, "old".to_owned())].into(),
        groups: [(0, ("Interns".to_owned(), BTreeSet::from([0])))].into(),
        ..Entries::default()
    };
    let directory = Directory::start(&node, entries);
    let sync = || node.api().post("/directory/renewal", Value::Null).ok();
    sync();

    let banning =
        |group: &str| node.create_room_with(&jid("admin"), json!({"outcastGroups": [group]}));
    let (board, lounge) = (banning("Interns"), banning(&node.create_group(&[])));

    // No sync can store the groups for now. The server returns all of its users to a login.
    directory.entries().fails_group_searches = true;
    let log_in = |id: usize, name: &str| {
        directory.entries().users = [(id, name.to_owned())].into();
        node.try_log_in(name, PASSWORD).unwrap()
    };
    let (intern, manager) = (log_in(1, "intern"), log_in(2, "manager"));
    for user in [&intern, &manager] {
        assert_eq!(try_join(user, &board).as_deref(), Some("forbidden"));
        let query = "<query xmlns='urn:xmpp:mam:2'/>";
        assert_eq!(user.ask("set", &board, query).error(), Some("forbidden"));
        assert_eq!(try_join(user, &lounge), None);
    }

    let names = ["old", "intern", "manager"].map(str::to_owned);
    *directory.entries() = Entries {
        users: names.into_iter().enumerate().collect(),
        groups: [(0, ("Interns".to_owned(), BTreeSet::from([0, 1])))].into(),
        ..Entries::default()
    };
    sync();
    assert_eq!(try_join(&intern, &board).as_deref(), Some("forbidden"));
    assert_eq!(try_join(&manager, &board), None);
}

/// A user with a telephone number, which vCard4 has too, and a field that only vcard-temp has.
fn user_with_profile(node: &TestNode, access_model: &str) -> User {
    let ann = node.user();
    let fields = "<TEL><NUMBER>555-0100</NUMBER></TEL><MAILER>mutt</MAILER>";
    ann.change("", &format!("<vCard xmlns='vcard-temp'>{fields}</vCard>"));
    ann.change(
        "",
        &format!(
            "<pubsub xmlns='{PUBSUB}#owner'><configure node='urn:xmpp:vcard4'><x xmlns='jabber:x:data' type='submit'>\
             <field var='FORM_TYPE' type='hidden'><value>{PUBSUB}#node_config</value></field>\
             <field var='pubsub#access_model'><value>{access_model}</value></field></x></configure></pubsub>"
        ),
    );
    ann
}

#[test]
fn deleting_its_node_does_not_publish_a_restricted_profile() {
    let node = TestNode::start();
    let stranger = node.user();
    let is_public = |user: &User| {
        let vcard = stranger.ask("get", &user.jid, "<vCard xmlns='vcard-temp'/>");
        vcard.has("TEL") || vcard.has("MAILER")
    };
    let delete = |user: &User| {
        node.api()
            .delete(&format!("/pubsub/{}/urn:xmpp:vcard4", user.name))
            .ok();
    };

    let ann = user_with_profile(&node, "presence");
    assert!(!is_public(&ann));
    delete(&ann);
    assert!(!is_public(&ann));

    let bob = user_with_profile(&node, "presence");
    bob.change(
        "",
        &format!("<pubsub xmlns='{PUBSUB}#owner'><delete node='urn:xmpp:vcard4'/></pubsub>"),
    );
    assert!(!is_public(&bob));

    let cid = user_with_profile(&node, "open");
    delete(&cid);
    assert!(is_public(&cid));
}
