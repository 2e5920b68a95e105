//! What a summary needs to know of a user's messages: their order, parties and synchronised markers. All functions block.

use std::io;
use std::sync::Arc;

use hearth_base::jid::{BareJid, Jid, Localpart};
use hearth_state::{IndexKey, State, pubsub};
use hearth_store::TableReader;
use hearth_xml::{Element, ns};

use crate::chat::archive::resolver::Resolver;
use crate::chat::archive::stored::Stored;

/// Sorts messages by age. Those of a later import are older than their numbers suggest.
pub(super) type Rank = (bool, u64);

pub(crate) fn rank(state: &State, id: u64) -> Rank {
    (!state.messages.backfill.contains(id), id)
}

/// Summarises the conversations of one user.
pub(crate) struct Summariser<'a> {
    pub resolver: &'a Resolver<'a>,
    pub tables: &'a dyn TableReader,
    pub user: &'a Localpart,
}

impl Summariser<'_> {
    pub(super) fn rank(&self, id: u64) -> Rank {
        rank(&self.resolver.archive.state, id)
    }

    /// The index key of the user's chat with a contact.
    pub(super) fn chat_key(&self, contact: &BareJid) -> IndexKey {
        self.resolver
            .archive
            .state
            .messages
            .archives
            .index_key(self.user, Some(contact))
    }

    pub(super) fn is_own(&self, one: &Stored) -> bool {
        let (archives, keys) = (
            &self.resolver.archive.state.messages.archives,
            &one.found.index_keys,
        );
        match one.is_groupchat() {
            true => keys.contains(&archives.author_key(self.user)),
            false => archives.is_author(self.user, one.message(), keys),
        }
    }

    /// The other party of a message, or its room.
    pub(crate) fn contact(&self, one: &Stored) -> Jid {
        let message = one.message();
        one.party(
            if one.is_groupchat() || self.is_own(one) {
                &message.to
            } else {
                &message.from
            },
            self.resolver.domain,
        )
    }

    /// The node in which the user's clients say how far they have displayed each conversation (XEP-0490).
    pub(super) fn synced_markers(&self) -> Option<&Arc<pubsub::Node>> {
        let address = pubsub::Address::of_account(self.user, ns::DISPLAYED_SYNC);
        self.resolver.archive.state.pubsub.get(&address)
    }

    /// The number of the message that this node has for a conversation.
    pub(super) fn synced_marker(&self, with: &Jid) -> io::Result<Option<u64>> {
        let Some(item) = self
            .synced_markers()
            .and_then(|node| node.item(&with.to_string()))
        else {
            return Ok(None);
        };
        let published =
            crate::chat::pubsub::read(self.tables, Arc::clone(item)).map_err(io::Error::other)?;
        Ok(published.and_then(|(_, payload)| {
            self.resolver
                .ids
                .number(synced_stanza_id(&payload)?.attr("id")?)
        }))
    }
}

/// The `<stanza-id/>` in the payload of a synchronised marker (XEP-0490).
pub(crate) fn synced_stanza_id(payload: &str) -> Option<Element> {
    Element::stored(payload)
        .ok()?
        .child("stanza-id", ns::STANZA_ID)
        .cloned()
}
