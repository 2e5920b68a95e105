//! One version of a message, which is the original or a correction (XEP-0308), and its tombstone.

use hearth_state::messages::Tombstone;
use hearth_xml::{Element, StanzaText, ns};

use crate::archive::{Content, IndexedMessage};

/// The longest id that a tombstone repeats, in bytes. Clients choose ids, so a longer one could carry
/// the text that is being removed.
const ID_MAX: usize = 128;

/// Returns an id if a tombstone may repeat it.
pub fn repeatable(id: Option<&str>) -> Option<&str> {
    id.filter(|id| id.len() <= ID_MAX)
}

/// An archived message with its parsed stanza.
pub(crate) struct Version {
    pub found: IndexedMessage,
    stanza: Element,
}

impl Version {
    /// A stanza that cannot be parsed has no ids, but can still be removed by its stanza id.
    pub(crate) fn new(found: IndexedMessage) -> Self {
        let Content(stanza) = Content::of(&found.archived);
        Self { found, stanza }
    }

    pub(crate) fn number(&self) -> u64 {
        self.found.id
    }

    /// The ids that the sending client gave it: the `id` attribute and the origin id (XEP-0359).
    pub(crate) fn client_ids(&self) -> impl Iterator<Item = &str> {
        let origin_id = self.child_id("origin-id", ns::STANZA_ID);
        self.stanza.attr("id").into_iter().chain(origin_id)
    }

    /// The client id of the message that this one corrects.
    pub(crate) fn corrects(&self) -> Option<&str> {
        self.child_id("replace", ns::CORRECT)
    }

    /// Whether both have the same id and body: a client sent the message twice, or they are the
    /// sender's and the recipient's copy of a private message in a room.
    pub(crate) fn is_copy_of(&self, other: &Self) -> bool {
        self.client_ids().eq(other.client_ids())
            && self.stanza.child("body", ns::CLIENT) == other.stanza.child("body", ns::CLIENT)
    }

    fn child_id(&self, name: &str, namespace: &str) -> Option<&str> {
        self.stanza.child(name, namespace)?.attr("id")
    }

    /// Keeps only what clients need to recognize the message, and adds `markers`.
    pub(crate) fn into_tombstone(self, markers: &[Element]) -> Tombstone {
        let has = |name, namespace| self.stanza.child(name, namespace).is_some();
        let references = [
            ("origin-id", ns::STANZA_ID),
            ("replace", ns::CORRECT),
            ("occupant-id", ns::OCCUPANT_ID),
        ];
        let references = references.into_iter().filter_map(|(name, namespace)| {
            let id = repeatable(self.child_id(name, namespace))?;
            Some(Element::new(name, namespace).with_attr("id", id))
        });
        let stanza = Element::new("message", ns::CLIENT)
            .with_optional_attr("type", repeatable(self.stanza.attr("type")))
            .with_optional_attr("id", repeatable(self.stanza.attr("id")))
            .with_children(references)
            .with_children(has("x", ns::MUC_USER).then(|| Element::new("x", ns::MUC_USER)))
            .with_children(markers.iter().cloned());
        let was_subject = has("subject", ns::CLIENT) && !has("body", ns::CLIENT);
        let mut archived = self.found.archived;
        archived.message.stanza = StanzaText::new(stanza).as_str().into();
        Tombstone {
            message: self.found.id,
            archived,
            index_keys: self.found.index_keys,
            was_subject,
        }
    }
}
