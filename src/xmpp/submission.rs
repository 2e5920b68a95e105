//! Messages of one client on their way into the log.
//!
//! One command is under way at a time and has all that came before it was sent. So the order is
//! kept, and nothing is sent twice: a command that is repeated has the same numbers.

use std::future::poll_fn;
use std::pin::Pin;
use std::sync::Arc;

use crate::actions::{Service, ServiceError};
use crate::base::jid::Jid;
use crate::state::messages::{NewMessage, TOGETHER_MAX};

/// How many bytes of messages go together, and how many may wait.
const BYTES_MAX: usize = 512 << 10;

type Work = Pin<Box<dyn Future<Output = Result<(), ServiceError>> + Send>>;

#[derive(Default)]
pub struct Submission {
    waiting: Vec<NewMessage>,
    bytes: usize,
    /// The number of the first message that is under way, and the work.
    under_way: Option<(u64, Work)>,
    /// Whether others may not have heard of the last message yet.
    pub is_untold: bool,
}

impl Submission {
    /// Whether another message can be taken. Otherwise the client has to wait.
    pub fn has_room(&self) -> bool {
        self.waiting.len() < TOGETHER_MAX && self.bytes < BYTES_MAX
    }

    pub fn is_empty(&self) -> bool {
        self.waiting.is_empty() && self.under_way.is_none()
    }

    /// The number of the first message that is not in the log yet.
    pub fn first(&self) -> Option<u64> {
        let first = self.under_way.as_ref().map(|(first, _)| *first);
        first.or_else(|| self.waiting.first().map(|message| message.number))
    }

    pub fn push(&mut self, message: NewMessage) {
        self.is_untold = true;
        self.bytes += message.stanza.len();
        self.waiting.push(message);
    }

    /// Brings messages into the log; returns when some are there, or never if there are none. It
    /// can be given up and called again.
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
