//! Watches everything that happens in a simulation, and reports broken invariants.

use std::collections::{BTreeMap, HashMap};
use std::fmt::Display;
use std::sync::Arc;

use bytes::Bytes;
use hearth_base::formats::OLDEST_SERVED;
use hearth_base::sync::{Mutex, MutexGuard};
use hearth_state::nodes::Command as Nodes;
use hearth_state::{Command, LogEntry, Outcome, Reply, RequestId, State, properties};
use openraft::EntryPayload;
use uuid::Uuid;

use super::net::Net;
use super::types::{Entry, LogId, now};

/// The number of entries between checksums. A checksum reads the whole state.
const CHECKSUM_INTERVAL: u64 = 128;

/// An entry and its results, as recorded by the first node that applied it.
struct Applied {
    id: LogId,
    payload: Bytes,
    outcome: Outcome,
    /// The incarnations that are up, in order of seniority.
    up: Vec<(Uuid, u64)>,
    checksum: Option<[u8; 32]>,
}

/// Where a request was executed, and its outcome.
struct Executed {
    index: u64,
    outcome: Outcome,
}

#[derive(Default)]
struct History {
    entries: BTreeMap<u64, Applied>,
    executed: HashMap<RequestId, Executed>,
    /// The values of each property, by index.
    values: BTreeMap<String, BTreeMap<u64, String>>,
    /// All incarnations, in order.
    incarnations: Vec<(Uuid, u64)>,
    /// The node that has each Raft id.
    node_ids: BTreeMap<u64, Uuid>,
    /// The Raft id of the node on each host, and the newest format that its release reads.
    releases: BTreeMap<usize, (u64, u8)>,
    /// The voters of the last membership.
    voters: Vec<u64>,
    /// Nodes that are being removed, with their hosts. They may be declared down while they serve,
    /// and need not read newer formats.
    leaving: BTreeMap<Uuid, usize>,
    /// The response to a request that starts now must reflect this index.
    min_index: u64,
    /// `Down` commands that were proposed while the node was still serving, with its host.
    down_while_serving: HashMap<RequestId, usize>,
    /// The node that has been told that it is its turn for maintenance.
    turn: Option<Uuid>,
    violations: Vec<String>,
    trace: Option<Vec<String>>,
    counts: BTreeMap<&'static str, u64>,
}

/// The invariant checker. Clones share the same history.
#[derive(Clone)]
pub(crate) struct Checker(Arc<Mutex<History>>);

impl Checker {
    pub(crate) fn new(traced: bool) -> Self {
        Self(Arc::new(Mutex::new(History {
            trace: traced.then(Vec::new),
            ..History::default()
        })))
    }

