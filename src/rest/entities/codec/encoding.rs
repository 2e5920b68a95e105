//! Decodes request bodies. The character encoding comes from the first bytes or from the XML
//! declaration.
//!
//! Clients that send a file in their system's default encoding use UTF-16 or a legacy code page.
//! Openfire accepts all of them.

use std::borrow::Cow;

use encoding_rs::{Encoding, UTF_8, UTF_16BE, UTF_16LE};

use super::format::Format;
use super::read::{BadBody, FieldError};

/// The text of a JSON body.
pub(crate) fn json(bytes: &[u8]) -> Result<Cow<'_, str>, BadBody> {
    let (encoding, bytes) = detect_unicode(bytes);
    decode(bytes, encoding.unwrap_or(UTF_8))
}

/// Decodes an XML document. Its declaration applies unless the first bytes show the encoding.
pub(crate) fn xml(bytes: &[u8]) -> Result<Cow<'_, str>, BadBody> {
    let (encoding, bytes) = detect_unicode(bytes);
    let declared = declared(bytes).filter(|_| encoding.is_none());
    let Some(name) = declared else {
        return decode(bytes, encoding.unwrap_or(UTF_8));
    };

    let charset =
        Charset::named(&name).ok_or_else(|| bad("The declared encoding is not supported"))?;
    charset
        .decode(bytes)
        .ok_or_else(|| not_valid(charset.name()))
}

/// A character encoding that a client has declared for text whose syntax is ASCII.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Charset {
    /// In the WHATWG standard, and so in `encoding_rs`, its labels mean windows-1252.
    Latin1,
    Other(&'static Encoding),
}

impl Charset {
    pub(crate) const DEFAULT: Self = Self::Other(UTF_8);

    pub(crate) fn named(name: &str) -> Option<Self> {
        Some(match name.to_ascii_lowercase().as_str() {
            "iso-8859-1" | "iso8859-1" | "latin1" => Self::Latin1,
            "us-ascii" | "ascii" => Self::DEFAULT,
            name => match Encoding::for_label_no_replacement(name.as_bytes())? {
                encoding if encoding.is_ascii_compatible() => Self::Other(encoding),
                // The text was readable as single bytes, so a declared UTF-16 describes the
                // client's internal strings and not the bytes that it sent.
                _ => Self::DEFAULT,
            },
        })
    }

    /// `None` if the bytes are not valid in this encoding.
    pub(crate) fn decode(self, bytes: &[u8]) -> Option<Cow<'_, str>> {
        match self {
            Self::Latin1 => Some(encoding_rs::mem::decode_latin1(bytes)),
            Self::Other(encoding) => {
                encoding.decode_without_bom_handling_and_without_replacement(bytes)
            }
        }
    }

    fn name(self) -> &'static str {
        match self {
            Self::Latin1 => "ISO-8859-1",
            Self::Other(encoding) => encoding.name(),
        }
    }
}

/// Detects the format of a body without a Content-Type: XML if it starts with `<`.
pub fn format_of(bytes: &[u8]) -> Format {
    let (_, bytes) = detect_unicode(bytes);
    let is_blank = |byte: &&u8| **byte == 0 || byte.is_ascii_whitespace();
    match bytes.iter().find(|byte| !is_blank(byte)) {
        Some(b'<') => Format::Xml,
        _ => Format::Json,
    }
}

/// The Unicode encoding that the first bytes show, and the bytes after the byte order mark. Without
/// one, detection relies on XML and JSON beginning with an ASCII character.
fn detect_unicode(bytes: &[u8]) -> (Option<&'static Encoding>, &[u8]) {
    if let Some((encoding, length)) = Encoding::for_bom(bytes) {
        return (Some(encoding), bytes.get(length..).unwrap_or_default());
    }
    let encoding = match bytes {
        [0, second, ..] if *second != 0 => Some(UTF_16BE),
        [first, 0, ..] if *first != 0 => Some(UTF_16LE),
        _ => None,
    };
    (encoding, bytes)
}

