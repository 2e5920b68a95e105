//! What the connections to and from other servers write to the log.

use std::sync::Arc;

use hearth_base::jid::{BareJid, Domain, Jid};
use hearth_state::budget::affordable_inbound;
use hearth_state::directed_presence::Directed;
use hearth_state::federation::{Command as Change, Gateway, LinkId, LinkState};
use hearth_state::messages::{self, Message, NewMessage, RemoteMessages};
use hearth_state::{Command, Refusal, Reply};

use super::FederationManager;
use crate::ServiceError;
use crate::chat::rooms::HISTORY_LENGTH;
use crate::common::backend::Request;

impl FederationManager {
    /// This run of this node, as a gateway.
    ///
    /// # Errors
    /// The node has not joined its cluster.
    pub async fn own_gateway(&self) -> Result<Gateway, ServiceError> {
        Ok(Gateway {
            node: self.backend.node,
            incarnation: self.backend.incarnation().await?,
        })
    }

    /// Records whether this node is a gateway, unless the state already says so.
    ///
    /// # Errors
    /// The cluster is unavailable.
    pub async fn announce(&self, gateway: Option<Gateway>) -> Result<(), ServiceError> {
        let state = self.backend.local();
        let node = self.backend.node;
        if state.federation.gateway(node) == gateway.as_ref() {
            return Ok(());
        }

        let change = gateway.map_or(Change::RemoveGateway(node), Change::AddGateway);
        self.backend
            .execute(Request::untracked(Command::Federation(change)))
            .await
    }

    /// Removes the stanzas up to `last` from a link's queue.
    ///
    /// # Errors
    /// This node has stopped.
    pub async fn confirm(&self, link: LinkId, last: u64) -> Result<(), ServiceError> {
        let command = Command::Federation(Change::Confirm((link, last)));
        self.backend
            .execute(Request::untracked(command).until_applied())
            .await
    }

    /// Removes queued stanzas by id, and delivers an error message for each.
    ///
    /// # Errors
    /// This node has stopped.
    pub async fn return_stanzas(
        &self,
        link: &LinkId,
        mut returned: &[(u64, Option<Message>)],
    ) -> Result<(), ServiceError> {
        let mut count = hearth_state::federation::MAX_RETURNED;
        while !returned.is_empty() {
            let (next, later) = returned.split_at(count.min(returned.len()));
            let command =
                Command::Federation(Change::ReturnToSender((link.clone(), next.to_vec())));
            match self
                .backend
                .execute(Request::untracked(command).until_applied())
                .await
            {
                Ok(()) => returned = later,
                Err(ServiceError::OverBudget(_)) if count > 1 => count /= 2,
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }

    /// Queues the error stanzas for refused messages of a peer. Returns false if the queue has no room for them.
    pub async fn bounce(&self, link: &LinkId, errors: Vec<Arc<str>>) -> bool {
        let command = Command::Federation(Change::Bounce((link.clone(), errors)));
        let request = Request::as_node(command).until_applied();
        self.backend.execute(request).await.is_ok()
    }

    /// Records the state of a link, if it has changed.
    ///
    /// # Errors
    /// The cluster is unavailable.
    pub async fn set_status(&self, link: &LinkId, new: LinkState) -> Result<(), ServiceError> {
        let state = self.backend.local();
        if state
            .federation
            .status(link)
            .is_some_and(|old| old.state == new)
        {
            return Ok(());
        }
        let command = Command::Federation(Change::SetStatus((link.clone(), new)));
        self.backend.execute(Request::untracked(command)).await
    }

    /// Records that an address at another server has a session's directed presence, or no longer has it.
    ///
    /// # Errors
    /// There are too many such addresses, or the cluster is unavailable.
    pub async fn set_directed(
        &self,
        directed: Directed,
        is_available: bool,
    ) -> Result<(), ServiceError> {
        let is_known = self.backend.local().federation.directed.contains(&directed);
        let change = match (is_known, is_available) {
            (false, true) => Change::AddDirected(Box::new(directed)),
            (true, false) => Change::RemoveDirected(Box::new(directed)),
            _ => return Ok(()),
        };
        let executed = self
            .backend
            .execute(Request::as_node(Command::Federation(change)));
        executed.await
    }

    /// The incarnation of this node. One that has just started waits until the log has it.
    ///
    /// # Errors
    /// The cluster is unavailable.
    pub async fn incarnation(&self) -> Result<u64, ServiceError> {
        self.backend.incarnation().await
    }

    /// Writes the messages of another server to the log, in order and in as many entries as the budget
    /// requires. Returns the position of each that was refused, and why.
    ///
    /// # Errors
    /// This node has stopped.
    pub async fn receive(
        &self,
        peer: &Domain,
        messages: &[(Jid, NewMessage)],
    ) -> Result<Vec<(usize, ServiceError)>, ServiceError> {
        let mut done = 0;
        let mut refused = Vec::new();

        while let Some(rest) = messages.get(done..).filter(|rest| !rest.is_empty()) {
            let count = match affordable_inbound(rest, &self.backend.local()) {
                Ok(count) => count,
                // The first message alone exceeds the budget.
                Err(over) => {
                    refused.push((done, over.into()));
                    done += 1;
                    continue;
                }
            };

            let refusals = match self.propose_received(peer, &rest[..count]).await {
                Ok(refusals) => refusals,
                // A recipient has logged in since the cost was estimated.
                Err(ServiceError::OverBudget(_)) => {
                    tokio::task::yield_now().await;
                    continue;
                }
                Err(error) => return Err(error),
            };

            let refusals = (done..).zip(refusals);
            refused.extend(refusals.filter_map(|(at, refusal)| Some((at, refusal?.into()))));
            done += count;
        }
        Ok(refused)
    }

    /// Writes one log entry, and returns for each message whether it was refused. A refusal of the entry counts for all.
    async fn propose_received(
        &self,
        peer: &Domain,
        messages: &[(Jid, NewMessage)],
    ) -> Result<Vec<Option<Refusal>>, ServiceError> {
        let inbound = RemoteMessages {
            peer: BareJid::new(None, peer),
            messages: messages.to_vec(),
            history: HISTORY_LENGTH,
        };
        let command = Command::Messages(messages::Command::ReceiveRemote(Box::new(inbound)));
        let request = Request::as_node(command).until_applied();

        match self.backend.execute_with_reply(request).await {
            Ok(Reply::Each(refusals)) => Ok(refusals),
            Ok(other) => Err(ServiceError::Internal(format!(
                "expected a list, got {other:?}"
            ))),
            Err(ServiceError::Refused(refusal)) => Ok(vec![Some(refusal); messages.len()]),
            Err(error) => Err(error),
        }
    }
}
