//! The API documentation page: Swagger UI, embedded in the binary so that it needs no other server.

use bytes::Bytes;
use miniz_oxide::inflate::decompress_to_vec_with_limit;
use utoipa_swagger_ui_vendored::SWAGGER_UI_VENDORED as ARCHIVE;

/// The path of the page.
pub(crate) const DOCS: &str = "/plugins/restapi/docs";

const INDEX: &str = include_str!("page.html");
/// The gzip header.
const GZIP_HEADER: [u8; 10] = [0x1F, 0x8B, 8, 0, 0, 0, 0, 0, 0, 0xFF];

/// A file of the page.
#[derive(Debug)]
pub(crate) struct File {
    pub content_type: &'static str,
    pub bytes: Bytes,
    /// Whether the bytes are compressed (`Content-Encoding: gzip`).
    pub gzipped: bool,
}

impl File {
    /// The file, decompressed.
    pub(crate) fn decompressed(self) -> Option<Self> {
        if !self.gzipped {
            return Some(self);
        }
        let packed = self.bytes.get(GZIP_HEADER.len()..)?;
        let (packed, end) = packed.split_last_chunk::<8>()?;
        let length = u32::from_le_bytes(*end.last_chunk()?);
        let length = usize::try_from(length).ok()?;
        let bytes = decompress_to_vec_with_limit(packed, length).ok()?;
        Some(Self {
            bytes: bytes.into(),
            gzipped: false,
            ..self
        })
    }
}

/// The file of this name below [`DOCS`].
pub(crate) fn file(name: &str) -> Option<File> {
    let content_type = match name {
        "" | "index.html" => {
            return Some(File {
                content_type: "text/html; charset=utf-8",
                bytes: Bytes::from_static(INDEX.as_bytes()),
                gzipped: false,
            });
        }
        "swagger-ui.css" => "text/css",
        "swagger-ui-bundle.js" => "text/javascript",
        _ => return None,
    };
    Some(File {
        content_type,
        bytes: gzip(ARCHIVE, &format!("/dist/{name}"))?,
        gzipped: true,
    })
}

/// Extracts a file from a ZIP archive as gzip without recompressing it: both formats hold the same
/// DEFLATE stream, and only the header and trailer differ (RFC 1952).
fn gzip(mut archive: &[u8], name_end: &str) -> Option<Bytes> {
    loop {
        let header: &[u8; 30] = archive.first_chunk()?;
        let short = |at: usize| usize::from(u16::from_le_bytes([header[at], header[at + 1]]));
        let long = |at: usize| short(at) | short(at + 2) << 16;
        if !header.starts_with(b"PK\x03\x04") {
            return None; // the central directory begins here
        }
        let (packed, name, extra) = (long(18), short(26), short(28));
        let (name, rest) = archive.get(30..)?.split_at_checked(name)?;
        let (bytes, next) = rest.get(extra..)?.split_at_checked(packed)?;
        if name.ends_with(name_end.as_bytes()) {
            let (checksum, length) = (&header[14..18], &header[22..26]);
            return Some([&GZIP_HEADER, bytes, checksum, length].concat().into());
        }
        archive = next;
    }
}
