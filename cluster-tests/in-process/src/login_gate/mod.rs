//! Every place that compares a password or a secret is throttled by the same rules.

mod entry_points;

use std::thread;
use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use cluster_tests::node::SECRET;
use cluster_tests::xmpp::PASSWORD;
use serde_json::{Value, json};

use self::entry_points::Answer::{Accepted, Refused};
use self::entry_points::*;
use crate::harness::directory::{Directory, Entries};
use crate::harness::user::MUC;
use crate::harness::{Checked, Clock, Json, TestNode, User, presence};

const PER_ADDRESS: usize = 3;
/// What two addresses can reach.
const PER_NAME: usize = 2 * PER_ADDRESS;

/// The entry points that take a username.
const FOR_ACCOUNTS: [(&str, LogIn); 6] = [
    ("Basic authentication", api_basic),
    ("console", console),
    ("PLAIN", plain),
    ("SASL2", sasl2),
    ("SCRAM", scram),
    ("BOSH", bosh),
];

fn start() -> TestNode {
    TestNode::configured(&format!(
        "[throttle]\nper_address = {PER_ADDRESS}\nper_name = {PER_NAME}\nwindow_s = 3600\n\
         [proxies]\ntrusted = ['127.0.0.1']"
    ))
}

fn create_administrator(node: &TestNode, name: &str) {
    node.create_user(name);
    let role = json!({"administrator": true});
    node.api().put(&format!("/users/{name}/rights"), role).ok();
}

/// Uses up the visitor's failures with different guesses.
#[track_caller]
fn exhaust(log_in: LogIn, visitor: Visitor<'_>, name: &str) {
    for number in 0..PER_ADDRESS {
        assert_eq!(log_in(visitor, name, &format!("guess{number}")), Refused);
    }
}

/// The expectations that all entry points share. `ann` and `bob` have the password.
fn check_entry_point(node: &TestNode, log_in: LogIn) {
    let [home, stranger, crowd] = [1, 2, 3].map(|number| Visitor::new(node, number));
    assert_eq!(log_in(home, "ann", PASSWORD), Accepted);

    exhaust(log_in, stranger, "ann");
    let wrong = log_in(stranger, "ann", "another");
    assert!(wrong.is_throttled());
    assert_eq!(log_in(stranger, "ann", PASSWORD), wrong);

    // The address has reached its limit, but only its guesses at the credential that it has used count for that one.
    exhaust(plain, home, "nobody");
    assert_eq!(log_in(home, "ann", PASSWORD), Accepted);
    node.run_worker("known-networks");
    for number in 0..PER_ADDRESS {
        assert_eq!(log_in(home, "ann", PASSWORD), Accepted);
        assert_ne!(log_in(home, "ann", &format!("guess{number}")), Accepted);
    }

    let wrong = log_in(home, "ann", "another");
    assert!(wrong.is_throttled());
    assert_eq!(log_in(home, "ann", PASSWORD), wrong);

    let compared = thread::scope(|scope| {
        let guess = |_| scope.spawn(|| log_in(crowd, "bob", "guess"));
        let guesses = Vec::from_iter((0..3 * PER_ADDRESS).map(guess));
        let answers = guesses.into_iter().map(|one| one.join().unwrap());
        answers.filter(|answer| *answer == Refused).count()
    });
    assert_eq!(compared, PER_ADDRESS);
}

#[test]
fn every_entry_point_for_accounts_passes_the_gate() {
    for (entry_point, log_in) in FOR_ACCOUNTS {
        println!("{entry_point}");
        let node = start();
        create_administrator(&node, "ann");
        create_administrator(&node, "bob");
        check_entry_point(&node, log_in);

        // The guesses from a known network count for the name too, which has now reached its limit.
        let [home, new] = [1, 9].map(|number| Visitor::new(&node, number));
        assert!(log_in(home, "bob", PASSWORD).is_throttled());
        assert!(api_secret(home, "", PASSWORD).is_throttled());
        assert!(log_in(new, "ann", PASSWORD).is_throttled());

        node.openfire().delete("/lockouts/ann").ok();
        assert_eq!(log_in(new, "ann", PASSWORD), Accepted);
    }
}

