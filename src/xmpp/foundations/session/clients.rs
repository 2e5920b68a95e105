//! Registry of the clients on this node that have a session or are about to get one.
//!
//! Sessions are part of the replicated state. This registry maps a session to its local connection.

use std::collections::HashMap;
use std::sync::atomic::{AtomicBool, AtomicI64, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};

use hearth_base::clock::{self, Timestamp};
use hearth_base::jid::Jid;
use hearth_base::memory::{Charge, Part};
use hearth_base::panics::failpoint;
use hearth_base::sync::{Mutex, MutexGuard};
use hearth_state::sessions::{Activity, Session};
use hearth_xml::StreamError;
use tokio::sync::Notify;
use uuid::Uuid;

use super::forwarding::ForwardingTable;
use crate::foundations::catch_up::position::Position;
use crate::foundations::delivery::outbox::{ClientState, Outbox};
use crate::protocols::pubsub::interest::Interest;

/// After this many, acknowledgements are reported at once. The state refuses messages for a session that seems
/// to have acknowledged none of thousands.
const MAX_UNREPORTED_MESSAGES: u64 = 500;

/// About what a session takes with its task and an idle TLS connection.
const SESSION_BYTES: usize = 16 << 10;

/// The additional state of a client that the old node captures when the session moves.
#[derive(Debug)]
pub(crate) struct Departure {
    /// The session's new node.
    pub to: Uuid,
    pub interest: Option<Interest>,
    /// The senders of directed presence to the client.
    pub directed_senders: Vec<Jid>,
}

#[derive(Debug)]
pub(crate) struct Client {
    /// The stream id, which this node never reuses.
    pub stream: u64,
    pub outbox: Outbox,
    /// Full JID and serial.
    pub session: OnceLock<(Jid, u64)>,
    /// The session's final state, once the cluster has ended it.
    pub ended: OnceLock<Arc<Session>>,
    /// Whether this node delivers log events to the client. Only the dispatcher changes this, so a
    /// session that moves receives each event exactly once.
    pub is_local: AtomicBool,
    /// The node that the session has moved to, and the state to hand over.
    pub departure: OnceLock<Box<Departure>>,
    /// Whether a new session has replaced this one.
    pub is_replaced: AtomicBool,
    /// Whether the client has requested the roster, and so receives roster pushes.
    pub has_roster: AtomicBool,
    /// Whether the client has requested the blocklist, and so receives its pushes.
    pub has_blocklist: AtomicBool,
    /// The next payload id at the time the client last read its bookmarks as a single list, or 0.
    pub seen_bookmarks: AtomicU64,
    /// When the client last sent something. Uses the monotonic clock, so that a wall clock jump
    /// disconnects nobody.
    last_active: AtomicI64,
    /// How many archived messages the client has acknowledged.
    confirmed: AtomicU64,
    /// The value of `last_active` that was last reported to the cluster.
    reported_active: AtomicI64,
    /// The value of `confirmed` that was last reported to the cluster.
    reported_confirmed: AtomicU64,
    /// See [`Clients::report_due`].
    report_due: Arc<Notify>,
    memory: Charge,
}

impl Client {
    fn new(stream: u64, clients: &Clients) -> Self {
        let now = AtomicI64::new(clock::monotonic());
        Self {
            stream,
            outbox: Outbox::default(),
            session: OnceLock::new(),
            ended: OnceLock::new(),
            is_local: AtomicBool::new(true),
            departure: OnceLock::new(),
            is_replaced: AtomicBool::new(false),
            has_roster: AtomicBool::new(false),
            has_blocklist: AtomicBool::new(false),
            seen_bookmarks: AtomicU64::new(0),
            confirmed: AtomicU64::new(0),
            reported_active: AtomicI64::new(now.load(Ordering::Relaxed)),
            reported_confirmed: AtomicU64::new(0),
            last_active: now,
            report_due: Arc::clone(&clients.report_due),
            memory: Part::Sessions.charge(),
        }
    }

    /// Reports the session's memory, except that of its unacknowledged stanzas.
    pub(crate) fn account(&self) {
        self.memory
            .set(SESSION_BYTES + self.outbox.unreserved_bytes());
    }

