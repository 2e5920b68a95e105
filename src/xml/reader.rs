//! Parses an XMPP stream over TCP into the header, stanzas and the end of the stream. The reader
//! never reads ahead, so the caller knows exactly which bytes are still unread.

use super::document::Document;
use super::element::Element;
use super::errors::{StreamCondition, StreamError};
use super::header::ClientHeader;
use super::limits::Limits;
use super::tree::{Part, Tree};

/// What a client has sent.
#[derive(Debug, PartialEq, Eq)]
pub enum Received {
    /// The header of the stream.
    Header(ClientHeader),
    /// A stanza, or another top-level element.
    Stanza(Element),
    /// A whitespace keepalive between stanzas.
    KeepAlive,
    /// The end of the stream.
    End,
}

/// Reads one stream. The stream restarts after TLS and after authentication, which needs a new
/// reader.
#[derive(Debug)]
pub struct Reader {
    document: Document,
    place: Place,
    /// How many more bytes the stream may have.
    left: u64,
}

/// The reader's position in the stream.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Place {
    BeforeHeader,
    BetweenStanzas,
    Within,
    /// After the end of the stream, or after an error.
    After,
}

impl Reader {
    /// For a stream that is about to open.
    pub fn new(limits: &Limits) -> Self {
        let document = Document::new(Tree::of_stream(*limits), limits);
        Self {
            document,
            place: Place::BeforeHeader,
            left: limits.stream_bytes,
        }
    }

    /// Switches to other limits between two stanzas. The limit for names and attribute values is
    /// unchanged.
    pub fn relax(&mut self, limits: &Limits) {
        self.document.relax(limits);
        self.left = limits.stream_bytes;
    }

    /// Consumes `input` up to the end of the next item; `None` if all of it is consumed and more is
    /// needed.
    ///
    /// # Errors
    /// The stream error to send to the client. All further input is discarded.
    pub fn read(&mut self, input: &mut &[u8]) -> Result<Option<Received>, StreamError> {
        if self.place == Place::After {
            *input = &[];
            return Ok(None);
        }
        let received = self.read_allowed(input);
        match received {
            Ok(None) => self.document.release(),
            Ok(Some(Received::End)) | Err(_) => self.place = Place::After,
            Ok(Some(_)) => self.place = Place::BetweenStanzas,
        }
        received
    }

    /// Reads within the stream's byte limit.
    fn read_allowed(&mut self, input: &mut &[u8]) -> Result<Option<Received>, StreamError> {
        let allowed = usize::try_from(self.left)
            .unwrap_or(usize::MAX)
            .min(input.len());
        let mut unread = &input[..allowed];
        let received = self.next(&mut unread)?;
        let taken = allowed - unread.len();
        *input = &input[taken..];
        self.left -= taken as u64;
        if received.is_none() && !input.is_empty() {
            return Err(StreamError::new(StreamCondition::PolicyViolation)
                .with_text("too much data before authentication"));
        }
        Ok(received)
    }

    fn next(&mut self, input: &mut &[u8]) -> Result<Option<Received>, StreamError> {
        if self.place != Place::Within {
            if skip_white(input) && self.place == Place::BetweenStanzas {
                return Ok(Some(Received::KeepAlive));
            }
            match (input.first(), self.place) {
                (None, _) => return Ok(None),
                (Some(b'<'), _) => self.place = Place::Within,
                (Some(_), Place::BeforeHeader) => return Err(StreamCondition::NotWellFormed.into()),
                (Some(_), _) => return Err(StreamCondition::BadFormat.into()),
            }
        }
        self.document
            .read(input)?
            .map(Received::from_part)
            .transpose()
    }
}

/// Skips white space, and returns whether there was any.
fn skip_white(input: &mut &[u8]) -> bool {
    let white = input
        .iter()
        .take_while(|byte| byte.is_ascii_whitespace())
        .count();
    *input = &input[white..];
    white > 0
}

impl Received {
    fn from_part(part: Part) -> Result<Self, StreamError> {
        match part {
            Part::Root(root, default) => ClientHeader::of_stream(&root, &default).map(Self::Header),
            Part::Element(element) => Ok(Self::Stanza(element)),
            Part::End => Ok(Self::End),
        }
    }
}
