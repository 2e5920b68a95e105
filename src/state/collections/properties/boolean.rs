//! The boolean parser for system properties, query parameters and request bodies.

/// Parses `true` or `false` in any letter case.
pub fn parse(text: &str) -> Option<bool> {
    let is = |word| text.eq_ignore_ascii_case(word);
    (is("true") || is("false")).then(|| is("true"))
}

/// COMPAT(openfire): like Java's `Boolean.parseBoolean`, treats everything except `true` as false.
pub fn is_true(text: &str) -> bool {
    parse(text) == Some(true)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn letter_case_does_not_matter() {
        assert_eq!(["true", "TRUE", "True"].map(parse), [Some(true); 3]);
        assert_eq!(["false", "FALSE", "False"].map(parse), [Some(false); 3]);
        assert_eq!(["", "1", "yes", "true "].map(parse), [None; 4]);
    }
}
