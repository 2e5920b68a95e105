//! XMPP logins that are under way while their account or credentials change, or that follow a failed one.

use std::net::TcpListener;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use cluster_tests::xmpp::{PASSWORD, client_final_message, header};
use hearth_base::secrets::{DEFAULT_ITERATIONS, ScramHash, Verifier};
use serde_json::json;

use crate::harness::directory::{Condition, Directory, Entries};
use crate::harness::{Checked, Element, Pattern, Stream, TestNode};
use crate::import::company::{Options, import};

const SASL: &str = "urn:ietf:params:xml:ns:xmpp-sasl";
const SASL2: &str = "urn:xmpp:sasl:2";
const SM: &str = "urn:xmpp:sm:3";
const NEW_PASSWORD: &str = "the password of another person";
const TOKEN_REQUEST: &str = "<user-agent id='d4565fa7-4d72-4749-b3d3-740edbf87770'/>\
    <request-token xmlns='urn:xmpp:fast:0' mechanism='HT-SHA-256-NONE'/>";

fn recreate(node: &TestNode, name: &str) {
    node.openfire().delete(&format!("/users/{name}")).ok();
    let user = json!({"username": name, "password": NEW_PASSWORD});
    node.openfire().post("/users", user).with_status(201);
}

fn set_password(node: &TestNode, name: &str, password: &str) {
    let user = json!({"username": name, "password": password});
    node.openfire().put(&format!("/users/{name}"), user).ok();
}

fn connect(node: &TestNode) -> Stream {
    let stream = Stream::new(node.connect_tls("xmpp.tls_listen"));
    stream.send(&header()).expect(Pattern::named("features"));
    stream
}

fn send_password(stream: &Stream, name: &str) {
    let response = STANDARD.encode(format!("\0{name}\0{PASSWORD}"));
    stream.send(&format!(
        "<auth xmlns='{SASL}' mechanism='PLAIN'>{response}</auth>"
    ));
}

/// Starts a SCRAM login that requests a FAST token, and returns the response that completes it.
fn start_scram(stream: &Stream, name: &str) -> String {
    let first = format!("n={name},r=nonce");
    let initial = STANDARD.encode(format!("n,,{first}"));
    stream.send(&format!(
        "<authenticate xmlns='{SASL2}' mechanism='SCRAM-SHA-1'>\
         <initial-response>{initial}</initial-response>{TOKEN_REQUEST}</authenticate>"
    ));

    let challenge = stream.expect(Pattern::named("challenge")).text;
    let challenge = String::from_utf8(STANDARD.decode(challenge).unwrap()).unwrap();
    let last = STANDARD.encode(client_final_message(&first, &challenge).unwrap());
    format!("<response xmlns='{SASL2}'>{last}</response>")
}

fn fast_token(node: &TestNode, name: &str) -> String {
    let stream = connect(node);
    let proof = start_scram(&stream, name);
    let success = stream.send(&proof).expect(Pattern::named("success"));
    success.one("token").attr("token").to_owned()
}

fn send_token(stream: &Stream, name: &str, token: &str, inline: &str) {
    let proof = ScramHash::Sha256.hmac(token.as_bytes(), b"Initiator");
    let initial = STANDARD.encode([name.as_bytes(), &[0], &proof].concat());
    stream.send(&format!(
        "<authenticate xmlns='{SASL2}' mechanism='HT-SHA-256-NONE'>\
         <initial-response>{initial}</initial-response>{TOKEN_REQUEST}{inline}</authenticate>"
    ));
}

/// Enables stream management, and returns the request that resumes the session.
fn enable_resumption(session: &Stream) -> String {
    session.send(&format!("<enable xmlns='{SM}' resume='true'/>"));
    let enabled = session.expect(Pattern::named("enabled"));
    let id = enabled.attr("id");
    format!("<resume xmlns='{SM}' previd='{id}' h='0'/>")
}

fn bind(stream: &Stream, resource: &str) -> Element {
    stream.send(&format!(
        "<iq type='set' id='b'><bind xmlns='urn:ietf:params:xml:ns:xmpp-bind'>\
         <resource>{resource}</resource></bind></iq>"
    ));
    stream.receive().unwrap()
}

/// Continues after the success of SASL.
fn restart_and_bind(stream: &Stream) -> Element {
    stream.send(&header()).expect(Pattern::named("features"));
    bind(stream, "r")
}

