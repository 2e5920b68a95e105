//! Escapes text for XML (sections 2.2 and 2.4 of XML 1.0).

/// Where text stands, which decides what has to be escaped.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Place {
    Text,
    /// In single quotes.
    Attribute,
}

/// Whether XML 1.0 allows `c` in a document at all.
pub fn is_allowed(c: char) -> bool {
    matches!(c, '\t' | '\n' | '\r' | ' '..='\u{D7FF}' | '\u{E000}'..='\u{FFFD}' | '\u{10000}'..)
}

/// Appends text so that it cannot become markup. Characters that XML 1.0 cannot hold are left out.
pub fn escape(out: &mut String, text: &str, place: Place) {
    let mut written = 0;
    for (at, byte) in text.bytes().enumerate() {
        if let Some((width, replacement)) = replacement(byte, &text.as_bytes()[at..], place) {
            out.push_str(&text[written..at]);
            out.push_str(replacement);
            written = at + width;
        }
    }
    out.push_str(&text[written..]);
}

/// The same as a text of its own.
pub fn escaped(text: &str, place: Place) -> String {
    let mut out = String::with_capacity(text.len());
    escape(&mut out, text, place);
    out
}

/// The length of [`escaped`] text, without escaping it.
pub fn escaped_len(text: &str, place: Place) -> usize {
    let bytes = text.as_bytes();
    let replaced = (0..bytes.len()).filter_map(|at| replacement(bytes[at], &bytes[at..], place));
    replaced.fold(text.len(), |len, (width, new)| len + new.len() - width)
}

/// What to write for the character that begins with `byte`, and its width, if it cannot stand as it
/// is. Readers turn white space in an attribute into spaces, so it is escaped, too.
fn replacement(byte: u8, rest: &[u8], place: Place) -> Option<(usize, &'static str)> {
    let replacement = match (byte, place) {
        (b'&', _) => "&amp;",
        (b'<', _) => "&lt;",
        (b'>', _) => "&gt;",
        (b'\r', _) => "&#13;",
        (b'\'', Place::Attribute) => "&apos;",
        (b'\t', Place::Attribute) => "&#9;",
        (b'\n', Place::Attribute) => "&#10;",
        (b'\t' | b'\n', Place::Text) => return None,
        (..b' ', _) => "",
        (0xef, _) if rest.starts_with("\u{fffe}".as_bytes()) => return Some((3, "")),
        (0xef, _) if rest.starts_with("\u{ffff}".as_bytes()) => return Some((3, "")),
        _ => return None,
    };
    Some((1, replacement))
}
