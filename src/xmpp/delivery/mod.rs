//! The path of a stanza from sender to recipient. It starts in `message` or `muc`, and `dispatcher`
//! takes it from the log.
//!
//! ```text
//! message ─▶ submission ─▶ Raft log ─▶ dispatcher ─▶ outbox ─▶ backlog ─▶ client
//! ```
//!
//! ```text
//! handling     which messages are stored, and which are copied
//! submission   batches one client's messages and proposes them
//! stanzas      builds the stanzas that several modules deliver
//! outbox       the bounded outgoing queue of one client
//! backlog      the ordered items that are waiting to be written to a client
//! coalescing   replaces outdated presence in the queues of clients and links
//! routing      routes stanzas that bypass the Raft log
//! barrier      waits until routed stanzas have arrived
//! parcels      what nodes tell each other about other servers and requests
//! requests     IQ requests of the server itself, whose response can arrive at any node
//! directed     tracks the directed presence that local clients have received
//! ```

pub(crate) mod backlog;
pub(crate) mod barrier;
pub(crate) mod coalescing;
pub(crate) mod directed;
pub(crate) mod handling;
pub(crate) mod outbox;
pub(crate) mod parcels;
pub(crate) mod requests;
pub(crate) mod routing;
pub(crate) mod stanzas;
pub(crate) mod submission;

use std::sync::Arc;
use std::sync::atomic::Ordering;

use hearth_state::sessions::Session;

use crate::server::Server;
use crate::session::clients::Client;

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

impl Server {
    /// The client of a session, if this node delivers events to it. The state may be ahead of the
    /// dispatcher and already show the session on another node.
    pub(crate) fn local_client(&self, session: &Session) -> Option<Arc<Client>> {
        let client = self.clients.get(session.stream)?;
        let is_match = match client.session.get() {
            Some((_, serial)) => *serial == session.serial,
            // The client is still binding, so the stream id and the node identify it.
            None => session.node == self.service.own_node(),
        };
        (is_match && client.is_local.load(Ordering::Relaxed)).then_some(client)
    }
}
