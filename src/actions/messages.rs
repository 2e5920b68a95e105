//! Messages: to everybody, between users, and from node to node.

use std::sync::Arc;

use bytes::Bytes;
use uuid::Uuid;

use crate::base::jid::Jid;
use crate::cluster::{Delivery, RelayError, Unavailable};
use crate::raft::{LedgerReader, Space};
use crate::state::budget::affordable_messages;
use crate::state::messages::{Archived, Command as Message, NewMessage};
use crate::state::sessions::{Announcement, Command as Session};
use crate::state::{Command, encoding};

use super::{AuditText, Caller, Invalid, Service, ServiceError};

/// How much of a message the audit log shows, in characters.
const NOTED_MAX: usize = 1000;

impl Service {
    /// Sends a message to everybody who is connected.
    ///
    /// # Errors
    /// [`Invalid::Missing`] without a body, or the cluster cannot answer.
    pub async fn broadcast(&self, caller: &Caller, body: &str) -> Result<(), ServiceError> {
        self.announce(caller, None, body).await
    }

    /// As [`Service::broadcast`], perhaps with a subject.
    ///
    /// # Errors
    /// As [`Service::broadcast`]. While nodes of older releases take part, there can be no subject.
    pub async fn announce(
        &self,
        caller: &Caller,
        subject: Option<String>,
        body: &str,
    ) -> Result<(), ServiceError> {
        if body.is_empty() {
            return Err(Invalid::Missing("body").into());
        }
        let mut noted: String = body.chars().take(NOTED_MAX).collect();
        if noted.len() < body.len() {
            noted.push_str("...");
        }
        let details = ["jid = all active".into(), format!("message = {noted}")];
        let text = AuditText::with("send server message", details);
        let command = match subject {
            None => Session::Broadcast(body.into()),
            Some(subject) => Session::Announce(Announcement {
                subject: subject.into(),
                text: body.into(),
            }),
        };
        self.act(caller, text, Command::Sessions(command)).await
    }

    /// Checks that a client's message fits into a log entry.
    ///
    /// # Errors
    /// [`ServiceError::OverBudget`]
    pub fn check_message(&self, from: &Jid, message: &NewMessage) -> Result<(), ServiceError> {
        affordable_messages(from, std::slice::from_ref(message), &self.local())?;
        Ok(())
    }

    /// Brings messages of a session into the log, in order and in as many entries as the budget requires.
    /// It retries until the cluster has done it.
    ///
    /// # Errors
    /// They can never get there, or this node has stopped.
    pub async fn send_messages(
        self: Arc<Self>,
        from: Jid,
        serial: u64,
        messages: Vec<NewMessage>,
    ) -> Result<(), ServiceError> {
        let mut rest = &messages[..];
        while !rest.is_empty() {
            let (next, later) = rest.split_at(affordable_messages(&from, rest, &self.local())?);
            let command = Command::Messages(Message::Send {
                from: from.clone(),
                serial,
                messages: next.to_vec(),
                history: self.history_length(),
            });
            match self.act_repeatedly(command).await {
                Ok(()) => rest = later,
                // Somebody has joined since the estimate.
                Err(ServiceError::OverBudget(_)) => tokio::task::yield_now().await,
                Err(ServiceError::Unavailable(Unavailable::NoMajority | Unavailable::TooSlow)) => {
                    self.lease().acquired().await;
                }
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }

    /// Reads messages from the archive by their numbers. Those that are not there any more are left
    /// out.
    ///
    /// # Errors
    /// [`ServiceError::Internal`] if the disk fails or a message is damaged.
    pub async fn archived(
        &self,
        mut messages: Vec<u64>,
    ) -> Result<Vec<(u64, Archived)>, ServiceError> {
        let state = self.local();
        messages.retain(|id| !state.messages.erased.contains(*id));
        let ledger = Arc::clone(&self.parts.ledgers);
        let read = move || read(ledger.as_ref(), &messages);
        let read = tokio::task::spawn_blocking(read).await;
        read.map_err(ServiceError::internal)?
    }

    /// Sends something to another node, without the log.
    ///
    /// # Errors
    /// See [`RelayError`].
    pub fn send(&self, node: Uuid, content: Bytes) -> Result<(), RelayError> {
        self.parts.cluster.send(node, content)
    }

    /// Waits until another node cannot be reached.
    pub async fn lost(&self, node: Uuid) {
        self.parts.cluster.lost(node).await;
    }

    /// What other nodes send to this one.
    pub async fn receive(&self) -> Option<Delivery> {
        self.parts.cluster.receive().await
    }
}

fn read(ledger: &dyn LedgerReader, messages: &[u64]) -> Result<Vec<(u64, Archived)>, ServiceError> {
    let mut found = Vec::with_capacity(messages.len());
    for id in messages {
        let stored = ledger.get(Space::Archive, *id);
        if let Some(stored) = stored.map_err(ServiceError::internal)? {
            let archived = encoding::decode(&stored).map_err(ServiceError::internal)?;
            found.push((*id, archived));
        }
    }
    Ok(found)
}
