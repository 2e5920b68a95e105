//! Why a member has no status, and since when.
//!
//! Each node records the outcome of its requests for the statuses of the others, and the errors that they report when they
//! exit. These records travel in its own status, so every node derives the same reason from the same evidence. They are not in
//! the log, because they are needed most when there is no quorum.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use hearth_base::clock::Timestamp;
use hearth_base::sync::Mutex;
use hearth_raft::{MemberAddress, NodeId};
use hearth_transport::cluster::{Contact, Exit, Fault, StatusRequest, StatusResponse};
use hearth_transport::{DialFailure, io_cause};
use tokio::time::{Instant, timeout};
use tonic::{Code, Status};

use crate::PeerClient;

/// A member is dialed again only if its request has failed within this time, and then gets as long.
const RETRY_TIMEOUT: Duration = Duration::from_millis(800);
/// The longest error that is kept, in characters.
const MAX_DETAIL_LENGTH: usize = 1000;

/// Why a member is absent. If the evidence differs, the earlier variant wins, because it says more.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Reason {
    /// It has exited, because it has committed entries that the leader lacks.
    Diverged,
    /// Its process runs, but waits for a repair before it starts.
    AwaitingRepair,
    OtherSecret,
    /// Another node answers at its address.
    OtherNode,
    /// It has exited after any other fatal error.
    Failed,
    /// Its process runs, but has not opened its data yet.
    Starting,
    Handshake,
    Unresolved,
    Refused,
    NoAnswer,
}

impl Reason {
    pub const ALL: [Self; 10] = [
        Self::Diverged,
        Self::AwaitingRepair,
        Self::OtherSecret,
        Self::OtherNode,
        Self::Failed,
        Self::Starting,
        Self::Handshake,
        Self::Unresolved,
        Self::Refused,
        Self::NoAnswer,
    ];

    /// The name in the API and between nodes.
    pub fn name(self) -> &'static str {
        match self {
            Self::Diverged => "diverged",
            Self::AwaitingRepair => "awaiting_repair",
            Self::OtherSecret => "other_secret",
            Self::OtherNode => "other_node",
            Self::Failed => "fatal_error",
            Self::Starting => "starting",
            Self::Handshake => "handshake_failed",
            Self::Unresolved => "unresolved",
            Self::Refused => "connection_refused",
            Self::NoAnswer => "no_answer",
        }
    }

    /// A reason that only a newer release knows counts as the least specific one.
    fn of(fault: &Fault) -> Self {
        let known = Self::ALL.into_iter().find(|one| one.name() == fault.reason);
        known.unwrap_or(Self::NoAnswer)
    }

    pub(crate) fn with(self, detail: &str) -> Fault {
        Fault {
            reason: self.name().to_owned(),
            detail: detail.chars().take(MAX_DETAIL_LENGTH).collect(),
        }
    }
}

/// Why a member does not answer, and since when.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Absence {
    pub reason: Reason,
    /// The error that the reason is taken from.
    pub detail: String,
    pub since: Timestamp,
}

impl Absence {
    fn new(fault: &Fault, since: i64) -> Self {
        Self {
            reason: Reason::of(fault),
            detail: fault.detail.clone(),
            since: Timestamp(since),
        }
    }

    /// Why one node's calls to a member fail, which may answer the others.
    pub(super) fn of_link(contact: &Contact) -> Option<(NodeId, Self)> {
        let absence = Self::new(contact.failure.as_ref()?, contact.failing_since?);
        Some((contact.node, absence))
    }

    /// The reason with its error, worded like an error.
    pub fn message(&self) -> String {
        let detail = &self.detail;
        match self.reason {
            Reason::Diverged => format!("stopped, because its log has diverged: {detail}"),
            Reason::Failed => format!("stopped after a fatal error: {detail}"),
            Reason::OtherSecret => format!("the cluster secrets differ: {detail}"),
            Reason::OtherNode => format!("another node answers at its address: {detail}"),
            Reason::Handshake => format!("the TLS handshake fails: {detail}"),
            Reason::AwaitingRepair
            | Reason::Starting
            | Reason::Unresolved
            | Reason::Refused
            | Reason::NoAnswer => detail.clone(),
        }
    }

