//! Receives a `multipart/form-data` upload (RFC 7578), streaming the file to disk.

use std::path::Path;
use std::time::Duration;

use actix_web::HttpRequest;
use actix_web::http::{StatusCode, header};
use actix_web::web::Payload;
use futures_util::StreamExt;
use hearth_base::telemetry::metrics::process::disk;
use hearth_migrate::scratch;
use tokio::fs::File;
use tokio::io::AsyncWriteExt;
use tokio::time::timeout;

use super::cookies::is_signed;
use super::fields::Fields;
use super::origin;
use super::request::{CSRF_PURPOSE, Call};
use crate::ui::errors::{PageError, Result};

/// The maximum file size, in bytes.
const MAX_FILE_SIZE: u64 = 64 << 30;
/// The maximum size of a part's headers and of a non-file value, in bytes.
const MAX_TEXT_SIZE: usize = 256 << 10;
/// How long the browser may go without sending data.
const READ_TIMEOUT: Duration = Duration::from_secs(60);
/// The disk size divided by this must stay free.
const DISK_RESERVE_DIVISOR: u64 = 10;
/// The cap on that reserve, in bytes.
const MAX_DISK_RESERVE: u64 = 10 << 30;
/// How many bytes are written between checks of the free disk space.
const DISK_CHECK_BYTES: u64 = 64 << 20;

/// The uploaded file's name, and the temporary file.
pub type UploadedFile = (String, std::fs::File);

/// Whether the request is a form with a file.
pub fn has_file(request: &HttpRequest) -> bool {
    boundary(request).is_some()
}

/// Reads a form in which `file_field` is a file, and stores the other fields in `call`. They must
/// come first, because they include the CSRF token.
///
/// # Errors
/// The form is malformed or too large, or fails the CSRF check.
pub async fn receive(
    call: &mut Call,
    request: &HttpRequest,
    mut payload: Payload,
    file_field: &str,
) -> Result<UploadedFile> {
    let is_own_form = origin::is_same_origin(call.service(), request);
    let is_own = |fields: &Fields| {
        is_own_form && is_signed(&call.viewer.token, CSRF_PURPOSE, "", fields.get("token"))
    };
    let broken = || PageError::invalid("The upload was incomplete. Try again.");
    let mut parts = MultipartParser::new(&boundary(request).ok_or_else(broken)?);
    let (mut fields, mut file) = (Fields::default(), None::<(String, File, u64)>);
    let (mut name, mut value, mut is_file) = (String::new(), Vec::new(), false);
    while let Ok(Some(chunk)) = timeout(READ_TIMEOUT, payload.next()).await {
        parts.add(&chunk.map_err(|_| broken())?);
        while let Some(found) = parts.take().ok_or_else(broken)? {
            match found {
                MultipartEvent::Begin(head) => {
                    is_file = head.name == file_field;
                    if is_file {
                        if !is_own(&fields) {
                            let text = "This form comes from another site or from an earlier login. Reload the page and try again.";
                            return Err(PageError::new(StatusCode::FORBIDDEN, text));
                        }
                        let created = scratch::create().map_err(|error| storage_error(&error))?;
                        file = Some((head.file, File::from_std(created), 0));
                    }
                    name = head.name;
                }
                MultipartEvent::Bytes(bytes) if is_file => {
                    if let Some((_, file, size)) = &mut file {
                        let before = *size;
                        *size += bytes.len() as u64;
                        if before / DISK_CHECK_BYTES != *size / DISK_CHECK_BYTES || before == 0 {
                            check_space(*size)?;
                        }
                        file.write_all(&bytes)
                            .await
                            .map_err(|error| storage_error(&error))?;
                    }
                }
                MultipartEvent::Bytes(bytes) => {
                    value.extend(bytes);
                    if value.len() > MAX_TEXT_SIZE {
                        return Err(broken());
                    }
                }
                MultipartEvent::End if is_file => {}
                MultipartEvent::End => {
                    let value = std::mem::take(&mut value);
                    fields.add(
                        std::mem::take(&mut name),
                        String::from_utf8_lossy(&value).into(),
                    );
                }
            }
        }
        if parts.is_finished {
            call.form = fields;
            return finish(file).await;
        }
    }
    Err(broken())
}

async fn finish(file: Option<(String, File, u64)>) -> Result<UploadedFile> {
    let (name, mut file, _) = file.ok_or_else(|| PageError::invalid("No file was uploaded."))?;
    file.flush().await.map_err(|error| storage_error(&error))?;
    Ok((name, file.into_std().await))
}

fn storage_error(error: &std::io::Error) -> PageError {
    PageError::invalid(format!("Cannot store the file on this node: {error}."))
}

/// Rejects an upload that is too large or would fill the disk, which would stop the node.
fn check_space(size: u64) -> Result<()> {
    let space = disk(Path::new(&scratch::folder()));
    let is_tight = space
        .is_some_and(|[free, size]| free < (size / DISK_RESERVE_DIVISOR).min(MAX_DISK_RESERVE));
    if size <= MAX_FILE_SIZE && !is_tight {
        return Ok(());
    }
    let text = "This node does not have enough disk space for the file. Use hearth import on another machine.";
    Err(PageError::invalid(text))
}

