use cluster_tests::xmpp::PASSWORD;
use serde_json::{Value, json};

use super::Desk;
use crate::harness::{Api, Checked, Json, TestNode, localpart};

fn explain(api: Api, user: &str, question: &[(&str, &str)]) -> Value {
    let api = question
        .iter()
        .fold(api, |api, (name, value)| api.query(name, value));
    api.get(&format!("/users/{user}/explanation")).ok()
}

fn verdict(decision: &Value) -> (bool, &str) {
    (decision["allowed"] == true, decision["cause"].str())
}

#[test]
fn each_obstacle_to_a_login_is_named_and_audited() {
    let node = TestNode::configured(
        "[throttle]\nper_name = 3\nper_address = 0\n[xmpp]\nsessions_per_user = 1",
    );
    let [kim, jon, lea] = [(); 3].map(|()| node.account());
    let login = |user: &str| explain(node.api(), user, &[]);
    let mut desk = Desk::new(&node);
    assert_eq!(verdict(&login(&kim)["login"]), (true, "default"));

    for user in [&kim, &kim, &kim, &jon] {
        assert!(node.try_log_in(user, "the old one").is_none());
    }
    assert_eq!(verdict(&login(&kim)["login"]), (false, "throttle"));
    assert_eq!(login(&kim)["failedLogins"], 3);
    assert!(node.try_log_in(&kim, PASSWORD).is_none());
    desk.open(&format!("user?name={jon}"))
        .says("Recent failed logins")
        .lacks("more before it");

    desk.open(&format!("user?name={kim}"))
        .says("may be unable to log in")
        .submit("password", &[("password", "a new one")]);
    assert_eq!(verdict(&login(&kim)["login"]), (true, "default"));
    assert!(node.try_log_in(&kim, "a new one").is_some());

    node.openfire()
        .post(&format!("/lockouts/{jon}"), Value::Null)
        .ok();
    assert_eq!(verdict(&login(&jon)["login"]), (false, "lock"));
    assert!(node.try_log_in(&jon, PASSWORD).is_none());
    desk.open(&format!("user?name={jon}"))
        .says("the account is locked");

    let _first = node.log_in(&lea, "first");
    assert_eq!(verdict(&login(&lea)["login"]), (false, "session-limit"));
    assert_eq!(
        verdict(&explain(node.api(), &lea, &[("room", "new")])["room"]),
        (true, "default")
    );
}

#[test]
fn a_known_network_is_exempt_from_the_throttle() {
    let node = TestNode::configured("[throttle]\nper_name = 2\nper_address = 0");
    let user = node.online();
    for _ in 0..2 {
        assert!(node.try_log_in(&user.name, "a guess").is_none());
    }

    for (address, allowed) in [("127.0.0.1", true), ("192.0.2.1", false)] {
        assert_eq!(
            explain(node.api(), &user.name, &[("address", address)])["login"]["allowed"],
            allowed
        );
    }
    assert!(node.try_log_in(&user.name, PASSWORD).is_some());
}

#[test]
fn the_entry_that_decides_a_join_is_named() {
    let node = TestNode::start();
    let user = node.account();
    let group = node.create_group(&[&user]);
    let full = node.create_room_with("admin", json!({"maxUsers": 1}));
    let occupant = node.online();
    occupant.join(&full, "first");

    let room = |settings| node.create_room_with("admin", settings);
    for (room, expected, through) in [
        (
            room(json!({"members": [user], "outcastGroups": [group]})),
            (false, "ban"),
            json!(group),
        ),
        (
            room(json!({"membersOnly": true, "memberGroups": [group], "password": "x"})),
            (true, "affiliation"),
            json!(group),
        ),
        (
            room(json!({"outcasts": ["example.org"]})),
            (false, "ban"),
            Value::Null,
        ),
        (
            room(json!({"membersOnly": true})),
            (false, "members-only"),
            Value::Null,
        ),
        (full, (false, "room"), Value::Null),
    ] {
        let answer = explain(node.api(), &user, &[("room", localpart(&room))]);
        assert_eq!(
            (verdict(&answer["room"]), &answer["room"]["group"]),
            (expected, &through),
            "{answer}"
        );
    }

    assert_eq!(
        node.openfire().get(&format!("/sessions/{user}")).ok()["sessions"],
        json!([])
    );
    Desk::new(&node)
        .open(&format!("user?name={user}&tab=rooms"))
        .says("own entry as member");
}

#[test]
fn a_misspelt_name_is_not_explained_as_something_else() {
    let node = TestNode::start();
    let ann = node.account();
    node.openfire()
        .post(
            "/chatrooms",
            json!({"roomName": "planning", "persistent": true}),
        )
        .ok();

    let path = format!("/users/{ann}/explanation");
    assert_eq!(node.api().query("to", "bob.lee").get(&path).status, 404);
    assert_eq!(
        node.api().query("to", "partner.example.").get(&path).status,
        200
    );

    let answer = explain(
        node.api(),
        &ann,
        &[
            ("room", "planing"),
            ("to", "planning@conference.example.org"),
        ],
    );
    assert!(
        answer["room"]["reason"]
            .str()
            .contains("Did you mean planning?"),
        "{answer}"
    );
    assert!(
        answer["contact"]["reason"]
            .str()
            .contains("were not considered"),
        "{answer}"
    );
}

#[test]
fn a_blocked_room_can_be_joined() {
    let node = TestNode::start();
    let room = node.create_room("admin");
    let ann = node.online();
    ann.change(
        &ann.jid,
        &format!("<block xmlns='urn:xmpp:blocking'><item jid='{room}'/></block>"),
    );

    let answer = explain(node.api(), &ann.name, &[("room", &room)]);
    assert_eq!(verdict(&answer["room"]), (true, "default"));
}

#[test]
fn blocklists_are_consulted_only_with_the_permission_for_personal_data() {
    let node = TestNode::start();
    let ann = node.account();
    let bob = node.online();
    bob.change(
        &bob.jid,
        &format!("<block xmlns='urn:xmpp:blocking'><item jid='{ann}@example.org'/></block>"),
    );
    let check = |api: Api| {
        api.query("from", &ann)
            .query("to", &bob.name)
            .get("/communication-rules/check")
            .ok()
    };

    let answer = explain(node.api(), &ann, &[("to", &bob.name)]);
    assert_eq!(verdict(&answer["contact"]), (false, "blocklist"));
    assert_eq!(
        (
            &check(node.api())["allowed"],
            &check(node.api())["blocking"]
        ),
        (&json!(true), &json!("blocked-by-recipient"))
    );

    // The answer is the same whether or not somebody is blocked.
    let (_, secret) = node.create_key(&["users:read", "groups:read"]);
    for peer in [bob.name.as_str(), "admin"] {
        let answer = explain(node.api().key(&secret), &ann, &[("to", peer)]);
        assert_eq!(
            (verdict(&answer["contact"]), &answer["blocklistsConsulted"]),
            ((true, "default"), &json!(false))
        );
        assert!(
            answer["contact"]["reason"]
                .str()
                .contains("Blocklists were not consulted")
        );
    }
    assert_eq!(check(node.api().key(&secret))["blocking"], "not-consulted");

    let (_, narrow) = node.create_key(&["users:read"]);
    for (key, name) in [(&secret, "room"), (&narrow, "to")] {
        node.api()
            .key(key)
            .query(name, "admin")
            .get(&format!("/users/{ann}/explanation"))
            .with_status(403);
    }
}
