//! How throughput, CPU time and memory depend on the number of nodes and on the amount of data.
//!
//! All nodes share this machine's cores, so rates fall as nodes are added. The CPU time per operation
//! at each node shows what would limit a cluster that has a machine per node.

use std::sync::Arc;
use std::time::Duration;

use cluster_tests::node::Node;
use measurement::load::{Load, RequestFactory, SLICE, WARM_UP};
use measurement::stats::{Slice, Summary};
use measurement::table::{Table, Target};
use measurement::usage::Usage;

use super::failover::{SESSIONS_PER_USER, sessions};
use crate::node::import::populate;
use crate::node::million_users::mebibytes;
use crate::node::writes::{json, property, warm_up};
use crate::plan::Plan;
use crate::support::cluster::{BenchCluster, wait_for};
use crate::support::scratch_dir;
use crate::support::xmpp::{MeasuredServer, create_users, log_in, runtime};

const CLUSTER_SIZES: [usize; 4] = [1, 3, 5, 9];
const CONNECTIONS: usize = 64;
/// The usual amount of data.
const USERS: usize = 10_000;
const ROOMS: usize = 1_000;
const SESSIONS: usize = 1_000;
/// Multiples of the usual amount of data.
const SCALES: [usize; 2] = [1, 10];
/// How long the nodes idle before their memory is read.
const SETTLE_TIME: Duration = Duration::from_secs(2);

/// A node that is measured, and its role.
type Role<'a> = (&'static str, &'a Node);

/// Measures empty clusters of several sizes.
pub(crate) fn measure_nodes(plan: &Plan, table: &mut Table) {
    for size in CLUSTER_SIZES {
        let scratch = scratch_dir();
        let cluster = BenchCluster::with_size(scratch.path(), size);
        cluster.await_all();
        let roles = roles(&cluster);
        let what = match size {
            1 => "1 node".to_owned(),
            _ => format!("{size} nodes"),
        };
        measure_memory(&what, &roles, table);
        warm_up(cluster.node(0));
        measure_loads(plan, &what, &roles, table);
    }
}

/// Measures three nodes with several amounts of data. The sessions are spread over all nodes.
pub(crate) fn measure_data(plan: &Plan, table: &mut Table) {
    for scale in SCALES {
        let (users, rooms, session_count) = (USERS * scale, ROOMS * scale, SESSIONS * scale);
        let scratch = scratch_dir();
        let cluster = BenchCluster::start(scratch.path());
        let leader = cluster.node(cluster.await_senior_leader());
        // Only the users who log in need a real password hash.
        let online = session_count / SESSIONS_PER_USER;
        populate(
            leader,
            &scratch.path().join("dump.sql"),
            users - online,
            rooms,
        );
        create_users(&leader.client().json(), online);
        warm_up(cluster.node(0));
        let (runtime, mut clients) = (runtime(), Vec::new());
        for wave in 0..SESSIONS_PER_USER {
            let server = MeasuredServer::node(cluster.node(wave % cluster.nodes.len())).server;
            clients.extend(runtime.block_on(log_in(&server, 0..online)));
        }
        wait_for("all sessions", || {
            (sessions(leader) == Some(clients.len() as u64)).then_some(())
        });
        cluster.await_all();
        let roles = roles(&cluster);
        let what = format!("{users} users, {rooms} rooms, {session_count} sessions");
        measure_memory(&what, &roles, table);
        measure_loads(plan, &what, &roles, table);
        assert_eq!(
            sessions(leader),
            Some(clients.len() as u64),
            "sessions were lost"
        );
    }
}

/// The entry node, which receives the requests, comes first. The followers are voters.
fn roles(cluster: &BenchCluster) -> Vec<Role<'_>> {
    let leader = cluster.await_senior_leader();
    let mut followers = cluster.voters();
    followers.retain(|index| *index != leader);
    match followers[..] {
        [entry, other, ..] => vec![
            ("the entry node", cluster.node(entry)),
            ("the leader", cluster.node(leader)),
            ("another follower", cluster.node(other)),
        ],
        _ => vec![("the only node", cluster.node(leader))],
    }
}

fn measure_memory(what: &str, roles: &[Role<'_>], table: &mut Table) {
    std::thread::sleep(SETTLE_TIME);
    for (role, node) in roles {
        let row = format!("{what}: resident memory of {role}, idle");
        table.figure(&row, mebibytes(node.pid(), "VmRSS"), " MiB", Target::None);
    }
}

/// Reports the rate of writes and of linearizable reads, and their CPU time at each node.
fn measure_loads(plan: &Plan, what: &str, roles: &[Role<'_>], table: &mut Table) {
    let (_, entry) = roles[0];
    for (operation, requests) in [
        ("write", property(0)),
        ("linearizable read", read_property()),
    ] {
        let mut load = Load::open(entry.server(), CONNECTIONS, requests);
        load.run(WARM_UP);
        let before = usage(roles);
        let slices: Vec<Slice> = (0..plan.rounds).map(|_| load.run(SLICE)).collect();
        let after = usage(roles);
        let row = format!("{what}: {operation}s, {CONNECTIONS} connections");
        table.alone(&row, Summary::of(&slices));
        let count: usize = slices.iter().map(|slice| slice.latencies.len()).sum();
        for (((role, _), after), before) in roles.iter().zip(after).zip(before) {
            let row = format!("{what}: CPU time per {operation} at {role}");
            let cpu = (after - before).cpu as f64 / count as f64;
            table.figure(&row, cpu, " µs", Target::None);
        }
    }
}

fn usage(roles: &[Role<'_>]) -> Vec<Usage> {
    roles
        .iter()
        .map(|(_, node)| Usage::of(node.pid()))
        .collect()
}

/// Reads the property that [`property`] writes on the same connection.
fn read_property() -> RequestFactory {
    Arc::new(|connection, _| {
        json(
            "GET",
            &format!("/system/properties/bench.p{connection}"),
            "",
        )
    })
}
