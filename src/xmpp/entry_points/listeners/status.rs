//! Tells the readiness probe and the health check whether a listener is full or closed, and the status how full it is.

use std::net::SocketAddr;
use std::sync::Arc;

use hearth_service::cluster::listeners::{ListenerKind, ListenerStatus, WatchedListener};

use crate::foundations::connection::admission::Admission;
use crate::foundations::server::Server;

/// Watches both limits of the admission that serves the port with this configuration key.
pub(super) fn watch_limits(server: &Arc<Server>, key: &str, admission: fn(&Server) -> &Admission) {
    let listeners = server.service.cluster.listeners();

    let weak = Arc::downgrade(server);
    listeners.watch_limit(key, "", move || {
        weak.upgrade().map(|server| admission(&server).usage())
    });

    let weak = Arc::downgrade(server);
    listeners.watch_limit(key, "_logins", move || {
        weak.upgrade()
            .map(|server| admission(&server).pre_auth_usage())
    });
}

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
