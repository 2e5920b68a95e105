//! Communication rules apply to every way in which one user can contact another.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use crate::harness::user::{MUC, contents};
use crate::harness::{Checked, DOMAIN, Element, Json, TestNode, User, body, iq, message};

const RULES: &str = "/communication-rules";
const NONE: [&str; 0] = [];

fn allow(from: &str, to: &str) -> Value {
    json!({"action": "allow", "from": from, "to": to})
}

fn deny(from: &str, to: &str) -> Value {
    json!({"action": "deny", "from": from, "to": to})
}

fn set_rules(node: &TestNode, rules: &[Value]) {
    node.api().put(RULES, json!({"rules": rules})).ok();
}

/// Two pupils, who may contact only the teacher, and the teacher.
fn school(node: &TestNode) -> (User, User, User) {
    let (ann, bob, teacher) = (node.online(), node.online(), node.online());
    let pupils = format!("group:{}", node.create_group(&[&ann.name, &bob.name]));
    let exception = allow(&pupils, &format!("user:{}", teacher.name));
    set_rules(node, &[exception, deny(&pupils, "anyone")]);
    (ann, bob, teacher)
}

/// The conditions of the errors that have arrived.
fn errors(user: &User) -> Vec<String> {
    let condition = |stanza: &Element| Some(stanza.error()?.to_owned());
    user.settle().iter().filter_map(condition).collect()
}

fn call(to: &str) -> String {
    let jingle = "<jingle xmlns='urn:xmpp:jingle:1' action='session-initiate' sid='s'/>";
    format!("<iq to='{to}' type='set' id='psst'>{jingle}</iq>")
}

/// Each kind of stanza that can bring the word "psst" to a user who is in this room.
fn ways_to_contact(user: &User, room: &str) -> Vec<String> {
    let (jid, occupant) = (&user.jid, format!("{room}/{}", user.name));
    let direct_invitation = format!("<x xmlns='jabber:x:conference' jid='{room}' reason='psst'/>");
    let mediated_invitation = format!("<invite to='{jid}'><reason>psst</reason></invite>");
    vec![
        format!("<message to='{jid}' type='chat'><body>psst</body></message>"),
        format!("<message to='{jid}' type='headline'><body>psst</body></message>"),
        format!("<message to='{jid}'>{direct_invitation}</message>"),
        format!("<message to='{room}'><x xmlns='{MUC}#user'>{mediated_invitation}</x></message>"),
        format!("<message to='{occupant}' type='chat'><body>psst</body></message>"),
        format!("<presence to='{jid}' type='subscribe'><status>psst</status></presence>"),
        format!("<presence to='{jid}'><status>psst</status></presence>"),
        call(&user.full_jid),
        call(&occupant),
    ]
}

#[test]
fn a_pupil_reaches_the_teacher_and_no_other_pupil() {
    let node = TestNode::start();
    let (ann, bob, teacher) = school(&node);
    let room = node.create_room(&ann.jid);
    for user in [&ann, &bob, &teacher] {
        user.join(&room, &user.name);
    }
    let is_reached = |user: &User| user.settle().iter().any(|one| one.source.contains("psst"));
    for stanza in ways_to_contact(&bob, &room) {
        println!("case: {stanza}");
        assert_eq!(errors(ann.send(&stanza)), ["not-allowed"]);
        assert!(!is_reached(&bob));
    }
    for stanza in ways_to_contact(&teacher, &room) {
        println!("case: {stanza}");
        assert_eq!(errors(ann.send(&stanza)), NONE);
        assert!(is_reached(&teacher));
    }

    ann.send(&format!(
        "<message to='{}' type='error' id='m'><body>disguised</body></message>",
        bob.full_jid
    ));
    let chat_state = "<composing xmlns='http://jabber.org/protocol/chatstates'/>";
    assert_eq!(errors(ann.message(&bob.jid, chat_state)), NONE);
    ann.say(&room, "m", &body("in class"));
    let received = bob.settle();
    let messages = received.iter().filter(|one| one.name == "message");
    let bodies: Vec<_> = messages.map(Element::body).collect();
    assert_eq!(bodies, [Some("in class")]);

    let search = "<query xmlns='jabber:iq:search'><nick>user</nick></query>";
    let reply = ann.ask("set", &format!("search.{DOMAIN}"), search);
    let found = BTreeSet::from_iter(reply.attrs_of("item", "jid"));
    assert_eq!(found, [ann.jid.as_str(), &teacher.jid].into());
}

