//! Decodes the records of the archive table.

use std::io;

use hearth_state::encoding;
use hearth_state::messages::Archived;

pub(crate) fn decode(id: u64, stored: &[u8]) -> io::Result<Archived> {
    let damaged = |error| format!("message {id} is damaged: {error}");
    let message = encoding::decode(stored).map_err(damaged);
    message.map_err(|reason| io::Error::new(io::ErrorKind::InvalidData, reason))
}