#[track_caller]
fn assert_no_devices(node: &TestNode, name: &str) {
    let listing = node.api().get(&format!("/users/{name}/devices")).ok();
    assert_eq!(listing["devices"], json!([]));
}

fn directory_with_ann(node: &TestNode) -> Directory {
    let entries = Entries {
        users: [(0, "ann".to_owned())].into(),
        ..Entries::default()
    };
    Directory::start(node, entries)
}

#[test]
fn a_client_of_a_deleted_account_cannot_resume_a_session_of_the_new_one() {
    let node = TestNode::start();
    let name = node.account();
    let old = node.authenticate(&name, "r");

    recreate(&node, &name);
    let new = node.try_log_in(&name, NEW_PASSWORD).unwrap();
    let resume = enable_resumption(&new);

    let answer = old.send(&resume).receive().unwrap();
    assert!(answer.has("not-authorized"), "{answer:?}");
    new.settle();
}

#[test]
fn a_client_of_a_deleted_account_cannot_replace_a_session_of_the_new_one() {
    let node = TestNode::start();
    let name = node.account();
    let old = node.authenticate(&name, "r");

    recreate(&node, &name);
    let new = node.try_log_in(&name, NEW_PASSWORD).unwrap();

    let (_, resource) = new.full_jid.split_once('/').unwrap();
    let answer = bind(&old, resource);
    assert!(answer.has("not-authorized"), "{answer:?}");
    new.settle();
}

#[test]
fn a_token_logs_in_to_the_account_that_it_was_issued_for() {
    let node = TestNode::start();
    let name = node.account();
    let token = fast_token(&node, &name);

    let stream = connect(&node);
    send_token(&stream, &name, &token, "<bind xmlns='urn:xmpp:bind:0'/>");
    let answer = stream.receive().unwrap();
    assert!(answer.has("bound"), "{answer:?}");
}

#[test]
fn the_password_of_a_deleted_account_gets_no_token_for_the_new_one() {
    let node = TestNode::start();
    let name = node.account();
    let stream = connect(&node);
    let proof = start_scram(&stream, &name);

    recreate(&node, &name);
    let answer = stream.send(&proof).receive().unwrap();
    assert!(answer.has("not-authorized"), "{answer:?}");
    assert_no_devices(&node, &name);
}

#[test]
fn a_password_is_not_accepted_for_an_account_that_took_the_name_during_its_check() {
    let node = TestNode::start();
    let _directory = directory_with_ann(&node);
    node.try_log_in("ann", PASSWORD).unwrap();

    // A directory that does not respond holds the check until it closes the connection.
    let silent = TcpListener::bind("127.0.0.1:0").unwrap();
    node.set_property("ldap.host", &silent.local_addr().unwrap().to_string());
    let stream = connect(&node);
    send_password(&stream, "ann");
    let held = silent.accept().unwrap();

    node.openfire().delete("/system/properties/ldap.host").ok();
    recreate(&node, "ann");

    // The outage makes the node check the credentials that it had cached for the deleted account.
    drop((silent, held));
    let answer = stream.receive().unwrap();
    assert!(answer.has("not-authorized"), "{answer:?}");
}

#[test]
fn a_password_that_is_changed_before_its_proof_gets_no_token() {
    let node = TestNode::start();
    let name = node.account();
    let stream = connect(&node);
    let proof = start_scram(&stream, &name);

    set_password(&node, &name, NEW_PASSWORD);
    let answer = stream.send(&proof).receive().unwrap();
    assert!(answer.has("not-authorized"), "{answer:?}");
    assert_no_devices(&node, &name);
}

#[test]
fn a_client_with_the_old_password_can_neither_resume_nor_replace_a_session() {
    let node = TestNode::start();
    let name = node.account();
    let resuming = node.authenticate(&name, "r");
    let binding = node.authenticate(&name, "r");

    set_password(&node, &name, NEW_PASSWORD);
    let new = node.try_log_in(&name, NEW_PASSWORD).unwrap();
    let resume = enable_resumption(&new);

    let answer = resuming.send(&resume).receive().unwrap();
    assert!(answer.has("not-authorized"), "{answer:?}");

    let (_, resource) = new.full_jid.split_once('/').unwrap();
    let answer = bind(&binding, resource);
    assert!(answer.has("not-authorized"), "{answer:?}");
    new.settle();
}

