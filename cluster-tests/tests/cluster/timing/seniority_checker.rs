//! Checks the order of seniority while faults happen.
//!
//! It polls the nodes in turn. An incarnation that has left the order must never come back, no node
//! may overtake another, and a new one must be the most junior.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::JoinHandle;
use std::time::Duration;

use cluster_tests::rest::BASE;
use cluster_tests::{Client, Cluster};

/// The response timeout. Partitioned or paused nodes are skipped.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(2);

/// The pause between two requests.
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// The UUID of a node, and when it joined, in milliseconds since the epoch.
type Incarnation = (String, i64);

/// The orders observed so far.
#[derive(Default)]
struct Order {
    last: Vec<Incarnation>,
    seen: BTreeSet<Incarnation>,
    responses: usize,
}

impl Order {
    fn follow(&mut self, order: Vec<Incarnation>) -> Result<(), String> {
        let known = order
            .iter()
            .take_while(|incarnation| self.seen.contains(*incarnation))
            .count();
        let mut before = self.last.iter();
        let in_order = order[..known]
            .iter()
            .all(|incarnation| before.any(|other| other == incarnation));
        let are_new = order[known..]
            .iter()
            .all(|incarnation| !self.seen.contains(incarnation));
        if !(in_order && are_new) {
            return Err(format!("the order was {:?} and is {order:?}", self.last));
        }
        self.seen.extend(order[known..].iter().cloned());
        self.last = order;
        self.responses += 1;
        Ok(())
    }
}

/// A thread that polls until it is stopped.
pub(crate) struct SeniorityChecker {
    stop: Arc<AtomicBool>,
    work: JoinHandle<Result<usize, String>>,
}

impl SeniorityChecker {
    /// Starts polling all nodes of a cluster.
    pub(crate) fn start(cluster: &Cluster) -> Self {
        let clients: Vec<Client> = (0..cluster.size())
            .map(|node| cluster.client(node).timeout(RESPONSE_TIMEOUT))
            .collect();
        let stop = Arc::<AtomicBool>::default();
        let stopped = Arc::clone(&stop);
        let work = std::thread::spawn(move || {
            let mut seen = Order::default();
            for client in clients
                .iter()
                .cycle()
                .take_while(|_| !stopped.load(Ordering::Relaxed))
            {
                if let Some(order) = order(client)? {
                    seen.follow(order)?;
                }
                std::thread::sleep(POLL_INTERVAL);
            }
            Ok(seen.responses)
        });
        Self { stop, work }
    }

    /// Returns the number of consistent responses. Fails the test if one was inconsistent.
    #[track_caller]
    pub(crate) fn stop(self) -> usize {
        self.stop.store(true, Ordering::Relaxed);
        self.work
            .join()
            .expect("the checker does not panic")
            .unwrap_or_else(|wrong| panic!("{wrong}"))
    }
}

/// The members as a node lists them, the senior member first; `None` if it is unavailable.
fn order(client: &Client) -> Result<Option<Vec<Incarnation>>, String> {
    let Ok(response) = client.try_absolute("GET", &format!("{BASE}/clustering/nodes"), None) else {
        return Ok(None);
    };
    if response.status != 200 {
        return Ok(None);
    }
    let value = response.value();
    let listed = value["clusterNodes"]
        .as_array()
        .ok_or_else(|| response.text())?;
    let seniors: Vec<bool> = listed
        .iter()
        .map(|node| node["seniorMember"] == true)
        .collect();
    if seniors
        .iter()
        .enumerate()
        .any(|(place, senior)| *senior != (place == 0))
    {
        return Err(format!(
            "the first node is not the only senior member: {}",
            response.text()
        ));
    }
    let incarnation = |node: &serde_json::Value| {
        Some((
            node["nodeID"].as_str()?.to_owned(),
            node["joinedTime"].as_i64()?,
        ))
    };
    listed
        .iter()
        .map(incarnation)
        .collect::<Option<_>>()
        .ok_or_else(|| response.text())
        .map(Some)
}

#[test]
fn an_impossible_order_of_seniority_is_detected() {
    let incarnation = |name: &str, at| (name.to_owned(), at);
    let [a, b, c, a2] = [
        incarnation("a", 1),
        incarnation("b", 2),
        incarnation("c", 3),
        incarnation("a", 4),
    ];
    let check = |orders: &[&[&Incarnation]]| {
        let mut seen = Order::default();
        orders
            .iter()
            .try_for_each(|order| seen.follow(order.iter().copied().cloned().collect()))
    };
    check(&[&[&a], &[&a, &b, &c], &[&b, &c], &[&b, &c, &a2], &[&a2]]).unwrap();
    check(&[&[&a, &b], &[&b], &[&a, &b]]).expect_err("an incarnation that was over");
    check(&[&[&a, &b], &[&b, &a]]).expect_err("one that overtakes");
    check(&[&[&b, &c], &[&a, &b, &c]]).expect_err("one that comes later and is older");
}