    fn history(&self) -> MutexGuard<'_, History> {
        self.0.lock()
    }

    pub(crate) fn applied(&self, host: usize, entry: &Entry, outcome: &Outcome, state: &State) {
        self.history().applied(host, entry, outcome, state);
    }

    /// A node has installed a snapshot.
    pub(crate) fn installed(&self, host: usize, state: &State) {
        let mut history = self.history();
        history.count("snapshots installed");
        history.trace(|| format!("{host} has the snapshot of {}", state.index));
        let up = up(state);
        if history.entries.get(&state.index).is_some_and(|record| {
            record.up != up
                || record
                    .checksum
                    .is_some_and(|checksum| checksum != state.checksum())
        }) {
            history.report(format!(
                "host {host} restored a different state at {} from a snapshot",
                state.index
            ));
        }
    }

    /// A node is about to write to the log. If it declares a node down, that node must have stopped
    /// serving when the entry takes effect.
    pub(crate) fn proposed(&self, net: &Net, payload: &Bytes) {
        let proposal = LogEntry::decode(payload).unwrap().proposal;
        let Command::Nodes(Nodes::Down { node, incarnation }) = proposal.command else {
            return;
        };
        let mut history = self.history();
        history.trace(|| format!("{node} is to be declared down in its incarnation {incarnation}"));
        if let Some(server) = net.of(node) {
            let process = &server.process;
            let serves = process.serves() && process.running.is_on() && process.staying.is_on();
            if serves
                && !history.leaving.contains_key(&node)
                && *process.incarnation.borrow() == Some(incarnation)
            {
                history
                    .down_while_serving
                    .insert(proposal.id.unwrap(), process.host);
            }
        }
    }

    /// A node has acquired its majority lease, or lost it.
    pub(crate) fn lease_changed(&self, host: usize, acquired: bool) {
        let mut history = self.history();
        history.count(if acquired {
            "leases acquired"
        } else {
            "leases lost"
        });
        history.trace(|| {
            format!(
                "the lease of {host} is {}",
                if acquired { "valid" } else { "expired" }
            )
        });
    }

    /// A node campaigns because the leader does not respond.
    pub(crate) fn campaigned(&self, host: usize) {
        let mut history = self.history();
        history.count("campaigns");
        history.trace(|| format!("{host} campaigns"));
    }

    /// A leadership transfer begins.
    pub(crate) fn transfer(&self, to: u64) {
        let mut history = self.history();
        history.count("transfers");
        history.trace(|| format!("leadership is handed to {to}"));
    }

    /// A node was given its Raft id.
    pub(crate) fn id_assigned(&self, number: u64, node: Uuid) {
        let mut history = self.history();
        history.trace(|| format!("node {number} is {node}"));
        if history
            .node_ids
            .insert(number, node)
            .is_some_and(|other| other != node)
        {
            history.report(format!("node id {number} was assigned twice"));
        }
    }

    /// The node on this host runs a release that reads formats up to `newest`.
    pub(crate) fn runs_release(&self, host: usize, node: u64, newest: u8) {
        let mut history = self.history();
        history.trace(|| format!("{host} reads formats up to {newest}"));
        history.releases.insert(host, (node, newest));
    }

    pub(crate) fn wiped(&self, host: usize) {
        self.history().releases.remove(&host);
    }

    /// The node of a host is about to be removed.
    pub(crate) fn removal_started(&self, host: usize, node: Uuid) {
        self.history().leaving.insert(node, host);
    }

    /// The removal has finished: the node has stayed, or its host was wiped.
    pub(crate) fn removal_finished(&self, node: Uuid) {
        self.history().leaving.remove(&node);
    }

    /// A node has written to the log that its process is stopping.
    pub(crate) fn announced_stop(&self, host: usize, incarnation: (Uuid, u64)) {
        let mut history = self.history();
        history.count("announced stops");
        if history
            .entries
            .last_key_value()
            .is_some_and(|(_, record)| record.up.contains(&incarnation))
        {
            history.report(format!("{host} announced its stop but is still up"));
        }
    }

    /// A node has got its turn for maintenance, which no other may have.
    pub(crate) fn turn_started(&self, node: Uuid) {
        let mut history = self.history();
        history.count("turns");
        if let Some(other) = history.turn.replace(node) {
            history.report(format!("{node} got its turn during that of {other}"));
        }
    }

    pub(crate) fn turn_finished(&self) {
        self.history().turn = None;
    }

    /// The newest incarnation that has ended.
    pub(crate) fn ended(&self) -> Option<(Uuid, u64)> {
        let history = self.history();
        let up = &history.entries.last_key_value()?.1.up;
        history
            .incarnations
            .iter()
            .rev()
            .find(|incarnation| !up.contains(incarnation))
            .copied()
    }

    /// The index that a request starting now must observe.
    pub(crate) fn min_index(&self) -> u64 {
        self.history().min_index
    }

    /// A write has completed. `min_index` is the value of [`Checker::min_index`] when it started.
    pub(crate) fn write_completed(&self, id: RequestId, min_index: u64, outcome: &Outcome) {
        let mut history = self.history();
        history.count("writes answered");
        let Some(executed) = history.executed.get(&id) else {
            return history.report(format!("{} was acknowledged but never executed", id.0));
        };
        let (index, same) = (executed.index, executed.outcome == *outcome);
        history.min_index = history.min_index.max(index);
        history.trace(|| format!("answered: {index}"));
        if index <= min_index {
            history.report(format!(
                "a write that began after {min_index} was executed at {index}"
            ));
        }
        if !same {
            history.report(format!("the answer to {index} is {outcome:?}"));
        }
    }

    /// A read has returned this state. `min_index` is the value of [`Checker::min_index`] when it
    /// started.
    pub(crate) fn read(&self, min_index: u64, state: &State) {
        let mut history = self.history();
        history.count("reads answered");
        history.trace(|| format!("read: {}", state.index));
        history.min_index = history.min_index.max(state.index);
        if state.index < min_index {
            history.report(format!(
                "a read that began after {min_index} returned the state at {}",
                state.index
            ));
        }
        let stale = history.values.iter().find(|(key, values)| {
            let expected = values
                .range(..=state.index)
                .next_back()
                .map(|(_, value)| value.as_str());
            expected != state.properties.value(key)
        });
        if let Some((key, _)) = stale {
            let text = format!(
                "at {} the property {key} is not what was written",
                state.index
            );
            history.report(text);
        }
    }

    /// Counts an event.
    pub(crate) fn count(&self, what: &'static str) {
        self.history().count(what);
    }

    /// Adds a line to the trace.
    pub(crate) fn trace(&self, what: impl Display) {
        self.history().trace(|| what.to_string());
    }

    /// Reports a broken invariant.
    pub(crate) fn report(&self, what: impl Display) {
        self.history().report(what.to_string());
    }

    pub(crate) fn has_violations(&self) -> bool {
        !self.history().violations.is_empty()
    }

    /// The violations, the trace, and how often each event happened.
    pub(crate) fn verdict(&self) -> (Vec<String>, Vec<String>, BTreeMap<&'static str, u64>) {
        let history = self.history();
        (
            history.violations.clone(),
            history.trace.clone().unwrap_or_default(),
            history.counts.clone(),
        )
    }
}

