//! Whether this node's listeners accept connections, for the readiness probe and the health check.

use hearth_base::sync::Mutex;

/// What a listener is for, by Openfire's connection types.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ListenerKind {
    Clients,
    Web,
    Components,
    Servers,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ListenerStatus {
    Accepting,
    /// It has reached its connection limit.
    Full,
    /// It is closed, or the process has no file descriptor left.
    Failed,
}

pub struct WatchedListener {
    /// The configuration key of its address.
    pub key: &'static str,
    pub kind: ListenerKind,
    /// Whether connections begin with a TLS handshake.
    pub is_encrypted: bool,
    pub status: Box<dyn Fn() -> ListenerStatus + Send + Sync>,
}

/// The open listeners of this node, apart from that of the API.
#[derive(Default)]
pub struct WatchedListeners(Mutex<Vec<WatchedListener>>);

impl std::fmt::Debug for WatchedListeners {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("WatchedListeners")
    }
}

impl WatchedListeners {
    pub fn watch(&self, listener: WatchedListener) {
        self.0.lock().push(listener);
    }

    /// Whether this node has such a listener. It does without a default port that is taken.
    pub fn has(&self, kind: ListenerKind, is_encrypted: bool) -> bool {
        let all = self.0.lock();
        all.iter()
            .any(|one| one.kind == kind && one.is_encrypted == is_encrypted)
    }

    /// The key and status of the listener in the worst state, unless all accept connections. `None`
    /// for a filter selects all listeners.
    pub fn problem(
        &self,
        kind: Option<ListenerKind>,
        is_encrypted: Option<bool>,
    ) -> Option<(&'static str, ListenerStatus)> {
        let all = self.0.lock();
        all.iter()
            .filter(|one| kind.is_none_or(|kind| kind == one.kind))
            .filter(|one| is_encrypted.is_none_or(|wanted| wanted == one.is_encrypted))
            .map(|one| (one.key, (one.status)()))
            .filter(|(_, status)| *status != ListenerStatus::Accepting)
            .max_by_key(|(_, status)| *status)
    }
}
