//! A user's conversations, each with its last message and unread count.
//!
//! Both are computed from the archive. Stored counters could not follow a client that has read only
//! a part of a conversation.

use std::collections::BTreeSet;
use std::io;
use std::sync::Arc;

use hearth_base::jid::{BareJid, Localpart};
use hearth_base::telemetry::trace;
use hearth_state::affiliations::{Affiliate, Affiliation};
use hearth_state::messages::room_index_key;
use hearth_state::{IndexKey, Refusal, pubsub};
use hearth_store::{Order, TableReader};
use hearth_xml::{Element, ns};
use schemars::JsonSchema;
use serde::Serialize;

use super::{
    Archive, ArchiveError, ArchiveIds, ArchiveManager, ChatMessage, Content, IndexedMessage,
    QUERIES,
};
use crate::rooms::occupant_id_secret;
use crate::{AuditText, Caller, ServiceError};

/// The maximum number of conversations of a user that can be listed.
const CONVERSATIONS_MAX: usize = 5_000;
/// Counting unread messages stops here.
const UNREAD_MAX: u32 = 100;
/// How many of a conversation's newest messages are examined, including receipts and markers.
const EXAMINED_MAX: usize = 400;
/// How many are examined first, which is nearly always enough to find the last message.
const EXAMINED_FIRST: usize = 8;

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

/// One page of a user's conversations, the most recent first.
pub struct ConversationPage {
    pub conversations: Vec<Conversation>,
    /// The archive id at which the next page continues.
    pub next: Option<String>,
}

impl ArchiveManager {
    /// Lists the conversations whose last message is older than the archive id `cursor`.
    ///
    /// # Errors
    /// The caller may not read archives, the user or the cursor is unknown, the user has too many
    /// conversations, or the cluster is unavailable.
    pub async fn conversations(
        &self,
        caller: &Caller,
        user: Localpart,
        cursor: Option<String>,
        limit: usize,
    ) -> Result<ConversationPage, ServiceError> {
        let state = self.backend.read().await?;
        if !state.users.contains(&user) {
            return Err(Refusal::UserNotFound(user.to_string()).into());
        }
        let text = AuditText::new(format!("read the conversations of user {user}"));
        self.audit_read(caller, text).await?;
        let inbox = Inbox {
            archive: self.open(state).await?,
            tables: Arc::clone(&self.backend.tables),
            jid: self.backend.jid(&user),
            user,
        };
        let _permit = QUERIES.acquire().await.map_err(ServiceError::internal)?;
        let read = trace::spawn_blocking(move || inbox.page(cursor.as_deref(), limit));
        read.await.map_err(ServiceError::internal)?
    }
}

/// Finds the conversations of one user. All methods block.
struct Inbox {
    archive: Archive,
    tables: Arc<dyn TableReader>,
    user: Localpart,
    jid: BareJid,
}

impl Inbox {
    fn page(&self, cursor: Option<&str>, limit: usize) -> Result<ConversationPage, ServiceError> {
        let state = &self.archive.state;
        let ids = ArchiveIds::new(&occupant_id_secret(state), &state.messages);
        let cursor = cursor.map(|id| ids.number(id).ok_or(ArchiveError::Unknown));
        let cursor = cursor.transpose()?;
        let mut all = Vec::new();
        for key in self.keys()? {
            let last = self.last_message(key).map_err(ArchiveError::from)?;
            all.extend(last.map(|last| (self.rank(last.id), key, last.id)));
        }
        all.retain(|(rank, ..)| cursor.is_none_or(|cursor| *rank < self.rank(cursor)));
        all.sort_unstable_by(|one, other| other.cmp(one));
        let has_more = all.len() > limit;
        all.truncate(limit);
        let mut conversations = Vec::new();
        for (_, key, id) in &all {
            if let Some(last) = self.archive.get(*id).map_err(ArchiveError::from)? {
                conversations.push(self.conversation(&ids, *key, &last)?);
            }
        }
        let next = all.last().filter(|_| has_more).map(|(.., id)| ids.of(*id));
        Ok(ConversationPage {
            conversations,
            next,
        })
    }

    /// Sorts messages by age. Those of a later import are older than their numbers suggest.
    fn rank(&self, id: u64) -> (bool, u64) {
        (!self.archive.state.messages.backfill.contains(id), id)
    }