fn up(state: &State) -> Vec<(Uuid, u64)> {
    state
        .nodes
        .iter()
        .map(|member| (member.node, member.incarnation))
        .collect()
}

fn payload(entry: &Entry) -> Bytes {
    match &entry.payload {
        EntryPayload::Normal(payload) => payload.0.clone(),
        other => Bytes::from(format!("{other}")),
    }
}

impl History {
    fn count(&mut self, what: &'static str) {
        *self.counts.entry(what).or_default() += 1;
    }

    fn trace(&mut self, what: impl FnOnce() -> String) {
        if let Some(trace) = &mut self.trace {
            trace.push(format!("{:.6} {}", now().as_secs_f64(), what()));
        }
    }

    fn report(&mut self, what: String) {
        self.trace(|| format!("VIOLATION: {what}"));
        self.violations
            .push(format!("{:.3} s: {what}", now().as_secs_f64()));
    }

    fn applied(&mut self, host: usize, entry: &Entry, outcome: &Outcome, state: &State) {
        let index = entry.log_id.index;
        let checksum = index
            .is_multiple_of(CHECKSUM_INTERVAL)
            .then(|| state.checksum());
        let record = Applied {
            id: entry.log_id,
            payload: payload(entry),
            outcome: outcome.clone(),
            up: up(state),
            checksum,
        };
        self.trace(|| format!("{host} applied {}: {}", entry.log_id, describe(entry)));
        match self.entries.get(&index) {
            Some(first) => {
                let differs = [
                    (
                        first.id != record.id || first.payload != record.payload,
                        "the committed log",
                    ),
                    (first.outcome != record.outcome, "the outcome"),
                    (first.up != record.up, "the list of live nodes"),
                    (first.checksum != record.checksum, "the state"),
                ];
                let differ: Vec<_> = differs
                    .iter()
                    .filter(|(differs, _)| *differs)
                    .map(|(_, what)| *what)
                    .collect();
                if !differ.is_empty() {
                    self.report(format!(
                        "{} differs at {index} on host {host}",
                        differ.join(" and ")
                    ));
                }
            }
            None => {
                self.first_applied(entry, &record, state);
                self.entries.insert(index, record);
            }
        }
    }

    fn first_applied(&mut self, entry: &Entry, record: &Applied, state: &State) {
        let index = entry.log_id.index;
        if let EntryPayload::Membership(membership) = &entry.payload {
            self.voters = membership.voter_ids().collect();
        }
        let EntryPayload::Normal(_) = &entry.payload else {
            return;
        };

        let LogEntry {
            format, proposal, ..
        } = LogEntry::decode(&record.payload).unwrap();
        if format > OLDEST_SERVED {
            self.check_all_read(index, format);
        }

        let id = proposal.id.unwrap();
        let retry = self.executed.contains_key(&id);
        if retry {
            self.count("retries in the log");
        } else {
            self.executed.insert(
                id,
                Executed {
                    index,
                    outcome: record.outcome.clone(),
                },
            );
        }
        match (proposal.command, &record.outcome) {
            (Command::Properties(properties::Command::Set { key, value }), Ok(_)) if !retry => {
                self.values.entry(key).or_default().insert(index, value);
            }
            (Command::Nodes(Nodes::Up { node, .. }), Ok(Reply::Number(incarnation))) if !retry => {
                self.up(index, node, *incarnation)
            }
            (Command::Nodes(Nodes::Down { node, incarnation }), _) => {
                self.down(index, id, (node, incarnation), &record.up)
            }
            (Command::Nodes(Nodes::RaiseFormat(format)), _) => self.raised(index, format),
            _ => {}
        }
        self.check_sessions(state);
    }

