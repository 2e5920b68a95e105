//! A user's conversations, each with its last message and unread count.
//!
//! ```text
//! summary     computes both for one conversation
//! progress    decides which of its messages are read
//! summariser  the order, parties and synchronised markers of messages
//! inbox       keeps the summaries of all conversations of a user
//! ```

mod inbox;
mod progress;
mod summariser;
mod summary;

use std::io;
use std::sync::Arc;

use hearth_base::jid::{Jid, Localpart};
use hearth_base::memory::{CacheSize, Charge, Part};
use hearth_base::sync::Guard;
use hearth_state::Refusal;
use hearth_state::messages::room_index_key;
use quick_cache::sync::{Cache, DefaultLifecycle};
use quick_cache::{DefaultHashBuilder, OptionsBuilder, Weighter};
use schemars::JsonSchema;
use serde::Serialize;
use tokio::sync::{Mutex, OwnedMutexGuard};

use self::inbox::Inbox;
pub(crate) use self::summariser::{Summariser, rank, synced_stanza_id};
use super::viewer::room_of;
use super::{ArchiveError, ArchiveManager, ChatMessage, Owner, PAGE_READS_MAX, Presenter, Stored};
use crate::{AuditText, Caller, ServiceError};

/// How many inboxes the cache expects.
const CACHED_USERS: usize = 5_000;

/// A user's conversation with a contact, or in a room.
#[derive(Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Conversation {
    /// The bare JID of the contact or the room.
    pub with: String,
    pub last_message: ChatMessage,
    /// The number of messages that the user has not read. Counting stops at 100.
    pub unread: u32,
}

/// One page of a user's conversations.
#[derive(Serialize, JsonSchema)]
#[schemars(rename = "Conversations")]
pub struct ConversationPage {
    /// The conversations, the most recent first.
    pub conversations: Vec<Conversation>,
    /// The `after` of the next page; null on the last one.
    pub next: Option<String>,
    /// The sum of the unread counts on all pages.
    pub unread: u64,
}

/// An inbox, and its size when it was cached.
type Cached = (Arc<Mutex<Inbox>>, u64);

#[derive(Clone)]
struct BySize;

impl Weighter<Localpart, Cached> for BySize {
    fn weight(&self, _: &Localpart, (_, bytes): &Cached) -> u64 {
        *bytes
    }
}

/// The inboxes that this node has listed recently.
#[derive(Clone)]
pub(super) struct Inboxes {
    cache: Arc<Cache<Localpart, Cached, BySize>>,
    charge: Arc<Charge>,
}

impl Default for Inboxes {
    /// With one shard, a single inbox can use all of the memory.
    fn default() -> Self {
        let capacity = CacheSize::CONVERSATIONS.bytes() as u64;
        let options = OptionsBuilder::new()
            .shards(1)
            .estimated_items_capacity(CACHED_USERS)
            .weight_capacity(capacity)
            .build();
        let new = |options| {
            Cache::with_options(
                options,
                BySize,
                DefaultHashBuilder::default(),
                DefaultLifecycle::default(),
            )
        };
        let cache = Arc::new(options.map_or_else(
            |_| Cache::with_weighter(CACHED_USERS, capacity, BySize),
            new,
        ));
        let charge = Arc::new(Part::Conversations.charge());
        Self { cache, charge }
    }
}

impl Inboxes {
    /// Requests for the same user wait here, where they occupy no thread.
    async fn lock(&self, user: &Localpart) -> Result<OwnedMutexGuard<Inbox>, ServiceError> {
        let empty = || Ok::<_, ServiceError>((Arc::default(), 1));
        let (shared, _) = self.cache.get_or_insert_with(user, empty)?;
        Ok(shared.lock_owned().await)
    }

    /// Brings an inbox up to the summariser's state, unless it has a later one. Blocks.
    fn update(
        &self,
        inbox: &mut OwnedMutexGuard<Inbox>,
        summariser: &Summariser,
    ) -> Result<(), ServiceError> {
        if !inbox.is_ahead_of(summariser) {
            Guard::new(&mut **inbox).update(summariser)?;
        }
        let shared = Arc::clone(OwnedMutexGuard::mutex(inbox));
        self.cache
            .insert(summariser.user.clone(), (shared, inbox.bytes() as u64));
        self.charge.set(self.cache.weight());
        Ok(())
    }
}