    /// The index keys of the user's chats, and of the rooms that the user is in or belongs to.
    fn keys(&self) -> Result<BTreeSet<IndexKey>, ServiceError> {
        let state = &self.archive.state;
        let chats = state.messages.archives.conversation_keys(&self.user);
        let keys = self.archive.index.keys(chats, CONVERSATIONS_MAX + 1);
        let mut keys = keys.map_err(ArchiveError::from)?;
        let groups: Vec<Arc<str>> = state.groups.of(&self.jid).cloned().collect();
        let affiliates = groups.iter().map(|name| Affiliate::Group(name.to_string()));
        let affiliates: Vec<_> = affiliates
            .chain([Affiliate::User(self.jid.clone())])
            .collect();
        let affiliated = affiliates.iter().flat_map(|one| state.rooms.of(one));
        let sessions = state.sessions.of(&self.user);
        let entered = sessions.flat_map(|session| state.rooms.entered_by(&session.serial));
        for address in affiliated.map(|(address, _)| address).chain(entered) {
            if keys.len() > CONVERSATIONS_MAX {
                break;
            }
            if let Some(room) = state.rooms.get(&address.service, &address.room)
                && room.affiliations.effective(&self.jid, &groups) != Some(Affiliation::Outcast)
            {
                keys.insert(room_index_key(&address.jid(), room.since, None));
            }
        }
        if keys.len() > CONVERSATIONS_MAX {
            let what = format!("conversations to list: the limit is {CONVERSATIONS_MAX}");
            return Err(Refusal::TooMany(what).into());
        }
        Ok(keys)
    }

    /// The numbers of a conversation's newest messages, newest first.
    fn newest(&self, key: IndexKey, limit: usize) -> io::Result<Vec<u64>> {
        let archived = self.archive.state.messages.archived();
        let mut ids = self
            .archive
            .index
            .find(key, archived, Order::Descending, limit)?;
        ids.sort_by_key(|id| std::cmp::Reverse(self.rank(*id)));
        Ok(ids)
    }

    fn last_message(&self, key: IndexKey) -> io::Result<Option<IndexedMessage>> {
        for limit in [EXAMINED_FIRST, EXAMINED_MAX] {
            for id in self.newest(key, limit)? {
                let found = self.archive.get(id)?;
                if found
                    .as_ref()
                    .is_some_and(|one| Content::of(&one.archived).is_listed())
                {
                    return Ok(found);
                }
            }
        }
        Ok(None)
    }

    fn conversation(
        &self,
        ids: &ArchiveIds,
        key: IndexKey,
        last: &IndexedMessage,
    ) -> Result<Conversation, ServiceError> {
        let message = &last.archived.message;
        let with = match self.is_own(last) {
            true => &message.to.bare,
            false => &message.from.bare,
        };
        let synced = self.synced_marker(with)?.and_then(|id| ids.number(&id));
        let content = Content::of(&last.archived);
        Ok(Conversation {
            with: with.to_string(),
            last_message: ChatMessage::new(ids, last.id, &last.archived, &content),
            unread: self.unread(ids, key, synced).map_err(ArchiveError::from)?,
        })
    }

    fn is_own(&self, found: &IndexedMessage) -> bool {
        let archives = &self.archive.state.messages.archives;
        let keys = &found.index_keys;
        match found.archived.publisher {
            Some(_) => keys.contains(&archives.author_key(&self.user)),
            None => archives.is_author(&self.user, &found.archived.message, keys),
        }
    }

    /// Counts back to the user's own last message, to the newest one that a chat marker names
    /// (XEP-0333), or to `synced`.
    fn unread(&self, ids: &ArchiveIds, key: IndexKey, synced: Option<u64>) -> io::Result<u32> {
        let (mut unread, mut displayed) = (0, Vec::<String>::new());
        for id in self.newest(key, EXAMINED_MAX)? {
            if unread == UNREAD_MAX || synced.is_some_and(|read| self.rank(id) <= self.rank(read)) {
                break;
            }
            let Some(found) = self.archive.get(id)? else {
                continue;
            };
            let content = Content::of(&found.archived);
            // A marker in a room has the stanza id, and one in a chat has the client's id.
            let is_named = |name: &str| content.0.attr("id") == Some(name) || ids.of(id) == name;
            if displayed.iter().any(|name| is_named(name)) {
                break;
            }
            if !self.is_own(&found) {
                unread += u32::from(content.is_written() && !content.is_correction());
            } else if content.is_listed() {
                break;
            } else if let Some(marker) = content.0.child("displayed", ns::MARKERS) {
                displayed.extend(marker.attr("id").map(str::to_owned));
            }
        }
        Ok(unread)
    }

    /// The stanza id up to which the user's clients have displayed a conversation (XEP-0490).
    fn synced_marker(&self, with: &BareJid) -> Result<Option<String>, ServiceError> {
        let address = pubsub::Address::of_account(&self.user, ns::DISPLAYED_SYNC);
        let node = self.archive.state.pubsub.get(&address);
        let Some(item) = node.and_then(|node| node.item(with)) else {
            return Ok(None);
        };
        let published = crate::pubsub::read(&*self.tables, Arc::clone(item))?;
        Ok(published.and_then(|(_, payload)| {
            let displayed = Element::stored(&payload).ok()?;
            let stanza_id = displayed.child("stanza-id", ns::STANZA_ID)?;
            stanza_id.attr("id").map(str::to_owned)
        }))
    }
}