    /// The hosts whose release cannot read the format, with their Raft ids.
    fn unable_to_read(&self, format: u8) -> impl Iterator<Item = (usize, u64)> {
        let releases = self.releases.iter();
        releases
            .filter_map(move |(host, (node, newest))| (*newest < format).then_some((*host, *node)))
    }

    /// A format after the oldest served one locks out no member.
    fn check_all_read(&mut self, index: u64, format: u8) {
        self.count("newer formats");
        let old_hosts: Vec<_> = self
            .unable_to_read(format)
            .map(|(host, _)| host)
            .filter(|host| !self.leaving.values().any(|left| left == host))
            .collect();
        if !old_hosts.is_empty() {
            self.report(format!(
                "a newer format is written at {index} while {old_hosts:?} cannot read it"
            ));
        }
    }

    /// A raise ends in a format that is served, and locks out at most a minority of the voters.
    fn raised(&mut self, index: u64, format: u8) {
        self.count("raises");
        if format < OLDEST_SERVED {
            self.report(format!("format {format} at {index} is not served"));
        }

        let locked_out = self
            .unable_to_read(format)
            .filter(|(_, node)| self.voters.contains(node))
            .count();
        if locked_out * 2 >= self.voters.len() {
            self.report(format!(
                "no majority of the voters reads format {format} at {index}"
            ));
        }
    }

    fn up(&mut self, index: u64, node: Uuid, incarnation: u64) {
        self.count("ups");
        let newest = self
            .incarnations
            .last()
            .map_or(0, |(_, incarnation)| *incarnation);
        if incarnation != index || incarnation <= newest {
            self.report(format!(
                "the incarnation {incarnation} at {index} is not newer than {newest}"
            ));
        }
        self.incarnations.push((node, incarnation));
    }

    /// Declaring an incarnation down ends it and no other one.
    fn down(&mut self, index: u64, id: RequestId, incarnation: (Uuid, u64), up: &[(Uuid, u64)]) {
        self.count("downs");
        let before = self
            .entries
            .range(..index)
            .next_back()
            .map(|(_, record)| record.up.clone())
            .unwrap_or_default();
        let ended = before.contains(&incarnation);
        self.count(if ended {
            "incarnations ended"
        } else {
            "downs of ended incarnations"
        });
        if !before.iter().filter(|other| **other != incarnation).eq(up) {
            self.report(format!(
                "more than the incarnation {} has ended at {index}",
                incarnation.1
            ));
        }
        if let Some(host) = self.down_while_serving.get(&id).filter(|_| ended) {
            self.report(format!(
                "host {host} was declared down at {index} while it served"
            ));
        }
    }

    /// No session belongs to an incarnation that has ended.
    fn check_sessions(&mut self, state: &State) {
        let orphan = state
            .sessions
            .iter()
            .find(|session| !state.nodes.is_up(session.node, session.incarnation));
        if let Some(session) = orphan {
            self.report(format!(
                "at {} there is {} of a dead incarnation",
                state.index, session.jid
            ));
        }
    }
}

/// Describes an entry without values that differ between runs.
fn describe(entry: &Entry) -> String {
    match &entry.payload {
        EntryPayload::Normal(payload) => LogEntry::decode(&payload.0)
            .map_or_else(|error| error.to_string(), |logged| kind(&logged)),
        other => format!("{other}"),
    }
}

fn kind(logged: &LogEntry) -> String {
    match &logged.proposal.command {
        Command::Nodes(Nodes::Up { node, .. }) => format!("up {node}"),
        Command::Nodes(command) => format!("{command:?}"),
        Command::Properties(command) => format!("{command:?}"),
        other => format!(
            "{:?} {}",
            std::mem::discriminant(other),
            logged.proposal.id.unwrap().0
        ),
    }
}
