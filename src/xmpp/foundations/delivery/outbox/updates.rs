//! Decides whether a client gets a change at once or falls behind, and when it catches up.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use hearth_state::State;
use hearth_xml::StanzaClass;
use tokio::time::{Instant, sleep_until, timeout_at};

use super::{CHUNK_SIZE, Deferred, EVENT_COALESCE_WINDOW, Item, Outbox, OutboxQueue, Outgoing};
use crate::foundations::catch_up::journal::{Entry, EntrySet};
use crate::foundations::catch_up::position::{Changes, Position, Unseen};
use crate::foundations::catch_up::{Topic, Update};
use crate::foundations::session::fairness::ListScheduler;
use crate::protocols::pubsub::notifications::ContactIter;

/// With this many queued items, a client is slow.
pub(super) const SLOW_QUEUE_ITEMS: usize = 256;
/// Like [`EVENT_COALESCE_WINDOW`], for what thousands of clients receive in a wave of logins or of group changes.
const PRESENCE_COALESCE_WINDOW: Duration = Duration::from_millis(250);
/// An update keeps its details only while fewer stanzas are deferred.
const MAX_DETAILED_UPDATES: usize = 32;
/// No other stanza overtakes a difference of up to this many topics.
const SMALL_DIFFERENCE: usize = 16;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum ClientState {
    #[default]
    Active,
    /// It catches up when it has missed `capacity` topics, or after `max_delay`.
    Inactive {
        capacity: usize,
        max_delay: Duration,
    },
    Detached,
}

/// How much of what a client has not seen is sent.
#[derive(Clone, Copy)]
pub(crate) enum Amount {
    /// What must precede the queued items or a response, up to this many topics.
    Preceding(usize),
    /// A chunk, in the client's time slot. If it is up to date, a chunk of its next list.
    Chunk,
    #[cfg(test)]
    All,
}

/// What a client is sent next, in order.
#[derive(Default)]
pub(crate) struct Taken {
    pub before: VecDeque<Item>,
    /// With the state to send it from, and about how many stanzas it may have.
    pub unseen: Option<(Arc<State>, Unseen, usize)>,
    pub after: VecDeque<Item>,
}

#[derive(Default)]
pub(super) struct Pacing {
    state: ClientState,
    /// Whether the client must acknowledge stanzas before it gets more updates.
    is_window_full: bool,
    /// Whether it has not caught up since it was inactive or detached.
    is_waking: bool,
    /// Whether it has missed something that is newer than the first queued item.
    pub is_queue_older: bool,
    /// When it catches up.
    due: Option<Instant>,
    /// When it last caught up.
    caught_up: Option<Instant>,
    /// Its time slot, which is kept until it is used, because the future that waits for it may be cancelled.
    turn: Option<Instant>,
}

/// A roster result that has not been queued yet.
pub(super) struct PendingRoster {
    /// The index of its state.
    index: u64,
    /// The topics that have changed since.
    changed: EntrySet,
}

impl Outbox {
    /// Queues the stanza for a change if the client keeps up, and otherwise records that it has missed the change.
    pub(crate) fn push_update(&self, update: &Update, item: impl Into<Item>) {
        let entry = &update.entry;
        let item = item.into();
        let (window, is_event) = match entry.topic() {
            Some(Topic::Presence(_)) => (Some(PRESENCE_COALESCE_WINDOW), false),
            Some(Topic::Items(_)) => (Some(EVENT_COALESCE_WINDOW), true),
            _ => (None, false),
        };

        self.change(|queue| {
            queue.note_change(update.index, |changed| changed.insert(entry));
            if queue.keeps_up(is_event) && !queue.position.holds_back(entry) {
                queue.position.see(entry, update.index);
                return queue.add(item, window);
            }

            // The state cannot reproduce details such as status codes, so such a stanza is kept.
            match item {
                Item::Stanza(one)
                    if update.has_details
                        && queue.deferred.len() < MAX_DETAILED_UPDATES
                        && queue.position.may_know(entry) =>
                {
                    queue.position.see(entry, update.index);
                    queue.deferred.push(one);
                }
                _ => queue.position.miss(update),
            }
            queue.schedule()
        });
    }

    /// Queues a presence from the state with this index at most, if the client has missed its topic.
    pub(crate) fn push_if_unseen(
        &self,
        entry: &Entry,
        index: u64,
        presence: impl FnOnce() -> Outgoing,
    ) {
        self.change(|queue| {
            if !queue.position.holds_back(entry) {
                return false;
            }
            let presence = presence();
            let from = presence.stanza.class().key().unwrap_or_default();
            queue.position.see(entry, index);
            queue.release(|all| all.take_presence_from(from));
            queue.add(presence.into(), None)
        });
    }

    /// Records a change for which there is no stanza yet.
    pub(crate) fn miss(&self, update: &Update) {
        self.edit_position(|position| position.miss(update));
    }

