//! Lenient parsing of booleans, integers and strings.
//!
//! One rule applies to all entities and both formats: equivalent spellings are accepted, empty
//! values are absent, and anything else is rejected rather than guessed at. In JSON `false` is
//! absent too, because PHP clients send it for unset values.

use std::fmt;

use super::json::Json;

/// The expected form of a scalar, as the end of a [`BadBody`](super::read::BadBody) message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Expected(pub &'static str);

impl fmt::Display for Expected {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.0)
    }
}

/// A boolean, which may also be written as an integer.
pub(crate) const BOOLEAN: Expected = Expected("true or false");
/// A 32-bit or 64-bit integer, by field.
pub(crate) const INTEGER: Expected = Expected("an integer in range");
/// A string.
pub(crate) const TEXT: Expected = Expected("a string");

/// A boolean written as text: `true`, `false` in any case, `1`, `0`; empty is absent.
pub(crate) fn boolean_text(text: &str) -> Result<Option<bool>, Expected> {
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
pub(crate) fn boolean_json(value: &Json) -> Result<Option<bool>, Expected> {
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
pub(crate) fn integer_text(text: &str) -> Result<Option<i64>, Expected> {
    match text.trim() {
        "" => Ok(None),
        text => text.parse().map(Some).map_err(|_| INTEGER),
    }
}

/// An integer in JSON: a number, its fraction dropped, or the text of an integer.
pub(crate) fn integer_json(value: &Json) -> Result<Option<i64>, Expected> {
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
pub(crate) fn text_json(value: &Json) -> Result<Option<String>, Expected> {
    match value {
        Json::Null | Json::Bool(false) => Ok(None),
        Json::String(text) | Json::Number(text) => Ok(Some(text.clone())),
        Json::Bool(true) | Json::List(_) | Json::Object(_) => Err(TEXT),
    }
}
