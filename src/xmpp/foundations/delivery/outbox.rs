//! The bounded outgoing queue of one client.
//!
//! Pushing never blocks. A queue can absorb a burst within its share of the memory budget. Presence and
//! roster changes do not pile up in it; see `updates`. A client loses its session only if it stops reading or acknowledging while
//! its queue is long, or if it needs more than its share.

mod updates;

use std::collections::VecDeque;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use futures_util::task::AtomicWaker;
use hearth_base::jid::Jid;
use hearth_base::memory::{self, Reservation};
use hearth_base::sync::{Mutex, MutexGuard};
use hearth_base::telemetry::metrics;
use hearth_xml::{Element, StanzaText, StreamCondition, StreamError};
use tokio::time::{Instant, timeout_at};

use self::updates::Pacing;
pub(crate) use self::updates::{Amount, ClientState};
use super::coalescing;
use super::deferred::Deferred;
use crate::foundations::catch_up::position::Position;
use crate::foundations::connection::Resumption;
use crate::foundations::connection::channel::StreamEnd;
use crate::protocols::pubsub::notifications::Notification;

/// A queue is long beyond these sizes. Replaceable stanzas do not count.
const LONG_QUEUE_ITEMS: usize = 1000;
const LONG_QUEUE_BYTES: usize = 1 << 20;
const LONG_QUEUE_LISTS: usize = 100;
/// For how long a client with a long queue may make no progress.
const STALL_TIMEOUT: Duration = Duration::from_secs(5);
/// A queue of this cost needs no share of the memory budget.
const UNCOUNTED_BYTES: usize = 256 << 10;
/// The cost of a list, which refers to a state.
const LIST_BYTES: usize = 4 << 10;
/// How many stanzas of a list are written at a time.
const CHUNK_SIZE: usize = 100;
/// After PubSub events are sent, further ones are coalesced for this long.
const EVENT_COALESCE_WINDOW: Duration = Duration::from_millis(20);
/// Coalescing ends early once the events fill a TLS record.
const EVENT_COALESCE_BYTES: usize = 16 << 10;

/// An outgoing stanza, serialized once and shared by all its recipients.
#[derive(Clone, Debug)]
pub(crate) struct Outgoing {
    pub stanza: Arc<StanzaText>,
    /// Whether the client's full JID is inserted as `to` when the stanza is written. False for a
    /// stanza that has its `to` already.
    pub is_addressed: bool,
    /// Whether it is an archived message that the state tracks until the client acknowledges it, and
    /// redelivers if the session ends first. A groupchat message of a local room is not.
    pub is_archived: bool,
}

impl Outgoing {
    /// A stanza that is sent unchanged.
    pub(crate) fn new(stanza: Arc<StanzaText>) -> Self {
        Self {
            stanza,
            is_addressed: false,
            is_archived: false,
        }
    }

    /// A stanza that is sent to the full JID of the client.
    pub(crate) fn to_client(stanza: Arc<StanzaText>) -> Self {
        Self {
            is_addressed: true,
            ..Self::new(stanza)
        }
    }

    /// The stanza as `recipient` gets it.
    pub(crate) fn to_element(&self, recipient: &Jid) -> Option<Element> {
        let stanza = Element::stored(&self.stanza.to_document()).ok()?;
        Some(stanza.with_optional_attr("to", self.is_addressed.then(|| recipient.to_string())))
    }

    /// Whether a later stanza can replace it. Archived messages are acknowledged by their count, so none may be left out.
    pub(crate) fn is_replaceable(&self) -> bool {
        !self.is_archived && self.stanza.class().key().is_some()
    }

    /// An archived message.
    pub(crate) fn archived(stanza: Arc<StanzaText>) -> Self {
        Self {
            is_archived: true,
            ..Self::new(stanza)
        }
    }
}

/// Addressed to the full JID of each recipient.
impl From<Element> for Outgoing {
    fn from(stanza: Element) -> Self {
        Self::to_client(Arc::new(StanzaText::new(stanza)))
    }
}

