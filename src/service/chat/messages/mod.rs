//! Messages: server broadcasts, messages between users, and relaying between nodes.
//!
//! ```text
//! post         messages that API callers send
//! changes      their edits and retractions, and clearing a room
//! correction   what an edit keeps of a message
//! group_copies the copies of a message to a group
//! read_state   their read markers
//! retraction   retraction by the author (XEP-0424) or by a moderator (XEP-0425)
//! ```

mod changes;
mod correction;
mod group_copies;
mod post;
mod read_state;
pub mod retraction;

use std::sync::Arc;

use bytes::Bytes;
use hearth_base::jid::Jid;
use hearth_base::telemetry::trace;
use hearth_cluster::{Delivery, RelayError};
use hearth_state::budget::{affordable_inbound, affordable_messages};
use hearth_state::messages::{Archived, Audience, Command as Message, NewMessage};
use hearth_state::sessions::{Announcement, Command as Session};
use hearth_state::{Command, encoding};
use hearth_store::{Keyspace, TableReader};
use uuid::Uuid;

pub use self::changes::ChangeError;
pub use self::post::{Destination, OutgoingMessage};
use crate::chat::archive::ArchiveManager;
use crate::chat::rooms::HISTORY_LENGTH;
use crate::common::backend::Request;
use crate::{AuditText, Backend, Caller, Invalid, ServiceError};

/// How much of a message the audit log shows, in characters.
const AUDIT_BODY_MAX: usize = 1000;

/// Sends, relays and retracts messages.
pub struct MessageManager {
    backend: Arc<Backend>,
    archive: Arc<ArchiveManager>,
}

impl MessageManager {
    pub(crate) fn new(backend: &Arc<Backend>, archive: &Arc<ArchiveManager>) -> Arc<Self> {
        Arc::new(Self {
            backend: Arc::clone(backend),
            archive: Arc::clone(archive),
        })
    }

    /// Sends a message to all connected users.
    ///
    /// # Errors
    /// [`Invalid::Missing`] without a body, or the cluster is unavailable.
    pub async fn broadcast(&self, caller: &Caller, body: &str) -> Result<(), ServiceError> {
        self.announce(caller, None, body).await
    }

    /// Like [`Self::broadcast`], with an optional subject.
    ///
    /// # Errors
    /// As [`Self::broadcast`]. A subject is rejected while the cluster has nodes of older
    /// releases.
    pub async fn announce(
        &self,
        caller: &Caller,
        subject: Option<String>,
        body: &str,
    ) -> Result<(), ServiceError> {
        if body.is_empty() {
            return Err(Invalid::Missing("body").into());
        }

        let mut excerpt: String = body.chars().take(AUDIT_BODY_MAX).collect();
        if excerpt.len() < body.len() {
            excerpt.push_str("...");
        }
        let details = ["jid = all active".into(), format!("message = {excerpt}")];
        let text = AuditText::with_details("send server message", details);

        let command = match subject {
            None => Session::Broadcast(body.into()),
            Some(subject) => Session::Announce(Announcement {
                subject: subject.into(),
                text: body.into(),
            }),
        };
        self.backend
            .execute(Request::audited(caller, text, Command::Sessions(command)))
            .await
    }

    /// Checks that a client's message fits into a log entry, and onto the disks.
    ///
    /// # Errors
    /// [`ServiceError::OverBudget`] or [`ServiceError::DiskFull`].
    pub fn check_message(&self, from: &Jid, message: &NewMessage) -> Result<(), ServiceError> {
        affordable_messages(from, std::slice::from_ref(message), &self.backend.local())?;
        self.backend.check_disk_space()
    }

    /// The same for a message from a component or another server.
    ///
    /// # Errors
    /// [`ServiceError::OverBudget`] or [`ServiceError::DiskFull`].
    pub fn check_inbound(&self, message: &(Jid, NewMessage)) -> Result<(), ServiceError> {
        affordable_inbound(std::slice::from_ref(message), &self.backend.local())?;
        self.backend.check_disk_space()
    }

