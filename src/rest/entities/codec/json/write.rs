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
    pub(crate) fn begin_object(&mut self) {
        self.begin('{');
    }

    pub(crate) fn end_object(&mut self) {
        self.end('}');
    }

    pub(crate) fn begin_list(&mut self) {
        self.begin('[');
    }

    pub(crate) fn end_list(&mut self) {
        self.end(']');
    }

    /// Writes a key, which must need no escapes; its value follows.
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
        append(&mut self.out, text, &SPECIAL, escape);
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
        let next = String::with_capacity(self.out.len());
        std::mem::replace(&mut self.out, next).into_bytes()
    }

    fn begin(&mut self, bracket: char) {
        self.separate();
        self.out.push(bracket);
        self.comma = false;
    }

    fn end(&mut self, bracket: char) {
        self.out.push(bracket);
        self.comma = true;
    }

    fn separate(&mut self) {
        if self.comma {
            self.out.push(',');
        }
        self.comma = true;
    }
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