fn decode<'b>(bytes: &'b [u8], encoding: &'static Encoding) -> Result<Cow<'b, str>, BadBody> {
    let text = encoding.decode_without_bom_handling_and_without_replacement(bytes);
    text.ok_or_else(|| not_valid(encoding.name()))
}

fn not_valid(encoding: &str) -> BadBody {
    bad(&format!("The body is not valid {encoding}"))
}

fn bad(message: &str) -> BadBody {
    FieldError::new(message, 0).within("")
}

/// The `encoding` of the XML declaration, if there is one.
fn declared(bytes: &[u8]) -> Option<String> {
    let rest = bytes.strip_prefix(b"<?xml")?;
    let end = rest.windows(2).position(|pair| pair == b"?>")?;
    let declaration = std::str::from_utf8(rest.get(..end)?).ok()?;
    let (_, after) = declaration.split_once("encoding")?;
    let value = after.trim_start().strip_prefix('=')?.trim_start();
    let quote = value.chars().next().filter(|c| matches!(c, '"' | '\''))?;
    let (name, _) = value.get(1..)?.split_once(quote)?;
    Some(name.to_owned())
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;

    fn utf16(text: &str, unit: fn(u16) -> [u8; 2]) -> Vec<u8> {
        text.encode_utf16().flat_map(unit).collect()
    }

    #[test]
    fn xml_is_read_in_the_encoding_that_it_declares() {
        // The bytes are those that Java and Python write for these texts.
        for (name, bytes, text) in [
            ("windows-1252", &b"Gr\xF6\xDFe \x80"[..], "Größe €"),
            ("ISO-8859-1", b"Gr\xF6\xDFe", "Größe"),
            ("ISO-8859-2", b"\xB3\xF3d\xBC", "łódź"),
            ("iso-8859-15", b"\xA4", "€"),
            ("GB2312", b"\xC0\xEE", "李"),
            ("GBK", b"\xC0\xEE", "李"),
            ("GB18030", b"\xC0\xEE", "李"),
            ("Big5", b"\xA7\xF5", "李"),
            ("Shift_JIS", b"\x97\x9B", "李"),
            ("EUC-KR", b"\xB1\xE8", "김"),
            ("koi8-r", b"\xE9\xD7\xC1\xCE", "Иван"),
            ("UTF-8", "é".as_bytes(), "é"),
            ("utf-16", "é".as_bytes(), "é"),
        ] {
            let head = format!("<?xml version='1.0' encoding=\"{name}\"?>");
            let document = [head.as_bytes(), bytes].concat();
            assert_eq!(xml(&document).unwrap(), format!("{head}{text}"), "{name}");
        }
        for bad in ["ebcdic", "hz-gb-2312", ""] {
            let document = format!("<?xml version='1.0' encoding='{bad}'?>");
            assert!(xml(document.as_bytes()).is_err(), "{bad}");
        }
        for bad in [&b"<?xml encoding='gbk'?>\xFF"[..], b"\xE9", b"\xFF\xFE<"] {
            assert!(xml(bad).is_err(), "{bad:?}");
        }
    }

    #[test]
    fn unicode_is_detected_from_the_first_bytes() {
        type Read = fn(&[u8]) -> Result<Cow<'_, str>, BadBody>;
        let cases: [(&str, Read, Format); 5] = [
            ("<?xml encoding='utf-16'?><é/>", xml, Format::Xml),
            (" <é/>", xml, Format::Xml),
            ("{\"é\":1}", json, Format::Json),
            ("\r\n[]", json, Format::Json),
            ("7", json, Format::Json),
        ];
        for (text, read, format) in cases {
            let marked = format!("\u{FEFF}{text}");
            for bytes in [
                marked.clone().into_bytes(),
                utf16(&marked, u16::to_be_bytes),
                utf16(&marked, u16::to_le_bytes),
                text.as_bytes().to_vec(),
                utf16(text, u16::to_be_bytes),
                utf16(text, u16::to_le_bytes),
            ] {
                assert_eq!(read(&bytes).unwrap(), text, "{bytes:?}");
                assert_eq!(format_of(&bytes), format, "{bytes:?}");
            }
        }
        assert_eq!(format_of(b""), Format::Json);
    }
}
