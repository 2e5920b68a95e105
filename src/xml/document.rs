//! Incremental parsing of one XML document. The parser gets bounded input, because its work grows
//! with the size of a slice and its memory with the size of the document.

use rxml::error::EndOrError;
use rxml::parser::CommentMode;
use rxml::{Options, Parse, RawParser, WithOptions};

use super::element::Element;
use super::errors::{StreamCondition, StreamError};
use super::limits::Limits;
use super::tree::{Part, Tree};

/// The maximum number of bytes passed to the parser at a time. It scans the whole slice for each
/// name and text node in it.
const MAX_SLICE_BYTES: usize = 4096;
/// The memory of a node beside its text, with the spare capacity of its list.
pub(super) const NODE_BYTES: usize = 128;

/// A parser and its stack of open elements.
#[derive(Debug)]
pub(super) struct Document {
    parser: RawParser,
    tree: Tree,
    /// How many more bytes the part that is being read may have.
    remaining_bytes: usize,
    max_bytes: usize,
}

impl Document {
    /// Creates a parser positioned at the first byte of the document that `tree` will hold.
    pub(super) fn new(tree: Tree, limits: &Limits) -> Self {
        let options = Options {
            max_token_length: limits.token_bytes,
            comments: match limits.comments {
                true => CommentMode::Discard,
                false => CommentMode::Reject,
            },
            ..Options::default()
        };
        let (remaining_bytes, max_bytes) = (limits.stanza_bytes, limits.stanza_bytes);
        Self {
            parser: RawParser::with_options(options),
            tree,
            remaining_bytes,
            max_bytes,
        }
    }

    /// See [`super::Reader::relax`].
    pub(super) fn relax(&mut self, limits: &Limits) {
        self.tree.relax(*limits);
        (self.remaining_bytes, self.max_bytes) = (limits.stanza_bytes, limits.stanza_bytes);
    }

    /// See [`super::Reader::buffered`].
    pub(super) fn buffered(&self) -> usize {
        self.max_bytes - self.remaining_bytes + self.tree.nodes() * NODE_BYTES
    }

    /// Frees buffers that are needed only during parsing.
    pub(super) fn release(&mut self) {
        self.parser.release_temporaries();
        self.tree.release();
    }

    /// Reads up to the end of the next part, or all of `input` if that ends first.
    pub(super) fn read(&mut self, input: &mut &[u8]) -> Result<Option<Part>, StreamError> {
        loop {
            let offered = input.len().min(self.remaining_bytes).min(MAX_SLICE_BYTES);
            let mut slice = &input[..offered];
            let event = self.parser.parse(&mut slice, false);
            let consumed = offered - slice.len();
            *input = &input[consumed..];
            self.remaining_bytes -= consumed;
            match event {
                Ok(Some(event)) => {
                    if let Some(part) = self.tree.add(event)? {
                        self.remaining_bytes = self.max_bytes;
                        return Ok(Some(part));
                    }
                }
                Ok(None) => return Ok(None),
                Err(EndOrError::Error(error)) => return Err(error.into()),
                Err(EndOrError::NeedMoreData) if input.is_empty() => return Ok(None),
                Err(EndOrError::NeedMoreData) if self.remaining_bytes == 0 => {
                    return Err(too_long());
                }
                Err(EndOrError::NeedMoreData) => {}
            }
        }
    }
}

impl Element {
    /// Parses a document that consists of one element, as written by [`Element`]'s `Display`.
    ///
    /// # Errors
    /// The stream error to send to the client.
    pub fn parse(mut text: &[u8], limits: &Limits) -> Result<Self, StreamError> {
        if text.len() > limits.stanza_bytes {
            return Err(too_long());
        }
        let mut document = Document::new(Tree::for_element(*limits), limits);
        match document.read(&mut text)? {
            Some(Part::Element(element)) if text.iter().all(u8::is_ascii_whitespace) => Ok(element),
            _ => Err(StreamCondition::NotWellFormed.into()),
        }
    }

    /// Reads an element that a server has stored.
    ///
    /// # Errors
    /// As [`Element::parse`].
    pub fn stored(text: &str) -> Result<Self, StreamError> {
        let element = Self::parse(text.as_bytes(), &Limits::stored(text))?;
        // Escaping grows text at most sixfold. Only expanding namespace prefixes can make it much
        // longer.
        let max = Limits::AFTER_LOGIN.stanza_bytes + 8 * text.len();
        match text.contains("xmlns:") && element.written_len(max).is_none() {
            true => Err(too_long()),
            false => Ok(element),
        }
    }
}

fn too_long() -> StreamError {
    StreamError::new(StreamCondition::PolicyViolation).with_text("the stanza is too long")
}