#[test]
fn every_entry_point_for_secrets_passes_the_gate() {
    for log_in in [api_secret, user_service, component] {
        let node = start();
        for name in ["ann", "bob"] {
            let new = json!({"name": name, "secret": PASSWORD});
            node.api().post("/components", new).with_status(201);
        }
        check_entry_point(&node, log_in);
    }
}

#[test]
fn the_passwords_of_a_directory_pass_the_gate() {
    let node = start();
    let entries = Entries {
        users: [(0, "ann".into()), (1, "bob".into())].into(),
        passwords: [(0, PASSWORD.into()), (1, PASSWORD.into())].into(),
        ..Entries::default()
    };
    let _directory = Directory::start(&node, entries);
    check_entry_point(&node, plain);
}

#[test]
fn a_client_that_repeats_an_old_password_or_secret_does_not_lock_out_its_network() {
    let node = start();
    create_administrator(&node, "ann");
    let entry_points: [LogIn; 5] = [api_basic, console, plain, api_secret, user_service];

    for (number, log_in) in (1..).zip(entry_points) {
        let home = Visitor::new(&node, number);
        node.openfire().delete("/lockouts/ann").ok();
        assert_eq!(log_in(home, "ann", PASSWORD), Accepted);

        for _ in 0..=PER_NAME {
            assert_ne!(log_in(home, "ann", "outdated"), Accepted);
        }
        assert_eq!(log_in(home, "ann", PASSWORD), Accepted);
    }
}

#[test]
fn guesses_at_the_password_of_a_room_are_limited_and_block_nothing_else() {
    let node = start();
    let create = |()| node.create_room_with("admin", json!({"password": "sesame"}));
    let [room, other] = [(); 2].map(create);
    let (eve, ann) = (node.online(), node.online());
    let refusal = |user: &User, room: &str, password: &str| {
        let to = format!("{room}/{}", user.name);
        user.send(&format!(
            "<presence to='{to}'><x xmlns='{MUC}'><password>{password}</password></x></presence>"
        ));
        let answer = user.expect(presence().from(&to));
        answer.error().unwrap_or_default().to_owned()
    };

    for number in 0..PER_ADDRESS {
        let guess = format!("guess{number}");
        assert_eq!(refusal(&eve, &room, &guess), "not-authorized");
        assert_eq!(refusal(&ann, &room, "outdated"), "not-authorized");
    }
    for password in ["another", "sesame"] {
        assert_eq!(refusal(&eve, &room, password), "resource-constraint");
    }

    assert_eq!(refusal(&ann, &room, "sesame"), "");
    assert_eq!(refusal(&eve, &other, "sesame"), "");
    assert_eq!(plain(Visitor::new(&node, 1), &eve.name, PASSWORD), Accepted);
}

#[test]
fn a_scram_challenge_from_before_the_throttle_gains_nothing() {
    let node = start();
    node.create_user("ann");
    let stranger = Visitor::new(&node, 1);

    let answer = stranger.begin_scram("ann");
    exhaust(scram, stranger, "ann");
    assert!(answer(PASSWORD).is_throttled());
}

#[test]
fn more_right_passwords_in_parallel_than_the_limit_are_all_accepted() {
    let node = start();
    let names = Vec::from_iter((0..3 * PER_ADDRESS).map(|_| node.account()));
    let office = Visitor::new(&node, 1);

    thread::scope(|scope| {
        for name in &names {
            scope.spawn(move || assert_eq!(plain(office, name, PASSWORD), Accepted));
        }
    });
}

#[test]
fn keys_and_tokens_bypass_the_gate_and_earn_no_exemption() {
    let node = start();
    node.create_user("ann");
    let (_, key) = node.create_key(&["groups:read"]);
    let token = node
        .api()
        .post("/users/ann/logins", json!({}))
        .with_status(201);
    let visitor = Visitor::new(&node, 1);
    assert_eq!(plain(visitor, "ann", token["password"].str()), Accepted);

    exhaust(plain, visitor, "ann");
    assert_eq!(api_secret(visitor, "", &key), Accepted);
    assert_eq!(api_basic(visitor, "ann", &key), Accepted);
    assert_eq!(plain(visitor, "ann", token["password"].str()), Accepted);
    assert!(plain(visitor, "ann", PASSWORD).is_throttled());
}