/// Stanzas that are generated lazily as the client reads, so their number is unbounded.
pub(crate) type List = Box<dyn Iterator<Item = Outgoing> + Send>;

/// An entry of the queue, as the connection task receives it.
pub(crate) enum Item {
    Stanza(Outgoing),
    /// Stanzas that must not be interleaved with others.
    List(List),
    /// Room history, by archive id.
    History(Vec<u64>),
    /// Offline messages, by archive id.
    Offline(Vec<u64>),
    Notification(Notification),
}

impl From<Outgoing> for Item {
    fn from(one: Outgoing) -> Self {
        Self::Stanza(one)
    }
}

impl Item {
    pub(crate) fn stanza(&self) -> Option<&Arc<StanzaText>> {
        match self {
            Self::Stanza(one) => Some(&one.stanza),
            _ => None,
        }
    }

    /// An estimate of the memory that it takes in a queue.
    pub(crate) fn cost(&self) -> usize {
        match self {
            Self::Stanza(one) => coalescing::cost(&one.stanza),
            Self::List(_) => LIST_BYTES,
            Self::History(ids) | Self::Offline(ids) => {
                coalescing::ENTRY_BYTES + size_of_val(&ids[..])
            }
            Self::Notification(_) => coalescing::ENTRY_BYTES,
        }
    }
}

/// Like [`List`].
type Notifications = Box<dyn Iterator<Item = Notification> + Send>;

#[derive(Debug, Default)]
pub(crate) struct Outbox {
    queue: Mutex<OutboxQueue>,
    /// Wakes the connection task.
    waker: AtomicWaker,
}

#[derive(Default)]
struct OutboxQueue {
    items: VecDeque<Item>,
    bytes: usize,
    /// The cost of the items.
    cost: usize,
    /// The cost of the most expensive item.
    largest: usize,
    /// The cost of the items that were taken last, until the session asks for more.
    taken: usize,
    memory: Option<Box<Reservation>>,
    /// Since when the queue has been long without progress.
    stalled_since: Option<Instant>,
    /// How many of the items are PubSub events or presence.
    events: usize,
    /// The coalescing window of the last of those.
    window: Duration,
    /// The end of the coalescing window that the last events opened.
    next_events: Option<Instant>,
    lists: VecDeque<Notifications>,
    position: Position,
    deferred: Deferred,
    pacing: Pacing,
    roster_result: Option<Box<updates::PendingRoster>>,
    end: Option<End>,
    /// Whether the node is shutting down and the session has not noticed yet.
    is_stopping: bool,
    /// Whether the client has not answered pings, and the session has not noticed yet.
    is_timed_out: bool,
    /// Whether the session has been handed over or has ended.
    is_drained: bool,
    resumption: Option<Box<Resumption>>,
}

/// Why a session ends on this node.
enum End {
    Error(StreamError),
    /// Another node has taken it over.
    Moved,
}

impl Outbox {
    /// Queues a stanza. If the queue overflows, the session ends.
    pub(crate) fn push(&self, outgoing: Outgoing) {
        self.try_push(outgoing);
    }

    /// Like [`Outbox::push`], but returns false if the session has been handed over to another
    /// node.
    pub(crate) fn try_push(&self, outgoing: Outgoing) -> bool {
        self.change(|queue| queue.offer(outgoing.into(), None))
    }

    /// Queues a PubSub event. Events in quick succession are coalesced, because the socket write is
    /// most of their cost.
    pub(crate) fn push_event(&self, outgoing: Outgoing) {
        self.change(|queue| queue.offer(outgoing.into(), Some(EVENT_COALESCE_WINDOW)));
    }

    /// Queues a stanza about the client or its account, for which even an inactive client is woken.
    pub(crate) fn push_own(&self, outgoing: Outgoing) {
        self.change(|queue| queue.add(outgoing.into(), None));
    }

    /// Sends many notifications, as fast as the client reads them. Other stanzas may be interleaved.
    pub(crate) fn push_notifications(&self, list: Notifications) {
        self.change(|queue| {
            queue.lists.push_back(list);
            queue.reserve();
            true
        });
    }

