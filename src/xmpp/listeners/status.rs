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
    status: impl Fn(&Server) -> ListenerStatus + Send + Sync + 'static,
) {
    let weak = Arc::downgrade(server);
    let status = Box::new(move || match weak.upgrade() {
        Some(server) if server.node.is_stopping() || lacks_descriptors() => ListenerStatus::Failed,
        Some(server) => status(&server),
        None => ListenerStatus::Failed,
    });
    server.service.cluster.listeners().watch(WatchedListener {
        key,
        kind,
        is_encrypted,
        status,
    });
}

pub(super) fn full_if(is_full: bool) -> ListenerStatus {
    match is_full {
        true => ListenerStatus::Full,
        false => ListenerStatus::Accepting,
    }
}

/// Whether `accept` would fail with `EMFILE` or `ENFILE`.
fn lacks_descriptors() -> bool {
    File::open("/").is_err_and(|error| matches!(error.raw_os_error(), Some(23 | 24)))
}

pub(super) fn start_health_check(server: &Arc<Server>) {
    let workers = server.service.workers();
    let worker = Worker::per_node("listeners")
        .every(CHECK_INTERVAL)
        .initial_delay(CHECK_INTERVAL);

    let server = Arc::clone(server);
    workers.spawn(worker, move || {
        let warning = health_warning(&server);
        server
            .service
            .findings()
            .set_warning(Check::Listeners, warning);
        std::future::ready(Ok(Next::Idle))
    });
}

/// Names a listener that accepts no connections, and says why.
fn health_warning(server: &Server) -> Option<String> {
    let (key, status) = server.service.cluster.listeners().problem(None, None)?;
    if server.node.is_stopping() {
        return None;
    }

    let reason = match status {
        ListenerStatus::Full => "it has reached its limit",
        _ if lacks_descriptors() => "raise the limit on open files",
        _ if server.service.lease().is_valid() => "its address is not available",
        _ => return None, // closed for lack of a quorum, which has its own check
    };
    Some(format!("{key} accepts no connections: {reason}"))
}
