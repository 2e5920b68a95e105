//! A deletion suspends the API keys that depend on it, and signing out ends every login.

use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use cluster_tests::browser::Browser;
use cluster_tests::xmpp::PASSWORD;
use serde_json::{Value, json};

use crate::chat::visible_text;
use crate::harness::directory::{Directory, Entries};
use crate::harness::{Api, Checked, Clock, Json, TestNode};

/// Makes an account an administrator, and returns its client.
fn promote(node: &TestNode, name: &str) -> Api {
    let role = json!({"administrator": true});
    node.api().put(&format!("/users/{name}/rights"), role).ok();

    let basic = STANDARD.encode(format!("{name}:{PASSWORD}"));
    node.api().authorized(&format!("Basic {basic}"))
}

fn administrator(node: &TestNode, name: &str) -> Api {
    node.create_user(name);
    promote(node, name)
}

/// Returns a client of the new key.
fn create_key(node: &TestNode, maker: &Api, name: &str) -> Api {
    let scopes = ["users:read", "keys:write", "logins:write"];
    let key = json!({"name": name, "scopes": scopes, "expires": null});
    node.api().key(maker.post("/keys", key).ok()["key"].str())
}

fn works(key: &Api) -> bool {
    key.get("/users").status == 200
}

fn app_password(issuer: &Api, user: &str) -> String {
    let token = issuer.post(&format!("/users/{user}/logins"), json!({"name": "tablet"}));
    token.ok()["password"].str().to_owned()
}

fn console_of(node: &TestNode, name: &str) -> Browser {
    let mut browser = node.browser();
    assert_eq!(browser.log_in(name, PASSWORD).status, 303);
    browser
}

fn session_count(node: &TestNode, name: &str) -> usize {
    let sessions = node.openfire().get(&format!("/sessions/{name}")).ok();
    sessions["sessions"].items().len()
}

#[test]
fn each_deletion_names_the_keys_that_it_suspends_or_keeps_them() {
    let node = TestNode::start();

    for (round, keeps) in [false, true].into_iter().enumerate() {
        for way in ["key", "user", "erasure"] {
            let name = format!("{way}{round}");
            let made = create_key(&node, &administrator(&node, &name), &name);
            let child = create_key(&node, &made, &format!("{name}-child"));

            let (api, method, path) = match way {
                "key" => (node.api(), "DELETE", format!("/keys/{name}")),
                "user" => (node.openfire(), "DELETE", format!("/users/{name}")),
                _ => (node.api(), "POST", format!("/users/{name}/erasure")),
            };
            let response = api
                .query("keepKeys", keeps)
                .call(method, &path, Value::Null);
            assert_eq!(response.status, 200, "{name}");

            let warning = response.header("warning").unwrap_or_default();
            let is_named = warning.contains(&format!("{name}-child"));
            assert_eq!(is_named && warning.contains("hearth key takeover"), !keeps);
            assert_eq!(works(&child), keeps, "{name}");
        }
    }

    let both = node.api().query("keepKeys", true);
    let both = both.query("revokeIssued", true).delete("/keys/user1");
    assert_eq!(both.status, 400);
}

#[test]
fn the_app_passwords_of_a_suspended_key_wait_for_its_takeover() {
    let node = TestNode::start();
    let portal = create_key(&node, &administrator(&node, "mira"), "portal");
    let user = node.account();
    let password = app_password(&portal, &user);

    node.openfire().delete("/users/mira").ok();
    assert_eq!(node.api().get("/keys/portal").ok()["paused"], true);
    assert!(node.try_log_in(&user, &password).is_none());
    let tokens = node.api().get(&format!("/users/{user}/logins")).ok();
    assert_eq!(tokens["logins"][0]["suspended"], true);

    node.api().post("/keys/portal/takeover", Value::Null).ok();
    assert!(works(&portal));
    assert!(node.try_log_in(&user, &password).is_some());
}

#[test]
fn a_suspended_key_is_told_why_and_is_not_taken_for_a_guess() {
    let node = TestNode::configured("[throttle]\nper_address = 3");
    let portal = create_key(&node, &administrator(&node, "mira"), "portal");
    node.openfire().delete("/users/mira").ok();

    for _ in 0..5 {
        let response = portal.get("/users");
        let warning = response.header("warning").unwrap_or_default();
        assert_eq!(response.status, 401);
        assert!(warning.contains("hearth key takeover portal"), "{warning}");
    }

    let audit = node.openfire().get("/logs/security").ok().to_string();
    let entry = "API key portal: the key is suspended";
    assert_eq!(audit.matches(entry).count(), 1, "{audit}");
}