    /// Completes the sentence "The node is …", if the node's process has told more than that it is unreachable.
    pub fn state(&self) -> Option<&str> {
        match self.reason {
            Reason::Diverged => Some("down with a diverged log"),
            Reason::Failed => Some("down after a fatal error"),
            Reason::AwaitingRepair => Some(&self.detail),
            Reason::OtherSecret => Some("running with another cluster secret"),
            Reason::OtherNode
            | Reason::Starting
            | Reason::Handshake
            | Reason::Unresolved
            | Reason::Refused
            | Reason::NoAnswer => None,
        }
    }
}

/// This node's record of each other member. Clones share them.
#[derive(Clone, Default)]
pub(crate) struct Contacts(Arc<Mutex<BTreeMap<NodeId, Contact>>>);

impl Contacts {
    pub(crate) fn all(&self) -> Vec<Contact> {
        self.0.lock().values().cloned().collect()
    }

    /// Whether a member has stopped as diverged, and no new node has taken its address.
    pub(crate) fn has_diverged(&self, node: NodeId) -> bool {
        self.0.lock().get(&node).is_some_and(|contact| {
            let exit = contact.exit.as_ref().and_then(|exit| exit.fault.as_ref());
            exit.map(Reason::of) == Some(Reason::Diverged)
                && contact.failure.as_ref().map(Reason::of) != Some(Reason::OtherNode)
        })
    }

    /// Whether the process that has sent this status has reported its exit since.
    pub(super) fn has_exited(&self, status: &StatusResponse) -> bool {
        let contacts = self.0.lock();
        let exit = contacts
            .get(&status.node)
            .and_then(|contact| contact.exit.as_ref());
        exit.is_some_and(|exit| exit.process == status.process)
    }

    /// Adds what this node knew before its start.
    pub(super) fn restore(&self, saved: &Contact) {
        self.update(saved.node, |own| merge(own, saved));
    }

    /// Keeps only the members that match.
    pub(crate) fn retain(&self, is_member: impl Fn(NodeId) -> bool) {
        self.0.lock().retain(|node, _| is_member(*node));
    }

    fn update<T>(&self, node: NodeId, change: impl FnOnce(&mut Contact) -> T) -> T {
        let mut contacts = self.0.lock();
        let contact = contacts.entry(node).or_default();
        contact.node = node;
        change(contact)
    }

    /// Pings are more frequent than statuses, so they make the time of an absence more precise.
    pub(crate) fn record_ping(&self, node: NodeId, now: Timestamp) {
        self.update(node, |contact| contact.seen = Some(now.millis()));
    }

    /// Records a status, also one that another node has passed on.
    pub(super) fn record_status(&self, status: &StatusResponse, now: Timestamp) {
        self.update(status.node, |contact| {
            contact.seen = Some(now.millis());
            contact.answered = Some(now.millis());
            contact.process = status.process.clone();

            // A process still answers for a moment after it has reported its exit.
            contact.exit.take_if(|exit| exit.process != status.process);
        });
    }

    /// Dates the failed calls anew, once this node knows cluster time. Until then it has used its own clock.
    pub(super) fn redate_failures(&self) {
        for contact in self.0.lock().values_mut() {
            contact.failing_since = contact.failing_since.map(|_| Timestamp::now().millis());
        }
    }

    /// Records the outcome of a direct request for a member's status.
    pub(super) fn record_call(&self, node: NodeId, failure: Option<Fault>, now: Timestamp) {
        self.update(node, |contact| {
            let since = contact.failing_since.unwrap_or(now.millis());
            contact.failing_since = failure.is_some().then_some(since);
            contact.failure = failure;
        });
    }

