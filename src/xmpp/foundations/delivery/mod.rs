//! The path of a stanza from sender to recipient. It starts in `message` or `muc`, and `dispatcher`
//! takes it from the log.
//!
//! ```text
//! message ─▶ submission ─▶ Raft log ─▶ dispatcher ─▶ outbox ─▶ backlog ─▶ client
//! ```
//!
//! The sender's message is acknowledged once it is committed. Every node applies it, and delivers it
//! to its own clients. A message to a user stays in the replicated state until a recipient's node
//! reports that its client has received it. If the session ends first, or its node fails, the message
//! goes to the user's other sessions or to the offline queue, so it can arrive twice. Groupchat
//! messages are not tracked in this way: a client that rejoins gets them from the room's history.
//!
//! ```text
//! handling     which messages are stored, and which are copied
//! submission   batches one client's messages and proposes them
//! stanzas      builds the stanzas that several modules deliver
//! archive      reads the messages that queues refer to by number
//! outbox       the bounded outgoing queue of one client
//! backlog      the ordered items that are waiting to be written to a client
//! deferred     the newest stanzas that a client has missed, where the state cannot reproduce them
//! coalescing   the cost of a queued stanza; replaces outdated presence in the queues of links
//! ```

pub(crate) mod archive;
pub(crate) mod backlog;
pub(crate) mod coalescing;
mod deferred;
pub(crate) mod handling;
pub(crate) mod outbox;
pub(crate) mod stanzas;
pub(crate) mod submission;

/// The unique id of an IQ push that notifies clients of an event.
#[derive(Clone, Copy, Debug)]
pub(crate) struct PushId {
    /// The log index of the event.
    pub index: u64,
    /// The event's position in its batch.
    pub at: usize,
}

impl std::fmt::Display for PushId {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}-{}", self.index, self.at)
    }
}
