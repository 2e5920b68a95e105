//! The sizes of texts and commands, from which costs are estimated.

use hearth_base::xml::{EscapeContext, escaped_len};
use serde::Serialize;

/// The addresses and markup that the server puts around a text, for names of ordinary length.
pub(super) const ENVELOPE_BYTES: usize = 400;

/// The length of a text in a stanza.
pub(super) fn text_len(text: &str) -> usize {
    escaped_len(text, EscapeContext::Text)
}

pub(super) fn encoded_len(value: &impl Serialize) -> usize {
    // What cannot be encoded fails when it is proposed, with a better error.
    postcard::serialize_with_flavor(value, postcard::ser_flavors::Size::default()).unwrap_or(0)
}
