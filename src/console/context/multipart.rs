//! Receives a `multipart/form-data` upload (RFC 7578), streaming the file to disk.

use std::convert::Infallible;
use std::path::Path;
use std::sync::mpsc;
use std::task::Poll;
use std::time::Duration;

use actix_web::HttpRequest;
use actix_web::http::{StatusCode, header};
use actix_web::web::Payload;
use bytes::Bytes;
use futures_util::{FutureExt, Stream, StreamExt, stream};
use hearth_base::telemetry::metrics::process::disk;
use hearth_migrate::scratch;
use multer::{Field, Multipart};
use tokio::fs::File;
use tokio::io::AsyncWriteExt;
use tokio::time::timeout;

use super::call::{CSRF_PURPOSE, Call};
use super::errors::{PageError, Result};
use crate::http::cookies::is_signed;
use crate::http::fields::Fields;
use crate::http::origin;

/// The maximum file size, in bytes.
const MAX_FILE_SIZE: u64 = 64 << 30;
/// The maximum size of a part's headers and of a non-file value, in bytes.
const MAX_TEXT_SIZE: usize = 256 << 10;
/// The maximum number of parts in a form.
const MAX_PARTS: usize = 64;
/// How long the browser may go without sending data.
const READ_TIMEOUT: Duration = Duration::from_secs(60);
/// The disk size divided by this must stay free.
const DISK_RESERVE_DIVISOR: u64 = 10;
/// The cap on that reserve, in bytes.
const MAX_DISK_RESERVE: u64 = 10 << 30;
/// How many bytes are written between checks of the free disk space.
const DISK_CHECK_BYTES: u64 = 64 << 20;

/// The uploaded file's name, and the temporary file.
pub(crate) type UploadedFile = (String, std::fs::File);

/// Whether the request is a form with a file.
pub(crate) fn has_file(request: &HttpRequest) -> bool {
    boundary(request).is_some()
}

/// Reads a form in which `file_field` is a file, and stores the other fields in `call`. They must
/// come first, because they include the CSRF token.
///
/// # Errors
/// The form is malformed or too large, or fails the CSRF check.
pub(crate) async fn receive(
    call: &mut Call,
    request: &HttpRequest,
    payload: Payload,
    file_field: &str,
) -> Result<UploadedFile> {
    let mut reader = FormReader::new(payload, boundary(request).ok_or_else(incomplete)?);
    let (mut fields, mut file) = (Fields::default(), None);
    while let Some(mut part) = reader.next_part().await? {
        let name = part.name().ok_or_else(incomplete)?.to_owned();
        if name != file_field {
            fields.add(name, reader.text(&mut part).await?);
        } else if is_own(call, request, &fields) {
            let file_name = part.file_name().unwrap_or_default().to_owned();
            file = Some((file_name, store(&mut reader, &mut part).await?));
        } else {
            return Err(foreign_form());
        }
    }
    call.form = fields;
    file.ok_or_else(|| PageError::invalid("No file was uploaded."))
}

/// Reads a form with small text files into `call`, without writing them to disk.
///
/// # Errors
/// As [`receive`].
pub(crate) async fn receive_texts(
    call: &mut Call,
    request: &HttpRequest,
    payload: Payload,
) -> Result<()> {
    let mut reader = FormReader::new(payload, boundary(request).ok_or_else(incomplete)?);
    let (mut fields, mut total) = (Fields::default(), 0);
    while let Some(mut part) = reader.next_part().await? {
        let name = part.name().ok_or_else(incomplete)?.to_owned();
        let value = reader.text(&mut part).await?;
        total += name.len() + value.len();
        if total > MAX_TEXT_SIZE {
            return Err(too_large());
        }
        fields.add(name, value);
    }
    if !is_own(call, request, &fields) {
        return Err(foreign_form());
    }
    call.form = fields;
    Ok(())
}

fn is_own(call: &Call, request: &HttpRequest, fields: &Fields) -> bool {
    origin::is_same_origin(call.service(), request)
        && is_signed(&call.viewer.token, CSRF_PURPOSE, "", fields.get("token"))
}

fn foreign_form() -> PageError {
    let text = "This form comes from another site or from an earlier session. Reload the page and try again.";
    PageError::new(StatusCode::FORBIDDEN, text)
}

fn too_large() -> PageError {
    PageError::invalid(format!(
        "The text in this form exceeds {} KB. Check that you chose the right files.",
        MAX_TEXT_SIZE >> 10
    ))
}

/// Streams a part to a temporary file.
async fn store(reader: &mut FormReader<Payload>, part: &mut Field<'_>) -> Result<std::fs::File> {
    let mut file = File::from_std(scratch::create().map_err(|error| storage_error(&error))?);
    let mut size = 0_u64;
    while let Some(chunk) = reader.next_chunk(part).await? {
        let before = size;
        size += chunk.len() as u64;
        let is_first = before == 0 && size > 0;
        if is_first || before / DISK_CHECK_BYTES != size / DISK_CHECK_BYTES {
            check_space(size)?;
        }
        file.write_all(&chunk)
            .await
            .map_err(|error| storage_error(&error))?;
    }
    file.flush().await.map_err(|error| storage_error(&error))?;
    Ok(file.into_std().await)
}

