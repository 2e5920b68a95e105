//! Escapes untrusted text that must stay on one line, such as a name in the audit log.

/// The text with line breaks and other control characters escaped: `\n`, `\u{7f}`.
pub fn one_line(text: String) -> String {
    escaped(text, |c| {
        c.is_control() || matches!(c, '\u{2028}' | '\u{2029}')
    })
}

/// The text with every character escaped for which `needs_escape` is true.
pub fn escaped(text: String, needs_escape: impl Fn(char) -> bool) -> String {
    if !text.contains(&needs_escape) {
        return text;
    }
    let mut line = String::with_capacity(text.len() + 8);
    for c in text.chars() {
        match needs_escape(c) {
            true => line.extend(c.escape_default()),
            false => line.push(c),
        }
    }
    line
}
