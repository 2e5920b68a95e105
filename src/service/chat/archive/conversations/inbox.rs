//! The summaries of all conversations of a user, which a node caches and brings up to date from the archive.
//!
//! Stored counters would cost every message a write, and could not follow a client that has read only a part of
//! a conversation. All functions block.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::ops::Range;
use std::sync::Arc;

use hearth_base::jid::{BareJid, Jid};
use hearth_state::messages::Erased;
use hearth_state::{Exceeded, IndexKey, Refusal, pubsub};
use hearth_store::Order;

use super::summariser::{Rank, Summariser};
use super::summary::Summary;
use crate::ServiceError;
use crate::chat::archive::ArchiveError;
use crate::chat::archive::viewer::rooms_of;

/// The maximum number of chats of a user that can be listed.
const CHATS_MAX: usize = 200_000;
/// The memory that a conversation takes, in bytes.
const CONVERSATION_BYTES: usize = 150;
/// With this many more new messages than conversations, it is cheaper to summarise all of them again.
const NEW_MESSAGES_MAX: usize = 1_000;

#[derive(Default)]
pub(super) struct Inbox {
    summaries: BTreeMap<IndexKey, Summary>,
    by_age: BTreeMap<Rank, IndexKey>,
    /// The sum of the unread counts.
    pub unread: u64,
    basis: Option<Basis>,
}

/// What the summaries were computed from.
struct Basis {
    log_index: u64,
    /// It differs for a later account with the same name.
    archive: IndexKey,
    archived: Range<u64>,
    removed: [Erased; 3],
    /// How many imported messages wait for the user. They are unread until they are delivered.
    imported_offline: usize,
    rooms: BTreeMap<IndexKey, BareJid>,
    synced_markers: Option<Arc<pubsub::Node>>,
}

impl Inbox {
    pub(super) fn bytes(&self) -> usize {
        let rooms = self.basis.as_ref().map_or(0, |basis| basis.rooms.len());
        (self.summaries.len() + rooms + 10) * CONVERSATION_BYTES
    }

    /// The conversations whose last message is older than `before`, the most recent first.
    pub(super) fn before(&self, before: Rank) -> impl Iterator<Item = &Summary> {
        let keys = self.by_age.range(..before).rev();
        keys.filter_map(|(_, key)| self.summaries.get(key))
    }

    /// Whether it reflects a later state than the summariser's, of the same account.
    pub(super) fn is_ahead_of(&self, summariser: &Summariser) -> bool {
        let state = &summariser.resolver.archive.state;
        let archive = state.messages.archives.index_key(summariser.user, None);
        self.basis
            .as_ref()
            .is_some_and(|basis| basis.log_index > state.index && basis.archive == archive)
    }

    /// Summarises the conversations that may have changed. After an error, the next call begins anew.
    pub(super) fn update(&mut self, summariser: &Summariser) -> Result<(), ServiceError> {
        let (state, user) = (&summariser.resolver.archive.state, summariser.user);
        let new = Basis {
            log_index: state.index,
            archive: state.messages.archives.index_key(user, None),
            archived: state.messages.retained(),
            removed: [
                &state.messages.erased,
                &state.messages.retracted,
                state.messages.hidden(),
            ]
            .map(Erased::clone),
            imported_offline: state.messages.imported_offline(user).count(),
            rooms: rooms_of(state, &BareJid::new(Some(user), summariser.resolver.domain)),
            synced_markers: summariser.synced_markers().cloned(),
        };
        let old = self.basis.take().filter(|old| old.archive == new.archive);
        let changed = old.map(|old| self.changed(summariser, &old, &new));
        let changed = match changed.transpose().map_err(ArchiveError::from)?.flatten() {
            Some(changed) => changed,
            None => {
                *self = Self::default();
                all_chats(summariser)?
                    .into_iter()
                    .chain(new.rooms.keys().copied())
                    .collect()
            }
        };
        let chats = state.messages.archives.conversation_keys(user);
        for key in changed {
            let room = new.rooms.get(&key);
            let summary =
                (room.is_some() || chats.contains(&key)).then(|| summariser.summarise(key, room));
            self.set(
                key,
                summary.transpose().map_err(ArchiveError::from)?.flatten(),
            );
        }
        self.basis = Some(new);
        Ok(())
    }

