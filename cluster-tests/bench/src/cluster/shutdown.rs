//! Stops a node with thousands of resumable sessions, which the other nodes take over.

use std::time::Instant;

use cluster_tests::xmpp::Client;
use measurement::table::{Table, Target};

use super::failover::{SESSIONS_PER_USER, sessions};
use crate::support::cluster::BenchCluster;
use crate::support::scratch_dir;
use crate::support::xmpp::{MeasuredServer, create_users, log_in, runtime};

/// None of the clients reconnects on its own.
pub(crate) fn measure(count: usize, table: &mut Table) {
    let scratch = scratch_dir();
    let mut three = BenchCluster::start(scratch.path());
    let (leader, leaving) = three.leader_and_follower();
    let users = count / SESSIONS_PER_USER;
    create_users(&three.client(leader).json(), users);
    let server = MeasuredServer::node(three.node(leaving)).server;
    let (runtime, mut clients) = (runtime(), Vec::new());
    let last = runtime.block_on(async {
        for _ in 0..SESSIONS_PER_USER {
            clients.extend(log_in(&server, 0..users).await);
        }
        let mut last = String::new();
        for client in &mut clients {
            last = client.enable_resumption().await.expect("it is enabled");
        }
        last
    });
    let begun = Instant::now();
    let node = three.nodes[leaving].take().expect("a node that runs");
    assert!(node.stop().success(), "it stops in an orderly way");
    let time = begun.elapsed().as_secs_f64();
    let kept = sessions(three.node(leader)).expect("a count");
    assert_eq!(kept, clients.len() as u64, "sessions were lost");
    let other = MeasuredServer::node(three.node(leader)).server;
    runtime.block_on(async {
        let mut client = Client::connect(&other, users - 1).await.expect("a login");
        client.resume(&last).await.expect("the session resumes");
    });
    let what = format!("a node with {} sessions stops", clients.len());
    table.figure(&what, time, " s", Target::None);
}
