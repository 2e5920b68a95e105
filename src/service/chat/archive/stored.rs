//! An archived message with what its record and its stanza say about it.

use std::cell::OnceCell;
use std::collections::BTreeSet;

use hearth_base::jid::{Domain, Jid};
use hearth_state::IndexKey;
use hearth_state::messages::{
    Message, Purpose, archives_with, author_archive, conversation_keys_in,
};
use hearth_xml::ns;

use super::{Content, IndexedMessage};

/// Where a room's message has the index key for its sender's real JID.
const SENDER_KEY: usize = 2;

/// The stanza is parsed when it is first needed.
pub(crate) struct Stored {
    pub found: IndexedMessage,
    content: OnceCell<Content>,
}

/// The author of a message.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Author {
    /// A local user, by archive number, which survives a rename and is never reused.
    Archive(u64),
    Address(String),
}

impl From<IndexedMessage> for Stored {
    fn from(found: IndexedMessage) -> Self {
        Self {
            found,
            content: OnceCell::new(),
        }
    }
}

impl Stored {
    pub(crate) fn id(&self) -> u64 {
        self.found.id
    }

    pub(crate) fn message(&self) -> &Message {
        &self.found.archived.message
    }

    pub(crate) fn content(&self) -> &Content {
        self.content
            .get_or_init(|| Content::of(&self.found.archived))
    }

    /// Never [`Purpose::Unknown`].
    pub(crate) fn purpose(&self) -> Purpose {
        let mentions = |namespace| self.message().stanza.contains(namespace);
        match self.message().handling.purpose {
            Purpose::Unknown => self.content().purpose(),
            // Release 0.4 has stored a file without a text as a payload.
            Purpose::Other if mentions(ns::OOB) || mentions(ns::FILE_SHARING) => {
                self.content().purpose()
            }
            known => known,
        }
    }

    /// Whether an occupant has sent it to a whole room.
    pub(crate) fn is_groupchat(&self) -> bool {
        self.found.archived.publisher.is_some()
    }

    /// Whether a room has sent it to announce a moderation.
    pub(crate) fn is_moderation_notice(&self, domain: &Domain) -> bool {
        let Message { from, to, .. } = self.message();
        from == to && from.domain() != domain.as_str() && self.content().retracts().is_some()
    }

    /// The address of its sender or recipient that a reply goes to: the bare JID, or the occupant JID in
    /// a private conversation in a room.
    pub(crate) fn party(&self, jid: &Jid, domain: &Domain) -> Jid {
        let is_occupant = jid.resource.is_some()
            && jid.domain() != domain.as_str()
            && !self.is_groupchat()
            && self.content().is_marked_private();
        match is_occupant {
            true => jid.clone(),
            false => jid.bare.clone().into(),
        }
    }

    pub(crate) fn author(&self, domain: &Domain) -> Author {
        let address = || match &self.found.archived.publisher {
            Some(publisher) => publisher.bare.to_string(),
            None => self.party(&self.message().from, domain).to_string(),
        };
        let archive = author_archive(self.message(), &self.found.index_keys);
        archive.map_or_else(|| Author::Address(address()), Author::Archive)
    }

    /// The index keys that the other messages of its conversation have.
    pub(crate) fn conversation_keys(&self) -> Vec<IndexKey> {
        match self.is_groupchat() {
            true => Vec::from_iter(self.found.index_keys.first().copied()),
            false => conversation_keys_in(&self.found.index_keys).collect(),
        }
    }

    /// If two archives list it, the index key of the newer one. The keys of its updates derive from the older one alone.
    pub(crate) fn second_archive_key(&self) -> Option<IndexKey> {
        let keys = self.found.index_keys.iter().copied();
        let whole = keys.filter(|key| archives_with(&[*key]).next().is_some());
        BTreeSet::from_iter(whole).into_iter().nth(1)
    }

    /// Like [`Self::conversation_keys`], but in a room only for the messages of the same sender.
    pub(crate) fn sender_keys(&self) -> Vec<IndexKey> {
        match self.is_groupchat() {
            true => Vec::from_iter(self.found.index_keys.get(SENDER_KEY).copied()),
            false => self.conversation_keys(),
        }
    }

    /// Whether whoever can read `later` can read this message too, in the same conversation.
    pub(crate) fn precedes(&self, later: &Self) -> bool {
        let archives = |one: &Self| archives_with(&one.found.index_keys).collect::<BTreeSet<_>>();
        let is_shared = |index_key: &IndexKey| later.found.index_keys.contains(index_key);
        // The keys of a conversation change with a rename, and the archives do not.
        let is_note = |one: &Self| one.message().from.bare == one.message().to.bare;
        let is_local =
            !self.is_groupchat() && (archives(self).len() == 2 || is_note(self) && is_note(later));
        self.id() < later.id()
            && (is_local || self.conversation_keys().iter().any(is_shared))
            && archives(self) == archives(later)
            && (!self.is_groupchat() || self.message().to == later.message().to)
    }
}
