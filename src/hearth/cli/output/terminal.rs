//! Keeps users' text in a document from controlling the terminal.
//!
//! JSON, XML and CSV may contain the C1 control characters as they are, and a terminal reads U+009B like `ESC [`.

use std::io::{self, IsTerminal, Write};

/// In UTF-8, a C1 control character is this byte, followed by its code point.
const C1_LEAD: u8 = 0xc2;

/// Standard output, with the C1 control characters escaped as in JSON if it is a terminal.
pub(crate) fn stdout() -> Box<dyn Write> {
    let out = io::stdout().lock();
    match out.is_terminal() {
        true => Box::new(Escaping {
            out,
            holds_lead: false,
        }),
        false => Box::new(out),
    }
}

struct Escaping<W> {
    out: W,
    /// A write can end within a character.
    holds_lead: bool,
}

impl<W: Write> Write for Escaping<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let mut escaped = Vec::with_capacity(bytes.len());
        for &byte in bytes {
            let follows_lead = std::mem::replace(&mut self.holds_lead, byte == C1_LEAD);
            if follows_lead && (0x80..=0x9f).contains(&byte) {
                write!(escaped, "\\u{byte:04x}")?;
                continue;
            }

            escaped.extend(follows_lead.then_some(C1_LEAD));
            escaped.extend((!self.holds_lead).then_some(byte));
        }

        self.out.write_all(&escaped)?;
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.out.flush()
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;

    #[test]
    fn only_c1_controls_are_escaped_however_the_text_is_split() {
        let text = "a\u{9b}2J \u{80}\u{9f}\u{a0}§ Û ě\n";
        for size in 1..=text.len() {
            let mut writer = Escaping {
                out: Vec::new(),
                holds_lead: false,
            };
            for chunk in text.as_bytes().chunks(size) {
                writer.write_all(chunk).unwrap();
            }
            let written = String::from_utf8(writer.out).unwrap();
            assert_eq!(written, "a\\u009b2J \\u0080\\u009f\u{a0}§ Û ě\n");
        }
    }
}
