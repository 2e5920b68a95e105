//! What a message is to its conversation, and the index keys that follow from it.
//!
//! Corrections and reactions are messages of their own that name an earlier one. Their keys let a reader
//! find them from that message, however old it is.

use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

use super::archives::whole_archive_keys;
use super::{Archived, Handling};
use crate::IndexKey;

/// The proposer derives it from the stanza.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Purpose {
    /// The message is from before format 4, from an import, or from a room or a node.
    #[default]
    Unknown,
    /// A text that somebody wrote.
    Text,
    /// It replaces the text of an earlier message (XEP-0308).
    Correction(Reference),
    /// It has its sender's reactions to an earlier message (XEP-0444).
    Reaction(Reference),
    /// A receipt, a marker, a retraction, a subject, or a payload for programs.
    Other,
}

/// A digest of the id by which one message names another.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Reference([u8; 8]);

impl Reference {
    pub fn of(id: &str) -> Self {
        let digest: [u8; 32] = Sha256::digest(id).into();
        Self(digest.first_chunk().copied().unwrap_or_default())
    }
}

impl Purpose {
    /// Whether the message can have a text of its own.
    pub fn may_be_text(self) -> bool {
        matches!(self, Self::Unknown | Self::Text | Self::Correction(_))
    }

    /// The index key of the corrections or reactions with this reference that are in the same archives
    /// as `message`.
    pub fn index_key(self, message: &Archived, index_keys: &[IndexKey]) -> Option<IndexKey> {
        let (kind, Reference(id)) = match self {
            Self::Correction(reference) => (b"correction".as_slice(), reference),
            Self::Reaction(reference) => (b"reaction".as_slice(), reference),
            Self::Unknown | Self::Text | Self::Other => return None,
        };
        let archive = match message.publisher {
            Some(_) => index_keys.first().copied(),
            None => whole_archive_keys(index_keys).min(),
        };
        Some(derived_key(archive?, &[kind, &id].concat()))
    }
}

/// The index key of a room's messages without markers and reactions, of which a large room has hundreds
/// for each text. Messages from before format 4 do not have it.
pub fn room_texts_key(room: IndexKey) -> IndexKey {
    derived_key(room, b"text")
}

fn derived_key(IndexKey(archive): IndexKey, what: &[u8]) -> IndexKey {
    let digest = Sha256::new().chain_update(archive).chain_update(what);
    let digest: [u8; 32] = digest.finalize().into();
    IndexKey(digest.first_chunk().copied().unwrap_or_default())
}

/// Adds the keys that a message has because of its purpose.
pub(super) fn add_index_keys(message: &Archived, index_keys: &mut Vec<IndexKey>) {
    let Handling { purpose, .. } = message.message.handling;
    let is_room_text = message.publisher.is_some() && purpose.may_be_text();
    let room = index_keys.first().copied().filter(|_| is_room_text);
    let reference = purpose.index_key(message, index_keys);
    index_keys.extend(room.map(room_texts_key).into_iter().chain(reference));
}
