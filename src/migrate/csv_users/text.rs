//! Detects the encoding of a text file and decodes it.

use std::borrow::Cow;

use chardetng::{EncodingDetector, Iso2022JpDetection, Utf8Detection};
use encoding_rs::{Encoding, UTF_8, UTF_16BE, UTF_16LE};

use super::CsvError;

/// How many bytes are examined to detect UTF-16 without a byte order mark.
pub const SNIFF_BYTES: usize = 4096;
/// The magic numbers of ZIP (.xlsx, .ods) and of compound files (.xls).
const WORKBOOK_MAGIC: [&[u8]; 2] = [b"PK\x03\x04", b"\xD0\xCF\x11\xE0\xA1\xB1"];
/// Makes the detector prefer windows-1252 to other Latin encodings. A short list has too few letters to tell
/// them apart, and Hélène would become Hélčne.
const WESTERN_DOMAIN: &[u8] = b"fr";

pub(crate) struct Decoded<'b> {
    pub text: Cow<'b, str>,
    pub encoding: &'static Encoding,
    /// Other encodings would fit the bytes as well.
    pub is_guess: bool,
}

/// Looks up an encoding by its WHATWG label, such as `windows-1251`.
///
/// # Errors
/// The label is unknown.
pub fn encoding_for_label(label: &str) -> Result<&'static Encoding, String> {
    Encoding::for_label_no_replacement(label.as_bytes()).ok_or_else(|| {
        format!("unknown encoding {label:?}: use a name such as utf-8, windows-1251 or shift_jis")
    })
}

/// Decodes a file only if that takes no guess.
///
/// # Errors
/// The encoding is not certain, or the bytes are not valid in it.
pub fn to_utf8<'b>(
    bytes: &'b [u8],
    declared: Option<&'static Encoding>,
) -> Result<Cow<'b, str>, CsvError> {
    let certain = declared.or_else(|| sniff_utf16(bytes)).unwrap_or(UTF_8);
    Ok(decode(bytes, Some(certain))?.text)
}

/// Decodes by the byte order mark, else by the `declared` encoding, else by the content.
///
/// # Errors
/// The file is not text, or not valid in its encoding.
pub(crate) fn decode<'b>(
    bytes: &'b [u8],
    declared: Option<&'static Encoding>,
) -> Result<Decoded<'b>, CsvError> {
    if WORKBOOK_MAGIC.iter().any(|magic| bytes.starts_with(magic)) {
        return Err(CsvError::Workbook);
    }

    let (encoding, bom_len) = match (Encoding::for_bom(bytes), declared) {
        (Some(marked), _) => marked,
        (None, Some(declared)) if declared.is_single_byte() && is_utf8_beyond_ascii(bytes) => {
            return Err(CsvError::DeclaredLegacy(declared.name()));
        }
        (None, Some(declared)) => (declared, 0),
        (None, None) => (detect(bytes)?, 0),
    };

    let bytes = bytes.get(bom_len..).unwrap_or_default();
    let (text, has_errors) = encoding.decode_without_bom_handling(bytes);
    if has_errors {
        let valid = text
            .split(char::REPLACEMENT_CHARACTER)
            .next()
            .unwrap_or_default();
        return Err(CsvError::InvalidText(
            line_at(valid.as_bytes(), valid.len()),
            encoding.name(),
        ));
    }

    let is_guess = declared.is_none() && ![UTF_8, UTF_16LE, UTF_16BE].contains(&encoding);
    Ok(Decoded {
        text,
        encoding,
        is_guess,
    })
}

/// The variant of UTF-16 that the first [`SNIFF_BYTES`] of a file are in, if any.
pub fn detect_utf16(start: &[u8]) -> Option<&'static Encoding> {
    match Encoding::for_bom(start) {
        Some((marked, _)) => (marked != UTF_8).then_some(marked),
        None => sniff_utf16(start),
    }
}

/// In UTF-16, every other byte of ASCII text is zero. Other encodings have no zero bytes.
fn sniff_utf16(bytes: &[u8]) -> Option<&'static Encoding> {
    let start = bytes.get(..SNIFF_BYTES).unwrap_or(bytes);
    let has_zeros = |first: usize| {
        let every_other = start.iter().skip(first).step_by(2);
        every_other.filter(|byte| **byte == 0).count() * 4 > start.len()
    };
    let mut candidates = [(1, UTF_16LE), (0, UTF_16BE)].into_iter();
    candidates.find_map(|(first, encoding)| has_zeros(first).then_some(encoding))
}

fn detect(bytes: &[u8]) -> Result<&'static Encoding, CsvError> {
    if let Some(encoding) = sniff_utf16(bytes) {
        return Ok(encoding);
    }
    let Err(error) = std::str::from_utf8(bytes) else {
        return Ok(UTF_8);
    };

    // No single encoding is right for a UTF-8 file to which another program has added lines.
    let mut lines = bytes.split(|byte| b"\r\n".contains(byte));
    if lines.any(is_utf8_beyond_ascii) {
        let line = line_at(bytes, error.valid_up_to());
        return Err(CsvError::MixedEncodings(line));
    }

    let mut detector = EncodingDetector::new(Iso2022JpDetection::Deny);
    detector.feed(bytes, true);
    Ok(detector.guess(Some(WESTERN_DOMAIN), Utf8Detection::Deny))
}

fn is_utf8_beyond_ascii(bytes: &[u8]) -> bool {
    !bytes.is_ascii() && std::str::from_utf8(bytes).is_ok()
}

fn line_at(bytes: &[u8], offset: usize) -> u64 {
    let before = bytes.get(..offset).unwrap_or_default();
    before.split(|byte| *byte == b'\n').count() as u64
}