    /// Whether the client has this session, or is about to take it over from another node.
    pub(crate) fn has(&self, session: &Session) -> bool {
        let own = self.session.get();
        own.is_some_and(|(_, serial)| *serial == session.serial)
    }

    pub(crate) fn touch(&self) {
        self.last_active
            .store(clock::monotonic(), Ordering::Relaxed);
    }

    /// Milliseconds since the client last sent something.
    pub(crate) fn idle_millis(&self) -> i64 {
        clock::monotonic() - self.last_active.load(Ordering::Relaxed)
    }

    /// Records that the client has acknowledged this many more archived messages.
    pub(crate) fn confirm(&self, messages: u64) {
        self.confirmed.fetch_add(messages, Ordering::Relaxed);
        if self.is_report_due() {
            self.report_due.notify_one();
        }
    }

    pub(crate) fn is_report_due(&self) -> bool {
        self.confirmed()
            >= self.reported_confirmed.load(Ordering::Relaxed) + MAX_UNREPORTED_MESSAGES
    }

    pub(crate) fn confirmed(&self) -> u64 {
        self.confirmed.load(Ordering::Relaxed)
    }

    /// The client's activity, if it has changed since the last report.
    pub(crate) fn take_activity(&self) -> Option<Activity> {
        let last_active = self.last_active.load(Ordering::Relaxed);
        let confirmed = self.confirmed();

        let is_active = self.reported_active.swap(last_active, Ordering::Relaxed) < last_active;
        let has_confirmed = self.reported_confirmed.swap(confirmed, Ordering::Relaxed) < confirmed;
        let (jid, serial) = self.session.get().filter(|_| is_active || has_confirmed)?;

        Some(Activity {
            jid: jid.clone(),
            serial: *serial,
            active: Timestamp(Timestamp::now().millis() - (clock::monotonic() - last_active)),
            confirmed,
        })
    }
}

#[derive(Debug)]
pub(crate) struct Clients {
    next: AtomicU64,
    /// Notified when the last client is removed.
    emptied: Notify,
    /// Notified when the acknowledgements of a client must be reported.
    pub report_due: Arc<Notify>,
    registry: Mutex<Registry>,
}

#[derive(Debug, Default)]
struct Registry {
    by_stream: HashMap<u64, Arc<Client>>,
    /// The number of clients, including those whose sessions are being handed over to other nodes.
    count: usize,
    moved: ForwardingTable,
    /// The final activity of clients that were disconnected by the shutdown.
    final_activity: Vec<Activity>,
}

/// A client that stays registered until this guard is dropped.
#[derive(Debug)]
pub(crate) struct RegisteredClient {
    client: Arc<Client>,
    clients: Arc<Clients>,
}

/// A client with a bound session. The response to its bind request is queued in the channel.
#[derive(Debug)]
pub(crate) struct BoundClient {
    pub client: RegisteredClient,
    pub jid: Jid,
    pub serial: u64,
}

impl Default for Clients {
    /// Stream ids are seeded from the clock, so that they do not repeat after a restart.
    fn default() -> Self {
        let now = u64::try_from(Timestamp::now().millis()).unwrap_or_default();
        Self {
            next: AtomicU64::new(now << 20),
            emptied: Notify::new(),
            report_due: Arc::default(),
            registry: Mutex::default(),
        }
    }
}

impl Clients {
    /// Registers a new client. This precedes opening its session, so that every event about the
    /// session finds the client.
    pub(crate) fn add(self: &Arc<Self>) -> RegisteredClient {
        self.register(&mut self.lock(), Client::new(self.new_stream_id(), self))
    }

    /// An id for the stream of a client or a component.
    pub(crate) fn new_stream_id(&self) -> u64 {
        self.next.fetch_add(1, Ordering::Relaxed) + 1
    }

    /// Registers the client of a session that is moving here from another node. `None` if it is
    /// already registered.
    pub(crate) fn add_moving(self: &Arc<Self>, session: &Session) -> Option<RegisteredClient> {
        let mut registry = self.lock();
        if registry.by_stream.contains_key(&session.stream) {
            return None;
        }

        registry.moved.remove(session.stream);
        let client = Client {
            session: OnceLock::from((session.jid.clone(), session.serial)),
            is_local: AtomicBool::new(false),
            // Until the old node says otherwise, so that no change is missed.
            has_roster: AtomicBool::new(true),
            ..Client::new(session.stream, self)
        };
        client.outbox.set_state(ClientState::Detached);
        client.outbox.edit_position(Position::expect_record);

        Some(self.register(&mut registry, client))
    }

