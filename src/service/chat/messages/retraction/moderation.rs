//! The notice and the tombstone markers of a moderation (XEP-0425). They have the elements of the
//! current version and of version 0.2, which uses fastening.

use hearth_base::clock::Timestamp;
use hearth_base::jid::{Jid, Resource};
use hearth_state::rooms::Address;
use hearth_xml::{Element, ns};
use uuid::Uuid;

use crate::Invalid;
use crate::chat::archive::archive_reference;

/// The longest reason, in bytes.
const REASON_MAX: usize = 1024;

/// The occupant who moderates.
pub struct Moderator {
    pub session: Jid,
    pub serial: u64,
    pub nick: Resource,
    /// Their `<occupant-id/>` (XEP-0421).
    pub occupant_id: Element,
}

/// The removal of one message from a room.
pub struct Moderation {
    pub(super) room: Address,
    pub(super) stanza_id: String,
    pub(super) reason: Option<String>,
    notice_id: String,
    /// The moderator's nickname and occupant id. `None` if the room itself moderates.
    pub(super) by: Option<(Resource, Element)>,
}

impl Moderation {
    /// # Errors
    /// The reason is too long, or is not valid in XML.
    pub fn new(room: Address, stanza_id: String, reason: Option<String>) -> Result<Self, Invalid> {
        let text = reason.as_deref().unwrap_or_default();
        if text.len() > REASON_MAX {
            let rule = format!("the reason is longer than {REASON_MAX} bytes");
            return Err(Invalid::Request(rule));
        }
        Invalid::check_xml_chars(text, "the reason")?;
        Ok(Self {
            room,
            stanza_id,
            reason: reason.filter(|text| !text.is_empty()),
            notice_id: Uuid::new_v4().to_string(),
            by: None,
        })
    }

    fn moderated(&self, namespace: &'static str) -> Element {
        let (nick, occupant_id) = self.by.clone().unzip();
        Element::new("moderated", namespace)
            .with_attr("by", Jid::new(self.room.jid(), nick).to_string())
            .with_children(occupant_id)
    }

    fn reason(&self, namespace: &'static str) -> Option<Element> {
        let reason = self.reason.as_deref()?;
        Some(Element::new("reason", namespace).with_text(reason))
    }

    /// The current version puts `<moderated/>` into `<retract/>` or `<retracted/>`.
    fn current(&self, action: Element) -> Element {
        let action = action.with_child(self.moderated(ns::MODERATE));
        action.with_children(self.reason(ns::RETRACT))
    }

    /// Version 0.2 nests them the other way round.
    fn legacy(&self, action: Element) -> Element {
        let moderated = self.moderated(ns::MODERATE_0).with_child(action);
        moderated.with_children(self.reason(ns::MODERATE_0))
    }

    /// A second notice, because some clients know a corrected message only by the stanza id of its latest version.
    pub(super) fn notice_for_correction(&self, correction: &str, original: String) -> Element {
        let mut notice = self
            .notice(correction)
            .with_child(archive_reference(original));
        notice.set_attr("id", Uuid::new_v4().to_string());
        notice
    }

    pub(super) fn notice(&self, stanza_id: &str) -> Element {
        let retract = Element::new("retract", ns::RETRACT).with_attr("id", stanza_id);
        let fastened = Element::new("apply-to", ns::FASTEN)
            .with_attr("id", stanza_id)
            .with_child(self.legacy(Element::new("retract", ns::RETRACT_0)));
        Element::new("message", ns::CLIENT)
            .with_attr("type", "groupchat")
            .with_attr("id", &*self.notice_id)
            .with_child(self.current(retract))
            .with_child(fastened)
    }

    pub(super) fn markers(&self) -> Vec<Element> {
        let stamp = Timestamp::now().to_stamp();
        let retracted =
            |namespace| Element::new("retracted", namespace).with_attr("stamp", &*stamp);
        vec![
            self.current(retracted(ns::RETRACT).with_attr("id", &*self.notice_id)),
            self.legacy(retracted(ns::RETRACT_0)),
        ]
    }
}
