//! Parses an XMPP stream over TCP into the header, stanzas and the end of the stream. The reader
//! never reads ahead, so the caller knows exactly which bytes are still unread.

use super::document::Document;
use super::document::NODE_BYTES;
use super::element::Element;
use super::errors::{StreamCondition, StreamError};
use super::header::ClientHeader;
use super::limits::Limits;
use super::tree::{Alias, Part, Tree};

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
    state: ReaderState,
    /// How many more bytes the stream may have.
    remaining_bytes: u64,
    is_component: bool,
}

/// The reader's position in the stream.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ReaderState {
    BeforeHeader,
    BetweenStanzas,
    InElement,
    /// After the end of the stream, or after an error.
    Closed,
}

impl Reader {
    /// For a stream that is about to open.
    pub fn new(limits: &Limits) -> Self {
        let document = Document::new(Tree::for_stream(*limits), limits);
        Self {
            document,
            state: ReaderState::BeforeHeader,
            remaining_bytes: limits.stream_bytes,
            is_component: false,
        }
    }

    /// For the stream of an external component (XEP-0114). Its elements are reported in the namespace
    /// `jabber:client`.
    pub fn for_component(limits: &Limits) -> Self {
        Self::with_alias(limits, Alias::Component)
    }

    /// For the stream of another server, likewise.
    pub fn for_server(limits: &Limits) -> Self {
        Self::with_alias(limits, Alias::Server)
    }

    fn with_alias(limits: &Limits, alias: Alias) -> Self {
        Self {
            document: Document::new(Tree::with_alias(*limits, alias), limits),
            state: ReaderState::BeforeHeader,
            remaining_bytes: limits.stream_bytes,
            is_component: matches!(alias, Alias::Component),
        }
    }

    /// Switches to other limits between two stanzas. The limit for names and attribute values is
    /// unchanged.
    pub fn relax(&mut self, limits: &Limits) {
        self.document.relax(limits);
        self.remaining_bytes = limits.stream_bytes;
    }

    /// Consumes `input` up to the end of the next item; `None` if all of it is consumed and more is
    /// needed.
    ///
    /// # Errors
    /// The stream error to send to the client. All further input is discarded.
    pub fn read(&mut self, input: &mut &[u8]) -> Result<Option<Received>, StreamError> {
        if self.state == ReaderState::Closed {
            *input = &[];
            return Ok(None);
        }
        let received = self.read_allowed(input);
        match received {
            Ok(None) => self.document.release(),
            Ok(Some(Received::End)) | Err(_) => self.state = ReaderState::Closed,
            Ok(Some(_)) => self.state = ReaderState::BetweenStanzas,
        }
        received
    }

    /// An estimate of the memory that the unfinished stanza takes, in bytes.
    pub fn buffered(&self) -> usize {
        match self.state {
            ReaderState::InElement => self.document.buffered(),
            _ => 0,
        }
    }

    /// The most that [`Reader::buffered`] can be.
    pub fn max_buffered(limits: &Limits) -> usize {
        limits.stanza_bytes + limits.nodes * NODE_BYTES
    }

    /// Reads within the stream's byte limit.
    fn read_allowed(&mut self, input: &mut &[u8]) -> Result<Option<Received>, StreamError> {
        let allowed = usize::try_from(self.remaining_bytes)
            .unwrap_or(usize::MAX)
            .min(input.len());
        let mut unread = &input[..allowed];
        let received = self.next(&mut unread)?;
        let consumed = allowed - unread.len();
        *input = &input[consumed..];
        self.remaining_bytes -= consumed as u64;
        if received.is_none() && !input.is_empty() {
            return Err(StreamError::new(StreamCondition::PolicyViolation)
                .with_text("too much data before authentication"));
        }
        Ok(received)
    }

    fn next(&mut self, input: &mut &[u8]) -> Result<Option<Received>, StreamError> {
        if self.state != ReaderState::InElement {
            if skip_whitespace(input) && self.state == ReaderState::BetweenStanzas {
                return Ok(Some(Received::KeepAlive));
            }
            match (input.first(), self.state) {
                (None, _) => return Ok(None),
                (Some(b'<'), _) => self.state = ReaderState::InElement,
                (Some(_), ReaderState::BeforeHeader) => {
                    return Err(StreamCondition::NotWellFormed.into());
                }
                (Some(_), _) => return Err(StreamCondition::BadFormat.into()),
            }
        }
        self.document
            .read(input)?
            .map(|part| Received::from_part(part, self.is_component))
            .transpose()
    }
}

/// Skips white space, and returns whether there was any.
fn skip_whitespace(input: &mut &[u8]) -> bool {
    let len = input
        .iter()
        .take_while(|byte| byte.is_ascii_whitespace())
        .count();
    *input = &input[len..];
    len > 0
}

impl Received {
    fn from_part(part: Part, is_component: bool) -> Result<Self, StreamError> {
        match part {
            Part::Root(mut root, default) => {
                if is_component {
                    // The protocol is older than stream versions.
                    root.set_attr("version", "1.0");
                }
                ClientHeader::from_stream_root(&root, &default).map(Self::Header)
            }
            Part::Element(element) => Ok(Self::Stanza(element)),
            Part::End => Ok(Self::End),
        }
    }
}
