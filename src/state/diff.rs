//! Formats old and new values for the audit log.

use std::fmt::Write;

use hearth_base::single_line::one_line;

use crate::FormatRules;

/// How much of a value is kept, in characters.
const MAX_VALUE_CHARS: usize = 200;

/// Named values of one version of something.
pub(crate) type Values = Vec<(&'static str, String)>;

/// A line for each value that differs: `mail: 'a@b' → 'c@d'`. Both versions have the same names in
/// the same order. From format 2 on, line breaks in values are escaped, so user input cannot start
/// a line.
pub(crate) fn difference(rules: FormatRules, old: &Values, new: &Values) -> Option<String> {
    let shown = |text| match rules.escapes_audited_values() {
        false => truncate(text).to_owned(),
        true => one_line(truncate(text).to_owned()),
    };
    let mut lines = String::new();
    for ((name, old), (_, new)) in old.iter().zip(new).filter(|(old, new)| old != new) {
        let line = if lines.is_empty() { "" } else { "\n" };
        let _ = write!(lines, "{line}{name}: '{}' → '{}'", shown(old), shown(new)); // writing to a String cannot fail
    }
    (!lines.is_empty()).then_some(lines)
}

fn truncate(text: &str) -> &str {
    let end = text.char_indices().nth(MAX_VALUE_CHARS);
    &text[..end.map_or(text.len(), |(end, _)| end)]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_what_differs_is_named() {
        let version = |mail: &str| vec![("name", "Ann".to_owned()), ("mail", mail.to_owned())];
        assert_eq!(
            difference(FormatRules::of(2), &version("a@b"), &version("a@b")),
            None
        );
        let changed = difference(FormatRules::of(2), &version(""), &version("a@b"));
        assert_eq!(changed.as_deref(), Some("mail: '' → 'a@b'"));
    }

    #[test]
    fn user_input_cannot_add_a_line() {
        let version = |name: &str| vec![("name", name.to_owned())];
        let changed = |format| difference(FormatRules::of(format), &version("A\n"), &version("B"));
        assert_eq!(changed(2).as_deref(), Some("name: 'A\\n' → 'B'"));
        // Entries in an old format keep that format's behaviour.
        assert_eq!(changed(1).as_deref(), Some("name: 'A\n' → 'B'"));
    }
}
