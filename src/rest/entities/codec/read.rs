//! What the XML and JSON body parsers share: limits and errors.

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
    pub(crate) fn within(self, text: &str) -> BadBody {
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
