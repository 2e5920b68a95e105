//! What this node holds for the connection of a component.

use std::collections::{HashMap, VecDeque};
use std::sync::Arc;

use hearth_base::jid::Domain;
use hearth_base::sync::{Mutex, MutexGuard};
use hearth_service::Service;
use hearth_xml::{Element, StanzaText};
use tokio::sync::Notify;

/// The limit on queued stanzas, in bytes.
const MAX_QUEUED_BYTES: usize = 8 << 20;

/// The connections on this node. A replaced one stays until its task has noticed.
#[derive(Default)]
pub(crate) struct ComponentLinks {
    all: Mutex<Vec<Arc<Link>>>,
    emptied: Notify,
    /// For each component, the last message that was unconfirmed when it ended a connection to this node.
    suspects: Mutex<HashMap<Domain, u64>>,
}

pub(crate) struct Link {
    pub domain: Domain,
    pub stream: u64,
    /// Notified when there is something to write, or the component has changed in the state.
    pub changed: Notify,
    service: Arc<Service>,
    queue: Mutex<Queue>,
    /// The serials of sessions that have sent directed presence and may have ended.
    departed: Mutex<Vec<u64>>,
}

/// The stanzas that bypass the log.
#[derive(Default)]
struct Queue {
    /// Each with the archive number of the first message that must follow it.
    stanzas: VecDeque<(u64, Arc<StanzaText>)>,
    bytes: usize,
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock()
}

impl ComponentLinks {
    pub(crate) fn add(&self, service: &Arc<Service>, domain: Domain, stream: u64) -> Arc<Link> {
        let link = Arc::new(Link {
            domain,
            stream,
            changed: Notify::new(),
            service: Arc::clone(service),
            queue: Mutex::default(),
            departed: Mutex::default(),
        });
        lock(&self.all).push(Arc::clone(&link));
        link
    }

    pub(crate) fn remove(&self, stream: u64) {
        lock(&self.all).retain(|link| link.stream != stream);
        self.emptied.notify_waiters();
    }

    pub(crate) fn all(&self) -> Vec<Arc<Link>> {
        lock(&self.all).clone()
    }

    pub(crate) fn by_stream(&self, stream: u64) -> Option<Arc<Link>> {
        lock(&self.all)
            .iter()
            .find(|link| link.stream == stream)
            .cloned()
    }

    /// The newest connection of a component on this node.
    pub(crate) fn of_domain(&self, domain: &str) -> Option<Arc<Link>> {
        let all = lock(&self.all);
        all.iter()
            .rfind(|link| link.domain.as_str() == domain)
            .cloned()
    }

    pub(crate) fn last_suspect(&self, domain: &Domain) -> u64 {
        lock(&self.suspects)
            .get(domain)
            .copied()
            .unwrap_or_default()
    }

    pub(crate) fn suspect_up_to(&self, domain: &Domain, message: u64) {
        lock(&self.suspects).insert(domain.clone(), message);
    }

    pub(crate) fn wake_all(&self) {
        self.all().iter().for_each(|link| link.changed.notify_one());
    }

    pub(crate) async fn wait_until_empty(&self) {
        loop {
            let emptied = self.emptied.notified();
            if lock(&self.all).is_empty() {
                return;
            }
            emptied.await;
        }
    }
}

impl Link {
    /// Queues a stanza. Returns false if the queue is full, which also ends the connection.
    pub(crate) fn push(&self, stanza: Arc<StanzaText>) -> bool {
        let mut queue = lock(&self.queue);
        let has_room = queue.bytes < MAX_QUEUED_BYTES;
        if has_room {
            queue.bytes += stanza.size();
            let next_message = self.service.local().messages.archived().end;
            queue.stanzas.push_back((next_message, stanza));
        }
        self.changed.notify_one();
        has_room
    }

    pub(crate) fn send(&self, stanza: &Element) {
        self.push(StanzaText::addressed(stanza).into());
    }

    pub(crate) fn queued_bytes(&self) -> usize {
        lock(&self.queue).bytes
    }

    pub(crate) fn is_overflowing(&self) -> bool {
        lock(&self.queue).bytes >= MAX_QUEUED_BYTES
    }

    /// Removes the stanzas that precede the message with this archive number.
    pub(crate) fn take_before(&self, message: u64) -> Vec<Arc<StanzaText>> {
        let mut queue = lock(&self.queue);
        let count = queue.stanzas.partition_point(|(next, _)| *next <= message);
        let taken: Vec<_> = queue
            .stanzas
            .drain(..count)
            .map(|(_, stanza)| stanza)
            .collect();
        queue.bytes -= taken.iter().map(|stanza| stanza.size()).sum::<usize>();
        taken
    }

    pub(crate) fn add_departed(&self, serials: impl IntoIterator<Item = u64>) {
        lock(&self.departed).extend(serials);
        self.changed.notify_one();
    }

    /// The next departed session, once the queue is short enough for its unavailable presence.
    pub(crate) fn next_departed(&self) -> Option<u64> {
        let has_room = lock(&self.queue).bytes < MAX_QUEUED_BYTES / 2;
        has_room.then(|| lock(&self.departed).pop()).flatten()
    }
}
