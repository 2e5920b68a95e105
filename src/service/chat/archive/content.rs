//! What the stanza of a message says.

use hearth_state::messages::{Archived, Purpose, Reference};
use hearth_xml::{Element, StanzaText, ns};

use super::extras::attachment;

/// The formatted version of a body (XEP-0071).
pub(crate) const XHTML_IM: &str = "http://jabber.org/protocol/xhtml-im";

/// The namespaces of elements that say something about a message or a conversation, and are no payload.
const SIGNALS: [&str; 19] = [
    ns::CARBONS,
    ns::CHAT_STATES,
    ns::CLIENT,
    ns::CORRECT,
    ns::DELAY,
    ns::ENCRYPTION,
    ns::FALLBACK,
    ns::FASTEN,
    ns::HEARTH_CHAT,
    ns::HINTS,
    ns::MARKERS,
    ns::MESSAGE_EVENTS,
    ns::MUC_USER,
    ns::OCCUPANT_ID,
    ns::REACTIONS,
    ns::RECEIPTS,
    ns::REPLY,
    ns::RETRACT,
    ns::STANZA_ID,
];

/// A parsed stanza.
pub(crate) struct Content(pub Element);

/// The purpose with which a message enters the log.
pub fn purpose(stanza: &Element) -> Purpose {
    let reference = |name, namespace| child_id(stanza, name, namespace).map(Reference::of);
    if retraction(stanza).is_some() {
        Purpose::Other
    } else if let Some(reference) = reference("reactions", ns::REACTIONS) {
        Purpose::Reaction(reference)
    } else if !is_written(stanza) && !is_tombstone(stanza) {
        Purpose::Other
    } else {
        reference("replace", ns::CORRECT).map_or(Purpose::Text, Purpose::Correction)
    }
}

fn child_id<'e>(stanza: &'e Element, name: &str, namespace: &str) -> Option<&'e str> {
    stanza.child(name, namespace)?.attr("id")
}

fn retraction(stanza: &Element) -> Option<&Element> {
    let current = stanza.child("retract", ns::RETRACT);
    current.or_else(|| stanza.child("apply-to", ns::FASTEN))
}

/// Whether a child of a message is something that a person reads: a text, a subject or a file, in the clear or encrypted.
fn is_content(child: &Element) -> bool {
    child.is("body", ns::CLIENT)
        || child.is("subject", ns::CLIENT)
        || child.is("html", XHTML_IM) && !child.text_content().trim().is_empty()
        || attachment(child).is_some()
        || is_ciphertext(child)
}

fn has_content(stanza: &Element) -> bool {
    stanza.children().any(is_content)
}

fn is_written(stanza: &Element) -> bool {
    let sets_room_subject = stanza.attr("type") == Some("groupchat")
        && stanza.child("subject", ns::CLIENT).is_some()
        && stanza.child("body", ns::CLIENT).is_none();
    has_content(stanza) && retraction(stanza).is_none() && !sets_room_subject
}

fn is_tombstone(stanza: &Element) -> bool {
    stanza.child("retracted", ns::RETRACT).is_some()
}

/// OMEMO messages without a payload only exchange keys.
fn is_ciphertext(child: &Element) -> bool {
    match child.name() {
        "encrypted" => child.children().any(|part| part.name() == "payload"),
        "openpgp" => true,
        _ => child.is("x", "jabber:x:encrypted"),
    }
}

impl Content {
    /// A stanza that cannot be parsed counts as empty.
    pub(crate) fn of(archived: &Archived) -> Self {
        let text = StanzaText::from_serialized(archived.message.stanza.to_string()).to_document();
        Self(Element::stored(&text).unwrap_or_else(|_| Element::new("message", ns::CLIENT)))
    }

    pub(crate) fn purpose(&self) -> Purpose {
        purpose(&self.0)
    }

    /// The text in every language that the message has.
    pub(crate) fn bodies(&self) -> impl Iterator<Item = &Element> {
        let children = self.0.children();
        children.filter(|child| child.is("body", ns::CLIENT))
    }

