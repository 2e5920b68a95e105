//! Batches one client's messages and proposes them to the Raft log.
//!
//! Only one command is in flight at a time, and it contains all messages that were queued when it
//! was proposed. This preserves order. Retries are deduplicated, because a repeated command has the
//! same sequence numbers.

use std::future::poll_fn;
use std::pin::Pin;
use std::sync::Arc;

use hearth_base::jid::Jid;
use hearth_service::{Service, ServiceError};
use hearth_state::messages::{MAX_MESSAGES_PER_COMMAND, NewMessage};
use hearth_xml::Element;

/// The maximum size of a batch, and thus of the queue, in bytes.
const BYTES_MAX: usize = 512 << 10;

type PendingProposal = Pin<Box<dyn Future<Output = Result<(), ServiceError>> + Send>>;

/// How a message is handled.
pub(crate) enum MessageOutcome {
    /// It must be proposed to the log.
    Logged(NewMessage),
    /// It has been handled. Holds the response to the client, if any.
    Done(Option<Element>),
}

/// The messages that have been proposed, but not committed yet.
struct ProposedBatch {
    /// The sequence number of the first one.
    first: u64,
    proposal: PendingProposal,
}

#[derive(Default)]
pub(crate) struct Submission {
    queued: Vec<NewMessage>,
    bytes: usize,
    in_flight: Option<ProposedBatch>,
    /// The sequence number of the first message whose proposal has failed. Acknowledgements stop
    /// short of it.
    failed: Option<u64>,
    /// Whether the last message may not have been dispatched to its recipients yet.
    pub has_undispatched: bool,
    /// The node to which a stanza for a component or another server may still be on its way,
    /// outside the log.
    pub routed_to: Option<uuid::Uuid>,
}

impl Submission {
    /// Whether another message can be queued. Otherwise the client must wait.
    pub(crate) fn has_room(&self) -> bool {
        self.queued.len() < MAX_MESSAGES_PER_COMMAND && self.bytes < BYTES_MAX
    }

    /// How many messages have not been proposed yet.
    pub(crate) fn queued(&self) -> usize {
        self.queued.len()
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.queued.is_empty() && self.in_flight.is_none()
    }

    /// The sequence number of the first uncommitted message.
    pub(crate) fn first(&self) -> Option<u64> {
        let in_flight = self.in_flight.as_ref().map(|batch| batch.first);
        let queued = self.queued.first().map(|message| message.number);
        self.failed.or(in_flight).or(queued)
    }

    pub(crate) fn push(&mut self, message: NewMessage) {
        self.has_undispatched = true;
        self.bytes += message.stanza.len();
        self.queued.push(message);
    }

    /// Proposes the queued messages and returns when a batch is committed. Never returns if there
    /// are none. Cancel safe.
    pub(crate) async fn advance(
        &mut self,
        service: &Arc<Service>,
        jid: &Jid,
        serial: u64,
    ) -> Result<(), ServiceError> {
        if self.in_flight.is_none() {
            self.in_flight = self.propose_queued(service, jid, serial);
        }
        self.wait_for_batch().await
    }

    /// Waits for the outcome of the batch in flight. Never returns if there is none. Cancel safe.
    async fn wait_for_batch(&mut self) -> Result<(), ServiceError> {
        let Some(batch) = &mut self.in_flight else {
            return std::future::pending().await;
        };

        // The proposal stays in `self`, so that it survives if this future is cancelled.
        let committed = poll_fn(|cx| batch.proposal.as_mut().poll(cx)).await;
        if committed.is_err() {
            self.failed = self.first();

            // The state keeps only the number of the last message, and `<failed h=…/>` reports all up
            // to it as handled. Committing a later message would therefore cover the failed ones.
            self.queued.clear();
            self.bytes = 0;
        }
        self.in_flight = None;
        committed
    }

    /// Turns all queued messages into one batch. `None` if there are none.
    fn propose_queued(
        &mut self,
        service: &Service,
        jid: &Jid,
        serial: u64,
    ) -> Option<ProposedBatch> {
        let first = self.queued.first()?.number;
        let messages = std::mem::take(&mut self.queued);
        self.bytes = 0;

        let proposal = Arc::clone(&service.messages).send_messages(jid.clone(), serial, messages);
        Some(ProposedBatch {
            first,
            proposal: Box::pin(proposal),
        })
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use hearth_state::messages::Handling;

    use super::*;

    #[tokio::test]
    async fn nothing_is_left_to_propose_behind_a_failed_batch() {
        let mut submission = Submission {
            in_flight: Some(ProposedBatch {
                first: 3,
                proposal: Box::pin(async { Err(ServiceError::Overloaded) }),
            }),
            ..Submission::default()
        };
        submission.push(NewMessage {
            number: 4,
            to: Jid::parse("bob@example.org").unwrap(),
            stanza: "<message/>".into(),
            handling: Handling::default(),
            room: None,
        });

        assert!(submission.wait_for_batch().await.is_err());
        assert!(submission.is_empty());
        assert_eq!(submission.first(), Some(3));
    }
}
