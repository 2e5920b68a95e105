//! Normalizes an input file: decompresses gzip, strips a byte-order mark, decodes UTF-16 and
//! converts CRLF line endings.

use std::io::{self, BufRead, BufReader, Read};

use encoding_rs_io::DecodeReaderBytesBuilder;
use flate2::read::MultiGzDecoder;

const BUFFER_BYTES: usize = 256 << 10;
const GZIP_MAGIC: &[u8] = &[0x1f, 0x8b];
/// A gzip file can contain itself, so unpacking has to stop somewhere.
const GZIP_LAYERS_MAX: usize = 8;

/// The normalized contents of a file.
pub(crate) struct Input {
    inner: Box<dyn BufRead>,
    /// Whether lines end with CRLF. `None` until the first line has ended.
    is_crlf: Option<bool>,
    /// Whether the last byte read was a carriage return, which is held back until the next byte is known.
    has_pending_cr: bool,
}

impl Input {
    /// # Errors
    /// The file cannot be read, or its compressed data is damaged.
    pub(crate) fn new(file: impl Read + 'static) -> io::Result<Self> {
        let unpacked = decompress(Box::new(BufReader::with_capacity(BUFFER_BYTES, file)))?;

        // Only UTF-16 is decoded here. A dump can declare any other charset, and can hold binary data.
        let decoded = DecodeReaderBytesBuilder::new()
            .strip_bom(true)
            .utf8_passthru(true)
            .build(unpacked);

        Ok(Self {
            inner: Box::new(BufReader::with_capacity(BUFFER_BYTES, decoded)),
            is_crlf: None,
            has_pending_cr: false,
        })
    }

    /// The first bytes, by which the kind of file is recognized.
    ///
    /// # Errors
    /// Nothing can be read. Later damage is left to the file's parser, which can say more about it.
    pub(crate) fn start(self) -> io::Result<Vec<u8>> {
        let mut start = Vec::new();
        match self.inner.take(BUFFER_BYTES as u64).read_to_end(&mut start) {
            Err(error) if start.is_empty() => Err(error),
            _ => Ok(start),
        }
    }
}

/// Unpacks all layers of gzip compression.
fn decompress(mut inner: Box<dyn BufRead>) -> io::Result<Box<dyn BufRead>> {
    let mut layers = 0;
    while inner.fill_buf()?.starts_with(GZIP_MAGIC) {
        layers += 1;
        if layers > GZIP_LAYERS_MAX {
            let message = format!("compressed more than {GZIP_LAYERS_MAX} times: unpack it first");
            return Err(io::Error::new(io::ErrorKind::InvalidData, message));
        }
        let unpacked = MultiGzDecoder::new(inner);
        inner = Box::new(BufReader::with_capacity(BUFFER_BYTES, unpacked));
    }
    Ok(inner)
}

/// Converts CRLF to LF if the first line ends with CRLF.
impl Read for Input {
    fn read(&mut self, buf: &mut [u8]) -> io::Result<usize> {
        if buf.is_empty() || (self.is_crlf == Some(false) && !self.has_pending_cr) {
            return self.inner.read(buf);
        }
        loop {
            let available = self.inner.fill_buf()?;
            if available.is_empty() {
                let last = std::mem::take(&mut self.has_pending_cr);
                if last {
                    buf[0] = b'\r';
                }
                return Ok(last.into());
            }

            let mut read = 0;
            let mut written = 0;
            while let Some(&byte) = available.get(read).filter(|_| written < buf.len()) {
                let had_pending_cr = std::mem::take(&mut self.has_pending_cr);
                let is_newline = byte == b'\n';
                if had_pending_cr && !(is_newline && *self.is_crlf.get_or_insert(true)) {
                    buf[written] = b'\r';
                    written += 1;
                    continue; // retry the same byte: the buffer may be full
                }

                read += 1;
                if byte == b'\r' {
                    self.has_pending_cr = true;
                    continue;
                }
                if is_newline {
                    self.is_crlf.get_or_insert(false);
                }
                buf[written] = byte;
                written += 1;
            }

            self.inner.consume(read);
            if written > 0 {
                return Ok(written);
            }
        }
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use std::io::Write;

    use super::*;

    fn read(bytes: &[u8]) -> String {
        let mut text = String::new();
        let mut input = Input::new(io::Cursor::new(bytes.to_vec())).unwrap();
        input.read_to_string(&mut text).unwrap();
        text
    }

    fn gzip(bytes: &[u8]) -> Vec<u8> {
        let mut out = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
        out.write_all(bytes).unwrap();
        out.finish().unwrap()
    }

    #[test]
    fn a_file_is_read_however_it_was_saved() {
        let text = "-- Übersicht\nEmoji 🎉\n";
        let windows = text.replace('\n', "\r\n");
        let wide: Vec<u8> = windows.encode_utf16().flat_map(u16::to_le_bytes).collect();
        for saved in [
            text.into(),
            [b"\xef\xbb\xbf", text.as_bytes()].concat(),
            windows.as_bytes().to_vec(),
            [b"\xff\xfe", &wide[..]].concat(),
            gzip(text.as_bytes()),
            gzip(&gzip(windows.as_bytes())),
            [
                gzip(b"-- \xc3\x9cbersicht\n"),
                gzip("Emoji 🎉\n".as_bytes()),
            ]
            .concat(),
        ] {
            assert_eq!(read(&saved), text);
        }
    }

    #[test]
    fn the_start_does_not_depend_on_how_the_bytes_arrive() {
        let members = [&b"\xfe"[..], b"\xff\0<\0", b"a\0>"].map(gzip);
        let input = Input::new(io::Cursor::new(members.concat())).unwrap();
        assert_eq!(input.start().unwrap(), b"<a>");
    }

    #[test]
    fn other_charsets_pass_unchanged() {
        let input = Input::new(&b"\xef\xbb\xbfJ\xf6rg"[..]).unwrap();
        assert_eq!(input.start().unwrap(), b"J\xf6rg");
    }

    #[test]
    fn endless_layers_of_gzip_are_refused() {
        let nested = (0..=GZIP_LAYERS_MAX).fold(b"a".to_vec(), |bytes, _| gzip(&bytes));
        assert!(Input::new(io::Cursor::new(nested)).is_err());
    }

    #[test]
    fn crlf_is_converted_only_if_the_first_line_has_it() {
        assert_eq!(read(b"a\nb\r\nc\r"), "a\nb\r\nc\r");
        assert_eq!(read(b"a\r\nb\rc\r\nd\r"), "a\nb\rc\nd\r");
        assert_eq!(read(b""), "");
    }
}
