//! Emits the messages of a dump in chronological order, without duplicates.
//!
//! Other servers store some messages twice: once for each of the two users, or both in the archive
//! and as an offline message.

use std::collections::VecDeque;

use hearth_base::clock::Timestamp;
use hearth_service::import::line::{Line, Message};
use hearth_state::audit::ImportId;
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

use super::problem::Result;
use super::spool::Spool;

/// The maximum difference between the timestamps of two copies of a message, in milliseconds.
pub(crate) const COPY_WINDOW_MS: i64 = 60_000;
/// The maximum number of recent messages that each new message is compared with.
pub(crate) const COPY_WINDOW_MESSAGES: usize = 10_000;

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct SpooledMessage {
    pub message: Message,
    /// A hash that is equal for all copies of the message.
    pub same: [u8; 16],
    /// Whether the other user may have a separate copy.
    pub is_copied: bool,
}

impl SpooledMessage {
    /// Copies are identified by the two bare JIDs and by `texts`.
    pub(crate) fn new(message: Message, texts: &[&str], is_copied: bool) -> Self {
        let bare = |jid: &str| jid.split('/').next().unwrap_or_default().to_lowercase();
        let mut hash = Sha256::new();
        let jids = [bare(&message.from), bare(&message.to)];
        for text in jids.iter().map(String::as_str).chain(texts.iter().copied()) {
            hash.update((text.len() as u64).to_be_bytes());
            hash.update(text);
        }
        let hash = hash.finalize();
        Self {
            same: std::array::from_fn(|at| hash[at]),
            message,
            is_copied,
        }
    }

    fn is_copy_of(&self, other: &Self) -> bool {
        self.same == other.same
            && (self.message.waits != other.message.waits || (self.is_copied && other.is_copied))
    }
}

/// The sequence of a dump's messages. A cluster knows them only by their position, so the sequence
/// that belongs to an import id must never change.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum MessageOrder {
    Chronological,
    /// The messages that Hearth 0.4 and earlier sent, followed by the room messages that they left out.
    Former,
}

/// The id of the chronological sequence of a dump whose former sequence is different.
pub(crate) fn chronological_id(former: ImportId) -> ImportId {
    Sha256::digest(former).into()
}

/// Sorted by time, then by the source server's sequence number.
pub(crate) type MessageSpool = Spool<(i64, i64), SpooledMessage>;

/// Passes the deduplicated messages to `sink`.
pub(crate) fn emit(messages: MessageSpool, sink: &mut dyn FnMut(Line) -> Result<()>) -> Result<()> {
    deduplicate(messages, sink, &mut |_, _| {})
}

/// Like [`emit`], and tells `observe` of each message whether it is dropped as a copy.
pub(crate) fn deduplicate(
    messages: MessageSpool,
    sink: &mut dyn FnMut(Line) -> Result<()>,
    observe: &mut dyn FnMut(&Message, bool),
) -> Result<()> {
    let mut window: VecDeque<SpooledMessage> = VecDeque::new();
    for next in messages.sorted()? {
        let next = next?;
        let now = next.message.at.0;
        while window.len() >= COPY_WINDOW_MESSAGES
            || window
                .front()
                .is_some_and(|first| first.message.at.0 < now.saturating_sub(COPY_WINDOW_MS))
        {
            if let Some(first) = window.pop_front() {
                sink(Line::Message(first.message))?;
            }
        }

        let original = window.iter_mut().rev().find(|other| next.is_copy_of(other));
        observe(&next.message, original.is_some());
        match original {
            Some(other) => other.message.waits |= next.message.waits,
            None => window.push_back(next),
        }
    }

    window
        .into_iter()
        .try_for_each(|one| sink(Line::Message(one.message)))
}

/// A digest of all messages of a dump that is independent of their order.
#[derive(Clone, Debug, Default)]
pub(crate) struct MessageDigest {
    sum: [u64; 4],
    count: u64,
    /// The time of the oldest message.
    pub oldest: Option<Timestamp>,
}

impl MessageDigest {
    /// Adds a message, given as the strings that identify it.
    pub(crate) fn add<'t>(
        &mut self,
        at: Option<Timestamp>,
        texts: impl IntoIterator<Item = &'t str>,
    ) {
        self.oldest = self.oldest.into_iter().chain(at).min();
        let mut hash = Sha256::new();
        for text in texts {
            hash.update((text.len() as u64).to_be_bytes());
            hash.update(text);
        }
        let hash: [u8; 32] = hash.finalize().into();
        for (sum, part) in self.sum.iter_mut().zip(hash.chunks_exact(8)) {
            let part = part.try_into().map(u64::from_be_bytes).unwrap_or_default();
            *sum = sum.wrapping_add(part);
        }
        self.count += 1;
    }

    pub(crate) fn count(&self) -> u64 {
        self.count
    }

    pub(crate) fn digest(&self) -> ImportId {
        let mut hash = Sha256::new();
        hash.update(self.count.to_be_bytes());
        for sum in self.sum {
            hash.update(sum.to_be_bytes());
        }
        hash.finalize().into()
    }
}