#[test]
fn whoever_may_be_called_may_answer() {
    let node = TestNode::start();
    let (ann, _bob, _teacher) = school(&node);
    let caller = node.online();
    caller.send(&call(&ann.full_jid));
    ann.expect(iq().id("psst"));
    let answer = format!("<iq to='{}' type='result' id='psst'/>", caller.full_jid);
    ann.send(&answer);
    caller.expect(iq().id("psst").of_type("result"));
    ann.message(&caller.jid, "<received xmlns='urn:xmpp:receipts' id='m'/>");
    assert_eq!(errors(&ann), NONE);
}

#[test]
fn an_author_can_retract_what_was_sent_before_the_rule() {
    let node = TestNode::start();
    let (ann, bob) = (node.online(), node.online());
    ann.message_with_id(&bob.jid, "oops", &body("password"))
        .settle();
    set_rules(&node, &[deny(&format!("user:{}", ann.name), "anyone")]);
    assert_eq!(errors(ann.retract(&bob.jid, "oops")), ["not-allowed"]);
    assert_eq!(contents(&bob.archive("")), ["retracted"]);
}

#[test]
fn the_api_cannot_send_what_the_user_could_not() {
    let node = TestNode::start();
    let (ann, bob, teacher) = school(&node);
    let post = |message| node.api().post("/messages", message);
    let error = post(json!({"from": ann.name, "to": bob.name, "body": "psst"})).with_status(409);
    assert!(error["message"].str().contains("communication rules"));
    let group = node.create_group(&[&bob.name, &teacher.name]);
    post(json!({"from": ann.name, "group": group, "body": "to all"})).with_status(201);
    post(json!({"to": bob.name, "body": "from the server"})).with_status(201);
    for (user, first) in [(&bob, "from the server"), (&teacher, "to all")] {
        assert_eq!(user.expect(message().having("body")).body(), Some(first));
    }
}

#[test]
fn the_chat_api_refuses_what_a_rule_denies() {
    let node = TestNode::start();
    let (api, ann, bob) = (node.api(), node.account(), node.account());
    let pupils = format!("group:{}", node.create_group(&[&ann, &bob]));
    let class = node.create_group(&[&ann, &bob, &node.account()]);
    let to_bob = json!({"from": ann, "to": bob, "body": "Hello"});
    let sent = api.post("/messages", to_bob.clone()).ok();
    let earlier = format!("/users/{ann}/messages/{}", sent["id"].str());

    api.post(RULES, deny(&pupils, &pupils)).with_status(201);
    for response in [
        api.post("/messages", to_bob),
        api.patch(&earlier, json!({"body": "Psst"})),
    ] {
        let error = response.fails((409, "NotAllowedException"));
        assert!(error["message"].str().contains("communication rules"));
    }
    let to_class = json!({"from": ann, "group": class, "body": "Hello"});
    let sent = api.post("/messages", to_class).ok();
    assert_eq!(sent["accepted"], 1);
    assert_eq!(sent["rejections"].each("username"), json!([bob]));
    let reason = sent["rejections"][0]["reason"].str();
    assert!(reason.contains("communication rules"), "{reason}");
}