#[test]
fn a_fast_token_that_is_revoked_before_the_bind_opens_no_session() {
    let node = TestNode::start();
    let name = node.account();
    let stream = connect(&node);
    send_token(&stream, &name, &fast_token(&node, &name), "");
    stream.expect(Pattern::named("features"));

    node.api().delete(&format!("/users/{name}/devices")).ok();
    let answer = bind(&stream, "r");
    assert!(answer.has("not-authorized"), "{answer:?}");
    assert_no_devices(&node, &name);
}

#[test]
fn a_client_that_invalidates_its_fast_token_can_still_bind() {
    let node = TestNode::start();
    let name = node.account();
    let stream = connect(&node);
    let invalidate = "<fast xmlns='urn:xmpp:fast:0' invalidate='true'/>";
    send_token(&stream, &name, &fast_token(&node, &name), invalidate);

    stream.expect(Pattern::named("features"));
    assert_eq!(bind(&stream, "r").attr("type"), "result");
}

#[test]
fn an_app_password_that_is_revoked_before_the_bind_replaces_no_session() {
    let node = TestNode::start();
    let owner = node.online();
    let tokens = format!("/users/{}/logins", owner.name);
    let request = json!({"name": "phone"});
    let issued = node.api().post(&tokens, request).with_status(201);

    let stream = connect(&node);
    let password = issued["password"].as_str().unwrap();
    let response = STANDARD.encode(format!("\0{}\0{password}", owner.name));
    stream.send(&format!(
        "<auth xmlns='{SASL}' mechanism='PLAIN'>{response}</auth>"
    ));
    stream.expect(Pattern::named("success"));
    stream.send(&header()).expect(Pattern::named("features"));

    node.api().delete(&tokens).ok();
    let (_, resource) = owner.full_jid.split_once('/').unwrap();
    let answer = bind(&stream, resource);
    assert!(answer.has("not-authorized"), "{answer:?}");
    owner.settle();
}

#[test]
fn a_login_survives_a_hash_upgrade_and_setting_the_same_password() {
    let node = TestNode::start();
    let verifier = Verifier::derive(PASSWORD, [[1; 16], [2; 16]], DEFAULT_ITERATIONS);
    let credentials = [verifier.credential(ScramHash::Sha1)];
    let user =
        json!({"username": "ann", "credentials": credentials, "properties": [], "locked": false});
    import(&node, &[json!({"user": user})], Options::default());

    let stream = connect(&node);
    let proof = start_scram(&stream, "ann");

    // PLAIN reveals the password, so this login upgrades the hash.
    let upgrading = connect(&node);
    send_password(&upgrading, "ann");
    upgrading.expect(Pattern::named("success"));
    set_password(&node, "ann", PASSWORD);

    let answer = stream.send(&proof).receive().unwrap();
    assert!(answer.has("token"), "{answer:?}");
    assert_eq!(restart_and_bind(&upgrading).attr("type"), "result");
}

#[test]
fn a_login_survives_a_change_of_the_credentials_cached_for_the_directory() {
    let node = TestNode::start();
    let _directory = directory_with_ann(&node);
    let stream = connect(&node);
    send_password(&stream, "ann");
    stream.expect(Pattern::named("success"));

    // This directory accepts any password.
    node.try_log_in("ann", NEW_PASSWORD).unwrap();
    assert_eq!(restart_and_bind(&stream).attr("type"), "result");
}

#[test]
fn a_login_does_not_inherit_the_device_of_a_failed_attempt() {
    let node = TestNode::start();
    let (ann, bob) = (node.account(), node.account());
    let stream = connect(&node);
    let proof = start_scram(&stream, &ann);
    node.openfire().delete(&format!("/users/{ann}")).ok();
    assert_eq!(stream.send(&proof).receive().unwrap().name, "failure");

    send_password(&stream, &bob);
    stream.expect(Pattern::named("success"));
    assert_eq!(restart_and_bind(&stream).attr("type"), "result");
    assert_no_devices(&node, &bob);
}

#[test]
fn a_client_can_log_in_after_a_temporary_failure() {
    let node = TestNode::start();
    let bob = node.account();
    let directory = directory_with_ann(&node);
    directory.entries().condition = Condition::Down;

    let stream = connect(&node);
    send_password(&stream, "nobody");
    let answer = stream.receive().unwrap();
    assert!(answer.has("temporary-auth-failure"), "{answer:?}");

    send_password(&stream, &bob);
    let answer = stream.receive().unwrap();
    assert_eq!(answer.name, "success", "{answer:?}");
}
