//! One version of a message, which is the original or a correction (XEP-0308), and its tombstone.

use std::io;

use hearth_base::clock::Timestamp;
use hearth_state::messages::{Messages, TOMBSTONES_MAX, Tombstone, find_author_key};
use hearth_xml::{Element, StanzaText, ns};

use crate::chat::archive::{Content, IndexedMessage, Resolver, Stored};

/// The longest id that a tombstone repeats, in bytes. Clients choose ids, so a longer one could carry
/// the text that is being removed.
const ID_MAX: usize = 128;

/// How many bytes of recorded stanzas one log entry carries, unless a single one is larger.
const BATCH_BYTES: usize = 512 << 10;

/// Splits tombstones into log entries.
pub(in crate::chat::messages) fn batches(
    tombstones: &[Tombstone],
) -> std::slice::Chunks<'_, Tombstone> {
    let originals = tombstones
        .iter()
        .filter_map(|one| one.archived.original.as_deref());
    let largest = originals.map(str::len).fold(1, usize::max);
    tombstones.chunks((BATCH_BYTES / largest).clamp(1, TOMBSTONES_MAX))
}

/// Returns an id if a tombstone may repeat it.
fn repeatable(id: Option<&str>) -> Option<&str> {
    id.filter(|id| id.len() <= ID_MAX)
}

/// What replaces the content of the message that an author's retraction names.
pub fn author_markers(retraction: &Element) -> Vec<Element> {
    let stamp = Timestamp::now().to_stamp();
    let retracted = |namespace| Element::new("retracted", namespace).with_attr("stamp", &*stamp);
    let fastened = retraction.child("apply-to", ns::FASTEN);
    let named = fastened.or_else(|| retraction.child("retract", ns::RETRACT));
    let origin_id = repeatable(named.and_then(|named| named.attr("id")));
    let origin_id =
        origin_id.map(|id| Element::new("origin-id", ns::STANZA_ID).with_attr("id", id));
    vec![
        retracted(ns::RETRACT).with_optional_attr("id", repeatable(retraction.attr("id"))),
        retracted(ns::RETRACT_0).with_children(origin_id),
    ]
}

/// The tombstones for all versions of a message, oldest first. Blocks.
pub(in crate::chat::messages) fn tombstones_of(
    resolver: &Resolver,
    original: &Stored,
    markers: &[Element],
) -> io::Result<Vec<Tombstone>> {
    let mut tombstones = Vec::new();
    for number in resolver.updates(original, true)?.versions {
        let Some(own) = resolver.archive.get(number)?.map(Version::new) else {
            continue;
        };
        let is_private = original.content().is_marked_private() && !original.is_groupchat();
        let copy = is_private
            .then(|| own.recipients_copy(resolver))
            .transpose()?
            .flatten();
        tombstones.extend(
            copy.into_iter()
                .chain([own])
                .map(|one| one.into_tombstone(markers, &resolver.archive.state.messages)),
        );
    }
    Ok(tombstones)
}

/// An archived message with its parsed stanza.
pub(crate) struct Version {
    pub found: IndexedMessage,
    content: Content,
}

impl Version {
    /// A stanza that cannot be parsed has no ids, but can still be removed by its stanza id.
    pub(crate) fn new(found: IndexedMessage) -> Self {
        let content = Content::of(&found.archived);
        Self { found, content }
    }

    pub(crate) fn number(&self) -> u64 {
        self.found.id
    }

    pub(crate) fn client_ids(&self) -> impl Iterator<Item = &str> {
        self.content.client_ids()
    }

    pub(crate) fn corrects(&self) -> Option<&str> {
        self.content.corrects()
    }

    /// Whether both have the same id and body: a client sent the message twice, or they are the
    /// sender's and the recipient's copy of a private message in a room.
    pub(crate) fn is_copy_of(&self, other: &Self) -> bool {
        self.client_ids().eq(other.client_ids())
            && self.content.bodies().next() == other.content.bodies().next()
    }

    /// A private message in a room is archived for its recipient first, and then for its sender. Blocks.
    pub(crate) fn recipients_copy(&self, resolver: &Resolver) -> io::Result<Option<Self>> {
        let before = resolver.archive.get(self.number() - 1)?;
        let before = before.filter(|one| find_author_key(&one.index_keys).is_some());
        Ok(before.map(Self::new).filter(|one| one.is_copy_of(self)))
    }

    /// Keeps only what clients need to recognize the message, and adds `markers`.
    pub(crate) fn into_tombstone(self, markers: &[Element], messages: &Messages) -> Tombstone {
        let has = |name, namespace| self.content.0.child(name, namespace).is_some();
        let references = [
            ("origin-id", ns::STANZA_ID),
            ("replace", ns::CORRECT),
            ("reference", ns::HEARTH_CHAT),
            ("occupant-id", ns::OCCUPANT_ID),
        ];
        let references = references.into_iter().filter_map(|(name, namespace)| {
            let id = repeatable(self.content.child_id(name, namespace))?;
            Some(Element::new(name, namespace).with_attr("id", id))
        });

        let stanza = Element::new("message", ns::CLIENT)
            .with_optional_attr("type", repeatable(self.content.0.attr("type")))
            .with_optional_attr("id", repeatable(self.content.0.attr("id")))
            .with_children(references)
            .with_children(has("x", ns::MUC_USER).then(|| Element::new("x", ns::MUC_USER)))
            .with_children(markers.iter().cloned());
        let was_subject = has("subject", ns::CLIENT) && !has("body", ns::CLIENT);

        let mut archived = self.found.archived;
        let sent = std::mem::replace(
            &mut archived.message.stanza,
            StanzaText::new(stanza).as_str().into(),
        );
        archived.original = messages.is_recorded(self.found.id).then_some(sent);

        Tombstone {
            message: self.found.id,
            archived,
            index_keys: self.found.index_keys,
            was_subject,
        }
    }
}
