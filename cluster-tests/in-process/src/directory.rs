//! Only the directory accepts its users' passwords, and a held sync stays held.

use std::collections::BTreeSet;
use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use cluster_tests::xmpp::{PASSWORD, client_final_message, header};
use serde_json::{Value, json};

use crate::harness::directory::{Condition, Directory, Entries};
use crate::harness::{Checked, Clock, DOMAIN, Json, Pattern, Stream, TestNode};

const SASL: &str = "urn:ietf:params:xml:ns:xmpp-sasl";

/// A directory with the user `ann`, who is in each of these groups.
fn directory(node: &TestNode, groups: &[&str]) -> Directory {
    let groups = groups.iter().map(|name| group(name));
    let entries = Entries {
        users: [(0, "ann".to_owned())].into(),
        groups: groups.enumerate().collect(),
        ..Entries::default()
    };
    let directory = Directory::start(node, entries);
    sync(node, false);
    directory
}

fn group(name: &str) -> (String, BTreeSet<usize>) {
    (name.to_owned(), [0].into())
}

fn sync(node: &TestNode, is_confirmed: bool) -> Value {
    let api = node.api().query("confirm", is_confirmed);
    api.post("/directory/renewal", Value::Null).ok()
}

/// Opens a stream that names the local account `admin`, and so is offered SCRAM too.
fn authenticate(node: &TestNode, mechanism: &str, response: &str) -> Stream {
    let stream = Stream::new(node.connect_tls("xmpp.tls_listen"));
    let header = header().replace(" to=", &format!(" from='admin@{DOMAIN}' to="));
    stream.send(&header).expect(Pattern::named("features"));
    let response = STANDARD.encode(response);
    stream.send(&format!(
        "<auth xmlns='{SASL}' mechanism='{mechanism}'>{response}</auth>"
    ));
    stream
}

fn plain(node: &TestNode, name: &str) -> Stream {
    authenticate(node, "PLAIN", &format!("\0{name}\0{PASSWORD}"))
}

fn scram(node: &TestNode, name: &str) -> Stream {
    let first = format!("n={name},r=nonce");
    let stream = authenticate(node, "SCRAM-SHA-1", &format!("n,,{first}"));
    let challenge = stream.expect(Pattern::named("challenge")).text;
    let challenge = String::from_utf8(STANDARD.decode(challenge).unwrap()).unwrap();
    let last = STANDARD.encode(client_final_message(&first, &challenge).unwrap());
    stream.send(&format!("<response xmlns='{SASL}'>{last}</response>"));
    stream
}

#[track_caller]
fn assert_refused(stream: &Stream) {
    let failure = stream.expect(Pattern::named("failure"));
    assert!(failure.has("not-authorized"), "{failure:?}");
}

#[test]
fn scram_does_not_accept_the_cached_password_of_a_directory_user() {
    let node = TestNode::start();
    let (local, _directory) = (node.account(), directory(&node, &[]));
    plain(&node, "ann").expect(Pattern::named("success"));
    scram(&node, &local).expect(Pattern::named("success"));
    assert_refused(&scram(&node, "ann"));
}

#[test]
fn an_account_needs_a_new_password_once_its_directory_is_disconnected() {
    let node = TestNode::start();
    let _directory = directory(&node, &[]);
    plain(&node, "ann").expect(Pattern::named("success"));
    node.openfire().delete("/system/properties/ldap.host").ok();
    assert_refused(&plain(&node, "ann"));
    assert_refused(&scram(&node, "ann"));

    let user = json!({"username": "ann", "password": PASSWORD});
    node.openfire().put("/users/ann", user).ok();
    plain(&node, "ann").expect(Pattern::named("success"));
    scram(&node, "ann").expect(Pattern::named("success"));
}

#[test]
fn new_groups_do_not_release_the_held_removal_of_others() {
    let node = TestNode::start();
    let directory = directory(&node, &["Sales", "Support"]);
    let members = |name: &str| node.openfire().get(&format!("/groups/{name}"));
    directory.entries().groups = [(2, group("Other"))].into();
    for _ in 0..2 {
        let held = sync(&node, false)["held"].clone();
        assert!(held[0].str().starts_with("2 of 2 groups"), "{held}");
        assert_eq!(members("Sales").ok()["members"][0], "ann@example.org");
        members("Other").with_status(404);
    }
    sync(&node, true);
    assert!(members("Sales").ok()["members"][0].is_null());
    assert_eq!(members("Other").ok()["members"][0], "ann@example.org");
}

/// A directory with these users, by their ids.
fn with_users(ids: impl Iterator<Item = usize>) -> Entries {
    Entries {
        users: ids.map(|id| (id, format!("user{id}"))).collect(),
        ..Entries::default()
    }
}

#[test]
fn neither_new_entries_nor_their_first_logins_release_a_held_removal() {
    let node = TestNode::start();
    let directory = Directory::start(&node, with_users(0..20));
    sync(&node, false);

    *directory.entries() = with_users(4..60);
    let summary = sync(&node, false);
    assert!(
        summary["held"][0]
            .str()
            .ends_with("new users are held too (40)"),
        "{summary}"
    );
    node.openfire().get("/users/user20").with_status(404);

    for id in 20..60 {
        plain(&node, &format!("user{id}")).expect(Pattern::named("success"));
    }
    let summary = sync(&node, false);
    assert!(
        summary["held"][0].str().starts_with("4 of 20 users"),
        "{summary}"
    );
    assert_eq!(sync(&node, true)["left"], 4);
}

#[test]
fn only_an_outage_lets_a_cached_password_count_and_only_its_refusal_ends_that() {
    let clock = Clock::exclusive();
    let node = TestNode::start();
    node.set_property("ldap.adminDN", "cn=reader,dc=corp");
    node.set_property("ldap.adminPassword", "reader");
    let directory = directory(&node, &[]);
    directory.entries().passwords.insert(0, PASSWORD.into());

    let logs_in = |condition, password| {
        directory.entries().condition = condition;
        clock.advance(Duration::from_secs(10));
        node.try_log_in("ann", password).is_some()
    };
    assert!(logs_in(Condition::Up, PASSWORD));
    assert!(!logs_in(Condition::Up, "a typo"));
    assert!(!logs_in(Condition::RefusesBindAccount, PASSWORD));
    assert!(logs_in(Condition::Down, PASSWORD));

    directory.entries().passwords.insert(0, "reset".into());
    assert!(!logs_in(Condition::Up, PASSWORD));
    assert!(!logs_in(Condition::Down, PASSWORD));
}
