//! XMPP over WebSocket (RFC 7395). Each message is a self-contained document with one element, so
//! no state is kept between messages and an idle client needs no parser.

use super::element::Element;
use super::errors::{StreamCondition, StreamError};
use super::header::ClientHeader;
use super::limits::Limits;
use super::reader::Received;
use crate::ns;

/// The subprotocol name in the WebSocket handshake.
pub const PROTOCOL: &str = "xmpp";

/// Reads a whole message.
///
/// # Errors
/// The stream error to send to the client.
pub fn read(message: &[u8], limits: &Limits) -> Result<Received, StreamError> {
    if !message.starts_with(b"<") {
        return Err(StreamCondition::BadFormat.into());
    }
    let element = Element::parse(message, limits)?;
    if element.is("open", ns::FRAMING) {
        return ClientHeader::from_element(&element).map(Received::Header);
    }
    Ok(if element.is("close", ns::FRAMING) {
        Received::End
    } else {
        Received::Stanza(element)
    })
}