    pub(crate) fn miss_all(&self, changes: &Changes, index: u64) {
        self.change(|queue| {
            queue.note_change(index, |changed| changed.insert_all(&changes.all));
            queue.position.miss_all(changes, index);
            queue.schedule()
        });
    }

    /// Sends the presence of these contacts, as fast as the client reads.
    pub(crate) fn send_presence_of(&self, contacts: ContactIter) {
        self.change(|queue| {
            queue.position.contacts = Some(contacts);
            queue.pacing.due = Some(Instant::now());
            queue.schedule();
            true
        });
    }

    pub(crate) fn edit_position(&self, edit: impl FnOnce(&mut Position)) {
        self.change(|queue| {
            edit(&mut queue.position);
            queue.schedule()
        });
    }

    /// Records that the next stanza replaces what the client has missed of a topic.
    pub(crate) fn supersede(&self, entry: &Entry) {
        self.edit_position(|position| position.see(entry, 0));
    }

    /// Loads a state from which the caller may send the client any topic.
    pub(crate) fn read_state(&self, load: impl FnOnce() -> Arc<State>) -> Arc<State> {
        let mut queue = self.lock();
        let state = load();
        queue.position.read(state.index);
        state
    }

    /// Like [`Self::read_state`], for a roster result. [`Self::note_response`] must follow.
    pub(crate) fn read_roster(&self, load: impl FnOnce() -> Arc<State>) -> Arc<State> {
        let mut queue = self.lock();
        let state = load();
        queue.position.read(state.index);
        queue.roster_result = Some(Box::new(PendingRoster {
            index: state.index,
            changed: EntrySet::default(),
        }));
        state
    }

    /// Records that a response has been sent or queued. A roster result undoes the newer pushes that have overtaken it,
    /// so they are repeated.
    pub(crate) fn note_response(&self) {
        let Some(result) = self.lock().roster_result.take() else {
            return;
        };
        let changes = Changes {
            all: result.changed.roster_items(),
            ..Changes::default()
        };
        if !changes.all.is_empty() {
            self.miss_all(&changes, result.index);
        }
    }

    /// Precedes the list of a room's occupants, which is from the state with this index at most.
    pub(crate) fn enter_room(&self, room: &str, index: u64) {
        self.change(|queue| {
            queue.position.read(index);
            queue.release(|all| all.take_presence_from(room));
            true
        });
    }

    pub(crate) fn set_state(&self, state: ClientState) {
        self.change(|queue| {
            if std::mem::replace(&mut queue.pacing.state, state) != state {
                queue.pacing.is_waking = queue.is_behind();
                queue.pacing.due = None;
                queue.pacing.caught_up = None;
            }
            queue.schedule()
        });
    }

    pub(crate) fn set_window_full(&self, is_full: bool) {
        self.lock().pacing.is_window_full = is_full;
    }

    /// Records that the connection is lost. Defers what can wait of the client's backlog and queue, and returns the rest.
    pub(crate) fn detach(&self, mut backlog: VecDeque<Item>) -> VecDeque<Item> {
        let mut queue = self.lock();
        queue.pacing.state = ClientState::Detached;
        backlog.append(&mut queue.take_items());
        queue.release_taken();
        let deferred = queue.deferred.take(usize::MAX);
        backlog.extend(deferred.into_iter().map(Item::Stanza));

        // Offered again in the detached state, which defers the replaceable stanzas.
        for item in backlog {
            queue.offer(item, None);
        }
        queue.take_items()
    }

    /// Waits until the client is due to catch up or to get more of a list, and then for its time slot.
    pub(crate) async fn next_turn(&self, turns: &ListScheduler) {
        self.until(|queue| queue.due().is_some() || !queue.lists.is_empty())
            .await;

        // Boxed, because idle sessions must be small.
        Box::pin(async {
            while let Some(due) = self.pause() {
                let changed =
                    self.until(|queue| queue.due() != Some(due) || !queue.lists.is_empty());
                let _ = timeout_at(due, changed).await; // either way, look again
            }

            let turn = *self
                .lock()
                .pacing
                .turn
                .get_or_insert_with(|| turns.reserve_slot());
            if turn > Instant::now() {
                sleep_until(turn).await;
            }
        })
        .await;
    }

    /// Until when the client waits before it catches up. `None` if it need not wait.
    fn pause(&self) -> Option<Instant> {
        let queue = self.lock();
        queue
            .due()
            .filter(|due| queue.lists.is_empty() && *due > Instant::now())
    }

