//! Measures text search for one user in a large archive.
//!
//! Group messages fill the archive, because one small log entry stores hundreds of copies, while an
//! import parses and replicates every message. Each is followed by one message of the user, so those
//! are evenly spread.

use std::ops::Range;
use std::time::{Duration, Instant};

use cluster_tests::rest::{BASE, Client};
use cluster_tests::wait_for;
use hearth_state::messages::MAX_OFFLINE_MESSAGES;
use measurement::stats::median;
use measurement::table::{Table, Target};
use serde_json::{Value, json};

use super::{ApiKey, MESSAGES, TEXT, ok_json, post};
use crate::node::import::{name, populate};
use crate::plan::Plan;
use crate::support::cluster::BenchCluster;
use crate::support::scratch_dir;

/// Messages in the archive that is searched.
const USER_MESSAGES: usize = 20_000;
/// The user's conversations. The user is account 0, and the contacts are the next accounts.
const CONTACTS: usize = 100;
/// A group is used until its members' offline queues are full.
const GROUPS: usize = USER_MESSAGES.div_ceil(MAX_OFFLINE_MESSAGES);
/// The word that only the user's last message contains.
const NEEDLE: &str = "marmalade";
/// How long a node may take to catch up and to index the archive.
const INDEX_TIMEOUT: Duration = Duration::from_secs(1800);

pub(crate) fn measure(plan: &Plan, table: &mut Table) {
    let group_size = (plan.messages / USER_MESSAGES).max(2) - 1;
    let scratch = scratch_dir();
    let cluster = BenchCluster::start(scratch.path());
    let leader = cluster.node(cluster.await_senior_leader());
    let accounts = members(GROUPS - 1, group_size).end;
    populate(leader, &scratch.path().join("dump.sql"), accounts, 0);
    create_groups(&leader.client().json(), group_size);
    let key = ApiKey::create(leader);
    let clients: Vec<Client> = cluster.running().map(|node| key.client(node)).collect();

    fill(&key.client(leader), group_size);
    clients.iter().for_each(await_index);
    let total = USER_MESSAGES * (group_size + 1);
    let what = format!("search in {USER_MESSAGES} of {total} messages");
    report(
        plan,
        &format!("{what}, right after the load"),
        &clients,
        table,
    );
    cluster.await_idle();
    cluster.evict_page_cache();
    report(
        plan,
        &format!("{what}, idle, after evicting the page cache"),
        &clients,
        table,
    );
}

/// The account numbers of a group's members.
fn members(group: usize, group_size: usize) -> Range<usize> {
    let first = 1 + CONTACTS + group * group_size;
    first..first + group_size
}

fn group_name(group: usize) -> String {
    format!("group{group}")
}

fn create_groups(admin: &Client, group_size: usize) {
    for group in 0..GROUPS {
        let members: Vec<String> = members(group, group_size).map(name).collect();
        let body =
            json!({ "name": group_name(group), "description": "A group", "members": members });
        post(admin, &format!("{BASE}/groups"), &body);
    }
}

/// Sends one request at a time. Concurrent requests would put some of the user's messages next to
/// each other, which makes them cheaper to read.
fn fill(client: &Client, group_size: usize) {
    let since = Instant::now();
    for number in 0..USER_MESSAGES {
        let group = group_name(number / MAX_OFFLINE_MESSAGES);
        let body = json!({ "group": group, "body": format!("{TEXT} {number}") });
        let sent = post(client, MESSAGES, &body).value();
        assert_eq!(sent["accepted"], group_size, "{sent}");
        post(client, MESSAGES, &user_message(number));
        let done = number + 1;
        if done.is_multiple_of(MAX_OFFLINE_MESSAGES) {
            let (stored, seconds) = (done * (group_size + 1), since.elapsed().as_secs_f64());
            let left = seconds * (USER_MESSAGES - done) as f64 / done as f64;
            eprintln!("{stored} messages after {seconds:.0} s, about {left:.0} s left");
        }
    }
}

/// The user is offline, so they receive only the newest messages, which stay unread. They have sent
/// all others.
fn user_message(number: usize) -> Value {
    let (user, contact) = (name(0), name(1 + number % CONTACTS));
    let (from, to) = if number < USER_MESSAGES - MAX_OFFLINE_MESSAGES {
        (user, contact)
    } else {
        (contact, user)
    };
    let body = if number == USER_MESSAGES - 1 {
        format!("{TEXT} {NEEDLE}")
    } else {
        format!("{TEXT} {number}")
    };
    json!({ "from": from, "to": to, "body": body })
}

/// Waits until a node serves archives. It reads another user's, so that the caches stay cold.
fn await_index(client: &Client) {
    let target = format!("/hearth/v1/users/{}/messages?limit=1", name(1 + CONTACTS));
    let response = wait_for("the archive index", INDEX_TIMEOUT, || {
        let response = client.absolute("GET", &target, None);
        match response.status {
            503 => Err(response.text()),
            _ => Ok(response),
        }
    });
    ok_json(&response);
}

/// Reports the first request at each node, and the median of later ones.
fn report(plan: &Plan, what: &str, clients: &[Client], table: &mut Table) {
    let target = Target::AtMost(200.0);
    for (index, client) in clients.iter().enumerate() {
        let row = format!("{what}: first request at node {index}");
        table.figure(&row, search(client), " ms", target);
    }
    let later = (0..plan.rounds).flat_map(|_| clients.iter().map(search));
    let row = format!("{what}: median of later requests");
    table.figure(&row, median(later.collect()), " ms", target);
}

/// Searches all of the user's messages. Returns the time in milliseconds.
fn search(client: &Client) -> f64 {
    let target = format!("/hearth/v1/users/{}/messages?text={NEEDLE}", name(0));
    let since = Instant::now();
    let response = client.absolute("GET", &target, None);
    let millis = since.elapsed().as_secs_f64() * 1000.0;
    let page = ok_json(&response);
    assert_eq!(page["messages"].as_array().map(Vec::len), Some(1), "{page}");
    assert!(page["next"].is_null(), "the search is incomplete: {page}");
    millis
}