fn boundary(request: &HttpRequest) -> Option<String> {
    let kind = request.headers().get(header::CONTENT_TYPE)?.to_str().ok()?;
    let (_, boundary) = kind
        .strip_prefix("multipart/form-data")?
        .split_once("boundary=")?;
    let boundary = boundary.split(';').next()?.trim().trim_matches('"');
    (1..=70)
        .contains(&boundary.len())
        .then(|| boundary.to_owned())
}

/// The headers of a part.
#[derive(Debug, PartialEq, Eq)]
struct PartHeaders {
    name: String,
    /// The file name; empty if the part is not a file.
    file: String,
}

#[derive(Debug, PartialEq, Eq)]
enum MultipartEvent {
    Begin(PartHeaders),
    Bytes(Vec<u8>),
    End,
}

/// An incremental multipart parser.
struct MultipartParser {
    /// The delimiter before each part and after the last one.
    delimiter: Vec<u8>,
    buffer: Vec<u8>,
    is_inside: bool,
    is_finished: bool,
}

impl MultipartParser {
    fn new(boundary: &str) -> Self {
        Self {
            delimiter: format!("\r\n--{boundary}").into_bytes(),
            buffer: b"\r\n".to_vec(), // the first delimiter has no leading CRLF
            is_inside: false,
            is_finished: false,
        }
    }

    fn add(&mut self, bytes: &[u8]) {
        self.buffer.extend_from_slice(bytes);
    }

    /// The next event, if enough input is buffered. The outer `None` means malformed input.
    fn take(&mut self) -> Option<Option<MultipartEvent>> {
        if self.is_finished {
            return Some(None);
        }
        let delimiter = self.delimiter.len();
        if !self.is_inside {
            return self.begin();
        }
        if self.buffer.starts_with(&self.delimiter) {
            self.is_inside = false;
            return Some(Some(MultipartEvent::End));
        }
        let found = self
            .buffer
            .windows(delimiter)
            .position(|bytes| bytes == self.delimiter);
        let end = found.unwrap_or_else(|| self.buffer.len().saturating_sub(delimiter - 1));
        if end == 0 {
            return Some(None);
        }
        let rest = self.buffer.split_off(end);
        let bytes = std::mem::replace(&mut self.buffer, rest);
        Some(Some(MultipartEvent::Bytes(bytes)))
    }

    /// Reads a delimiter and the headers of the part that follows.
    fn begin(&mut self) -> Option<Option<MultipartEvent>> {
        const END: &[u8] = b"\r\n\r\n";
        let delimiter = self.delimiter.len();
        if self.buffer.len() < delimiter + 2 {
            return Some(None);
        }
        let behind = self.buffer.strip_prefix(&*self.delimiter)?;
        if behind.starts_with(b"--") {
            self.is_finished = true;
            return Some(None);
        }
        let Some(end) = behind.windows(END.len()).position(|bytes| bytes == END) else {
            return (behind.len() <= MAX_TEXT_SIZE).then_some(None);
        };
        let head = String::from_utf8_lossy(&behind[..end]).into_owned();
        self.buffer.drain(..delimiter + end + END.len());
        self.is_inside = true;
        let value = |name: &str| {
            let (_, rest) = head.split_once(&format!("; {name}=\""))?;
            // Browsers write a quote in a name as %22.
            rest.split('"').next().map(str::to_owned)
        };
        let name = value("name")?;
        let file = value("filename").unwrap_or_default();
        Some(Some(MultipartEvent::Begin(PartHeaders { name, file })))
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    /// The names and bodies of the parts, or `None` if the form is malformed or incomplete.
    fn read<'b>(chunks: impl Iterator<Item = &'b [u8]>) -> Option<Vec<(String, Vec<u8>)>> {
        let mut parts = MultipartParser::new("b0");
        let mut all = Vec::new();
        for chunk in chunks {
            parts.add(chunk);
            while let Some(found) = parts.take()? {
                match (found, all.last_mut()) {
                    (MultipartEvent::Begin(head), _) => all.push((head.name, Vec::new())),
                    (MultipartEvent::Bytes(more), Some((_, bytes))) => bytes.extend(more),
                    _ => {}
                }
            }
        }
        parts.is_finished.then_some(all)
    }

    proptest! {
        #[test]
        fn parsing_is_independent_of_chunk_boundaries(
            value in "[-\r\nb0a]{0,20}",
            size in 1..30_usize,
        ) {
            prop_assume!(!format!("\r\n{value}").contains("\r\n--b0"));
            let form = format!(
                "--b0\r\nContent-Disposition: form-data; name=\"a\"\r\n\r\n{value}\r\n--b0\r\nContent-Disposition: form-data; name=\"b\"; filename=\"x.sql\"\r\nContent-Type: text/plain\r\n\r\n\r\n--b0--\r\n"
            );
            let expected = vec![("a".to_owned(), value.into_bytes()), ("b".to_owned(), Vec::new())];
            prop_assert_eq!(read(form.as_bytes().chunks(size)), Some(expected));
            let cut = &form.as_bytes()[..form.len() - 6];
            prop_assert_eq!(read(cut.chunks(size)), None);
        }
    }
}