#[test]
fn a_rule_can_name_a_room_or_a_component() {
    let node = TestNode::start();
    let ann = node.online();
    let bridge = node.connect_component(&node.register_component());
    let room = node.create_room(&ann.jid);
    ann.join(&room, "Ann");
    let domain = format!("domain:{}", bridge.domain);
    let rules = [
        deny("anyone", &format!("user:{room}")),
        deny("anyone", &domain),
        deny(&domain, "anyone"),
    ];
    set_rules(&node, &rules);

    ann.message(&room, &body("psst"));
    ann.message(&format!("bot@{}", bridge.domain), &body("psst"));
    assert_eq!(errors(&ann), ["not-allowed"; 2]);
    ann.send(&format!("<presence to='{room}/Ann'/>"));
    assert_eq!(errors(&ann), ["not-allowed"]);
    bridge.message(&ann.jid, &body("psst"));
    assert_eq!(bridge.rejection(), "not-allowed");
    assert_eq!(ann.received(), NONE);
}

#[test]
fn the_check_answers_for_guests() {
    let node = TestNode::start();
    set_rules(&node, &[deny("guests", "anyone")]);
    let check = |query| {
        node.api()
            .get(&format!("{RULES}/check?{query}"))
            .with_status(200)
    };
    assert_eq!(check("from=guests&to=admin")["allowed"], false);
    assert_eq!(check("from=admin&to=guests")["allowed"], true);
}

#[test]
fn a_bad_request_gets_its_error_and_changes_nothing() {
    const INVALID: (u16, &str) = (400, "IllegalArgumentException");
    const NO_USER: (u16, &str) = (404, "UserNotFoundException");
    const NO_GROUP: (u16, &str) = (404, "GroupNotFoundException");
    const NO_ROOM: (u16, &str) = (404, "RoomNotFoundException");
    const NO_RULE: (u16, &str) = (404, "CommunicationRuleNotFoundException");
    const TOO_MANY: (u16, &str) = (409, "TooManyException");
    let node = TestNode::start();
    node.create_user("ann");
    node.create_user("bob");
    let pupils = json!({"name": "Pupils", "members": ["ann", "bob"]});
    node.openfire().post("/groups", pupils).ok();
    let rule = deny("group:Pupils", "group:Pupils");
    let misspelled = deny("anyone", &format!("user:staf@conference.{DOMAIN}"));
    let no_such_group = deny("group:Pupils", "group:Pupil");
    let (rooms, long) = (format!("domain:conference.{DOMAIN}"), "x".repeat(256));
    let api = node.api();
    for (method, path, body, error) in [
        ("POST", "", rule.with(json!({"enable": false})), INVALID),
        ("POST", "", rule.with(json!({"id": 1})), INVALID),
        ("POST", "", rule.with(json!({"position": 0})), INVALID),
        ("POST", "", rule.with(json!({"action": "drop"})), INVALID),
        ("POST", "", rule.with(json!({"from": "Pupils"})), INVALID),
        ("POST", "", rule.with(json!({"from": rooms})), INVALID),
        ("POST", "", rule.with(json!({"description": long})), INVALID),
        ("POST", "", rule.with(json!({"to": "user:nobody"})), NO_USER),
        ("POST", "", misspelled, NO_ROOM),
        ("PUT", "", json!({"rules": [rule, no_such_group]}), NO_GROUP),
        ("PUT", "", json!({"rules": vec![&rule; 1001]}), TOO_MANY),
        ("PUT", "", json!({}), INVALID),
        ("PATCH", "/9999", json!({}), INVALID),
        ("PATCH", "/9999", json!({"enabled": false}), NO_RULE),
        ("DELETE", "/first", Value::Null, NO_RULE),
        ("GET", "/check?from=ann", Value::Null, INVALID),
        (
            "GET",
            "/check?from=ann&to=bob&type=chat",
            Value::Null,
            INVALID,
        ),
        ("GET", "/check?from=ann&to=nobody", Value::Null, NO_USER),
    ] {
        let path = format!("{RULES}{path}");
        println!("case: {method} {path} {:.200}", body.to_string());
        api.call(method, &path, body).fails(error);
        assert_eq!(api.get(RULES).ok()["rules"], json!([]));
        assert_eq!(api.get("/bookmarks").ok()["bookmarks"], json!([]));
    }
}
