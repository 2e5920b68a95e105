//! The messages that collections have offered during one command. They are delivered in batches, once all effects are done.

use std::collections::VecDeque;
use std::sync::Arc;

use crate::messages::{MAX_MESSAGES_PER_COMMAND, Message, Posted};

#[derive(Debug, Default)]
pub(super) struct Offers {
    queue: VecDeque<Arc<Message>>,
    /// Whether the next output is that of a batch.
    is_delivering: bool,
    tally: Posted,
}

impl Offers {
    pub(super) fn push(&mut self, message: Arc<Message>) {
        self.queue.push_back(message);
    }

    /// The next batch to deliver.
    pub(super) fn take_batch(&mut self) -> Option<Vec<Arc<Message>>> {
        let count = self.queue.len().min(MAX_MESSAGES_PER_COMMAND);
        self.is_delivering = count > 0;
        self.is_delivering
            .then(|| self.queue.drain(..count).collect())
    }

    /// Counts the reply to a batch. Returns false if no batch was being delivered.
    pub(super) fn count_if_delivering(&mut self, reply: &Posted) -> bool {
        let is_delivering = std::mem::take(&mut self.is_delivering);
        if is_delivering {
            self.tally.accepted += reply.accepted;
            self.tally.rejected += reply.rejected;
        }
        is_delivering
    }

    /// The sum of all batches, if any of their messages was refused.
    pub(super) fn take_refusals(&mut self) -> Option<Posted> {
        Some(std::mem::take(&mut self.tally)).filter(|tally| tally.rejected > 0)
    }
}
