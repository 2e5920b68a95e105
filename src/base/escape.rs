//! JID escaping (XEP-0106): characters that a localpart cannot contain.

use super::jid::{BadJid, Localpart};

/// The characters that are escaped, with their hexadecimal digits. Any white space counts as a
/// space.
const ESCAPES: [(char, &str); 10] = [
    (' ', "20"),
    ('"', "22"),
    ('&', "26"),
    ('\'', "27"),
    ('/', "2f"),
    (':', "3a"),
    ('<', "3c"),
    ('>', "3e"),
    ('@', "40"),
    ('\\', "5c"),
];

/// Escapes a string for use as a localpart. A backslash is escaped only if it would start an escape
/// sequence.
pub fn escape_node(text: &str) -> String {
    let mut escaped = String::with_capacity(text.len());
    for (at, c) in text.char_indices() {
        let plain = if c.is_whitespace() { ' ' } else { c };
        match ESCAPES.iter().find(|(special, _)| *special == plain) {
            Some(('\\', _)) if sequence_at(&text[at..]).is_none() => escaped.push('\\'),
            Some((_, digits)) => {
                escaped.push('\\');
                escaped.push_str(digits);
            }
            None => escaped.push(c),
        }
    }
    escaped
}

/// Reverses [`escape_node`].
pub fn unescape_node(node: &str) -> String {
    let mut text = String::with_capacity(node.len());
    let mut rest = node;
    while let Some(c) = rest.chars().next() {
        let (c, length) = match sequence_at(rest) {
            Some(special) => (special, 3),
            None => (c, c.len_utf8()),
        };
        text.push(c);
        rest = rest.get(length..).unwrap_or_default();
    }
    text
}

/// The character that an escape sequence at the start of `text` stands for.
fn sequence_at(text: &str) -> Option<char> {
    let digits = text.strip_prefix('\\')?.get(..2)?;
    ESCAPES
        .iter()
        .find(|(_, known)| known.eq_ignore_ascii_case(digits))
        .map(|(special, _)| *special)
}

/// The account name for the `username` of the legacy User Service: trimmed, in lower case, escaped
/// and prepared.
///
/// # Errors
/// The name cannot be prepared, even after escaping.
pub fn legacy_username(text: &str) -> Result<Localpart, BadJid> {
    // COMPAT(openfire): trimming removes everything up to U+0020, and no other white space.
    let trimmed = text.trim_matches(|c| c <= ' ');
    Localpart::parse(&escape_node(&trimmed.to_lowercase()))
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn special_characters_are_escaped() {
        for (plain, escaped) in [
            ("ann lee", "ann\\20lee"),
            ("mira@example.org", "mira\\40example.org"),
            ("ann\\20lee", "ann\\5c20lee"),
            ("a\\b", "a\\b"),
            ("\\5c", "\\5c5c"),
            ("\"&'/:<>@", "\\22\\26\\27\\2f\\3a\\3c\\3e\\40"),
            ("a\tb", "a\\20b"),
            ("\\", "\\"),
            ("\\é", "\\é"),
        ] {
            assert_eq!(escape_node(plain), escaped, "{plain}");
        }
    }

    #[test]
    fn legacy_names_are_trimmed_folded_and_escaped() {
        assert_eq!(legacy_username("  Ann Lee\n").unwrap(), "ann\\20lee");
        assert_eq!(legacy_username("ann\\20lee").unwrap(), "ann\\5c20lee");
        assert_eq!(legacy_username(" "), Err(BadJid::EmptyLocalpart));
        assert_eq!(
            legacy_username("a\u{7}b"),
            Err(BadJid::ForbiddenInLocalpart)
        );
    }

    proptest! {
        #[test]
        fn escaping_round_trips(text in "[ -~é]{0,24}") {
            prop_assert_eq!(unescape_node(&escape_node(&text)), text);
        }

        #[test]
        fn escaped_ascii_is_always_a_valid_localpart(text in "[ -~]{1,24}") {
            prop_assert!(Localpart::parse(&escape_node(&text)).is_ok());
        }
    }
}
