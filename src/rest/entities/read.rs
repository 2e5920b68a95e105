//! What the XML and JSON body parsers share: limits, errors, and the lenient parsing of scalars.
//!
//! One rule applies to all entities and both formats: equivalent spellings are accepted, empty
//! values are absent, and anything else is rejected rather than guessed at. In JSON `false` is
//! absent too, because PHP clients send it for unset values.

use std::fmt;

use super::json::Json;

/// Limits on the structure of a body. Its size in bytes is limited elsewhere.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Limits {
    /// The maximum nesting depth of elements, or of objects and lists.
    pub depth: usize,
    /// The maximum number of elements or values.
    pub entries: usize,
}

impl Default for Limits {
    /// 32 deep; 200,000 entries.
    fn default() -> Self {
        Self {
            depth: 32,
            entries: 200_000,
        }
    }
}

/// Why a body could not be parsed. It gives the position and the problem, never the values found
/// there.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{message} (line {line}, column {column})")]
pub struct BadBody {
    /// A sentence without full stop.
    pub message: String,
    /// Line, from 1.
    pub line: usize,
    /// Column in characters, from 1.
    pub column: usize,
}

/// A message and a byte offset, before they are converted into a [`BadBody`].
#[derive(Debug)]
pub struct FieldError {
    message: String,
    at: usize,
}

impl FieldError {
    /// An error at byte offset `at`.
    pub fn new(message: impl Into<String>, at: usize) -> Self {
        Self {
            message: message.into(),
            at,
        }
    }

    /// Converts the offset into a line and column of `text`.
    pub fn within(self, text: &str) -> BadBody {
        let before = text.as_bytes().get(..self.at).unwrap_or(text.as_bytes());
        let line_start = before
            .iter()
            .rposition(|&b| b == b'\n')
            .map_or(0, |at| at + 1);
        let is_start_of_char = |b: &&u8| (**b & 0b1100_0000) != 0b1000_0000;
        BadBody {
            message: self.message,
            line: 1 + before.iter().filter(|&&b| b == b'\n').count(),
            column: 1 + before
                .iter()
                .skip(line_start)
                .filter(is_start_of_char)
                .count(),
        }
    }
}

/// The expected form of a scalar, as the end of a [`BadBody`] message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Expected(pub &'static str);

impl fmt::Display for Expected {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.0)
    }
}

/// A boolean, which may also be written as an integer.
pub const BOOLEAN: Expected = Expected("true or false");
/// A 32-bit or 64-bit integer, by field.
pub const INTEGER: Expected = Expected("an integer in range");
/// A string.
pub const TEXT: Expected = Expected("a string");

/// A boolean written as text: `true`, `false` in any case, `1`, `0`; empty is absent.
pub fn boolean_text(text: &str) -> Result<Option<bool>, Expected> {
    match text.trim() {
        "" => Ok(None),
        "1" => Ok(Some(true)),
        "0" => Ok(Some(false)),
        word => hearth_state::properties::boolean::parse(word)
            .map(Some)
            .ok_or(BOOLEAN),
    }
}

/// A boolean in JSON: itself, its text, or an integer (zero is false).
pub fn boolean_json(value: &Json) -> Result<Option<bool>, Expected> {
    match value {
        Json::Null => Ok(None),
        Json::Bool(value) => Ok(Some(*value)),
        Json::String(text) => boolean_text(text),
        Json::Number(text) if text.contains(['.', 'e', 'E']) => Err(BOOLEAN),
        Json::Number(text) => Ok(Some(text.bytes().any(|b| matches!(b, b'1'..=b'9')))),
        Json::List(_) | Json::Object(_) => Err(BOOLEAN),
    }
}

/// An integer written as text: optional sign, white space around it; empty is absent.
pub fn integer_text(text: &str) -> Result<Option<i64>, Expected> {
    match text.trim() {
        "" => Ok(None),
        text => text.parse().map(Some).map_err(|_| INTEGER),
    }
}

/// An integer in JSON: a number, its fraction dropped, or the text of an integer.
pub fn integer_json(value: &Json) -> Result<Option<i64>, Expected> {
    match value {
        Json::Null | Json::Bool(false) => Ok(None),
        Json::String(text) => integer_text(text),
        Json::Number(text) => integer_number(text).map(Some),
        Json::Bool(true) | Json::List(_) | Json::Object(_) => Err(INTEGER),
    }
}

fn integer_number(text: &str) -> Result<i64, Expected> {
    if let Ok(integer) = text.parse() {
        return Ok(integer);
    }
    if !text.contains(['.', 'e', 'E']) {
        return Err(INTEGER);
    }
    let number: f64 = text.parse().map_err(|_| INTEGER)?;
    // Beyond 2^53 a double no longer tells integers apart.
    if number.abs() > 9_007_199_254_740_992.0 {
        return Err(INTEGER);
    }
    #[allow(clippy::cast_possible_truncation)]
    Ok(number.trunc() as i64)
}

/// A string in JSON, or a number as spelled. A boolean is never converted to a string: it would
/// become a password or a name that nobody chose.
pub fn text_json(value: &Json) -> Result<Option<String>, Expected> {
    match value {
        Json::Null | Json::Bool(false) => Ok(None),
        Json::String(text) | Json::Number(text) => Ok(Some(text.clone())),
        Json::Bool(true) | Json::List(_) | Json::Object(_) => Err(TEXT),
    }
}