    /// The time is this node's, because a node that fails to start does not know cluster time.
    pub(crate) fn record_exit(
        &self,
        node: NodeId,
        fault: &Fault,
        process: bytes::Bytes,
        now: Timestamp,
    ) {
        let exit = Exit {
            fault: Some(Reason::of(fault).with(&fault.detail)),
            time: now.millis(),
            process,
        };
        self.update(node, |contact| contact.exit = Some(exit));
    }

    /// Explains a missing status from this node's record and those of the others. It keeps what they know of the past, so
    /// that a rolling restart does not lose it.
    pub(super) fn explain(&self, node: NodeId, others: &[Contact]) -> Option<Absence> {
        let others = || others.iter().filter(|other| other.node == node);
        let own = self.update(node, |own| {
            others().for_each(|other| merge(own, other));
            own.clone()
        });

        let records = || others().chain([&own]);
        let exit = own.exit.iter().flat_map(|exit| &exit.fault);
        let faults = records().flat_map(|one| &one.failure).chain(exit);
        let fault = faults.min_by_key(|fault| (Reason::of(fault), &fault.detail))?;

        // If no running node has seen the member, the first failed call is the earliest that is known.
        let first_failure = records().filter_map(|one| one.failing_since).min();
        Some(Absence::new(fault, own.seen.or(first_failure)?))
    }
}

fn merge(own: &mut Contact, other: &Contact) {
    own.seen = own.seen.max(other.seen);
    if other.answered > own.answered {
        own.answered = other.answered;
        own.process = other.process.clone();
    }

    let exit_time = |contact: &Contact| contact.exit.as_ref().map(|exit| exit.time);
    if exit_time(other) > exit_time(own) {
        own.exit.clone_from(&other.exit);
    }

    // The member has run again since then.
    own.exit
        .take_if(|exit| own.answered > Some(exit.time) && own.process != exit.process);
}

/// Asks a member for its status.
///
/// # Errors
/// Why it does not answer.
pub(super) async fn request_status(
    calls: &PeerClient,
    id: NodeId,
    address: &MemberAddress,
    request: StatusRequest,
    limit: Duration,
) -> Result<StatusResponse, Fault> {
    let at = &address.host_port;
    let started = Instant::now();
    let status = match calls.status(id, address, request, limit).await {
        Ok(response) => return Ok(response),
        Err(status) => status,
    };

    if let Some(fault) = awaited_repair(&status) {
        return Err(fault);
    }

    // A connection that breaks does not say why, and HTTP/2 hides that the peer has rejected this node's certificate. A
    // new connection shows both.
    if started.elapsed() < RETRY_TIMEOUT
        && let Ok(Some(fault)) = timeout(RETRY_TIMEOUT, redial(calls, id, at)).await
    {
        return Err(fault);
    }

    Err(match io_cause(&status) {
        Some(error) => dial_fault(at, error),
        None if status.message() == NOT_JOINED => Reason::Starting.with("its process is starting"),
        None => Reason::NoAnswer.with(&format!("{at}: {}", status.message())),
    })
}

/// How a node refuses calls until it has opened its data.
pub(crate) const NOT_JOINED: &str = "this node has not joined yet";

/// `None` if the member accepts a new connection.
async fn redial(calls: &PeerClient, id: NodeId, at: &str) -> Option<Fault> {
    let error = calls.check_connection(id, at).await.err()?;

    // A node that has lost its identity does not have the member's certificate.
    if DialFailure::of(&error) == DialFailure::OtherNode
        && let Err(status) = calls.status_at(at, RETRY_TIMEOUT).await
        && let Some(fault) = awaited_repair(&status)
    {
        return Some(fault);
    }

    Some(dial_fault(at, &error))
}