    /// Whether it has something that a person reads. No element that a sender adds can change that.
    pub(crate) fn has_content(&self) -> bool {
        has_content(&self.0)
    }

    /// The children from other namespaces than the stanza's, without signals and OMEMO's elements.
    pub(crate) fn extensions(&self) -> impl Iterator<Item = &Element> {
        let children = self.0.children();
        children
            .filter(|child| child.name() != "encrypted" && !SIGNALS.contains(&child.namespace()))
    }

    /// The extensions that are no content, such as metadata.
    pub(crate) fn payloads(&self) -> impl Iterator<Item = &Element> {
        self.extensions().filter(|child| !is_content(child))
    }

    /// Whether it has content, other than the fallback text of a retraction or the new subject of a room.
    pub(crate) fn is_written(&self) -> bool {
        is_written(&self.0)
    }

    /// Whether an archive lists it: it was written by a person, and may have been retracted since.
    pub(crate) fn is_listed(&self) -> bool {
        self.is_written() || self.is_tombstone()
    }

    /// Whether it is a version of a text or a payload, and not only about another message.
    pub(crate) fn is_message(&self) -> bool {
        let has_payload = || retraction(&self.0).is_none() && self.payloads().next().is_some();
        self.reacts_to().is_none() && (self.is_listed() || has_payload())
    }

    pub(crate) fn is_tombstone(&self) -> bool {
        is_tombstone(&self.0)
    }

    pub(crate) fn is_encrypted(&self) -> bool {
        self.0.children().any(is_ciphertext)
    }

    /// Whether it has the mark of a private message between the occupants of a room (XEP-0045 §7.5).
    pub(crate) fn is_marked_private(&self) -> bool {
        self.0.child("x", ns::MUC_USER).is_some()
    }

    pub(crate) fn child_id(&self, name: &str, namespace: &str) -> Option<&str> {
        child_id(&self.0, name, namespace)
    }

    /// The ids that the sending client gave it: the origin id (XEP-0359) and the `id` attribute.
    pub(crate) fn client_ids(&self) -> impl Iterator<Item = &str> {
        let origin_id = self.child_id("origin-id", ns::STANZA_ID);
        origin_id.into_iter().chain(self.0.attr("id"))
    }

    /// The client id of the message that this one corrects (XEP-0308).
    pub(crate) fn corrects(&self) -> Option<&str> {
        self.child_id("replace", ns::CORRECT)
    }

    /// The id of the message that this one retracts or moderates (XEP-0424, XEP-0425).
    pub(crate) fn retracts(&self) -> Option<&str> {
        retraction(&self.0)?.attr("id")
    }

    /// The id of the message that its reactions are for (XEP-0444).
    pub(crate) fn reacts_to(&self) -> Option<&str> {
        self.child_id("reactions", ns::REACTIONS)
    }

    /// The id of the message that this one marks as displayed (XEP-0333).
    pub(crate) fn displayed(&self) -> Option<&str> {
        self.child_id("displayed", ns::MARKERS)
    }

    /// See [`all_occupants`].
    pub(crate) fn marks_all_occupants(&self) -> bool {
        self.0.child("all-occupants", ns::HEARTH_CHAT).is_some()
    }

    /// The archive ids of the messages that it claims to refer to. See [`archive_reference`].
    pub(crate) fn archive_references(&self) -> impl Iterator<Item = &str> {
        let children = self.0.children();
        let references = children.filter(|child| child.is("reference", ns::HEARTH_CHAT));
        references.filter_map(|one| one.attr("id"))
    }
}

/// The API adds this to the marker for a private message if it also covers the earlier ones of the room's other occupants.
pub(crate) fn all_occupants() -> Element {
    Element::new("all-occupants", ns::HEARTH_CHAT)
}

/// The API adds this to a stanza that names a message by its client id, which would have to be searched for.
pub(crate) fn archive_reference(id: String) -> Element {
    Element::new("reference", ns::HEARTH_CHAT).with_attr("id", id)
}
