//! Measures change feed latency: how soon an event reaches a thousand readers on one node.

use std::sync::mpsc;
use std::thread;
use std::time::Instant;

use cluster_tests::xmpp::user;
use measurement::stats::median;
use measurement::table::{Table, Target};

use crate::support::scratch_dir;
use crate::support::xmpp::{create_users, unlimited};

const READERS: usize = 1000;
const EVENTS: usize = 20;
/// Each reader has a thread, which only waits.
const STACK: usize = 128 * 1024;

pub(crate) fn measure(table: &mut Table) {
    let folder = scratch_dir();
    let node = unlimited(&folder.path().join("data"));
    let rest = node.client().json();
    create_users(&rest, 1);
    let client = node.client().header("Accept", "text/event-stream");
    let (sender, receiver) = mpsc::channel();
    for _ in 0..READERS {
        let (sender, mut stream) = (
            sender.clone(),
            client.open("/hearth/v1/changes?types=users"),
        );
        stream.until("id: ");
        let read = move || {
            for _ in 0..EVENTS {
                stream.until("users.updated");
                sender.send(()).expect("the receiver is alive");
            }
        };
        let reader = thread::Builder::new().stack_size(STACK).spawn(read);
        reader.expect("a thread");
    }
    let path = format!("/users/{}", user(0));
    let times = (0..EVENTS).map(|number| {
        let since = Instant::now();
        let body = format!(r#"{{"name":"{number}"}}"#);
        rest.body("PUT", &path, &body).assert_status(200);
        (0..READERS).for_each(|_| receiver.recv().expect("all readers live"));
        since.elapsed().as_secs_f64() * 1000.0
    });
    let all = median(times.collect());
    let what = format!("a change reaches {READERS} readers");
    table.figure(&what, all, " ms", Target::AtMost(100.0));
}
