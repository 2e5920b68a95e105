//! Lists, asked for again and again on one kept-alive connection, as programs do.
//!
//! Only such a connection shows an answer whose last piece waits for the client's delayed
//! acknowledgement. A new connection for each request hides it.
//!
//! `OPENFIRE` can have the address of a new Openfire, and `OPENFIRE_SECRET` the secret of its API. It
//! gets the same users and rooms, and keeps them.

use std::sync::Arc;
use std::time::Duration;

use super::Plan;
use super::http::request;
use super::load::{Load, interleave};
use super::table::{Table, Target};
use crate::node::{Node, SECRET};
use crate::rest::{BASE, Client};

const USERS: usize = 10_000;
const ROOMS: usize = 1_000;

const LISTS: [(&str, &str); 3] = [
    ("no groups", "/groups"),
    ("10,000 users", "/users"),
    ("1,000 rooms", "/chatrooms?type=all"),
];
/// How many times Openfire's rate is wanted.
const TIMES: f64 = 5.0;
/// How long Java gets to compile what a list needs, and Openfire to fill its caches.
const WARM_UP: Duration = Duration::from_secs(15);

/// See the module.
pub fn measure(plan: &Plan, table: &mut Table) {
    let room = super::room();
    let node = Node::start_on(room.path());
    fill(node.server().0, SECRET);
    let openfire = std::env::var("OPENFIRE").ok().map(|address| {
        let secret = std::env::var("OPENFIRE_SECRET").expect("OPENFIRE_SECRET");
        fill(&address, &secret);
        (address, secret)
    });
    for (what, path) in LISTS {
        for format in ["json", "xml"] {
            let what = format!("GET of {what} as {format}, 1 connection");
            let own = || ask(node.server(), SECRET, path, format);
            let Some((address, secret)) = &openfire else {
                let [own] = interleave([own()], plan.rounds);
                table.alone(&what, own);
                continue;
            };
            // Its process is not known.
            let mut other = ask((address, 0), secret, path, format);
            other.run(WARM_UP);
            let [own, other] = interleave([own(), other], plan.rounds);
            let (ratio, target) = (own.rate / other.rate, Target::AtLeast(TIMES));
            table.versus(&what, own, ("Openfire", other), ratio, target);
        }
    }
}

fn ask(server: (&str, u32), secret: &str, path: &str, format: &str) -> Load {
    let accept = format!("application/{format}");
    let headers = [("Authorization", secret), ("Accept", &accept)];
    let request = request("GET", &format!("{BASE}{path}"), &headers, "");
    Load::open(server, 1, Arc::new(move |_, _| request.clone()))
}

fn fill(address: &str, secret: &str) {
    let client = Client::new(address).header("Authorization", secret);
    for n in 0..USERS {
        let (team, site) = (n % 100, n % 7);
        let user = format!(
            r#"<user><username>user{n:07}</username><password>secret</password><name>User Number {n}</name><email>user{n:07}@example.org</email><properties><property key="team" value="team {team}"/><property key="site" value="site {site}"/></properties></user>"#
        );
        client.body("POST", "/users", &user).is(201);
    }
    for n in 0..ROOMS {
        let member = n + ROOMS;
        let room = format!(
            "<chatRoom><roomName>room{n:04}</roomName><naturalName>Room Number {n}</naturalName><description>For number {n}</description><persistent>true</persistent><publicRoom>true</publicRoom><owners><owner>user{n:07}@example.org</owner></owners><members><member>user{member:07}@example.org</member></members></chatRoom>"
        );
        client.body("POST", "/chatrooms", &room).is(201);
    }
}