/// See [`super::waiting::StartupWait`].
fn awaited_repair(status: &Status) -> Option<Fault> {
    let is_waiting = status.code() == Code::FailedPrecondition;
    is_waiting.then(|| Reason::AwaitingRepair.with(status.message()))
}

fn dial_fault(at: &str, error: &io::Error) -> Fault {
    let reason = match DialFailure::of(error) {
        DialFailure::Unresolved => Reason::Unresolved,
        DialFailure::Refused => Reason::Refused,
        DialFailure::OtherSecret => Reason::OtherSecret,
        DialFailure::OtherNode => Reason::OtherNode,
        DialFailure::Handshake => Reason::Handshake,
        DialFailure::Network => Reason::NoAnswer,
    };
    reason.with(&format!("{at}: {error}"))
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;

    const MEMBER: NodeId = 3;

    fn answers(contacts: &Contacts, process: &'static str, time: i64) {
        let status = StatusResponse {
            node: MEMBER,
            process: process.into(),
            ..StatusResponse::default()
        };
        contacts.record_status(&status, Timestamp(time));
        contacts.record_call(MEMBER, None, Timestamp(time));
    }

    fn fails(contacts: &Contacts, reason: Reason, time: i64) {
        contacts.record_call(MEMBER, Some(reason.with("error")), Timestamp(time));
    }

    fn exits(contacts: &Contacts, reason: Reason, process: &'static str, time: i64) {
        contacts.record_exit(
            MEMBER,
            &reason.with("error"),
            process.into(),
            Timestamp(time),
        );
    }

    /// The reason and the time, on which both nodes must agree.
    fn agreed(one: &Contacts, other: &Contacts) -> (Reason, i64) {
        let (of_one, of_other) = (one.all(), other.all());
        let absence = one.explain(MEMBER, &of_other).unwrap();
        assert_eq!(other.explain(MEMBER, &of_one).unwrap(), absence);
        (absence.reason, absence.since.millis())
    }

    #[test]
    fn nodes_with_different_evidence_agree_on_the_reason_and_the_time() {
        let (one, other) = (Contacts::default(), Contacts::default());
        fails(&one, Reason::NoAnswer, 20);
        fails(&other, Reason::Refused, 21);
        fails(&one, Reason::NoAnswer, 25);
        assert_eq!(agreed(&one, &other), (Reason::Refused, 20));

        answers(&one, "first", 30);
        other.record_ping(MEMBER, Timestamp(32));
        fails(&one, Reason::OtherSecret, 40);
        assert_eq!(agreed(&one, &other), (Reason::OtherSecret, 32));
    }

    #[test]
    fn an_exit_outlasts_the_last_answers_of_its_process_and_a_restart_of_its_witness() {
        let (witness, other) = (Contacts::default(), Contacts::default());
        exits(&witness, Reason::Diverged, "first", 10);
        for contacts in [&witness, &other] {
            answers(contacts, "first", 11);
            fails(contacts, Reason::Refused, 12);
        }
        assert_eq!(agreed(&witness, &other), (Reason::Diverged, 11));

        let restarted = Contacts::default();
        fails(&restarted, Reason::Refused, 50);
        assert_eq!(agreed(&restarted, &other), (Reason::Diverged, 11));
        assert!(restarted.has_diverged(MEMBER));

        fails(&restarted, Reason::OtherNode, 60);
        assert!(!restarted.has_diverged(MEMBER), "its directory was emptied");
    }

    #[test]
    fn an_exit_is_forgotten_once_any_node_has_heard_from_a_later_process() {
        let (one, other) = (Contacts::default(), Contacts::default());
        for contacts in [&one, &other] {
            exits(contacts, Reason::Failed, "first", 10);
        }
        answers(&one, "second", 20);
        for contacts in [&one, &other] {
            fails(contacts, Reason::Refused, 30);
        }
        assert_eq!(agreed(&one, &other), (Reason::Refused, 20));
    }
}
