//! Receives what other nodes send outside the Raft log, and passes it to the part that it is for.

use std::sync::Arc;

use uuid::Uuid;

use crate::foundations::routing::barrier::BARRIER_PREFIX;
use crate::foundations::routing::parcels::PARCEL_PREFIX;
use crate::foundations::server::Server;
use crate::foundations::sm::handover::{HANDOVER_PREFIX, handle_handover_message};

/// Runs until this node stops.
pub(crate) async fn receive(server: Arc<Server>) {
    while let Some(delivery) = server.service.messages.receive_from_nodes().await {
        // This node has applied what the sender had applied. Those events must reach its clients first.
        server.node.wait_until_dispatched().await;
        for content in &delivery.contents {
            if let Err(error) = handle(&server, delivery.from, content) {
                tracing::warn!(from = %delivery.from, %error, "cannot decode a message from another node");
            }
        }
    }
}

fn handle(server: &Arc<Server>, from: Uuid, content: &[u8]) -> postcard::Result<()> {
    if let Some(message) = content.strip_prefix(&[HANDOVER_PREFIX]) {
        handle_handover_message(server, from, postcard::from_bytes(message)?);
    } else if let Some(barrier) = content.strip_prefix(&BARRIER_PREFIX) {
        server
            .router
            .handle_barrier(from, postcard::from_bytes(barrier)?);
    } else if let Some(parcel) = content.strip_prefix(&PARCEL_PREFIX) {
        server
            .federation
            .handle_parcel(postcard::from_bytes(parcel)?);
    } else {
        server.router.deliver_routed(postcard::from_bytes(content)?);
    }
    Ok(())
}