    /// Queues offline messages. They are read from the archive when they reach the front.
    pub(crate) fn push_offline(&self, messages: Vec<u64>) {
        self.push_item(Item::Offline(messages));
    }

    /// Queues a notification. It is serialized when it reaches the front.
    pub(crate) fn push_notification(&self, notification: Notification) {
        self.push_item(Item::Notification(notification));
    }

    pub(crate) fn push_item(&self, item: Item) {
        self.change(|queue| queue.offer(item, None));
    }

    /// Changes the queue unless it is closed, and wakes the session if `change` says so. Returns false if the queue has
    /// been drained.
    fn change(&self, change: impl FnOnce(&mut OutboxQueue) -> bool) -> bool {
        let mut queue = self.lock();
        if queue.is_closed() {
            return !queue.is_drained;
        }

        let must_wake = change(&mut queue) || queue.is_closed();
        drop(queue);
        if must_wake {
            self.waker.wake();
        }
        true
    }

    /// The memory that the queue holds outside its share of the budget.
    pub(crate) fn unreserved_bytes(&self) -> usize {
        let queue = self.lock();
        let held = queue.cost + queue.taken + queue.deferred.cost() + queue.position.bytes();
        held.saturating_sub(queue.excess())
    }

    pub(crate) fn queued_bytes(&self) -> usize {
        self.lock().excess()
    }

    /// Records that the client has read or acknowledged something.
    pub(crate) fn note_progress(&self) {
        self.lock().stalled_since = None;
    }

    /// Ends the session if the queue has been long since an earlier call, without progress.
    pub(crate) fn check_progress(&self, now: Instant) {
        let mut queue = self.lock();
        if !queue.is_long() {
            queue.stalled_since = None;
            return;
        }

        let stalled_since = *queue.stalled_since.get_or_insert(now);
        if now >= stalled_since + STALL_TIMEOUT {
            queue.drop_client();
            drop(queue);
            self.waker.wake();
        }
    }

    /// Hands a new connection to a session that is being resumed. Returns it if the session has
    /// ended or another resumption is pending.
    pub(crate) fn resume(&self, resumption: Box<Resumption>) -> Result<(), Box<Resumption>> {
        let mut queue = self.lock();
        if queue.end.is_some() || queue.resumption.is_some() {
            return Err(resumption);
        }
        queue.resumption = Some(resumption);
        drop(queue);
        self.waker.wake();
        Ok(())
    }

    /// Waits until the client resumes the session on a new connection.
    pub(crate) async fn resumed(&self) -> Box<Resumption> {
        std::future::poll_fn(|cx| self.poll(cx, || self.lock().resumption.take())).await
    }

    /// Ends the session and discards the queue. The first reason wins.
    pub(crate) fn end(&self, error: impl Into<StreamError>) {
        self.lock().end_with(error.into());
        self.waker.wake();
    }

    /// Notifies the session that the node is shutting down.
    pub(crate) fn stop(&self) {
        self.lock().is_stopping = true;
        self.waker.wake();
    }

    /// Notifies the session that its connection is dead.
    pub(crate) fn time_out(&self) {
        self.lock().is_timed_out = true;
        self.waker.wake();
    }

    /// Forgets a timeout that was meant for the previous connection.
    pub(crate) fn cancel_timeout(&self) {
        self.lock().is_timed_out = false;
    }

    /// Marks the session as moved to another node. The queue must still be handed over.
    pub(crate) fn move_away(&self) {
        self.lock().end.get_or_insert(End::Moved);
        self.waker.wake();
    }

    /// Takes all items, and closes the queue.
    ///
    /// # Errors
    /// The session has ended, so its items and all later changes were discarded. It must not continue on another node.
    pub(crate) fn drain(&self) -> Result<impl Iterator<Item = Item> + Send + use<>, StreamError> {
        let mut queue = self.lock();
        queue.is_drained = true;
        let items = queue.take_all();
        match &queue.end {
            Some(End::Error(error)) => Err(error.clone()),
            _ => Ok(items),
        }
    }

