//! Measures what matters to mobile clients: the time to resume a stream on another node, and how
//! often an inactive client is woken, with and without client state indication (XEP-0352).

use std::time::{Duration, Instant};

use cluster_tests::xmpp::{Client, Server};
use measurement::stats::median;
use measurement::table::{Table, Target};
use tokio::time::timeout;

use super::muc::enter;
use crate::support::cluster::BenchCluster;
use crate::support::scratch_dir;
use crate::support::xmpp::{MeasuredServer, create_users, runtime};

/// Rooms that the phone has joined.
const ROOMS: usize = 10;
/// How often it resumes on another node.
const RESUMPTIONS: usize = 30;
/// Room events per hour: one every two seconds.
const EVENTS_PER_HOUR: usize = 1800;
/// How many events are actually sent. The result is scaled to an hour.
const EVENTS: usize = 300;
/// After this much silence, an event is considered fully delivered.
const QUIET_PERIOD: Duration = Duration::from_millis(10);

pub(crate) fn measure(table: &mut Table) {
    let folder = scratch_dir();
    let three = BenchCluster::start(folder.path());
    let rest = three.client(0).json();
    create_users(&rest, 2);
    for number in 0..ROOMS {
        let room = format!(r#"{{"roomName":"phones{number}","persistent":true}}"#);
        rest.body("POST", "/chatrooms", &room).assert_status(201);
    }
    let servers: Vec<Server> = (0..3)
        .map(|index| MeasuredServer::node(three.node(index)).server)
        .collect();
    runtime().block_on(async {
        let time = median(resumption_times(&servers).await);
        let what = format!("resuming at another node, with {ROOMS} rooms");
        table.figure(&what, time, "ms", Target::AtMost(100.0));
        for (uses_csi, how) in [(false, "without"), (true, "with")] {
            let (kib, woken) = idle_traffic(&servers[0], uses_csi).await;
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
async fn resumption_times(servers: &[Server]) -> Vec<f64> {
    let mut phone = Client::log_in(&servers[0], 0).await.expect("a login");
    in_all_rooms(&mut phone, 0).await;
    let id = phone.enable_resumption().await.expect("it is enabled");
    let mut times = Vec::new();
    for number in 1..=RESUMPTIONS {
        let next = Client::connect(&servers[number % servers.len()], 0).await;
        phone = next.expect("a login");
        let begun = Instant::now();
        phone.resume(&id).await.expect("the session resumes");
        times.push(begun.elapsed().as_secs_f64() * 1000.0);
    }
    phone
        .request("</stream:stream>", "</stream:stream>")
        .await
        .expect("the session ends");
    times
}

/// Returns the KiB and the wake-ups per hour of an idle phone. With `uses_csi`, it declares itself
/// inactive.
async fn idle_traffic(server: &Server, uses_csi: bool) -> (f64, f64) {
    let mut phone = Client::log_in(server, 0).await.expect("a login");
    let mut other = Client::log_in(server, 1).await.expect("a login");
    in_all_rooms(&mut phone, 0).await;
    in_all_rooms(&mut other, 1).await;
    if uses_csi {
        let inactive = "<inactive xmlns='urn:xmpp:csi:0'/>";
        phone.send(inactive).await.expect("it is sent");
    }
    drain(&mut phone).await;
    let (mut bytes, mut woken) = (0, 0);
    for number in 0..EVENTS {
        let event = event(number);
        other.send(&event).await.expect("it is sent");
        let heard = other.incoming.until(&mark(number)).await;
        heard.expect("it comes back from the room");
        let came = drain(&mut phone).await;
        bytes += came;
        woken += usize::from(came > 0);
    }
    let in_an_hour = |part: usize| part as f64 * EVENTS_PER_HOUR as f64 / EVENTS as f64;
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
async fn drain(phone: &mut Client) -> usize {
    while let Ok(more) = timeout(QUIET_PERIOD, phone.incoming.read_more()).await {
        more.expect("the stream is open");
    }
    std::mem::take(&mut phone.incoming.read).len()
}
