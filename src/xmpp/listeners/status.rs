//! Reports whether the listeners accept connections.

use std::fs::File;
use std::sync::Arc;
use std::time::Duration;

use hearth_base::telemetry::health::Check;
use hearth_base::worker::{Next, Worker};
use hearth_service::cluster::listeners::{ListenerKind, ListenerStatus, WatchedListener};

use crate::server::Server;

const CHECK_INTERVAL: Duration = Duration::from_secs(2);

/// Makes the readiness probe and the health check cover a listener.
pub(super) fn watch(
    server: &Arc<Server>,
    (key, kind, is_encrypted): (&'static str, ListenerKind, bool),
    is_full: impl Fn(&Server) -> bool + Send + Sync + 'static,
) {
    let weak = Arc::downgrade(server);
    let status = Box::new(move || match weak.upgrade() {
        Some(server) if server.node.is_stopping() || lacks_descriptors() => ListenerStatus::Failed,
        Some(server) if is_full(&server) => ListenerStatus::Full,
        Some(_) => ListenerStatus::Accepting,
        None => ListenerStatus::Failed,
    });
    server.service.cluster.listeners().watch(WatchedListener {
        key,
        kind,
        is_encrypted,
        status,
    });
}

/// Whether `accept` would fail with `EMFILE` or `ENFILE`.
fn lacks_descriptors() -> bool {
    File::open("/").is_err_and(|error| matches!(error.raw_os_error(), Some(23 | 24)))
}

pub(super) fn start_health_check(server: &Arc<Server>) {
    let (workers, server) = (server.service.workers(), Arc::clone(server));
    workers.spawn(
        Worker::per_node("listeners").every(CHECK_INTERVAL),
        move || {
            let problem = server.service.cluster.listeners().problem(None, None);
            let warning = problem
                .filter(|_| !server.node.is_stopping())
                .map(|(key, status)| match status {
                    ListenerStatus::Full => {
                        format!("{key} accepts no connections: it has reached its limit")
                    }
                    _ => format!("{key} accepts no connections: raise the limit on open files"),
                });
            server
                .service
                .findings()
                .set_warning(Check::Listeners, warning);
            std::future::ready(Ok(Next::Idle))
        },
    );
}