#[test]
fn the_console_names_the_keys_and_offers_to_keep_them() {
    let node = TestNode::start();
    let portal = create_key(&node, &administrator(&node, "mira"), "portal");
    let child = create_key(&node, &portal, "child");
    let mut console = node.console();

    let asked = console.submit("keys", "end", &[("name", "portal")]);
    let question = visible_text(&asked.text());
    assert!(question.contains("child") && question.contains("Keep these keys working"));
    let kept = [("name", "portal"), ("sure", "yes"), ("keep-keys", "on")];
    assert_eq!(console.submit("keys", "end", &kept).status, 303);
    assert!(works(&child));

    let mistyped = [("typed", "mirra"), ("keep-keys", "on"), ("messages", "on")];
    let again = console.submit("user?name=mira&do=delete", "delete", &mistyped);
    for field in ["keep-keys", "messages"] {
        assert!(again.text().contains(&format!("name=\"{field}\" checked")));
    }

    let deletion = [("do", "delete"), ("user", "mira"), ("sure", "yes")];
    let report = visible_text(&console.submit("users", "delete", &deletion).text());
    assert!(report.contains("depend on it (child)"), "{report}");
    assert!(!works(&child));
}

#[test]
fn a_list_deletes_no_former_administrator_whose_keys_work() {
    let node = TestNode::start();
    let portal = create_key(&node, &administrator(&node, "mira"), "portal");
    node.api().delete("/users/mira/rights").ok();

    let import = || {
        let api = node.api().query("absent", "delete").query("most", 10);
        let list = ("text/csv", &b"username\nadmin\n"[..]);
        api.send("POST", "/users", Some(list)).text()
    };
    assert!(import().contains("hearth key takeover"));
    assert!(works(&portal));

    node.api().post("/keys/portal/takeover", Value::Null).ok();
    import();
    assert_eq!(node.api().get("/users/mira").status, 404);
    assert!(works(&portal));
}

#[test]
fn the_directory_deletes_an_administrator_after_the_takeover() {
    let clock = Clock::exclusive();
    let node = TestNode::start();
    let entries = Entries {
        users: [(0, "ann".to_owned()), (1, "bob".to_owned())].into(),
        ..Entries::default()
    };
    let directory = Directory::start(&node, entries);
    let sync = || {
        let api = node.api().query("confirm", true);
        api.post("/directory/renewal", Value::Null).ok()
    };
    sync();
    node.set_property("ldap.removal.days", "1");
    let portal = create_key(&node, &promote(&node, "ann"), "portal");

    directory.entries().users.remove(&0);
    sync();
    assert!(node.finding("ldap_keys").contains("(portal)"));

    for _ in 0..2 {
        clock.advance(Duration::from_secs(13 * 3600));
        node.run_worker("cluster-time");
    }
    let waiting = sync();
    assert_eq!(waiting["removed"], 0);
    assert!(waiting["warnings"].to_string().contains("(portal)"));

    node.api().post("/keys/portal/takeover", Value::Null).ok();
    assert_eq!(node.finding("ldap_keys"), "");
    assert_eq!(sync()["removed"], 1);
    assert!(works(&portal));
}

#[test]
fn signing_out_ends_and_counts_everything() {
    let node = TestNode::start();
    administrator(&node, "mira");
    let _phone = node.log_in("mira", "phone");
    let password = app_password(&node.api(), "mira");
    let mut browser = console_of(&node, "mira");

    let (_, weak) = node.create_key(&["sessions:write"]);
    let sign_out = |api: Api| api.post("/users/mira/sign-out", Value::Null);
    assert_eq!(sign_out(node.api().key(&weak)).status, 403);
    assert_eq!(browser.open("users").status, 200);

    let counts = |each: u8| json!({"sessions": each, "devices": 0, "loginTokens": each, "consoleLogins": each});
    assert_eq!(sign_out(node.api()).ok(), counts(1));
    assert_eq!(browser.open("users").status, 303);
    assert!(node.try_log_in("mira", &password).is_none());
    assert_eq!(sign_out(node.api()).ok(), counts(0));
}

#[test]
fn the_console_lists_and_ends_console_logins() {
    let node = TestNode::start();
    administrator(&node, "mira");
    let mut browser = console_of(&node, "mira");

    let (mut desk, page) = (node.console(), "user?name=mira&tab=sessions");
    assert!(desk.page(page).contains("Console logins"));
    let done = desk.submit(page, "sign-out", &[]);
    let report = desk.page(done.header("location").unwrap());

    assert!(report.contains("1 console login was ended"), "{report}");
    assert_eq!(browser.open("users").status, 303);
}

#[test]
fn a_new_password_signs_out_on_request_even_its_own_user() {
    let node = TestNode::start();
    let own = administrator(&node, "mira");
    let _phone = node.log_in("mira", "phone").available();
    let own = own.query("signOut", true);

    let same = own.patch("/users/mira", json!({"password": PASSWORD}));
    assert!(same.header("warning").unwrap().contains("signOut"));
    assert_eq!(session_count(&node, "mira"), 1);

    let changed = own.patch("/users/mira", json!({"password": "another one"}));
    assert_eq!((changed.status, changed.header("warning")), (200, None));
    assert_eq!(session_count(&node, "mira"), 0);
}
