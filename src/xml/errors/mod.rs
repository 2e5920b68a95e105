//! XMPP errors. A stream error ends the stream; a stanza error is a reply to one stanza.

mod stream;

pub use stream::{StreamCondition, StreamError};

/// The language of the texts in errors.
pub const LANGUAGE: &str = "en";
