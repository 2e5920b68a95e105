//! Streaming reader for XML documents that are larger than memory, such as the export of a whole
//! server.

use std::io::{self, Read};

use super::document::Document;
use super::element::Element;
use super::limits::Limits;
use super::tree::{Part, Tree};

const BUFFER_BYTES: usize = 64 * 1024;
/// The limits for one chunk.
const LIMITS: Limits = Limits {
    stanza_bytes: 16 * 1024 * 1024,
    nodes: 1024 * 1024,
    token_bytes: 16 * 1024 * 1024,
    comments: true,
    ..Limits::AFTER_LOGIN
};

#[derive(Debug)]
pub enum XmlChunk {
    /// The start tag of a container: an element that is too large to be one chunk.
    Begin(Element),
    /// A complete child of the innermost open container.
    Element(Element),
    /// The end of the innermost open container.
    End,
}

/// Reads a document as a sequence of chunks.
pub struct XmlChunkReader<R> {
    input: R,
    document: Document,
    buffer: Vec<u8>,
    at: usize,
    /// How many containers are open. `None` before the first chunk.
    depth: Option<usize>,
}

impl<R: Read> XmlChunkReader<R> {
    /// `is_container` decides, from an element's start tag and its depth, whether the element is
    /// read in chunks.
    pub fn new(input: R, is_container: fn(&Element, usize) -> bool) -> Self {
        let tree = Tree::for_frames(LIMITS, is_container);
        Self {
            input,
            document: Document::new(tree, &LIMITS),
            buffer: Vec::new(),
            at: 0,
            depth: None,
        }
    }

    /// `None` at the end of the document.
    ///
    /// # Errors
    /// The document is truncated or not well-formed, or cannot be read.
    pub fn read(&mut self) -> io::Result<Option<XmlChunk>> {
        loop {
            if self.depth == Some(0) {
                return Ok(None);
            }
            let mut rest = &self.buffer[self.at..];
            let part = self.document.read(&mut rest);
            self.at = self.buffer.len() - rest.len();
            let invalid_data =
                |error| io::Error::new(io::ErrorKind::InvalidData, format!("{error:?}"));
            let depth = self.depth.unwrap_or_default();
            match part.map_err(invalid_data)? {
                Some(Part::Root(element, _)) => {
                    self.depth = Some(depth + 1);
                    return Ok(Some(XmlChunk::Begin(element)));
                }
                Some(Part::Element(element)) => {
                    self.depth = Some(depth);
                    return Ok(Some(XmlChunk::Element(element)));
                }
                Some(Part::End) => {
                    self.depth = depth.checked_sub(1);
                    return Ok(Some(XmlChunk::End));
                }
                None => self.fill()?,
            }
        }
    }

    fn fill(&mut self) -> io::Result<()> {
        self.buffer.resize(BUFFER_BYTES, 0);
        let read = self.input.read(&mut self.buffer)?;
        self.buffer.truncate(read);
        self.at = 0;
        match read {
            0 => Err(io::ErrorKind::UnexpectedEof.into()),
            _ => Ok(()),
        }
    }
}
