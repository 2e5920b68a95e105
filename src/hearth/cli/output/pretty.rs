//! A streaming JSON pretty-printer, so that long lists are not buffered.

use std::io::{self, Write};

/// A writer that indents compact JSON and preserves the order of keys.
pub(crate) struct Pretty<W> {
    out: W,
    depth: usize,
    /// `Some` inside a string, with whether the next character is escaped.
    string: Option<bool>,
    /// Whether the last byte was an opening bracket.
    opened: bool,
}

impl<W: Write> Pretty<W> {
    pub(crate) const fn new(out: W) -> Self {
        Self {
            out,
            depth: 0,
            string: None,
            opened: false,
        }
    }

    fn line(&mut self) -> io::Result<()> {
        self.out.write_all(b"\n")?;
        (0..self.depth).try_for_each(|_| self.out.write_all(b"  "))
    }

    fn byte(&mut self, byte: u8) -> io::Result<()> {
        if let Some(is_escaped) = self.string {
            self.string = match byte {
                b'"' if !is_escaped => None,
                _ => Some(byte == b'\\' && !is_escaped),
            };
            return self.out.write_all(&[byte]);
        }
        if byte.is_ascii_whitespace() {
            return Ok(());
        }
        let closes = matches!(byte, b'}' | b']');
        if closes {
            self.depth = self.depth.saturating_sub(1);
        }
        // An empty list or object stays on its line.
        if self.opened != closes {
            self.line()?;
        }
        self.opened = matches!(byte, b'{' | b'[');
        self.depth += usize::from(self.opened);
        if byte == b'"' {
            self.string = Some(false);
        }
        self.out.write_all(&[byte])?;
        match byte {
            b',' => self.line(),
            b':' => self.out.write_all(b" "),
            _ => Ok(()),
        }
    }
}

impl<W: Write> Write for Pretty<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        bytes.iter().try_for_each(|byte| self.byte(*byte))?;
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
    fn json_is_indented_and_strings_stay() {
        for value in [
            serde_json::json!({"b": [1, {"a": "x, [y] \\ \" {z}: "}], "c": {}, "d": [], "e": null}),
            serde_json::json!([]),
            serde_json::json!("text"),
            serde_json::json!([[], [1, [true]]]),
        ] {
            let mut out = Vec::new();
            let text = value.to_string();
            Pretty::new(&mut out).write_all(text.as_bytes()).unwrap();
            let wanted = serde_json::to_string_pretty(&value).unwrap();
            assert_eq!(String::from_utf8(out).unwrap(), wanted);
        }
    }
}