impl ArchiveManager {
    /// Lists the conversations whose last message is older than the archive id `cursor`.
    ///
    /// # Errors
    /// The caller may not read the user's archive, the user or the cursor is unknown, the user has too
    /// many conversations, or the cluster is unavailable.
    pub async fn conversations(
        &self,
        caller: &Caller,
        user: Localpart,
        cursor: Option<String>,
        limit: usize,
    ) -> Result<ConversationPage, ServiceError> {
        let state = self.backend.read().await?;
        self.viewer(caller)
            .check(&state, &Owner::User(user.clone()))?;
        if !state.users.contains(&user) {
            return Err(Refusal::UserNotFound(user.to_string()).into());
        }
        let text =
            AuditText::new(format!("read the conversations of user {user}")).about_user(&user);
        self.audit_read(caller, text).await?;
        let (inboxes, tables) = (self.inboxes.clone(), Arc::clone(&self.backend.tables));
        let mut inbox = inboxes.lock(&user).await?;
        self.present(caller, state, move |presenter| {
            let resolver = &presenter.resolver;
            let summariser = Summariser {
                resolver,
                tables: &*tables,
                user: &user,
            };
            let cursor = cursor.map(|id| resolver.ids.number(&id).ok_or(ArchiveError::Unknown));
            let before = cursor
                .transpose()?
                .map_or((true, u64::MAX), |id| summariser.rank(id));
            inboxes.update(&mut inbox, &summariser)?;
            let found = inbox.before(before).take(limit + 1);
            let found = Vec::from_iter(found.map(|one| (one.last.1, one.unread)));
            let unread = inbox.unread;
            drop(inbox);
            let page = ConversationPage {
                conversations: Vec::new(),
                next: None,
                unread,
            };
            Ok(page
                .fill(presenter, &summariser, &found, limit)
                .map_err(ArchiveError::from)?)
        })
        .await
    }
}

impl ConversationPage {
    /// Adds conversations, each given by its last message and unread count.
    fn fill(
        mut self,
        presenter: &Presenter,
        summariser: &Summariser,
        found: &[(u64, u32)],
        limit: usize,
    ) -> io::Result<Self> {
        let resolver = &presenter.resolver;
        let reads_max = resolver.reads() + PAGE_READS_MAX;
        for (count, (id, unread)) in (1..).zip(found) {
            if let Some(last) = resolver.get(*id)? {
                self.conversations.push(Conversation {
                    with: summariser.contact(&last).bare.to_string(),
                    last_message: presenter.current(&last)?,
                    unread: *unread,
                });
            }
            if count < found.len() && (count == limit || resolver.reads() > reads_max) {
                self.next = Some(resolver.ids.of(*id));
                break;
            }
        }
        Ok(self)
    }
}

/// The end of a conversation.
pub(crate) struct ConversationEnd {
    pub key: hearth_state::IndexKey,
    pub last: Stored,
    pub has_unread: bool,
}

impl Summariser<'_> {
    /// The ends of the user's conversations with an address. A room has one for its private messages too,
    /// and an occupant JID stands for those with that nickname.
    pub(crate) fn ends(&self, with: &Jid) -> io::Result<Vec<ConversationEnd>> {
        let room =
            room_of(&self.resolver.archive.state, &with.bare).filter(|_| with.resource.is_none());
        let room = room.map(|room| {
            (
                room_index_key(&with.bare, room.since, None),
                Some(&with.bare),
            )
        });
        let mut ends = Vec::new();
        for (key, room) in room.into_iter().chain([(self.chat_key(&with.bare), None)]) {
            if let Some(summary) = self.summarise(key, room)?
                && let Some(last) = self.resolver.get(summary.last.1)?
                && let Some(last) = self.end_with(with, last)?
            {
                ends.push(ConversationEnd {
                    key,
                    last,
                    has_unread: summary.unread > 0,
                });
            }
        }
        Ok(ends)
    }

    /// Narrows the end of a conversation to one occupant. The resource of any other contact is ignored.
    fn end_with(&self, with: &Jid, last: Stored) -> io::Result<Option<Stored>> {
        if with.resource.is_none() {
            return Ok(Some(last));
        }
        let is_room = self.contact(&last).resource.is_some()
            || room_of(&self.resolver.archive.state, &with.bare).is_some();
        Ok(self.last_with(with)?.or((!is_room).then_some(last)))
    }

    /// Whether the user's clients know that this message, or a later one, has been displayed.
    pub(crate) fn is_synced(&self, with: &Jid, id: u64) -> io::Result<bool> {
        Ok(self
            .synced_marker(with)?
            .is_some_and(|read| self.rank(id) <= self.rank(read)))
    }
}
