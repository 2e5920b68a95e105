//! Writes compact JSON with the same escapes as Openfire.

use std::fmt::{Display, Write};

use crate::entities::codec::escape::{Special, append, special};

/// A growing JSON text.
#[derive(Debug, Default)]
pub struct JsonWriter {
    out: String,
    /// Whether a comma goes before the next key or value.
    comma: bool,
}

impl JsonWriter {
    pub(crate) fn with_capacity(bytes: usize) -> Self {
        Self {
            out: String::with_capacity(bytes),
            comma: false,
        }
    }

    #[inline]
    pub(crate) fn begin_object(&mut self) {
        self.begin('{');
    }

    #[inline]
    pub(crate) fn end_object(&mut self) {
        self.end('}');
    }

    #[inline]
    pub(crate) fn begin_list(&mut self) {
        self.begin('[');
    }

    #[inline]
    pub(crate) fn end_list(&mut self) {
        self.end(']');
    }

    /// Writes a key, which must need no escapes; its value follows. Inlining turns the copy of the
    /// constant into a few stores.
    #[inline(always)]
    pub fn key(&mut self, key: &'static str) {
        self.separate();
        self.out.push('"');
        self.out.push_str(key);
        self.out.push_str("\":");
        self.comma = false;
    }

    pub(crate) fn boolean(&mut self, value: bool) {
        self.separate();
        self.out.push_str(if value { "true" } else { "false" });
    }

    pub(crate) fn number(&mut self, value: impl Display) {
        self.separate();
        let _ = write!(self.out, "{value}"); // writing to a string cannot fail
    }

    pub fn string(&mut self, text: &str) {
        self.separate();
        self.out.push('"');
        if is_plain_ascii(text.as_bytes()) {
            self.out.push_str(text);
        } else {
            append_escaped(&mut self.out, text);
        }
        self.out.push('"');
    }

    /// Writes a value that is encoded already.
    pub(crate) fn raw(&mut self, json: &str) {
        self.separate();
        self.out.push_str(json);
    }

    pub fn as_str(&self) -> &str {
        &self.out
    }

    /// Starts a new text in the same buffer.
    pub fn clear(&mut self) {
        self.out.clear();
        self.comma = false;
    }

    pub fn len(&self) -> usize {
        self.out.len()
    }

    pub fn into_bytes(self) -> Vec<u8> {
        self.out.into_bytes()
    }

    /// Takes the bytes written so far. Writing can continue afterwards.
    pub fn take(&mut self) -> Vec<u8> {
        // The headroom saves a reallocation if the next chunk is slightly longer.
        let next = String::with_capacity(self.out.len() + self.out.len() / 8);
        std::mem::replace(&mut self.out, next).into_bytes()
    }

    #[inline]
    fn begin(&mut self, bracket: char) {
        self.separate();
        self.out.push(bracket);
        self.comma = false;
    }

    #[inline]
    fn end(&mut self, bracket: char) {
        self.out.push(bracket);
        self.comma = true;
    }

    #[inline]
    fn separate(&mut self) {
        if self.comma {
            self.out.push(',');
        }
        self.comma = true;
    }
}

/// Whether `bytes` are ASCII that needs no escapes. Tests a word at a time, with overlapping words
/// for the remainder, and returns false for fewer than four bytes.
fn is_plain_ascii(bytes: &[u8]) -> bool {
    if let Some(last) = bytes.last_chunk::<8>() {
        let is_plain = |word: &[u8; 8]| is_plain_word(u64::from_ne_bytes(*word));
        return is_plain(last) && bytes.as_chunks::<8>().0.iter().all(is_plain);
    }
    let (Some(first), Some(last)) = (bytes.first_chunk::<4>(), bytes.last_chunk::<4>()) else {
        return false;
    };
    let half = |half: &[u8; 4]| u64::from(u32::from_ne_bytes(*half));
    is_plain_word((half(first) << 32) | half(last))
}

/// Subtracting sets the high bit of an ASCII byte that is below the subtrahend, and XOR turns the
/// byte that is searched for into zero.
fn is_plain_word(word: u64) -> bool {
    let repeat = |byte: u8| u64::from_ne_bytes([byte; 8]);
    let control = word.wrapping_sub(repeat(0x20));
    let quote = (word ^ repeat(b'"')).wrapping_sub(repeat(1));
    let backslash = (word ^ repeat(b'\\')).wrapping_sub(repeat(1));
    ((word | control | quote | backslash) & repeat(0x80)) == 0
}

/// Not inlined, so that the path for plain text stays small.
#[inline(never)]
fn append_escaped(out: &mut String, text: &str) {
    append(out, text, &SPECIAL, escape);
}

/// Bytes from 0xF0 begin the characters above U+FFFF.
static SPECIAL: Special = special!(b'"' | b'\\' | 0..0x20 | 0xF0..);

fn escape(out: &mut String, c: char) {
    match c {
        '"' => out.push_str("\\\""),
        '\\' => out.push_str("\\\\"),
        '\n' => out.push_str("\\n"),
        '\r' => out.push_str("\\r"),
        '\t' => out.push_str("\\t"),
        '\u{8}' => out.push_str("\\b"),
        '\u{C}' => out.push_str("\\f"),
        // COMPAT(openfire): characters above U+FFFF are written as escaped surrogate pairs.
        c => {
            for unit in c.encode_utf16(&mut [0; 2]) {
                let _ = write!(out, "\\u{unit:04X}"); // writing to a string cannot fail
            }
        }
    }
}
