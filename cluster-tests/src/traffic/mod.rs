//! Concurrent clients that use all nodes and record every response.

mod audit;
mod checks;
mod client;
mod entities;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

pub use audit::Audit;
pub use client::{Client, RESPONSE_TIMEOUT, RETRY_TIMEOUT, RequestResult};
pub use entities::{EntityKind, Request, ResponseClass, text, value};
use tokio::runtime::Builder;
use tokio::task::JoinSet;

use crate::history::{Action, History, Operation, Outcome};
use crate::rest;
use crate::rng::SeededRng;

/// How much traffic there is.
#[derive(Clone, Debug)]
pub struct Plan {
    /// The prefix of all names and idempotency keys, so that several runs can share a cluster.
    pub name: String,
    /// How many clients there are.
    pub clients: usize,
    /// Keys of each kind. With fewer keys more operations are concurrent.
    pub keys: usize,
    /// The longest pause between two requests of a client.
    pub pause: Duration,
}

/// Clients that are running.
pub struct Traffic {
    stop: Arc<AtomicBool>,
    work: JoinHandle<Record>,
}

/// What the clients have recorded.
#[derive(Debug)]
pub struct Record {
    /// Every operation that has a response or may have taken effect.
    pub history: History,
    /// Responses that a correct server never gives.
    pub unexpected: Vec<String>,
    /// Reads without a response, and writes that were never sent.
    pub without_response: u64,
    plan: Plan,
    epoch: Instant,
}

/// What all clients share.
struct Shared {
    plan: Plan,
    epoch: Instant,
    stop: Arc<AtomicBool>,
    /// The value of the next write. No value is used twice.
    next: AtomicU64,
}

impl Traffic {
    /// Starts clients of these nodes.
    pub fn start(addresses: &[String], plan: &Plan, mut rng: SeededRng) -> Self {
        let stop = Arc::<AtomicBool>::default();
        let shared = Shared {
            plan: plan.clone(),
            epoch: Instant::now(),
            stop: Arc::clone(&stop),
            next: AtomicU64::new(1),
        };
        let clients: Vec<_> = (0..plan.clients)
            .map(|_| Client::new(addresses, rng.split()))
            .collect();
        let work = std::thread::spawn(move || {
            let runtime = Builder::new_current_thread()
                .enable_all()
                .build()
                .expect("a runtime");
            runtime.block_on(run(Arc::new(shared), clients))
        });
        Self { stop, work }
    }

    /// Stops the clients after their current requests. Returns what they have recorded.
    pub fn stop(self) -> Record {
        self.stop.store(true, Ordering::Relaxed);
        self.work.join().expect("no client panics")
    }
}

async fn run(shared: Arc<Shared>, clients: Vec<Client>) -> Record {
    let mut tasks = JoinSet::new();
    for (number, client) in clients.into_iter().enumerate() {
        tasks.spawn(drive(Arc::clone(&shared), number, client));
    }
    let mut record = Record {
        history: History::default(),
        unexpected: Vec::new(),
        without_response: 0,
        plan: shared.plan.clone(),
        epoch: shared.epoch,
    };
    while let Some(done) = tasks.join_next().await {
        let mut done = done.expect("no client panics");
        record
            .history
            .operations
            .append(&mut done.history.operations);
        record.unexpected.append(&mut done.unexpected);
        record.without_response += done.without_response;
    }
    record
}

async fn drive(shared: Arc<Shared>, number: usize, mut client: Client) -> Record {
    let (plan, epoch) = (&shared.plan, shared.epoch);
    let mut record = Record {
        history: History::default(),
        unexpected: Vec::new(),
        without_response: 0,
        plan: plan.clone(),
        epoch,
    };
    while !shared.stop.load(Ordering::Relaxed) {
        let value = shared.next.fetch_add(1, Ordering::Relaxed);
        let kind = client.rng.pick(&[
            EntityKind::Property,
            EntityKind::Property,
            EntityKind::User,
            EntityKind::Room,
        ]);
        let key = plan.key(kind, client.rng.below(plan.keys as u64));
        let act = client.rng.pick(&kind.actions(value));
        let from = epoch.elapsed();
        let result = client
            .execute(kind, &key, act, &format!("{}-{value}", plan.name))
            .await;
        record.note(
            Operation {
                key,
                client: number,
                action: act,
                outcome: Outcome::Unknown,
                from,
                to: epoch.elapsed(),
                via: Vec::new(),
            },
            result,
        );
        tokio::time::sleep(client.rng.duration(plan.pause)).await;
    }
    record
}

impl Plan {
    fn key(&self, kind: EntityKind, number: u64) -> String {
        format!("{}-{}{number}", self.name, kind.letter())
    }

    fn keys(&self) -> impl Iterator<Item = (EntityKind, String)> + '_ {
        let kinds = [EntityKind::Property, EntityKind::User, EntityKind::Room];
        kinds.into_iter().flat_map(move |kind| {
            (0..self.keys as u64).map(move |number| (kind, self.key(kind, number)))
        })
    }
}

impl EntityKind {
    fn letter(self) -> char {
        match self {
            Self::Property => 'p',
            Self::User => 'u',
            Self::Room => 'r',
        }
    }
}

impl Record {
    fn note(&mut self, operation: Operation, result: RequestResult) {
        self.unexpected
            .extend(result.unexpected.map(|what| format!("{operation}: {what}")));
        match result.outcome {
            Some(outcome) => self.history.operations.push(Operation {
                outcome,
                via: result.via,
                ..operation
            }),
            None => self.without_response += 1,
        }
    }

    /// Reads every key at every node and adds the results to the history, to detect lost writes.
    pub fn read_everywhere(&mut self, nodes: &[rest::Client]) {
        let keys: Vec<_> = self.plan.keys().collect();
        for (node, client) in nodes.iter().enumerate() {
            for (kind, key) in &keys {
                let from = self.epoch.elapsed();
                let response = rest::retry_while_unavailable(|| {
                    client.absolute("GET", &kind.request(key, Action::Get).target, None)
                });
                let ResponseClass::Outcome(outcome) = kind.classify(Action::Get, &response) else {
                    self.unexpected.push(format!(
                        "node {node}, {key}: {} {}",
                        response.status,
                        response.text()
                    ));
                    continue;
                };
                let (key, to) = (key.clone(), self.epoch.elapsed());
                self.history.operations.push(Operation {
                    key,
                    client: self.plan.clients,
                    action: Action::Get,
                    outcome,
                    from,
                    to,
                    via: vec![node],
                });
            }
        }
    }

    /// How many operations had each outcome.
    pub fn counts(&self) -> BTreeMap<&'static str, usize> {
        let mut counts = BTreeMap::new();
        for operation in &self.history.operations {
            let kind = match operation.outcome {
                Outcome::Done => "done",
                Outcome::Refused => "refused",
                Outcome::Read(_) => "read",
                Outcome::Unknown => "unknown",
            };
            *counts.entry(kind).or_default() += 1;
        }
        counts
    }

    /// The longest time without a successful write.
    pub fn longest_gap(&self) -> Duration {
        let writes = self
            .history
            .operations
            .iter()
            .filter(|operation| operation.outcome == Outcome::Done);
        let mut ends: Vec<_> = writes.map(|operation| operation.to).collect();
        ends.sort_unstable();
        ends.windows(2)
            .map(|two| two[1] - two[0])
            .max()
            .unwrap_or_default()
    }
}
