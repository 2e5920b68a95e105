//! Message retraction (XEP-0424), in its current form and in version 0.3, which uses fastening
//! (XEP-0422). A tombstone has the markers of both versions.

use hearth_base::jid::Jid;
use hearth_service::messages::retraction::{
    Conversation, Request, RetractionError, author_markers,
};
use hearth_xml::Element;
use hearth_xml::ns;

use crate::foundations::sender::Sender;
use crate::foundations::stanza_error::{StanzaCondition, StanzaError};

/// The features of an archive that replaces retracted messages with tombstones.
pub(crate) const FEATURES: &[&str] = &[
    ns::RETRACT,
    "urn:xmpp:message-retract:1#tombstone",
    ns::RETRACT_0,
    "urn:xmpp:message-retract:0#tombstone",
];

/// The children of a message that name a retracted message in their `id`.
fn references(stanza: &Element) -> impl Iterator<Item = &Element> {
    stanza.children().filter(|child| {
        child.is("retract", ns::RETRACT)
            || child.is("apply-to", ns::FASTEN) && child.child("retract", ns::RETRACT_0).is_some()
    })
}

pub(crate) fn is_retraction(stanza: &Element) -> bool {
    references(stanza).next().is_some()
}

/// The ids that a retraction names: one, or one for each version of the protocol.
fn retracted_ids(stanza: &Element) -> Result<Vec<String>, StanzaError> {
    let ids = references(stanza).map(|one| one.attr("id").filter(|id| !id.is_empty()));
    let ids: Option<Vec<String>> = ids.map(|id| id.map(str::to_owned)).collect();
    let Some(mut ids) = ids.filter(|ids| ids.len() <= 2) else {
        let error = StanzaError::new(StanzaCondition::BadRequest);
        return Err(error.with_text("a retraction must name one message by its id"));
    };
    ids.dedup();
    Ok(ids)
}

impl Sender {
    /// If a chat message is a retraction, executes it.
    pub(crate) async fn retract_in_chat(
        &self,
        stanza: &mut Element,
        to: Option<&Jid>,
    ) -> Result<(), StanzaError> {
        let contact = match to {
            Some(to) => &to.bare,
            None if stanza.attr("to").is_none() => &self.jid.bare,
            None => return Ok(()),
        };
        let is_chat = !matches!(
            stanza.attr("type"),
            Some("groupchat" | "headline" | "error")
        );
        if !is_retraction(stanza) || !is_chat {
            return Ok(());
        }
        let conversation = Conversation::Chat(contact.clone());
        self.retract(stanza, conversation).await
    }

    /// Replaces the message that a retraction names with a tombstone. The caller then routes the
    /// retraction.
    pub(crate) async fn retract(
        &self,
        stanza: &mut Element,
        conversation: Conversation,
    ) -> Result<(), StanzaError> {
        let service = self.service();
        let ids = retracted_ids(stanza)?;
        let request = Request {
            by: self.jid.clone(),
            serial: self.serial,
            conversation,
            markers: author_markers(stanza),
        };
        // Boxed, so that the future of every other message stays small.
        Box::pin(service.messages.retract_messages(request, ids)).await?;
        // Clients that are offline learn of the retraction from the archive (§5).
        stanza.retain_children(|child| {
            !child.is("no-store", ns::HINTS) && !child.is("no-permanent-store", ns::HINTS)
        });
        Ok(())
    }
}

impl From<RetractionError> for StanzaError {
    fn from(error: RetractionError) -> Self {
        let text = error.to_string();
        let condition = match error {
            RetractionError::NotFound => StanzaCondition::ItemNotFound,
            RetractionError::NotAuthor => StanzaCondition::Forbidden,
            RetractionError::TooOld => StanzaCondition::PolicyViolation,
            RetractionError::Service(error) => return error.into(),
        };
        Self::new(condition).with_text(text)
    }
}