    /// Takes the queued items, and some of what the client has not seen. The state is loaded under the lock, so it has
    /// every change that the position has.
    pub(crate) fn take(&self, amount: Amount, load: impl FnOnce() -> Arc<State>) -> Taken {
        let mut queue = self.lock();
        let mut taken = Taken::default();
        match queue.pacing.is_queue_older {
            true => taken.before = queue.take_items(),
            false => taken.after = queue.take_items(),
        }

        let limit = match amount {
            Amount::Preceding(_) if queue.may_be_overtaken() => 0,
            Amount::Preceding(limit) => limit,
            #[cfg(test)]
            Amount::All => usize::MAX,
            Amount::Chunk => {
                queue.pacing.turn = None;
                CHUNK_SIZE
            }
        };

        if queue.is_behind() && limit > 0 {
            let deferred = queue.deferred.take(limit);
            let limit = limit - deferred.len();
            let state = load();
            taken.before.extend(deferred.into_iter().map(Item::Stanza));
            let unseen = queue.position.take(limit, state.index);
            queue.note_catch_up();
            taken.unseen = Some((state, unseen, limit));
        } else if matches!(amount, Amount::Chunk) {
            drop(queue);
            taken.after.append(&mut self.next_chunk());
        }
        taken
    }
}

impl OutboxQueue {
    /// Queues an item, or defers it. Returns whether to wake the session.
    pub(super) fn offer(&mut self, item: Item, window: Option<Duration>) -> bool {
        if let Item::Stanza(one) = &item
            && !one.is_archived
            && !self.keeps_up(one.stanza.name() != "presence")
        {
            if one.is_replaceable() {
                let one = one.clone();
                drop(item); // the cost of a stanza is divided among its references
                self.deferred.push(one);
                self.reserve();
                return self.schedule();
            }
            if let StanzaClass::PresenceEvent { from } = one.stanza.class() {
                self.release(|all| all.take_presence_from(from));
            }
        }

        if self.pacing.state == ClientState::Active && !self.deferred.is_empty() {
            self.release(|all| all.take(usize::MAX));
        }
        self.add(item, window)
    }

    fn note_change(&mut self, index: u64, insert: impl FnOnce(&mut EntrySet)) {
        if let Some(result) = self.roster_result.as_mut().filter(|one| one.index < index) {
            insert(&mut result.changed);
        }
    }

    /// Queues deferred stanzas, so that the next item does not overtake them.
    fn release(&mut self, select: impl FnOnce(&mut Deferred) -> Vec<Outgoing>) {
        for one in select(&mut self.deferred) {
            self.add(Item::Stanza(one), None);
            self.pacing.is_queue_older = true;
        }
        self.pacing.due = self.due();
    }

    /// Whether the client gets a replaceable stanza at once. A long queue alone costs it no event.
    fn keeps_up(&self, is_event: bool) -> bool {
        if !self.deferred.is_empty() {
            return false;
        }

        let is_slow = self.pacing.is_window_full || self.items.len() >= SLOW_QUEUE_ITEMS;
        match self.pacing.state {
            ClientState::Active => !is_slow || is_event && !self.pacing.is_window_full,
            // It is being woken anyway.
            ClientState::Inactive { .. } => !is_slow && !self.items.is_empty(),
            ClientState::Detached => false,
        }
    }

    fn is_behind(&self) -> bool {
        !self.position.is_current() || !self.deferred.is_empty()
    }

    fn missed(&self) -> usize {
        self.position.len() + self.deferred.len()
    }

    fn may_be_overtaken(&self) -> bool {
        self.pacing.state == ClientState::Active
            && !self.pacing.is_waking
            && (self.position.contacts.is_some() || self.missed() > SMALL_DIFFERENCE)
    }

    fn due(&self) -> Option<Instant> {
        self.pacing.due.filter(|_| self.is_behind())
    }

    /// Decides when the client catches up, after it has missed something. Returns whether that has changed.
    fn schedule(&mut self) -> bool {
        self.pacing.is_queue_older |= !self.items.is_empty();

        let old = self.pacing.due;
        self.pacing.due = match self.pacing.state {
            _ if !self.is_behind() => None,
            ClientState::Detached => None,
            ClientState::Active => old.or_else(|| {
                let next_window = self
                    .pacing
                    .caught_up
                    .map(|at| at + PRESENCE_COALESCE_WINDOW);
                Some(next_window.unwrap_or_else(Instant::now))
            }),
            ClientState::Inactive {
                capacity,
                max_delay,
            } => {
                let now = Instant::now();
                let due = old.unwrap_or(now + max_delay);
                let is_over_capacity = due > now && self.has_missed_more_than(capacity);
                Some(if is_over_capacity { now } else { due })
            }
        };
        self.pacing.due != old
    }

    fn has_missed_more_than(&mut self, capacity: usize) -> bool {
        if self.missed() > capacity {
            self.deferred.compact();
        }
        self.missed() > capacity
    }

    /// Once a client has begun to catch up, the rest follows without a pause.
    fn note_catch_up(&mut self) {
        let now = Instant::now();
        self.pacing.is_waking &= self.is_behind();
        self.pacing.due = self.is_behind().then_some(now);
        self.pacing.caught_up = Some(now);
        self.reserve();
    }
}
