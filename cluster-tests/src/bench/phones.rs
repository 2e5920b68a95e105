//! Measures what matters to mobile clients: the time to resume a stream on another node, and how
//! often an inactive client is woken, with and without client state indication (XEP-0352).

use std::time::{Duration, Instant};

use tokio::time::timeout;

use super::rooms::enter;
use super::stats::median;
use super::table::{Table, Target};
use super::three::Three;
use super::xmpp::{Measured, create_users, runtime};
use crate::xmpp::{Client, Server};

/// Rooms that the phone has joined.
const ROOMS: usize = 10;
/// How often it resumes on another node.
const RETURNS: usize = 30;
/// Room events per hour: one every two seconds.
const IN_AN_HOUR: usize = 1800;
/// How many events are actually sent. The result is scaled to an hour.
const EVENTS: usize = 300;
/// After this much silence, an event is considered fully delivered.
const QUIET: Duration = Duration::from_millis(10);

pub fn measure(table: &mut Table) {
    let folder = super::room();
    let three = Three::start(folder.path());
    let rest = three.client(0).json();
    create_users(&rest, 2);
    for number in 0..ROOMS {
        let room = format!(r#"{{"roomName":"phones{number}","persistent":true}}"#);
        rest.body("POST", "/chatrooms", &room).is(201);
    }
    let servers: Vec<Server> = (0..3)
        .map(|place| Measured::node(three.node(place)).server)
        .collect();
    runtime().block_on(async {
        let time = median(come_back(&servers).await);
        let what = format!("resuming at another node, with {ROOMS} rooms");
        table.figure(&what, time, "ms", Target::AtMost(100.0));
        for (says_so, how) in [(false, "without"), (true, "with")] {
            let (kib, woken) = in_the_dark(&servers[0], says_so).await;
            let what = format!("an hour in {ROOMS} rooms, {how} client state");
            table.figure(&what, kib, "KiB", Target::None);
            table.figure(&format!("{what}: woken"), woken, "times", Target::None);
        }
    });
}

fn room(number: usize) -> String {
    format!("phones{number}@conference.example.org")
}

async fn in_all_rooms(client: &mut Client, nick: usize) {
    for number in 0..ROOMS {
        enter(client, &room(number), nick).await;
    }
}

/// How many milliseconds each resumption takes, without the login.
async fn come_back(servers: &[Server]) -> Vec<f64> {
    let mut phone = Client::log_in(&servers[0], 0).await.expect("a login");
    in_all_rooms(&mut phone, 0).await;
    let id = phone.enable_resumption().await.expect("it is enabled");
    let mut times = Vec::new();
    for number in 1..=RETURNS {
        let next = Client::connect(&servers[number % servers.len()], 0).await;
        phone = next.expect("a login");
        let begun = Instant::now();
        phone.resume(&id).await.expect("the session resumes");
        times.push(begun.elapsed().as_secs_f64() * 1000.0);
    }
    phone
        .ask("</stream:stream>", "</stream:stream>")
        .await
        .expect("the session ends");
    times
}

/// Returns the KiB and the wake-ups per hour of an idle phone. With `uses_csi`, it declares itself
/// inactive.
async fn in_the_dark(server: &Server, says_so: bool) -> (f64, f64) {
    let mut phone = Client::log_in(server, 0).await.expect("a login");
    let mut other = Client::log_in(server, 1).await.expect("a login");
    in_all_rooms(&mut phone, 0).await;
    in_all_rooms(&mut other, 1).await;
    if says_so {
        let inactive = "<inactive xmlns='urn:xmpp:csi:0'/>";
        phone.send(inactive).await.expect("it is sent");
    }
    taken(&mut phone).await;
    let (mut bytes, mut woken) = (0, 0);
    for number in 0..EVENTS {
        let event = event(number);
        other.send(&event).await.expect("it is sent");
        let heard = other.incoming.until(&mark(number)).await;
        heard.expect("it comes back from the room");
        let came = taken(&mut phone).await;
        bytes += came;
        woken += usize::from(came > 0);
    }
    let in_an_hour = |part: usize| part as f64 * IN_AN_HOUR as f64 / EVENTS as f64;
    (in_an_hour(bytes) / 1024.0, in_an_hour(woken))
}

fn mark(number: usize) -> String {
    format!("e{number}.")
}

/// Of ten events, one is a message, five are presence changes and four are typing notifications.
fn event(number: usize) -> String {
    let (room, mark) = (room(number / 10 % ROOMS), mark(number));
    let message =
        |content| format!("<message to='{room}' type='groupchat' id='{mark}'>{content}</message>");
    match number % 10 {
        0 => message("<body>The tea is ready, and so are the biscuits.</body>"),
        even if even % 2 == 0 => {
            message("<composing xmlns='http://jabber.org/protocol/chatstates'/>")
        }
        _ => format!("<presence to='{room}/n1'><status>{mark}</status></presence>"),
    }
}

/// Reads until the stream is quiet. Returns the number of bytes.
async fn taken(phone: &mut Client) -> usize {
    while let Ok(more) = timeout(QUIET, phone.incoming.more()).await {
        more.expect("the stream is open");
    }
    std::mem::take(&mut phone.incoming.read).len()
}
