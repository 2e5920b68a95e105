//! Which lists are accepted, and what becomes of them when accounts change.

use serde_json::{Value, json};

use super::session::Session;
use super::{ALLOW_REST, INVISIBLE, deny, deny_at, list, query};
use crate::harness::{Checked, Element, TestNode, jid};

/// Asserts that the server names no list, also not as the active or the default one.
#[track_caller]
fn assert_no_lists(session: &Session) {
    assert_eq!(session.get("").unwrap().one("query").children, []);
}

/// The type, value, action and stanza kinds of each item of a list.
fn items(session: &Session, name: &str) -> Value {
    let describe = |item: &Element| {
        let kinds: Vec<_> = item.children.iter().map(|kind| &kind.name).collect();
        json!([
            item.get("type"),
            item.get("value"),
            item.get("action"),
            kinds
        ])
    };
    let reply = session.get(&list(name, "")).unwrap();
    reply.all("item").into_iter().map(describe).collect()
}

#[test]
fn invalid_requests_change_nothing() {
    let node = TestNode::start();
    let amy = Session::new(&node, "amy");
    for (content, condition) in [
        ("", "bad-request"),
        ("<active/><default/>", "bad-request"),
        ("<active name='missing'/>", "item-not-found"),
        ("<default name='missing'/>", "item-not-found"),
        ("<list name='missing'/>", "item-not-found"),
        (&format!("<list>{INVISIBLE}</list>"), "bad-request"),
        (&list(&"n".repeat(256), INVISIBLE), "bad-request"),
    ] {
        println!("case: {content}");
        assert_eq!(amy.set(content).unwrap_err(), condition);
    }
    for (items, condition) in [
        ("<item action='deny'/>", "bad-request"),
        ("<item action='drop' order='1'/>", "bad-request"),
        ("<item type='jid' action='deny' order='1'/>", "bad-request"),
        (&INVISIBLE.repeat(2), "bad-request"),
        (&deny_at(-1, "jid", "a@b", ""), "bad-request"),
        (&deny("jid", "a@b", "<presence/>"), "bad-request"),
        (&deny("jid", "a@", ""), "jid-malformed"),
        (&deny("subscription", "all", ""), "bad-request"),
        (&deny("group", "Nobody", ""), "item-not-found"),
    ] {
        println!("case: {items}");
        assert_eq!(amy.set(&list("x", items)).unwrap_err(), condition);
    }
    assert_eq!(amy.get(&list("missing", "")).unwrap_err(), "item-not-found");
    let two_lists = amy.get("<list name='a'/><list name='b'/>");
    assert_eq!(two_lists.unwrap_err(), "bad-request");
    let of_another_user = amy.request("get", &jid("somebody"), &query(""));
    assert_eq!(of_another_user.unwrap_err(), "service-unavailable");
    assert_no_lists(&amy);
}

#[test]
fn lists_items_and_bytes_are_limited() {
    const REFUSED: &str = "resource-constraint";
    let node = TestNode::start();
    let amy = Session::new(&node, "amy");
    let store = |name: &str, count: i32, padding: &str| {
        let item = |order| deny_at(order, "jid", &format!("u{order}{padding}@a.org"), "");
        let items: String = (0..count).map(item).collect();
        amy.set(&list(name, &items))
    };
    assert_eq!(store("full", 1001, "").unwrap_err(), REFUSED);
    store("full", 1000, "").unwrap();
    store("long", 120, &"x".repeat(900)).unwrap();
    assert_eq!(store("longer", 120, &"x".repeat(900)).unwrap_err(), REFUSED);
    for number in 0..30 {
        store(&format!("small{number}"), 1, "").unwrap();
    }
    assert_eq!(store("one-too-many", 1, "").unwrap_err(), REFUSED);
    amy.set("<default name='full'/>").unwrap();
    let block = "<block xmlns='urn:xmpp:blocking'><item jid='eve@example.com'/></block>";
    assert_eq!(amy.request("set", "", block).unwrap_err(), REFUSED);
}

#[test]
fn lists_follow_renamed_and_deleted_accounts() {
    let node = TestNode::start();
    let api = node.openfire();
    let (amy, ben) = (Session::new(&node, "amy"), Session::new(&node, "ben"));
    amy.make_default("rules", &(deny("jid", &ben.full_jid, "<iq/>") + ALLOW_REST));
    ben.log_out();
    api.put("/users/ben", json!({"username": "bob"})).ok();
    amy.log_out();
    api.put("/users/amy", json!({"username": "ada"})).ok();
    assert_no_lists(&Session::new(&node, "amy"));

    let ada = Session::log_in(&node, "ada", "desk").available();
    let deny_bob = json!(["jid", jid("bob") + "/desk", "deny", ["iq"]]);
    let allow_rest = json!([null, null, "allow", []]);
    assert_eq!(items(&ada, "rules"), json!([deny_bob, allow_rest]));
    api.delete("/users/bob").ok();
    assert_eq!(items(&ada, "rules"), json!([allow_rest]));

    ada.log_out();
    api.delete("/users/ada").ok();
    assert_no_lists(&Session::new(&node, "ada"));
}