    /// Waits for something to send.
    pub(crate) async fn items(&self) -> VecDeque<Item> {
        self.lock().release_taken();
        let take = || Some(self.lock().take_items()).filter(|items| !items.is_empty());
        std::future::poll_fn(|cx| self.poll(cx, take)).await
    }

    /// Waits until there are items to take. If they are only events, waits for the coalescing window to end.
    pub(crate) async fn items_due(&self) {
        self.lock().release_taken();
        self.until(|queue| !queue.items.is_empty()).await;

        let pause = self.lock().coalesce_until();
        if let Some(end) = pause {
            let others = self.until(|queue| !queue.can_coalesce());
            let _ = Box::pin(timeout_at(end, others)).await; // both outcomes end the window
        }
    }

    async fn until(&self, holds: impl Fn(&OutboxQueue) -> bool) {
        std::future::poll_fn(|cx| self.poll(cx, || holds(&self.lock()).then_some(()))).await;
    }

    /// The next chunk of the first list.
    fn next_chunk(&self) -> VecDeque<Item> {
        let Some(mut list) = self.lock().next_list() else {
            return VecDeque::new();
        };
        let chunk = VecDeque::from_iter(list.by_ref().take(CHUNK_SIZE).map(Item::Notification));
        if chunk.len() == CHUNK_SIZE {
            self.lock().lists.push_front(list);
        }
        chunk
    }

    /// Waits until the session ends on this node, and returns the reason.
    pub(crate) async fn ended(&self) -> StreamEnd {
        std::future::poll_fn(|cx| self.poll(cx, || self.lock().stop())).await
    }

    /// Like [`Outbox::ended`], but also returns when the connection has timed out.
    pub(crate) async fn disconnected(&self) -> StreamEnd {
        std::future::poll_fn(|cx| self.poll(cx, || self.lock().disconnect())).await
    }

    /// All waiters belong to the same task, so one waker is enough.
    fn poll<T>(&self, cx: &mut Context, take: impl Fn() -> Option<T>) -> Poll<T> {
        self.waker.register(cx.waker());
        take().map_or(Poll::Pending, Poll::Ready)
    }

    fn lock(&self) -> MutexGuard<'_, OutboxQueue> {
        self.queue.lock()
    }
}

impl std::fmt::Debug for OutboxQueue {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let items = self.items.len();
        let lists = self.lists.len();
        write!(f, "{items} items and {lists} lists")
    }
}

impl OutboxQueue {
    /// Returns whether to wake the session. An item with a coalescing window is an event.
    fn add(&mut self, item: Item, window: Option<Duration>) -> bool {
        let cost = item.cost();
        self.bytes += item.stanza().map_or(0, |stanza| stanza.size());
        self.cost += cost;
        self.largest = self.largest.max(cost);
        self.items.push_back(item);
        if let Some(window) = window {
            self.events += 1;
            self.window = window;
        }
        self.reserve();

        // The first event has already woken the session.
        self.events < 2 || !self.can_coalesce()
    }

    /// The cost that needs a share of the memory budget. The largest stanza is not counted, so that a single
    /// response can have any size.
    fn excess(&self) -> usize {
        let cost = self.cost.saturating_sub(self.largest)
            + self.taken
            + self.deferred.cost()
            + LIST_BYTES * self.lists.len();
        cost.saturating_sub(UNCOUNTED_BYTES)
    }

    /// Adjusts the share of the memory budget, in steps. The session ends if it cannot have that much.
    fn reserve(&mut self) {
        let bytes = self.excess().next_multiple_of(UNCOUNTED_BYTES / 4);
        if bytes == 0 {
            self.memory = None;
            return;
        }

        let party = std::ptr::from_ref(self).addr();
        let memory = self
            .memory
            .get_or_insert_with(|| memory::OUTGOING.reservation(party).into());
        if !memory.resize(bytes) {
            self.drop_client();
        }
    }

