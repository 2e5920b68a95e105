//! The API documentation page: Swagger UI, embedded in the binary so that it needs no other server.

use std::sync::OnceLock;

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

/// A file of Swagger UI. All responses share each form of it, or every client that does not read would hold a copy.
struct Asset {
    name: &'static str,
    content_type: &'static str,
    gzipped: OnceLock<Option<Bytes>>,
    plain: OnceLock<Option<Bytes>>,
}

static ASSETS: [Asset; 2] = [
    Asset::new("swagger-ui.css", "text/css"),
    Asset::new("swagger-ui-bundle.js", "text/javascript"),
];

impl Asset {
    const fn new(name: &'static str, content_type: &'static str) -> Self {
        Self {
            name,
            content_type,
            gzipped: OnceLock::new(),
            plain: OnceLock::new(),
        }
    }

    fn gzipped(&self) -> Option<Bytes> {
        let extract = || gzip(ARCHIVE, &format!("/dist/{}", self.name));
        self.gzipped.get_or_init(extract).clone()
    }

    fn plain(&self) -> Option<Bytes> {
        self.plain.get_or_init(|| gunzip(&self.gzipped()?)).clone()
    }
}

/// The file of this name below [`DOCS`].
pub(crate) fn file(name: &str, accepts_gzip: bool) -> Option<File> {
    if matches!(name, "" | "index.html") {
        return Some(File {
            content_type: "text/html; charset=utf-8",
            bytes: Bytes::from_static(INDEX.as_bytes()),
            gzipped: false,
        });
    }

    let asset = ASSETS.iter().find(|asset| asset.name == name)?;
    let bytes = match accepts_gzip {
        true => asset.gzipped()?,
        false => asset.plain()?,
    };

    Some(File {
        content_type: asset.content_type,
        bytes,
        gzipped: accepts_gzip,
    })
}

fn gunzip(gzipped: &[u8]) -> Option<Bytes> {
    let (packed, trailer) = gzipped.get(GZIP_HEADER.len()..)?.split_last_chunk::<8>()?;
    let length = usize::try_from(u32::from_le_bytes(*trailer.last_chunk()?)).ok()?;

    Some(decompress_to_vec_with_limit(packed, length).ok()?.into())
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
