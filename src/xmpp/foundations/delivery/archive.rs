//! Reads the messages that a queue refers to by their number in the archive.

use hearth_service::Service;
use hearth_state::messages::Archived;
use hearth_xml::{StreamCondition, StreamError};

/// Reading ends at this size, because thousands of clients may read at once.
const MAX_BYTES: usize = 64 << 10;

/// Reads the first of these messages, and removes them from the list. Erased ones yield nothing.
pub(crate) async fn read_next(
    service: &Service,
    messages: &mut Vec<u64>,
) -> Result<Vec<(u64, Archived)>, StreamError> {
    if messages.is_empty() {
        return Ok(Vec::new());
    }
    let read = service.messages.archived_within(messages, MAX_BYTES).await;
    read.map_err(|error| {
        tracing::error!(%error, "cannot read messages from the archive");
        StreamCondition::InternalServerError.into()
    })
}