fn incomplete() -> PageError {
    PageError::invalid("The upload was incomplete. Try again.")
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
    let boundary = multer::parse_boundary(kind).ok()?;
    (1..=70).contains(&boundary.len()).then_some(boundary)
}

/// Feeds a request body to `multer`, one chunk whenever the parser cannot continue.
///
/// The parser cannot own the body: it requires `Send`, which [`Payload`] is not, and it would
/// buffer a part's headers without a limit.
struct FormReader<S> {
    body: S,
    input: mpsc::Sender<Bytes>,
    parser: Multipart<'static>,
    parts: usize,
}

impl<S, E> FormReader<S>
where
    S: Stream<Item = std::result::Result<Bytes, E>> + Unpin,
{
    fn new(body: S, boundary: String) -> Self {
        let (input, chunks) = mpsc::channel::<Bytes>();
        // No waker is needed, because the parser is polled again after every `feed`.
        let chunks = stream::poll_fn(move |_| match chunks.try_recv() {
            Ok(chunk) => Poll::Ready(Some(Ok::<_, Infallible>(chunk))),
            Err(_) => Poll::Pending,
        });
        let parser = Multipart::new(chunks, boundary);
        Self {
            body,
            input,
            parser,
            parts: 0,
        }
    }

    /// The next part. The previous one must have been read to its end and dropped.
    async fn next_part(&mut self) -> Result<Option<Field<'static>>> {
        let mut size = 0;
        loop {
            if let Some(part) = self.parser.next_field().now_or_never() {
                let part = part.map_err(|_| incomplete())?;
                self.parts += usize::from(part.is_some());
                return match self.parts > MAX_PARTS {
                    true => Err(PageError::invalid("The form has too many fields.")),
                    false => Ok(part),
                };
            }
            if size > MAX_TEXT_SIZE {
                return Err(incomplete());
            }
            size += self.feed().await?;
        }
    }

    /// The next bytes of a part, or `None` at its end.
    async fn next_chunk(&mut self, part: &mut Field<'_>) -> Result<Option<Bytes>> {
        loop {
            if let Some(chunk) = part.chunk().now_or_never() {
                return chunk.map_err(|_| incomplete());
            }
            self.feed().await?;
        }
    }

    /// The value of a part that is not a file.
    async fn text(&mut self, part: &mut Field<'_>) -> Result<String> {
        let mut value = Vec::new();
        while let Some(chunk) = self.next_chunk(part).await? {
            value.extend_from_slice(&chunk);
            if value.len() > MAX_TEXT_SIZE {
                return Err(too_large());
            }
        }
        Ok(String::from_utf8_lossy(&value).into_owned())
    }

    /// Passes the next chunk of the body to the parser and returns its size.
    async fn feed(&mut self) -> Result<usize> {
        let Ok(Some(Ok(chunk))) = timeout(READ_TIMEOUT, self.body.next()).await else {
            return Err(incomplete());
        };
        let size = chunk.len();
        self.input.send(chunk).map_err(|_| incomplete())?;
        Ok(size)
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    /// The names and bodies of the parts, or `None` if the form is malformed or incomplete.
    fn read<'b>(chunks: impl Iterator<Item = &'b [u8]>) -> Option<Vec<(String, Vec<u8>)>> {
        let body = chunks.map(|chunk| Ok::<_, Infallible>(Bytes::copy_from_slice(chunk)));
        let mut reader = FormReader::new(stream::iter(body), "b0".to_owned());
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_time()
            .build()
            .unwrap();
        runtime.block_on(async {
            let mut all = Vec::new();
            while let Some(mut part) = reader.next_part().await.ok()? {
                let name = part.name()?.to_owned();
                all.push((name, reader.text(&mut part).await.ok()?.into_bytes()));
            }
            Some(all)
        })
    }

    #[test]
    fn the_number_of_parts_is_limited() {
        let part = "--b0\r\nContent-Disposition: form-data; name=\"a\"\r\n\r\nb\r\n";
        let count = |parts| {
            let body = part.repeat(parts) + "--b0--\r\n";
            read([body.as_bytes()].into_iter()).map(|all| all.len())
        };
        assert_eq!(count(MAX_PARTS), Some(MAX_PARTS));
        assert_eq!(count(MAX_PARTS + 1), None);
    }

    #[test]
    fn headers_and_values_are_limited() {
        let is_accepted = |name_size: usize, value_size: usize| {
            let (name, value) = ("n".repeat(name_size), "v".repeat(value_size));
            let form = format!(
                "--b0\r\nContent-Disposition: form-data; name=\"{name}\"\r\n\r\n{value}\r\n--b0--\r\n"
            );
            read(form.as_bytes().chunks(16 << 10)).is_some()
        };
        assert!(is_accepted(1, MAX_TEXT_SIZE));
        assert!(!is_accepted(1, MAX_TEXT_SIZE + 1));
        assert!(!is_accepted(2 * MAX_TEXT_SIZE, 1));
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
