//! Converts an upload in UTF-16 to UTF-8 while it arrives. PowerShell writes such files.

use bytes::BytesMut;
use encoding_rs::{Decoder, DecoderResult};
use hearth_migrate::csv_users::{SNIFF_BYTES, detect_utf16};

/// An unpaired surrogate, or an odd number of bytes.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct InvalidUtf16;

pub(crate) enum Transcoder {
    /// Holds the first bytes until there are enough to detect the encoding.
    Detecting(Vec<u8>),
    Utf16(Decoder),
    Unchanged,
}

impl Transcoder {
    /// Appends the next chunk of the upload to `out`.
    pub(crate) fn push(
        &mut self,
        chunk: &[u8],
        is_last: bool,
        out: &mut BytesMut,
    ) -> Result<(), InvalidUtf16> {
        match self {
            Self::Unchanged => out.extend_from_slice(chunk),
            Self::Detecting(start) => {
                start.extend_from_slice(chunk);
                if start.len() >= SNIFF_BYTES || is_last {
                    let start = std::mem::take(start);
                    *self = detect_utf16(&start).map_or(Self::Unchanged, |encoding| {
                        Self::Utf16(encoding.new_decoder_with_bom_removal())
                    });
                    return self.push(&start, is_last, out);
                }
            }
            Self::Utf16(decoder) => {
                let capacity = decoder.max_utf8_buffer_length_without_replacement(chunk.len());
                let mut text = String::with_capacity(capacity.ok_or(InvalidUtf16)?);
                let (result, _) =
                    decoder.decode_to_string_without_replacement(chunk, &mut text, is_last);
                if result != DecoderResult::InputEmpty {
                    return Err(InvalidUtf16);
                }
                out.extend_from_slice(text.as_bytes());
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn transcode(bytes: &[u8], chunk_size: usize) -> Result<BytesMut, InvalidUtf16> {
        let (mut transcoder, mut out) = (Transcoder::Detecting(Vec::new()), BytesMut::new());
        for chunk in bytes.chunks(chunk_size) {
            transcoder.push(chunk, false, &mut out)?;
        }
        transcoder.push(&[], true, &mut out)?;
        Ok(out)
    }

    #[test]
    fn the_result_does_not_depend_on_the_chunks() {
        // U+010A contains the byte of a line feed, and the emoji is a surrogate pair.
        let text = "{\"name\":\"\u{10a}ensu 🔥\"}\r\n".repeat(300);
        let marked = format!("\u{feff}{text}");
        let little: Vec<u8> = marked.encode_utf16().flat_map(u16::to_le_bytes).collect();
        let big: Vec<u8> = text.encode_utf16().flat_map(u16::to_be_bytes).collect();
        for chunk_size in [1, 3, SNIFF_BYTES, usize::MAX] {
            for bytes in [&little[..], &big[..], text.as_bytes()] {
                assert_eq!(transcode(bytes, chunk_size), Ok(text.as_str().into()));
            }
            let cut = &little[..little.len() - 1];
            assert_eq!(transcode(cut, chunk_size), Err(InvalidUtf16));
        }
    }
}
