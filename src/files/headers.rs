//! Response headers for files, which let a browser display or download a file but never execute it.

use std::ops::Range;

use actix_web::http::header::{self, HeaderMap, HeaderName, HeaderValue};
use hearth_service::files::encode_name;
use hearth_state::files::File;

/// Sent with every file. Files are immutable, and their URLs are secret.
pub(crate) const FILE_HEADERS: [(HeaderName, &str); 5] = [
    (
        header::CONTENT_SECURITY_POLICY,
        "sandbox; default-src 'none'",
    ),
    (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
    (
        header::CACHE_CONTROL,
        "private, max-age=31536000, immutable",
    ),
    (header::REFERRER_POLICY, "no-referrer"),
    (header::ACCEPT_RANGES, "bytes"),
];

/// Adds CORS headers, so that web clients of any origin can upload and download files.
pub(crate) fn add_cors_headers(headers: &mut HeaderMap, methods: &'static str) {
    for (name, value) in [
        (header::ACCESS_CONTROL_ALLOW_ORIGIN, "*"),
        (header::ACCESS_CONTROL_ALLOW_METHODS, methods),
        (
            header::ACCESS_CONTROL_ALLOW_HEADERS,
            "Authorization, Content-Type, Range",
        ),
        (
            header::ACCESS_CONTROL_EXPOSE_HEADERS,
            "Content-Disposition, Content-Range, ETag",
        ),
        (header::ACCESS_CONTROL_MAX_AGE, "86400"),
        (
            HeaderName::from_static("cross-origin-resource-policy"),
            "cross-origin",
        ),
    ] {
        headers.insert(name, HeaderValue::from_static(value));
    }
}

/// Whether a browser may display this media type inline. SVG can contain scripts.
fn is_safe_inline(kind: &str) -> bool {
    let media = ["image/", "audio/", "video/"];
    media.iter().any(|media| kind.starts_with(media)) && !kind.contains("svg")
}

/// The `Content-Disposition`: inline or attachment, and the file name (RFC 6266).
pub(crate) fn disposition(file: &File) -> String {
    let mode = match is_safe_inline(&file.media_type) {
        true => "inline",
        false => "attachment",
    };
    format!("{mode}; filename*=UTF-8''{}", encode_name(&file.name))
}

pub(crate) fn etag(file: &File) -> String {
    format!("\"{}\"", file.hash)
}

/// The byte range that a client requests (RFC 9110 §14).
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum RequestedRange {
    All,
    Part(Range<u64>),
    /// The range starts past the end of the file.
    Unsatisfiable,
}

/// Parses `Range`. A malformed header, or one with several ranges, is ignored.
pub(crate) fn parse_range(range: Option<&str>, size: u64) -> RequestedRange {
    let range = range.and_then(|range| range.strip_prefix("bytes="));
    let Some((first, last)) = range.and_then(|range| range.split_once('-')) else {
        return RequestedRange::All;
    };
    let part = match (first.trim(), last.trim()) {
        ("", last) => last.parse().map(|count| size.saturating_sub(count)..size),
        (first, "") => first.parse().map(|first| first..size),
        (first, last) => first.parse().and_then(|first| {
            let last: u64 = last.parse()?;
            Ok(first..last.saturating_add(1).min(size))
        }),
    };
    match part {
        Ok(part) if part.start >= size => RequestedRange::Unsatisfiable,
        Ok(part) if part.is_empty() => RequestedRange::All,
        Ok(part) => RequestedRange::Part(part),
        Err(_) => RequestedRange::All,
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use hearth_base::clock::Timestamp;
    use hearth_base::jid::Localpart;
    use hearth_state::files::{FileHash, FileId};

    use super::*;

    #[test]
    fn only_media_without_scripts_is_displayed_inline() {
        for (kind, mode) in [
            ("image/jpeg", "inline"),
            ("video/mp4", "inline"),
            ("audio/ogg", "inline"),
            ("image/svg+xml", "attachment"),
            ("text/html", "attachment"),
            ("application/pdf", "attachment"),
            ("application/octet-stream", "attachment"),
        ] {
            let file = File {
                id: FileId([0; 16]),
                owner: hearth_state::files::Owner::User(Localpart::parse("ann").unwrap()),
                name: "a \"b\"\r\n.x".into(),
                media_type: kind.into(),
                size: 1,
                hash: FileHash([0; 32]),
                uploaded: Timestamp(0),
            };
            let expected = format!("{mode}; filename*=UTF-8''a%20%22b%22%0D%0A.x");
            assert_eq!(disposition(&file), expected);
        }
    }

    #[test]
    fn a_range_is_within_the_file() {
        for (range, expected) in [
            (None, RequestedRange::All),
            (Some("bytes=0-0"), RequestedRange::Part(0..1)),
            (Some("bytes=5-"), RequestedRange::Part(5..10)),
            (Some("bytes=5-99"), RequestedRange::Part(5..10)),
            (Some("bytes=-3"), RequestedRange::Part(7..10)),
            (Some("bytes=-99"), RequestedRange::Part(0..10)),
            (Some("bytes=-0"), RequestedRange::Unsatisfiable),
            (Some("bytes=10-"), RequestedRange::Unsatisfiable),
            (Some("bytes=7-5"), RequestedRange::All),
            (Some("bytes=0-1,3-4"), RequestedRange::All),
            (
                Some("bytes=0-18446744073709551615"),
                RequestedRange::Part(0..10),
            ),
            (Some("bytes=x-"), RequestedRange::All),
            (Some("lines=0-1"), RequestedRange::All),
        ] {
            assert_eq!(parse_range(range, 10), expected, "{range:?}");
        }
    }
}
