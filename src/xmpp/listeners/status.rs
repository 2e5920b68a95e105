//! Tells the readiness probe and the health check whether a listener is full or closed.

use std::net::SocketAddr;
use std::sync::Arc;

use hearth_service::cluster::listeners::{ListenerKind, ListenerStatus, WatchedListener};

use crate::server::Server;

pub(super) fn watch(
    server: &Arc<Server>,
    address: SocketAddr,
    (key, kind, is_encrypted): (&'static str, ListenerKind, bool),
    status: impl Fn(&Server) -> ListenerStatus + Send + Sync + 'static,
) {
    let weak = Arc::downgrade(server);
    let status = Box::new(move || match weak.upgrade() {
        Some(server) if !server.node.is_stopping() => status(&server),
        _ => ListenerStatus::Failed,
    });

    server.service.cluster.listeners().watch(WatchedListener {
        key,
        address,
        kind,
        is_encrypted,
        status,
    });
}