    fn set(&mut self, key: IndexKey, summary: Option<Summary>) {
        if let Some(old) = self.summaries.remove(&key) {
            self.by_age.remove(&old.last);
            self.unread -= u64::from(old.unread);
        }
        if let Some(new) = summary {
            self.by_age.insert(new.last, key);
            self.unread += u64::from(new.unread);
            self.summaries.insert(key, new);
        }
    }

    /// The keys of the conversations that may have changed. `None` if too much has happened to find out.
    fn changed(
        &self,
        summariser: &Summariser,
        old: &Basis,
        new: &Basis,
    ) -> io::Result<Option<BTreeSet<IndexKey>>> {
        let (archive, newer) = (
            summariser.resolver.archive,
            old.archived.end..new.archived.end,
        );
        let limit = self.summaries.len() + NEW_MESSAGES_MAX;
        let messages = archive
            .index
            .find(new.archive, newer.clone(), Order::Ascending, limit)?;
        if messages.len() == limit || old.imported_offline != new.imported_offline {
            return Ok(None);
        }
        let chats = archive
            .state
            .messages
            .archives
            .conversation_keys(summariser.user);
        let mut changed: BTreeSet<_> = changed_markers(old, new)
            .map(|with| summariser.chat_key(&with))
            .collect();
        for id in messages {
            let index_keys = archive.get(id)?.into_iter().flat_map(|one| one.index_keys);
            changed.extend(index_keys.filter(|key| chats.contains(key)));
        }
        for (key, room) in &new.rooms {
            if !old.rooms.contains_key(key)
                || changed.contains(&summariser.chat_key(room))
                || !archive
                    .index
                    .find(*key, newer.clone(), Order::Ascending, 1)?
                    .is_empty()
            {
                changed.insert(*key);
            }
        }
        changed.extend(old.rooms.keys().filter(|key| !new.rooms.contains_key(key)));
        changed.extend(self.with_removed_messages(old, new));
        Ok(Some(changed))
    }

    /// The conversations that may have lost a message to retention, an erasure or a retraction.
    fn with_removed_messages(&self, old: &Basis, new: &Basis) -> Vec<IndexKey> {
        let bitmaps = old
            .removed
            .iter()
            .zip(&new.removed)
            .filter(|(old, new)| !old.ptr_eq(new));
        let removed: Vec<Erased> = bitmaps.map(|(old, new)| new.without(old)).collect();
        if removed.is_empty() && old.archived.start == new.archived.start {
            return Vec::new();
        }
        let is_affected = |examined: &Range<u64>| {
            let has_one = |removed: &Erased| {
                removed
                    .iter_from(examined.start)
                    .next()
                    .is_some_and(|id| id < examined.end)
            };
            examined.start < new.archived.start || removed.iter().any(has_one)
        };
        let affected = self
            .summaries
            .iter()
            .filter(|(_, one)| is_affected(&one.examined));
        affected.map(|(key, _)| *key).collect()
    }
}

fn all_chats(summariser: &Summariser) -> Result<BTreeSet<IndexKey>, ServiceError> {
    let archive = summariser.resolver.archive;
    let chats = archive
        .state
        .messages
        .archives
        .conversation_keys(summariser.user);
    let keys = archive
        .index
        .keys(chats, CHATS_MAX + 1)
        .map_err(ArchiveError::from)?;
    match keys.len() > CHATS_MAX {
        true => Err(Refusal::TooMany(Exceeded::Conversations { max: CHATS_MAX }).into()),
        false => Ok(keys),
    }
}

/// The contacts and rooms whose synchronised marker was added, replaced or removed.
fn changed_markers(old: &Basis, new: &Basis) -> impl Iterator<Item = BareJid> {
    let markers = |basis: &Basis| -> BTreeSet<(u64, Arc<str>)> {
        let items = basis.synced_markers.iter().flat_map(|node| node.items());
        items
            .map(|item| (item.number, Arc::clone(&item.id)))
            .collect()
    };
    let changed = &markers(old) ^ &markers(new);
    changed
        .into_iter()
        .filter_map(|(_, id)| Some(Jid::parse(&id).ok()?.bare))
}