    /// Writes a session's messages to the log, in order and in as many entries as the budget
    /// requires. Retries until the cluster has applied them.
    ///
    /// # Errors
    /// The messages are rejected permanently, the session has ended, or this node has stopped.
    pub async fn send_messages(
        self: Arc<Self>,
        from: Jid,
        serial: u64,
        messages: Vec<NewMessage>,
    ) -> Result<(), ServiceError> {
        let mut rest = &messages[..];
        while !rest.is_empty() {
            let count = affordable_messages(&from, rest, &self.backend.local())?;
            let (next, later) = rest.split_at(count);
            let command = Command::Messages(Message::Send {
                from: from.clone(),
                serial,
                messages: next.to_vec(),
                history: HISTORY_LENGTH,
            });

            match self
                .backend
                .execute(Request::untracked(command).until_applied())
                .await
            {
                Ok(()) => rest = later,
                // A recipient has joined since the cost was estimated.
                Err(ServiceError::OverBudget(_)) => tokio::task::yield_now().await,
                Err(error) => return Err(error),
            }
        }

        // An untracked command has no request id, so its outcome is not reported. It was refused if
        // the session had ended by then.
        match self.backend.local().sessions.get(&from) {
            Some(session) if session.serial == serial => Ok(()),
            _ => Err(hearth_state::Refusal::SessionNotFound(from.to_string()).into()),
        }
    }

    /// Reads messages from the archive by id, skipping those that no longer exist.
    ///
    /// # Errors
    /// [`ServiceError::Internal`] if the disk fails or a message is damaged.
    pub async fn archived(
        &self,
        mut messages: Vec<u64>,
    ) -> Result<Vec<(u64, Archived)>, ServiceError> {
        self.archived_within(&mut messages, usize::MAX).await
    }

    /// Like [`Self::archived`], but stops once it has read `max_bytes`. `messages` keeps the unread rest.
    ///
    /// # Errors
    /// The archive cannot be read.
    pub async fn archived_within(
        &self,
        messages: &mut Vec<u64>,
        max_bytes: usize,
    ) -> Result<Vec<(u64, Archived)>, ServiceError> {
        let state = self.backend.local();
        let table = Arc::clone(&self.backend.tables);
        // Lost messages are skipped. Reading one would hold up its queue, and disconnect the owner,
        // until an operator accepts the loss.
        let lost = self.backend.cluster.lost_messages();

        let mut unread = messages.clone().into_iter();
        let read = trace::spawn_blocking(move || {
            let kept = unread.by_ref().filter(|id| {
                state.messages.is_visible(*id, Audience::Participants) && lost.locate(*id).is_err()
            });
            (read(table.as_ref(), kept, max_bytes), unread)
        });
        let (read, unread) = read.await.map_err(ServiceError::internal)?;

        *messages = unread.collect();
        read
    }

    /// Relays a best-effort message to another node, outside the log.
    ///
    /// # Errors
    /// See [`RelayError`].
    pub fn send_to_node(&self, node: Uuid, content: Bytes) -> Result<(), RelayError> {
        self.backend.cluster.send(node, content)
    }

    /// Whether another node is up and answers this one.
    pub fn can_reach(&self, node: Uuid) -> bool {
        self.backend.cluster.can_reach(node)
    }

    /// Waits briefly while the queue of [`Self::send_to_node`] is long.
    pub async fn wait_for_relay(&self, node: Uuid) {
        self.backend.cluster.wait_for_relay(node).await;
    }

    /// Sends a request to another node, and waits for the response.
    ///
    /// # Errors
    /// The node is unreachable. It may have received the request.
    pub async fn call_node(&self, node: Uuid, content: Bytes) -> Result<Bytes, RelayError> {
        self.backend.cluster.call(node, content).await
    }

    /// Sets the handler for such requests from other nodes.
    pub fn answer_calls(&self, handler: hearth_cluster::CallHandler) {
        self.backend.cluster.answer_calls(handler);
    }

    /// Waits until another node is unreachable.
    pub async fn wait_unreachable(&self, node: Uuid) {
        self.backend.cluster.wait_unreachable(node).await;
    }

    /// Receives the next messages relayed by other nodes.
    pub async fn receive_from_nodes(&self) -> Option<Delivery> {
        self.backend.cluster.receive().await
    }
}

fn read(
    table: &dyn TableReader,
    mut messages: impl Iterator<Item = u64>,
    max_bytes: usize,
) -> Result<Vec<(u64, Archived)>, ServiceError> {
    let mut found = Vec::new();
    let mut bytes = 0;
    while bytes < max_bytes
        && let Some(id) = messages.next()
    {
        let stored = table.get(Keyspace::Archive, id);
        if let Some(stored) = stored.map_err(ServiceError::internal)? {
            bytes += stored.len();
            let message = encoding::decode(&stored).map_err(ServiceError::internal)?;
            found.push((id, message));
        }
    }
    Ok(found)
}
