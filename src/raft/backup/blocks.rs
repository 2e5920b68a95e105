//! Frames a stream in blocks, so that a reader can distinguish truncation from corruption.
//!
//! ```text
//! block*: length u32 · bitwise complement of the length · bytes
//! ```
//!
//! The last block is empty. The content has its own checksum, which is not verified here.

use std::cell::Cell;
use std::io::{self, Read, Write};
use std::rc::Rc;

/// Writes one block per call to `write`.
pub(crate) struct BlockWriter<W>(W);

impl<W: Write> BlockWriter<W> {
    pub(crate) const fn new(out: W) -> Self {
        Self(out)
    }

    fn block(&mut self, bytes: &[u8]) -> io::Result<()> {
        let length = u32::try_from(bytes.len()).map_err(io::Error::other)?;
        let header = [length.to_be_bytes(), (!length).to_be_bytes()].concat();
        self.0.write_all(&[&header, bytes].concat())
    }

    /// Writes the last block.
    ///
    /// # Errors
    /// The stream failed.
    pub(crate) fn finish(mut self) -> io::Result<()> {
        self.block(&[])?;
        self.0.flush()
    }
}

impl<W: Write> Write for BlockWriter<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if !bytes.is_empty() {
            self.block(bytes)?;
        }
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.0.flush()
    }
}

/// The progress of a [`BlockReader`], shared with the code that reports its errors.
#[derive(Clone, Debug, Default)]
pub(crate) struct ReadStatus {
    /// How many bytes were read.
    pub bytes: Rc<Cell<u64>>,
    /// Whether the stream ended before the last block.
    pub is_truncated: Rc<Cell<bool>>,
}

/// Reads the bytes of all blocks.
pub(crate) struct BlockReader<R> {
    input: R,
    status: ReadStatus,
    /// Bytes remaining in the current block. `None` after the last block.
    left: Option<u32>,
}

impl<R: Read> BlockReader<R> {
    pub(crate) const fn new(input: R, status: ReadStatus) -> Self {
        Self {
            input,
            status,
            left: Some(0),
        }
    }

    fn read_some(&mut self, buf: &mut [u8]) -> io::Result<usize> {
        let read = match self.input.read(buf) {
            Ok(0) => Err(io::ErrorKind::UnexpectedEof.into()),
            read => read,
        };
        match &read {
            Ok(n) => self.status.bytes.set(self.status.bytes.get() + *n as u64),
            Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => {
                self.status.is_truncated.set(true);
            }
            Err(_) => {}
        }
        read
    }

    fn next_block(&mut self) -> io::Result<()> {
        let mut header = [0; 8];
        let mut read = 0;
        while read < header.len() {
            read += self.read_some(&mut header[read..])?;
        }

        let [a, b, c, d, complement @ ..] = header;
        let length = u32::from_be_bytes([a, b, c, d]);
        let is_valid = u32::from_be_bytes(complement) == !length;
        // The empty block must be the end of the input.
        if !is_valid || (length == 0 && self.input.read(&mut [0])? != 0) {
            return Err(io::ErrorKind::InvalidData.into());
        }

        self.left = Some(length).filter(|length| *length > 0);
        Ok(())
    }
}

impl<R: Read> Read for BlockReader<R> {
    fn read(&mut self, buf: &mut [u8]) -> io::Result<usize> {
        if buf.is_empty() {
            return Ok(0);
        }
        if self.left == Some(0) {
            self.next_block()?;
        }
        let Some(left) = self.left else {
            return Ok(0);
        };

        let max = buf.len().min(left as usize);
        let n = self.read_some(&mut buf[..max])?;
        self.left = Some(left - u32::try_from(n).unwrap_or(left));
        Ok(n)
    }
}