    fn release_taken(&mut self) {
        if std::mem::take(&mut self.taken) > 0 && self.memory.is_some() {
            self.reserve();
        }
    }

    fn is_long(&self) -> bool {
        let irreplaceable = self
            .items
            .iter()
            .filter(|item| !matches!(item, Item::Stanza(one) if one.is_replaceable()));
        let sizes: Vec<usize> = irreplaceable
            .map(|item| item.stanza().map_or(0, |one| one.size()))
            .collect();

        // The largest stanza is not counted, so that a single response can have any size.
        let bytes = sizes.iter().sum::<usize>() - sizes.iter().max().unwrap_or(&0);
        sizes.len() > LONG_QUEUE_ITEMS
            || bytes.max(self.taken) > LONG_QUEUE_BYTES
            || self.lists.len() > LONG_QUEUE_LISTS
    }

    /// Whether the queue holds only a few events.
    fn can_coalesce(&self) -> bool {
        self.events == self.items.len()
            && self.events < updates::SLOW_QUEUE_ITEMS / 2
            && self.bytes < EVENT_COALESCE_BYTES
            && self.lists.is_empty()
    }

    /// The end of the coalescing window, if the items must wait for it.
    fn coalesce_until(&self) -> Option<Instant> {
        let end = self.next_events?;
        (self.can_coalesce() && end > Instant::now()).then_some(end)
    }

    fn take_items(&mut self) -> VecDeque<Item> {
        if self.events > 0 {
            self.next_events = Some(Instant::now() + self.window);
        }

        self.taken = self.cost.saturating_sub(self.largest);
        self.bytes = 0;
        self.cost = 0;
        self.largest = 0;
        self.events = 0;
        self.pacing.is_queue_older = false;
        if !self.items.is_empty() {
            self.stalled_since = None;
        }

        if self.memory.is_some() {
            self.reserve();
        }
        std::mem::take(&mut self.items)
    }

    fn next_list(&mut self) -> Option<Notifications> {
        let list = self.lists.pop_front();
        if self.lists.is_empty() {
            self.lists = VecDeque::new(); // frees the buffer of an idle client
        }
        list
    }

    /// Whether the queue rejects new items.
    fn is_closed(&self) -> bool {
        self.is_drained || matches!(self.end, Some(End::Error(_)))
    }

    fn stop(&mut self) -> Option<StreamEnd> {
        match &self.end {
            Some(End::Error(error)) => Some(StreamEnd::Error(error.clone())),
            Some(End::Moved) => Some(StreamEnd::Moved),
            None => std::mem::take(&mut self.is_stopping).then_some(StreamEnd::ShuttingDown),
        }
    }

    fn disconnect(&mut self) -> Option<StreamEnd> {
        self.stop().or_else(|| {
            let error = StreamError::new(StreamCondition::ConnectionTimeout);
            std::mem::take(&mut self.is_timed_out).then(|| error.with_text("ping timeout").into())
        })
    }

    fn take_all(&mut self) -> impl Iterator<Item = Item> + Send + use<> {
        self.memory = None;
        let items = self.take_items();
        let lists = std::mem::take(&mut self.lists);
        self.taken = 0;

        let deferred = self.deferred.take(usize::MAX).into_iter().map(Item::Stanza);
        let listed = lists.into_iter().flatten().map(Item::Notification);
        items.into_iter().chain(deferred).chain(listed)
    }

    /// Ends the session because its queue has overflowed.
    fn drop_client(&mut self) {
        self.end = None; // cancels a handover: the queue would overflow there too
        metrics::xmpp::OUTBOXES_DROPPED.add(1);
        let error = StreamError::new(StreamCondition::ResourceConstraint);
        self.end_with(error.with_text("outgoing queue overflow: the client is reading too slowly"));
    }

    fn end_with(&mut self, error: StreamError) {
        if self.end.is_none() {
            drop(self.take_all());
            self.end = Some(End::Error(error));
        }
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used, clippy::panic)]
mod tests;
