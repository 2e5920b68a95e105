//! Requests lists repeatedly on one keep-alive connection, as API clients do.
//!
//! Only such a connection reveals a response whose last chunk waits for the client's delayed ACK. A
//! new connection for each request hides it.
//!
//! Optionally, `OPENFIRE` is the address of a fresh Openfire and `OPENFIRE_SECRET` its API secret.
//! The same users and rooms are created there and not removed.

use std::sync::Arc;
use std::time::Duration;

use cluster_tests::http::request;
use cluster_tests::node::{Node, SECRET};
use cluster_tests::rest::{BASE, Client};
use measurement::load::{Load, interleave};
use measurement::table::{Table, Target};

use crate::plan::Plan;
use crate::support::scratch_dir;

const USERS: usize = 10_000;
const ROOMS: usize = 1_000;

const LISTS: [(&str, &str); 2] = [
    ("10,000 users", "/users"),
    ("1,000 rooms", "/chatrooms?type=all"),
];
/// The target, as a multiple of Openfire's rate.
const TARGET_RATIO: f64 = 5.0;
/// Time for the JVM to JIT-compile the code for a list, and for Openfire to fill its caches.
const WARM_UP: Duration = Duration::from_secs(15);

pub(crate) fn measure(plan: &Plan, table: &mut Table) {
    let scratch = scratch_dir();
    let node = Node::start_on(scratch.path());
    fill(node.server().0, SECRET);
    let openfire = std::env::var("OPENFIRE").ok().map(|address| {
        let secret = std::env::var("OPENFIRE_SECRET").expect("OPENFIRE_SECRET");
        fill(&address, &secret);
        (address, secret)
    });
    for (what, path) in LISTS {
        for format in ["json", "xml"] {
            let what = format!("GET of {what} as {format}, 1 connection");
            let own = || open_load(node.server(), SECRET, path, format);
            let Some((address, secret)) = &openfire else {
                let [own] = interleave([own()], plan.rounds);
                table.alone(&what, own);
                continue;
            };
            // Openfire's process id is unknown.
            let mut other = open_load((address, 0), secret, path, format);
            other.run(WARM_UP);
            let [own, other] = interleave([own(), other], plan.rounds);
            let (ratio, target) = (own.rate / other.rate, Target::AtLeast(TARGET_RATIO));
            table.versus(&what, own, ("Openfire", other), ratio, target);
        }
    }
}

pub(crate) fn open_load(server: (&str, u32), secret: &str, path: &str, format: &str) -> Load {
    let accept = format!("application/{format}");
    let headers = [("Authorization", secret), ("Accept", &accept)];
    let request = request("GET", &format!("{BASE}{path}"), &headers, "");
    Load::open(server, 1, Arc::new(move |_, _| request.clone()))
}

pub(crate) fn fill(address: &str, secret: &str) {
    let client = Client::new(address).header("Authorization", secret);
    for n in 0..USERS {
        let (team, site) = (n % 100, n % 7);
        let user = format!(
            r#"<user><username>user{n:07}</username><password>secret</password><name>User Number {n}</name><email>user{n:07}@example.org</email><properties><property key="team" value="team {team}"/><property key="site" value="site {site}"/></properties></user>"#
        );
        client.body("POST", "/users", &user).assert_status(201);
    }
    for n in 0..ROOMS {
        let member = n + ROOMS;
        let room = format!(
            "<chatRoom><roomName>room{n:04}</roomName><naturalName>Room Number {n}</naturalName><description>For number {n}</description><persistent>true</persistent><publicRoom>true</publicRoom><owners><owner>user{n:07}@example.org</owner></owners><members><member>user{member:07}@example.org</member></members></chatRoom>"
        );
        client.body("POST", "/chatrooms", &room).assert_status(201);
    }
}
