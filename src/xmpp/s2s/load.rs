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

use super::backlog::Content;
use super::outgoing::LinkTask;
use super::window::{Origin, Unit};
use crate::delivery::outbox::{Item, Outgoing};
use crate::delivery::stanzas::{outbound, unavailable};
use crate::muc::groupchat_text;
use crate::presence::subscriptions;
use crate::pubsub::Notification;
use crate::sender::Sender;

/// How many messages are read from the archive at a time.
const BATCH_SIZE: usize = 100;
/// Reading ends early at this size of their text, in bytes.
const BATCH_BYTES: usize = 1 << 20;

impl LinkTask<'_> {
    /// # Errors
    /// The archive cannot be read.
    pub(super) async fn load(&mut self) -> Result<(), StreamError> {
        if !self.window.wants_more() {
            return Ok(());
        }
        let state = self.server.service.local();
        // The backlog then has everything that belongs between the items of this state.
        self.server.wait_until_dispatched().await;
        let queue = state.federation.queues.get(&self.link.id).into_iter();
        let queued = queue.flat_map(|queue| queue.after(self.window.cursor));
        let mut queued: Vec<_> = queued.take(BATCH_SIZE + 1).cloned().collect();
        let next = queued
            .get(BATCH_SIZE)
            .map_or(state.index + 1, |next| next.index);
        queued.truncate(BATCH_SIZE);
        let numbers: Vec<u64> = queued.iter().filter_map(|one| one.item.message()).collect();
        let archived: HashMap<u64, Archived> = match numbers.is_empty() {
            true => HashMap::new(),
            false => self
                .server
                .read_archived(&numbers)
                .await?
                .into_iter()
                .collect(),
        };
        let mut bytes = 0;
        for one in queued {
            if !self.load_backlog(one.index).await? || bytes > BATCH_BYTES {
                return Ok(());
            }
            let archived = one.item.message().and_then(|number| archived.get(&number));
            bytes += archived.map_or(0, |archived| archived.message.stanza.len());
            self.add_queued(&state, &one, archived);
            self.window.cursor = one.id;
        }
        self.load_backlog(next).await.map(drop)
    }

    /// A message that has been erased meanwhile adds nothing.
    fn add_queued(&mut self, state: &State, queued: &Queued, archived: Option<&Archived>) {
        let unit = |stanza, to| Unit::new(stanza, to, Origin::Queued(queued.id));
        let stanza = match (&queued.item, archived) {
            (QueuedItem::Message(_), Some(archived)) => outbound(archived).into(),
            (QueuedItem::Groupchat { message, to }, Some(archived)) => {
                let id = self.server.service.archive.ids(state).of(*message);
                let stanza = Arc::new(groupchat_text(self.server, id, archived));
                let copies = to
                    .iter()
                    .map(|to| unit(Arc::clone(&stanza), Some(to.to_string())));
                return self.window.ready.extend(copies);
            }
            // A renamed account asks all its contacts again, also those whom it has blocked.
            (
                QueuedItem::Subscription {
                    from,
                    to,
                    stanza: SubscriptionStanza::Subscribe,
                    ..
                },
                _,
            ) if is_blocked(state, self.server.service.domain(), from, to) => return,
            (
                QueuedItem::Subscription {
                    from,
                    to,
                    stanza,
                    children,
                },
                _,
            ) => subscriptions::write(from, to, *stanza, children.as_deref()).stanza,
            (QueuedItem::Unavailable { from, to }, _) => {
                StanzaText::addressed(&unavailable(from).with_attr("to", to.to_string())).into()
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
            Item::History(messages) => self.server.load_room_history(&messages).await?,
            Item::Notification(Notification::Item(notification)) => {
                let recipient = Sender::foreign(self.server, to.clone());
                Vec::from_iter(recipient.item_notification(&notification).await?)
            }
            // Only local clients get these.
            Item::Offline(_) | Item::Notification(Notification::BookmarkList) => Vec::new(),
        })
    }
}
