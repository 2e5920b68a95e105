//! Fills the window of a link from the replicated queue and the backlog, in the order of the log.

use std::collections::HashMap;
use std::sync::Arc;

use hearth_base::jid::Jid;
use hearth_service::rosters::visibility::is_blocked;
use hearth_state::State;
use hearth_state::federation::{Item as QueuedItem, Queued};
use hearth_state::messages::Archived;
use hearth_state::rosters::SubscriptionStanza;
use hearth_xml::{StanzaText, StreamError};

use super::outgoing::LinkTask;
use super::window::{Origin, Unit};
use crate::foundations::delivery::archive;
use crate::foundations::delivery::outbox::{Item, Outgoing};
use crate::foundations::delivery::stanzas::{outbound, unavailable};
use crate::foundations::routing::backlog::Content;
use crate::protocols::muc::history::{groupchat_text, load_history};
use crate::protocols::presence::subscriptions;
use crate::protocols::pubsub::notifications::Notification;

/// How many messages are read from the archive at a time.
const BATCH_SIZE: usize = 100;

impl LinkTask<'_> {
    /// Adds the next batch of the queue to the window, interleaved with the backlog by log index.
    ///
    /// # Errors
    /// The archive cannot be read.
    pub(super) async fn load(&mut self) -> Result<(), StreamError> {
        if !self.window.wants_more() {
            return Ok(());
        }

        // Once its events are dispatched, the backlog has everything that belongs between the items of this state.
        let state = self.federation.service.local();
        self.federation.node.wait_until_dispatched().await;

        // The item after the batch shows how far the backlog can be sent without overtaking the queue.
        let queue = state.federation.queues.get(&self.link.id).into_iter();
        let queued = queue.flat_map(|queue| queue.after(self.window.cursor));
        let mut batch: Vec<_> = queued.take(BATCH_SIZE + 1).cloned().collect();
        let index_after_batch = batch
            .get(BATCH_SIZE)
            .map_or(state.index + 1, |next| next.index);
        batch.truncate(BATCH_SIZE);

        // One read is limited in bytes, so it may cover only the first messages of the batch.
        let mut unread: Vec<u64> = batch.iter().filter_map(|one| one.item.message()).collect();
        let count = unread.len();
        let archived = HashMap::<u64, Archived>::from_iter(
            archive::read_next(&self.federation.service, &mut unread).await?,
        );
        let mut messages_left = count - unread.len();

        for queued in batch {
            let has_room = self.load_backlog(queued.index).await?;
            if !has_room {
                return Ok(());
            }

            let number = queued.item.message();
            if number.is_some() {
                if messages_left == 0 {
                    return Ok(());
                }
                messages_left -= 1;
            }

            let message = number.and_then(|number| archived.get(&number));
            self.add_queued(&state, &queued, message);
            self.window.cursor = queued.id;
        }

        self.load_backlog(index_after_batch).await.map(drop)
    }

    /// A message that has been erased meanwhile adds nothing.
    fn add_queued(&mut self, state: &State, queued: &Queued, archived: Option<&Archived>) {
        let unit = |stanza, to| Unit::new(stanza, to, Origin::Queued(queued.id));
        let stanza = match (&queued.item, archived) {
            (QueuedItem::Message(_), Some(archived)) => outbound(archived).into(),
            (QueuedItem::Groupchat { message, to }, Some(archived)) => {
                let id = self.federation.service.archive.ids(state).of(*message);
                let stanza = Arc::new(groupchat_text(&self.federation.service, id, archived));
                let copies = to
                    .iter()
                    .map(|to| unit(Arc::clone(&stanza), Some(to.to_string())));
                return self.window.ready.extend(copies);
            }
            (
                QueuedItem::Subscription {
                    from,
                    to,
                    stanza,
                    children,
                },
                _,
            ) => {
                // A rename queues a request to each contact of the account, even to those whom it has blocked.
                let domain = self.federation.service.domain();
                if *stanza == SubscriptionStanza::Subscribe && is_blocked(state, domain, from, to) {
                    return;
                }
                subscriptions::write(from, to, *stanza, children.as_deref()).stanza
            }
            (QueuedItem::Unavailable { from, to }, _) => {
                StanzaText::addressed(&unavailable(from).with_attr("to", to.to_string())).into()
            }
            (QueuedItem::Bounce(stanza), _) => {
                StanzaText::from_serialized(stanza.to_string()).into()
            }
            (QueuedItem::Message(_) | QueuedItem::Groupchat { .. }, None) => return,
        };
        self.window.ready.push_back(unit(stanza, None));
    }

    /// Adds what precedes the log entry at `index`. Returns false if the window has no room for all of it.
    async fn load_backlog(&mut self, index: u64) -> Result<bool, StreamError> {
        while self.window.wants_more() {
            let Some(pending) = self.link.backlog().pop_before(index) else {
                return Ok(true);
            };
            match pending.content {
                Content::Routed(stanza) => {
                    self.window
                        .ready
                        .push_back(Unit::new(stanza, None, Origin::Routed))
                }
                Content::Event { to, item, .. } => {
                    let stanzas = self.render(&to, item).await?;
                    let unit = |one: Outgoing| {
                        Unit::new(
                            one.stanza,
                            one.is_addressed.then(|| to.to_string()),
                            Origin::Event,
                        )
                    };
                    self.window.ready.extend(stanzas.into_iter().map(unit));
                }
            }
        }
        Ok(false)
    }

    async fn render(&self, to: &Jid, item: Item) -> Result<Vec<Outgoing>, StreamError> {
        Ok(match item {
            Item::Stanza(outgoing) => vec![outgoing],
            Item::List(list) => list.collect(),
            Item::History(mut messages) => {
                let mut history = Vec::new();
                while !messages.is_empty() {
                    history.extend(load_history(&self.federation.service, &mut messages).await?);
                }
                history
            }
            Item::Notification(Notification::Item(notification)) => {
                Vec::from_iter(notification.load(&self.federation.service, to).await?)
            }
            // Only local clients get these.
            Item::Offline(_)
            | Item::Notification(Notification::BookmarkList | Notification::SharedBookmark(_)) => {
                Vec::new()
            }
        })
    }
}
