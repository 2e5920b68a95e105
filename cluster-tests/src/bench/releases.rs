//! Measures Hearth beside an earlier release of it, whose program `HEARTH_BEFORE` names. Both run all
//! the time and work in turns, so that the machine is the same for both.

use std::path::Path;

use super::load::{Load, interleave};
use super::table::{Table, Target};
use super::usage::Usage;
use super::writes::{Kind as Write, prepare, property, roster};
use super::xmpp::{Kind, Measured, create_users, log_in, runtime, talks, unlimited, unlimited_by};
use super::{Plan, room};

/// How much of the earlier rate must be left.
const KEPT: f64 = 0.95;
/// Clients that log in together.
const CLIENTS: usize = 200;

/// See the module.
pub fn measure(plan: &Plan, table: &mut Table) {
    let Some(before) = std::env::var_os("HEARTH_BEFORE") else {
        return table.note("An earlier release", "skipped: HEARTH_BEFORE names none");
    };
    let room = room();
    let nodes = [
        unlimited(&room.path().join("now")),
        unlimited_by(Path::new(&before), &room.path().join("before")),
    ];
    for node in &nodes {
        prepare(node);
        create_users(&node.client().json(), CLIENTS);
    }
    let kinds: [(&str, Write); 2] = [("property PUT", property), ("roster POST", roster)];
    for (wave, (what, make)) in (0..).zip(kinds) {
        for connections in [1, 64, 256] {
            let wave = wave * 1000 + connections as u64;
            let loads = nodes
                .each_ref()
                .map(|node| Load::open(node.server(), connections, make(wave)));
            let [now, before] = interleave(loads, plan.rounds);
            let what = format!("{what}, {connections} connections");
            let ratio = now.rate / before.rate;
            table.versus(&what, now, ("before", before), ratio, Target::AtLeast(KEPT));
        }
    }
    clients(plan, &nodes.each_ref().map(Measured::node), table);
}

/// Logins and messages.
fn clients(plan: &Plan, nodes: &[Measured; 2], table: &mut Table) {
    let mut costs = [[0.0; 3]; 2];
    for _ in 0..plan.rounds {
        for (node, costs) in nodes.iter().zip(&mut costs) {
            let [login, text, state] = runtime().block_on(async {
                let used = Usage::of(node.pid);
                drop(log_in(&node.server, 0..CLIENTS).await);
                let login = (Usage::of(node.pid) - used).cpu as f64 / CLIENTS as f64;
                let (text, _) = talks(node, Kind::Text).await;
                let (state, _) = talks(node, Kind::ChatState).await;
                [login, text, state]
            });
            costs[0] += login;
            costs[1] += text;
            costs[2] += state;
        }
    }
    let what = ["a login", "an archived message", "a chat state"];
    for (at, what) in what.iter().enumerate() {
        let [now, before] = costs.map(|costs| costs[at] / plan.rounds as f64);
        let what = format!("CPU time for {what}");
        table.pair(
            &what,
            "µs",
            now,
            Some(("before", before)),
            Target::AtMost((before / KEPT).round()),
        );
    }
}
