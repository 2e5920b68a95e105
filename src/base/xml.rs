//! Escapes text for XML (sections 2.2 and 2.4 of XML 1.0).

use std::ops::Range;

/// The context that text is written in, which determines what must be escaped.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EscapeContext {
    Text,
    /// In single quotes.
    Attribute,
}

/// Whether XML 1.0 allows `c` in a document at all.
pub fn is_allowed(c: char) -> bool {
    matches!(c, '\t' | '\n' | '\r' | ' '..='\u{D7FF}' | '\u{E000}'..='\u{FFFD}' | '\u{10000}'..)
}

/// Appends text so that it cannot become markup. Characters that XML 1.0 cannot hold are left out.
pub fn escape(out: &mut String, text: &str, context: EscapeContext) {
    if is_plain(text) {
        return out.push_str(text);
    }
    let mut written = 0;
    for (range, replacement) in replacements(text, context) {
        out.push_str(&text[written..range.start]);
        out.push_str(replacement);
        written = range.end;
    }
    out.push_str(&text[written..]);
}

/// Like [`escape`], but returns a new string.
pub fn escaped(text: &str, context: EscapeContext) -> String {
    let mut out = String::with_capacity(text.len());
    escape(&mut out, text, context);
    out
}

/// The length of [`escaped`] text, without escaping it.
pub fn escaped_len(text: &str, context: EscapeContext) -> usize {
    let replaced = replacements(text, context);
    replaced.fold(text.len(), |len, (range, new)| {
        len + new.len() - range.len()
    })
}

/// Whether [`replacement`] has none for any byte, in any context. Without an early exit, the loop is vectorised.
fn is_plain(text: &str) -> bool {
    let is_special = |byte| (byte < b' ') | matches!(byte, b'&' | b'<' | b'>' | b'\'' | 0xef);
    !text
        .bytes()
        .fold(false, |found, byte| found | is_special(byte))
}

/// The characters that cannot be written literally, each with its replacement.
fn replacements(
    text: &str,
    context: EscapeContext,
) -> impl Iterator<Item = (Range<usize>, &'static str)> {
    // Fast path: most text consists of letters, which never need escaping.
    let candidates = text.bytes().enumerate();
    let candidates = candidates.filter(|(_, byte)| *byte <= b'>' && *byte != b' ' || *byte == 0xef);
    candidates.filter_map(move |(at, byte)| {
        let (width, new) = replacement(byte, &text.as_bytes()[at..], context)?;
        Some((at..at + width, new))
    })
}

/// The width and replacement of the character that begins with `byte`, if it cannot be written
/// literally. Parsers normalise white space in an attribute to spaces, so it is escaped too.
#[inline]
fn replacement(byte: u8, rest: &[u8], context: EscapeContext) -> Option<(usize, &'static str)> {
    let replacement = match (byte, context) {
        (b'&', _) => "&amp;",
        (b'<', _) => "&lt;",
        (b'>', _) => "&gt;",
        (b'\r', _) => "&#13;",
        (b'\'', EscapeContext::Attribute) => "&apos;",
        (b'\t', EscapeContext::Attribute) => "&#9;",
        (b'\n', EscapeContext::Attribute) => "&#10;",
        (b'\t' | b'\n', EscapeContext::Text) => return None,
        (..b' ', _) => "",
        (0xef, _) if rest.starts_with("\u{fffe}".as_bytes()) => return Some((3, "")),
        (0xef, _) if rest.starts_with("\u{ffff}".as_bytes()) => return Some((3, "")),
        _ => return None,
    };
    Some((1, replacement))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn plain_text_has_no_replacements() {
        for text in ('\0'..='\u{ffff}')
            .map(String::from)
            .filter(|text| is_plain(text))
        {
            for context in [EscapeContext::Text, EscapeContext::Attribute] {
                assert_eq!(replacements(&text, context).count(), 0, "{text:?}");
            }
        }
    }
}
