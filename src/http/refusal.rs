//! Adds an explanation to the error responses that actix-http sends on its own.
//!
//! actix-http rejects a request that it cannot parse with a bare status, which tells the client
//! nothing. Services always explain their errors, so an empty response must come from the library.

/// What actix-http writes after the status line of such a response.
const EMPTY: &[u8] = b"\r\ncontent-length: 0\r\n";

const CAUSES: [(&str, &str); 3] = [
    (
        "HTTP/1.1 400 Bad Request",
        "This is not a valid HTTP request. Common causes are a space in the URL, or HTTPS sent to an HTTP port.\n",
    ),
    (
        "HTTP/1.1 408 Request Timeout",
        "The request headers did not arrive in time.\n",
    ),
    (
        "HTTP/1.1 431 Request Header Fields Too Large",
        "The request has too many headers, or they are too long.\n",
    ),
];

/// The response with an explanatory body, if it is one of the library's.
pub(crate) fn with_cause(response: &[u8]) -> Option<Vec<u8>> {
    let has_status = |(status, _): &&(&str, &str)| response.starts_with(status.as_bytes());
    let (status, cause) = CAUSES.iter().find(has_status)?;
    let other_headers = response.get(status.len()..)?.strip_prefix(EMPTY)?;
    let length = cause.len();
    let head = format!("{status}\r\ncontent-type: text/plain\r\ncontent-length: {length}\r\n");
    let is_complete = other_headers.ends_with(b"\r\n\r\n");
    is_complete.then(|| [head.as_bytes(), other_headers, cause.as_bytes()].concat())
}