    fn register(self: &Arc<Self>, registry: &mut Registry, client: Client) -> RegisteredClient {
        failpoint("client-registry");

        client.account();
        let client = Arc::new(client);
        registry.count += 1;
        registry
            .by_stream
            .insert(client.stream, Arc::clone(&client));
        RegisteredClient {
            client,
            clients: Arc::clone(self),
        }
    }

    /// Records that this client's session has moved to another node.
    pub(crate) fn move_away(&self, stream: u64, node: Uuid) {
        let mut registry = self.lock();
        registry.by_stream.remove(&stream);
        registry.moved.insert(stream, node);
    }

    /// The node to which the session with this stream id has moved.
    pub(crate) fn moved_to(&self, stream: u64) -> Option<Uuid> {
        self.lock().moved.get(stream)
    }

    pub(crate) fn get(&self, stream: u64) -> Option<Arc<Client>> {
        self.lock().by_stream.get(&stream).cloned()
    }

    pub(crate) fn len(&self) -> usize {
        self.lock().by_stream.len()
    }

    pub(crate) fn all(&self) -> Vec<Arc<Client>> {
        self.lock().by_stream.values().cloned().collect()
    }

    /// Waits until no clients remain.
    pub(crate) async fn wait_until_empty(&self) {
        loop {
            let emptied = self.emptied.notified();
            if self.lock().count == 0 {
                return;
            }
            emptied.await;
        }
    }

    /// Stores a client's final activity, to be reported once all clients have disconnected.
    pub(crate) fn record_final_activity(&self, activity: Option<Activity>) {
        self.lock().final_activity.extend(activity);
    }

    pub(crate) fn take_final_activity(&self) -> Vec<Activity> {
        std::mem::take(&mut self.lock().final_activity)
    }

    pub(crate) fn end_all(&self, error: &StreamError) {
        for client in self.all() {
            client.outbox.end(error.clone());
        }
    }

    fn lock(&self) -> MutexGuard<'_, Registry> {
        self.registry.lock()
    }
}

impl std::ops::Deref for RegisteredClient {
    type Target = Arc<Client>;

    fn deref(&self) -> &Arc<Client> {
        &self.client
    }
}

impl Drop for RegisteredClient {
    fn drop(&mut self) {
        // A queued list can refer to its client, and would keep it in memory for ever.
        drop(self.client.outbox.drain());

        let mut registry = self.clients.lock();
        let stream = self.client.stream;
        // The session may have moved away and back already.
        let registered = registry.by_stream.get(&stream);
        if registered.is_some_and(|registered| Arc::ptr_eq(registered, &self.client)) {
            registry.by_stream.remove(&stream);
        }

        registry.count -= 1;
        if registry.count == 0 {
            self.clients.emptied.notify_waiters();
        }
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;

    #[test]
    fn a_client_is_registered_until_it_is_dropped() {
        let clients = Arc::new(Clients::default());
        let (one, other) = (clients.add(), clients.add());
        assert_ne!(one.stream, other.stream);
        assert!(clients.get(one.stream).is_some());
        let gone = one.stream;
        drop(one);
        assert!(clients.get(gone).is_none());
        assert_eq!(clients.all().len(), 1);
    }

    #[test]
    fn a_client_that_leaves_with_an_unsent_list_is_freed() {
        let client = Arc::new(Clients::default()).add();
        let (own, weak) = (Arc::clone(&client), Arc::downgrade(&client));
        let list = std::iter::once(own).filter_map(|_| None);
        client.outbox.push_notifications(Box::new(list));
        drop(client);
        assert!(weak.upgrade().is_none());
    }

    #[test]
    fn activity_is_reported_once() {
        let clients = Arc::new(Clients::default());
        let client = clients.add();
        let jid = Jid::parse("ann@example.org/phone").unwrap();
        client.session.set((jid, 5)).unwrap();
        client.last_active.fetch_add(1, Ordering::Relaxed);
        assert_eq!(client.take_activity().unwrap().serial, 5);
        assert_eq!(client.take_activity(), None);
    }
}
