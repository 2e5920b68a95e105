//! Session handover between nodes (XEP-0198 §5), when a client resumes on another node or its node
//! shuts down.
//!
//! 1. The new node registers the client and proposes moving the session to itself (`target`).
//! 2. Each node applies the move in log order. The old node dispatches the events before it,
//!    the new node those after it.
//! 3. The old node sends the session state that is not replicated (`source`, `record`, `parts`).
//! 4. Stanzas that still arrive at the old node are forwarded (`session::forwarding`).

pub(crate) mod parts;
mod record;
mod source;
mod target;
mod texts;

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use bytes::Bytes;
use hearth_base::jid::Jid;
use hearth_base::telemetry::metrics;
use hearth_service::cluster::RelayError;
use hearth_state::sessions::{Session, SessionRef};
use serde::{Deserialize, Serialize};
use tokio::time::sleep;
use uuid::Uuid;

pub(crate) use self::source::handover_candidates;
pub(crate) use self::target::take_over;
use crate::foundations::server::Server;
use crate::foundations::session::clients::Departure;

/// The first byte of every handover message, which distinguishes it from a routed stanza.
pub(crate) const HANDOVER_PREFIX: u8 = 0;
/// The retry delay when the send queue to a node is full.
const QUEUE_FULL_RETRY_DELAY: Duration = Duration::from_millis(10);

/// A message between nodes about a session handover.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum HandoverMessage {
    /// This session's node is shutting down and asks the recipient to take it over.
    Take(SessionRef),
    Part(parts::HandoverChunk),
    /// The session with this stream id has arrived.
    Arrived(u64),
}

pub(crate) fn handle_handover_message(server: &Arc<Server>, from: Uuid, message: HandoverMessage) {
    match message {
        HandoverMessage::Take(named) => target::accept_offer(server, from, named),
        HandoverMessage::Part(part) => server.handovers.add(part),
        HandoverMessage::Arrived(stream) => server.handovers.confirm(stream),
    }
}

/// Sends a handover message, waiting for room in the send queue. Returns false if the node is
/// gone.
async fn send_handover_message(server: &Server, node: Uuid, message: &HandoverMessage) -> bool {
    let Ok(content) = postcard::to_extend(message, vec![HANDOVER_PREFIX]) else {
        return false;
    };
    let content = Bytes::from(content);
    loop {
        match server.service.messages.send_to_node(node, content.clone()) {
            Ok(()) => return true,
            Err(RelayError::Gone) => return false,
            Err(RelayError::Full) => sleep(QUEUE_FULL_RETRY_DELAY).await,
        }
    }
}

fn report_lost(jid: &Jid, reason: &str) {
    metrics::xmpp::HANDOVERS_LOST.add(1);
    tracing::warn!(%jid, "a session was lost in a handover: {reason}");
}

/// Applies a session move: releases the client on the old node, or starts dispatching to it on
/// the new one.
pub(crate) fn relocate(server: &Server, before: &Session, session: &Session) {
    let here = server.service.own_node();
    if before.node == here {
        release_client(server, before, session);
    }
    if session.node == here {
        adopt_client(server, session);
    }
}

/// Stops dispatching to the client, and tells its session to send its state to the new node.
fn release_client(server: &Server, before: &Session, session: &Session) {
    let Some(client) = server.router.local_client(before) else {
        return;
    };

    let stream = session.stream;
    client.is_local.store(false, Ordering::Relaxed);
    server.router.clients.move_away(stream, session.node);

    let departure = Departure {
        to: session.node,
        interest: server
            .pubsub
            .interests
            .lock()
            .take(&session.jid.bare, stream),
        directed_senders: server.router.directed.remove_recipient(stream),
    };
    let _ = client.departure.set(Box::new(departure)); // a client departs only once
    client.outbox.move_away();
}

/// Starts dispatching to the client that this node registered before it proposed the move.
fn adopt_client(server: &Server, session: &Session) {
    let client = server.router.clients.get(session.stream);
    let Some(client) = client.filter(|client| client.has(session)) else {
        return;
    };

    client.is_local.store(true, Ordering::Relaxed);
    if session.presence.available {
        server
            .pubsub
            .interests
            .lock()
            .add(&session.jid.bare, client);
    }
}
