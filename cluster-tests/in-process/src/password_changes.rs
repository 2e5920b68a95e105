//! A request that a password has authenticated, while that password or its hash changes.

use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;

use cluster_tests::xmpp::PASSWORD;
use hearth_base::secrets::{DEFAULT_ITERATIONS, ScramHash, Verifier};
use serde_json::json;

use crate::harness::{Checked, TestNode};
use crate::import::company::{Options, import};

fn make_administrator(node: &TestNode, name: &str) {
    let role = json!({"administrator": true});
    node.api().put(&format!("/users/{name}/rights"), role).ok();
}

/// An administrator from Openfire, which stores only SCRAM-SHA-1. The first login upgrades the hash.
fn import_administrator(node: &TestNode, name: &str) {
    let verifier = Verifier::derive(PASSWORD, [[1; 16], [2; 16]], DEFAULT_ITERATIONS);
    let credentials = [verifier.credential(ScramHash::Sha1)];
    let user =
        json!({"username": name, "credentials": credentials, "properties": [], "locked": false});

    import(node, &[json!({"user": user})], Options::default());
    make_administrator(node, name);
}

#[test]
fn the_request_that_upgrades_a_password_hash_succeeds() {
    let node = TestNode::start();
    import_administrator(&node, "ann");
    import_administrator(&node, "bob");

    let client = node.http().basic("ann", PASSWORD).json();
    let group = Some(("application/json", br#"{"name": "Crew"}"#.as_slice()));
    let created = client.absolute("POST", "/plugins/restapi/v1/groups", group);
    assert_eq!(created.status, 201, "{}", created.text());

    assert_eq!(node.browser().log_in("bob", PASSWORD).status, 303);
}

#[test]
fn no_console_login_with_the_old_password_survives_its_change() {
    let node = TestNode::configured("[throttle]\nper_address = 0\nper_name = 0");
    let name = node.account();
    make_administrator(&node, &name);

    let is_changed = AtomicBool::new(false);
    let anonymous = node.browser();
    let keep_logging_in = || {
        let mut browsers = Vec::new();
        while !is_changed.load(Ordering::SeqCst) {
            let mut browser = anonymous.clone();
            let status = browser.log_in(&name, PASSWORD).status;
            assert!(matches!(status, 303 | 401), "{status}");
            browsers.push(browser);
        }
        browsers
    };

    let browsers = thread::scope(|scope| {
        let threads = [(); 4].map(|()| scope.spawn(keep_logging_in));
        let account = json!({"username": name, "password": "another password"});
        let changed = node.openfire().put(&format!("/users/{name}"), account);
        is_changed.store(true, Ordering::SeqCst);

        changed.ok();
        threads.map(|thread| thread.join().unwrap()).concat()
    });

    assert!(!browsers.is_empty());
    for mut browser in browsers {
        assert_eq!(browser.open("users").status, 303);
    }
}