#[test]
fn a_secret_in_the_form_of_basic_credentials_is_exempt_too() {
    let node = start();
    let secret = STANDARD.encode("script:word");
    node.api()
        .patch("/properties", json!({"plugin.restapi.secret": secret}))
        .ok();
    let home = Visitor::new(&node, 1);
    assert_eq!(api_secret(home, "", &secret), Accepted);

    exhaust(plain, home, "nobody");
    assert_eq!(api_secret(home, "", &secret), Accepted);
}

#[test]
fn an_ipv6_network_is_one_client() {
    let node = start();
    let guess = |address: &str| {
        let client = node.http().header("X-Forwarded-For", address);
        client.header("Authorization", "guess").get("/users").status
    };

    let hosts = ["0::1", "0::2", "0:ffff::3", "0::4", "1::1"];
    let statuses = hosts.map(|host| guess(&format!("2001:db8:0:{host}")));
    assert_eq!(statuses, [401, 401, 401, 429, 401]);
}

#[test]
fn a_password_reset_lifts_the_throttle_and_ends_the_exemptions() {
    let node = start();
    node.create_user("ann");
    let [home, other, new] = [1, 2, 3].map(|number| Visitor::new(&node, number));
    assert_eq!(plain(home, "ann", PASSWORD), Accepted);
    node.run_worker("known-networks");

    exhaust(plain, home, "ann");
    exhaust(plain, other, "ANN");
    let reset = json!({"username": "ann", "password": "a new password"});
    node.openfire().put("/users/ann", reset).ok();

    assert_eq!(plain(new, "ann", "a new password"), Accepted);
    assert!(plain(home, "ann", "a new password").is_throttled());
}

#[test]
fn an_exemption_is_in_the_personal_data_and_expires() {
    let clock = Clock::exclusive();
    let node = start();
    node.create_user("ann");
    let home = Visitor::new(&node, 1);
    assert_eq!(plain(home, "ann", PASSWORD), Accepted);
    node.run_worker("known-networks");

    let export = node.api().get("/users/ann/export").text();
    assert!(export.contains("127.0.1.1"), "{export}");

    clock.advance(Duration::from_secs(36 * 86_400));
    exhaust(plain, home, "ann");
    assert!(plain(home, "ann", PASSWORD).is_throttled());
}

/// A script that repeats an outdated secret does not lock out its neighbour, but one that guesses is throttled.
fn check_undecided(working: Visitor<'_>, guessing: Visitor<'_>, secret: &str) {
    let outdated =
        Vec::from_iter((0..3 * PER_ADDRESS).map(|_| api_secret(working, "", "outdated")));
    assert!(outdated[PER_ADDRESS].is_throttled());
    assert_eq!(api_secret(working, "", secret), Accepted);

    exhaust(api_secret, guessing, "");
    assert!(api_secret(guessing, "", secret).is_throttled());
}

#[test]
fn a_failing_script_does_not_lock_out_a_working_one_after_the_secret_has_changed() {
    let node = start();
    let [working, guessing] = [1, 2].map(|number| Visitor::new(&node, number));
    for visitor in [working, guessing] {
        assert_eq!(api_secret(visitor, "", SECRET), Accepted);
    }
    node.run_worker("known-networks");

    node.api()
        .patch(
            "/properties",
            json!({"plugin.restapi.secret": "the-next-secret"}),
        )
        .ok();
    check_undecided(working, guessing, "the-next-secret");
}

#[test]
fn a_name_without_an_account_is_throttled_like_any_other_but_not_audited() {
    for (entry_point, log_in) in FOR_ACCOUNTS {
        println!("{entry_point}");
        let node = start();
        exhaust(log_in, Visitor::new(&node, 1), "hunter2");
        exhaust(log_in, Visitor::new(&node, 2), "hunter2");
        assert!(log_in(Visitor::new(&node, 3), "hunter2", "guess").is_throttled());

        let log: Value = node.openfire().get("/logs/security").ok();
        assert_eq!(log["logs"][0]["username"], "unknown user");
        assert!(!log.to_string().contains("hunter2"), "{log}");
    }
}
