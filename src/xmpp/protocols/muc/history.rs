//! The archived messages of a room, as occupants receive them.

use hearth_service::Service;
use hearth_state::messages::Archived;
use hearth_xml::{StanzaText, StreamError};

use super::occupant::occupant_id_of;
use crate::foundations::delivery::archive;
use crate::foundations::delivery::outbox::Outgoing;
use crate::foundations::delivery::stanzas::{room_history_message, room_message};

/// Loads the next part of the history for a client that joins, and removes it from `messages`.
pub(crate) async fn load_history(
    service: &Service,
    messages: &mut Vec<u64>,
) -> Result<Vec<Outgoing>, StreamError> {
    let read = archive::read_next(service, messages).await?;
    let state = service.local();
    let ids = service.archive.ids(&state);
    let outgoing = |(id, archived): (u64, Archived)| {
        let (room, by) = (&archived.message.to.bare, archived.publisher.as_ref());
        let by = by.map(|by| occupant_id_of(service, room, &by.bare));
        Outgoing::to_client(room_history_message(ids.of(id), &archived, by).into())
    };
    Ok(read.into_iter().map(outgoing).collect())
}

/// An archived message of a room as its occupants received it.
pub(crate) fn groupchat_text(service: &Service, id: String, archived: &Archived) -> StanzaText {
    let message = &archived.message;
    let author = archived
        .publisher
        .as_ref()
        .filter(|_| message.from.resource.is_some());
    let author = author.map(|by| occupant_id_of(service, &message.from.bare, &by.bare));
    let id = (!message.handling.is_transient || message.handling.has_body).then_some(id);
    room_message(&message.from, &message.stanza, id, author.as_slice())
}
