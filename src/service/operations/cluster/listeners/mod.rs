//! Whether this node's ports accept connections, for the readiness probe and the health check.
//!
//! A server says whether its limit is reached. Whether it answers at all is not left to the server: [`check`] probes
//! each port from another thread. The cluster port is probed by the other nodes.

mod check;

use std::fs::File;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use hearth_base::sync::Mutex;
use hearth_base::telemetry::Usage;
use hearth_cluster::ConnectionLimits;
use hearth_http::{Connections, Listener};

/// What a listener is for. All but `Http` are connection types of Openfire.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ListenerKind {
    Clients,
    Web,
    Components,
    Servers,
    /// The API, the console, the metrics or uploaded files.
    Http,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ListenerStatus {
    Accepting,
    /// It has reached its connection limit.
    Full,
    /// It leaves the node's own probe unanswered.
    Unresponsive,
    /// It is closed, or the process has no file descriptor left.
    Failed,
}

impl ListenerStatus {
    pub fn full_if(is_full: bool) -> Self {
        match is_full {
            true => Self::Full,
            false => Self::Accepting,
        }
    }
}

pub struct WatchedListener {
    /// The configuration key of its address.
    pub key: &'static str,
    pub address: SocketAddr,
    pub kind: ListenerKind,
    /// Whether connections begin with a TLS handshake.
    pub is_encrypted: bool,
    /// What its server knows: whether it is full or closed.
    pub status: Box<dyn Fn() -> ListenerStatus + Send + Sync>,
}

struct Port {
    listener: WatchedListener,
    is_unresponsive: AtomicBool,
}

impl Port {
    fn status(&self) -> ListenerStatus {
        match (self.listener.status)() {
            _ if lacks_descriptors() => ListenerStatus::Failed,
            ListenerStatus::Accepting if self.is_unresponsive.load(Ordering::Relaxed) => {
                ListenerStatus::Unresponsive
            }
            status => status,
        }
    }
}

/// Whether `accept` would fail with `EMFILE` or `ENFILE`.
fn lacks_descriptors() -> bool {
    File::open("/").is_err_and(|error| matches!(error.raw_os_error(), Some(23 | 24)))
}

/// The ports of this node for clients.
#[derive(Default)]
pub struct WatchedListeners {
    ports: Mutex<Vec<Arc<Port>>>,
    limits: ConnectionLimits,
    is_stopping: AtomicBool,
}

impl std::fmt::Debug for WatchedListeners {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("WatchedListeners")
    }
}

impl WatchedListeners {
    pub(super) fn new(limits: ConnectionLimits) -> Self {
        Self {
            limits,
            ..Self::default()
        }
    }

    /// Shows a connection limit of the port with this configuration key in the status and the metrics. It is named after
    /// the key's section, followed by `suffix`.
    pub fn watch_limit(
        &self,
        key: &str,
        suffix: &str,
        read: impl Fn() -> Option<Usage> + Send + Sync + 'static,
    ) {
        let section = key.split_once('.').map_or(key, |(section, _)| section);
        self.limits.watch(&format!("{section}{suffix}"), read);
    }

    pub fn watch(&self, listener: WatchedListener) {
        self.ports.lock().push(Arc::new(Port {
            listener,
            is_unresponsive: AtomicBool::new(false),
        }));
    }

    /// Watches the ports of an HTTP server. `keys` has their configuration keys, in the same order.
    ///
    /// # Errors
    /// The operating system does not report an address.
    pub fn watch_http(
        &self,
        keys: &[&'static str],
        listener: &Listener,
        connections: &Connections,
    ) -> io::Result<()> {
        for (key, (address, is_encrypted)) in keys.iter().zip(listener.ports()?) {
            let counted = connections.clone();
            self.watch_limit(key, "", move || Some(counted.usage()));

            let connections = connections.clone();
            self.watch(WatchedListener {
                key,
                address,
                kind: ListenerKind::Http,
                is_encrypted,
                status: Box::new(move || ListenerStatus::full_if(connections.is_full())),
            });
        }
        Ok(())
    }

    /// From now on, a port that closes is no finding.
    pub fn mark_stopping(&self) {
        self.is_stopping.store(true, Ordering::Relaxed);
    }

    /// Whether this node has such a listener. It does without a default port that is taken.
    pub fn has(&self, kind: ListenerKind, is_encrypted: bool) -> bool {
        let ports = self.ports.lock();
        let mut listeners = ports.iter().map(|port| &port.listener);
        listeners.any(|one| one.kind == kind && one.is_encrypted == is_encrypted)
    }

    /// The key and status of the listener in the worst state, unless all accept connections. `None`
    /// for a filter selects all listeners.
    pub fn problem(
        &self,
        kind: Option<ListenerKind>,
        is_encrypted: Option<bool>,
    ) -> Option<(&'static str, ListenerStatus)> {
        let ports = self.ports.lock();
        ports
            .iter()
            .filter(|port| kind.is_none_or(|kind| kind == port.listener.kind))
            .filter(|port| is_encrypted.is_none_or(|wanted| wanted == port.listener.is_encrypted))
            .map(|port| (port.listener.key, port.status()))
            .filter(|(_, status)| *status != ListenerStatus::Accepting)
            .max_by_key(|(_, status)| *status)
    }
}
