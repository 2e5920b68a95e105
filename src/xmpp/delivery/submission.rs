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
use hearth_state::messages::{NewMessage, TOGETHER_MAX};

/// The maximum size of a batch, and thus of the queue, in bytes.
const BYTES_MAX: usize = 512 << 10;

type Work = Pin<Box<dyn Future<Output = Result<(), ServiceError>> + Send>>;

#[derive(Default)]
pub struct Submission {
    waiting: Vec<NewMessage>,
    bytes: usize,
    /// The sequence number of the first in-flight message, and the pending proposal.
    under_way: Option<(u64, Work)>,
    /// Whether the last message may not have been dispatched to its recipients yet.
    pub is_untold: bool,
}

impl Submission {
    /// Whether another message can be queued. Otherwise the client must wait.
    pub fn has_room(&self) -> bool {
        self.waiting.len() < TOGETHER_MAX && self.bytes < BYTES_MAX
    }

    pub fn is_empty(&self) -> bool {
        self.waiting.is_empty() && self.under_way.is_none()
    }

    /// The sequence number of the first uncommitted message.
    pub fn first(&self) -> Option<u64> {
        let first = self.under_way.as_ref().map(|(first, _)| *first);
        first.or_else(|| self.waiting.first().map(|message| message.number))
    }

    pub fn push(&mut self, message: NewMessage) {
        self.is_untold = true;
        self.bytes += message.stanza.len();
        self.waiting.push(message);
    }

    /// Proposes the queued messages and returns when a batch is committed. Never returns if there
    /// are none. Cancel safe.
    pub async fn advance(
        &mut self,
        service: &Arc<Service>,
        jid: &Jid,
        serial: u64,
    ) -> Result<(), ServiceError> {
        if self.under_way.is_none()
            && let Some(first) = self.waiting.first()
        {
            let first = first.number;
            let messages = std::mem::take(&mut self.waiting);
            self.bytes = 0;
            let work = Arc::clone(service).send_messages(jid.clone(), serial, messages);
            self.under_way = Some((first, Box::pin(work)));
        }
        let Some((_, work)) = &mut self.under_way else {
            return std::future::pending().await;
        };
        let done = poll_fn(|cx| work.as_mut().poll(cx)).await;
        self.under_way = None;
        done
    }
}
