//! What this node holds for the connection of a component.

use std::collections::{BTreeSet, HashMap};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use hearth_base::jid::{Domain, Jid};
use hearth_service::Service;
use hearth_xml::{Element, StanzaText};
use tokio::sync::Notify;

use crate::delivery::routing::DirectedSender;

/// The limit on queued stanzas, in bytes.
const MAX_QUEUED_BYTES: usize = 8 << 20;
/// How many addresses of one component can have a session's directed presence.
const MAX_DIRECTED: usize = 1000;

/// The connections on this node. A replaced one stays until its task has noticed.
#[derive(Default)]
pub(crate) struct Links {
    all: Mutex<Vec<Arc<Link>>>,
    emptied: Notify,
}

pub(crate) struct Link {
    pub domain: Domain,
    pub stream: u64,
    /// Notified when there is something to write, or the component has changed in the state.
    pub changed: Notify,
    /// The stanzas that bypass the log, and their total size.
    queue: Mutex<(Vec<Arc<StanzaText>>, usize)>,
    /// The addresses to which each session has sent directed presence, such as the rooms that it is in.
    directed: Mutex<HashMap<Jid, BTreeSet<Jid>>>,
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Links {
    pub(super) fn add(&self, domain: Domain, stream: u64) -> Arc<Link> {
        let mut all = lock(&self.all);
        // A connection that replaces another one on this node continues its directed presence.
        let previous = all.iter().rfind(|link| link.domain == domain);
        let directed = previous.map(|link| lock(&link.directed).clone());
        let link = Arc::new(Link {
            domain,
            stream,
            changed: Notify::new(),
            queue: Mutex::default(),
            directed: Mutex::new(directed.unwrap_or_default()),
        });
        all.push(Arc::clone(&link));
        link
    }

    pub(super) fn remove(&self, stream: u64) {
        lock(&self.all).retain(|link| link.stream != stream);
        self.emptied.notify_waiters();
    }

    pub(super) fn all(&self) -> Vec<Arc<Link>> {
        lock(&self.all).clone()
    }

    pub(crate) fn by_stream(&self, stream: u64) -> Option<Arc<Link>> {
        lock(&self.all)
            .iter()
            .find(|link| link.stream == stream)
            .cloned()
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
    /// Queues a stanza. Returns false if the queue is full.
    pub(super) fn push(&self, stanza: Arc<StanzaText>) -> bool {
        let (stanzas, bytes) = &mut *lock(&self.queue);
        let has_room = *bytes < MAX_QUEUED_BYTES;
        if has_room {
            *bytes += stanza.size();
            stanzas.push(stanza);
        }
        self.changed.notify_one();
        has_room
    }

    /// Queues a stanza of the server's own, whose loss nobody could be told of. A connection with a full
    /// queue is closed instead.
    pub(super) fn send(&self, stanza: &Element) {
        self.push(StanzaText::addressed(stanza).into());
    }

    pub(super) fn is_overflowing(&self) -> bool {
        lock(&self.queue).1 >= MAX_QUEUED_BYTES
    }

    pub(super) fn len(&self) -> usize {
        lock(&self.queue).0.len()
    }

    /// Removes the first `count` stanzas.
    pub(super) fn take(&self, count: usize) -> Vec<Arc<StanzaText>> {
        let (stanzas, bytes) = &mut *lock(&self.queue);
        let taken: Vec<_> = stanzas.drain(..count.min(stanzas.len())).collect();
        *bytes -= taken.iter().map(|stanza| stanza.size()).sum::<usize>();
        taken
    }

    /// Queues a routed stanza, and tracks it if it is directed presence. Returns false if it is
    /// refused.
    pub(crate) fn send_from_user(
        &self,
        service: &Service,
        stanza: &Arc<StanzaText>,
        directed: Option<&DirectedSender>,
    ) -> bool {
        let is_accepted = directed.is_none_or(|directed| self.track(service, stanza, directed));
        is_accepted && self.push(Arc::clone(stanza))
    }

    fn track(&self, service: &Service, stanza: &StanzaText, directed: &DirectedSender) -> bool {
        let stanza = Element::stored(&stanza.to_document()).ok();
        let Some(to) = stanza.and_then(|stanza| Jid::parse(stanza.attr("to")?).ok()) else {
            return false;
        };
        let mut all = lock(&self.directed);
        let mut recipients = all.remove(&directed.sender).unwrap_or_default();
        // After the end of the sender's session, no unavailable presence would follow.
        let is_online = service.local().sessions.get(&directed.sender).is_some();
        let is_accepted = match directed.is_available {
            true => is_online && (recipients.len() < MAX_DIRECTED || recipients.contains(&to)),
            false => true,
        };
        match directed.is_available && is_accepted {
            true => recipients.insert(to),
            false => recipients.remove(&to),
        };
        if !recipients.is_empty() {
            all.insert(directed.sender.clone(), recipients);
        }
        is_accepted
    }

    /// Forgets the directed presence of a session, and returns its recipients.
    pub(super) fn take_directed(&self, sender: &Jid) -> BTreeSet<Jid> {
        lock(&self.directed).remove(sender).unwrap_or_default()
    }
}
