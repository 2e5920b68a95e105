//! The memory of large output that a socket has not taken yet.
//!
//! All connections together are one party of the pool, so they leave at least half of it to the queues.

use std::time::Duration;

use futures_util::FutureExt;
use hearth_base::memory::{self, Reservation};
use hearth_xml::Element;
use tokio::time::timeout;

use super::channel::WRITE_TIMEOUT;
use crate::foundations::stanza_error::{StanzaCondition, StanzaError};

const PARTY: &str = "unwritten output";
/// Up to this much needs no share of the memory budget.
const FREE_BYTES: usize = 128 << 10;
/// Long enough for the connections that hold the memory to time out.
const WAIT_TIMEOUT: Duration = WRITE_TIMEOUT.saturating_mul(2);

/// Counts output while it is written. It exists already, so it is written even if there is no room.
pub(super) fn hold(bytes: usize) -> Option<Reservation> {
    let mut memory = (bytes > FREE_BYTES).then(|| memory::OUTGOING.reservation(PARTY))?;
    memory.resize(bytes).then_some(memory)
}

/// The payload of a response, once there is room to write it. Nothing is kept while waiting, so `build` may run twice.
pub(crate) async fn build_when_room(
    build: impl Fn() -> Option<Element>,
) -> Result<Option<Element>, StanzaError> {
    let payload = build();
    let bytes = payload.as_ref().and_then(|one| one.written_len(usize::MAX));
    let Some(bytes) = bytes.filter(|bytes| *bytes > FREE_BYTES) else {
        return Ok(payload);
    };
    // The margin is for the stanzas that are flushed with it. That flush takes the room again.
    let mut room = Box::pin(memory::OUTGOING.reserve(PARTY, bytes + FREE_BYTES));
    if room.as_mut().now_or_never().is_some() {
        return Ok(payload);
    }
    drop(payload);
    let _room = timeout(WAIT_TIMEOUT, room).await.map_err(|_| {
        StanzaError::new(StanzaCondition::ResourceConstraint)
            .with_text("the server has no memory for a response of this size; try again later")
    })?;
    Ok(build())
}
