//! File upload by a client that holds a slot.

use std::time::Duration;

use actix_web::http::StatusCode;
use actix_web::http::header;
use actix_web::web::Payload;
use actix_web::{HttpRequest, HttpResponse};
use bytes::Bytes;
use futures_util::{Stream, StreamExt, stream};
use hearth_base::telemetry::metrics::xmpp::FILES_RECEIVED;
use hearth_service::files::ReceiveError;
use hearth_service::files::StoreFileError;
use hearth_service::files::{Slot, UploadError, media_type};
use hearth_service::{Service, ServiceError};
use hearth_state::Refusal;
use hearth_state::files::FileRefusal;
use tokio::time::{Instant, timeout_at};

use super::request::{error_response, id, token_in_path};

/// The minimum upload rate: this many bytes per [`PROGRESS_WINDOW`]. There is no overall timeout.
const MIN_BYTES_PER_WINDOW: usize = 64 * 1024;
/// The window in which the minimum number of bytes must arrive.
const PROGRESS_WINDOW: Duration = Duration::from_secs(60);

/// Why an upload ended prematurely.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
enum UploadAborted {
    #[error("the connection broke")]
    Broken,
    #[error("the client sends too slowly")]
    Slow,
}

pub(crate) async fn handle(
    service: &Service,
    request: &HttpRequest,
    payload: Payload,
) -> HttpResponse {
    let (slot, kind) = match check(service, request) {
        Ok(checked) => checked,
        Err((status, reason)) => return error_response(status, reason),
    };
    let chunks = with_minimum_rate(payload).boxed_local();
    match service.files.store_upload(slot, kind, chunks).await {
        Ok(()) => HttpResponse::Created().finish(),
        Err(reason) => {
            let status = status(&reason);
            if status.is_server_error() {
                tracing::warn!(%reason, "an upload failed");
            }
            error_response(status, reason)
        }
    }
}

/// Validates the request. Returns its slot and the media type that the client declares.
fn check<'r>(
    service: &Service,
    request: &'r HttpRequest,
) -> Result<(Slot, Option<&'r str>), (StatusCode, String)> {
    let text = |name| request.headers().get(name)?.to_str().ok();
    let token = text(header::AUTHORIZATION).and_then(|text| text.strip_prefix("Bearer "));
    let token = token.or_else(|| token_in_path(request));
    let slot = token.and_then(|token| service.files.slot(token.trim()));
    let Some(slot) = slot.filter(|slot| Some(slot.id) == id(request)) else {
        let reason = "Uploading requires a slot that is at most five minutes old; request one from the server";
        return Err((StatusCode::FORBIDDEN, reason.to_owned()));
    };
    let length: Option<u64> = text(header::CONTENT_LENGTH).and_then(|text| text.parse().ok());
    let wrong = match length {
        None => Some(StatusCode::LENGTH_REQUIRED),
        Some(length) if length > slot.size => Some(StatusCode::PAYLOAD_TOO_LARGE),
        Some(length) if length < slot.size => Some(StatusCode::BAD_REQUEST),
        Some(_) => None,
    };
    if let Some(status) = wrong {
        let reason = format!("The slot is for a file of {} bytes", slot.size);
        return Err((status, reason));
    }
    let kind = text(header::CONTENT_TYPE).and_then(media_type);
    if let (Some(declared), Some(kind)) = (&slot.kind, kind)
        && !declared.eq_ignore_ascii_case(kind)
    {
        let reason = format!("The slot is for a file of the type {declared}");
        return Err((StatusCode::UNSUPPORTED_MEDIA_TYPE, reason));
    }
    Ok((slot, kind))
}

/// The request body, which fails if the client falls below the minimum rate.
fn with_minimum_rate(payload: Payload) -> impl Stream<Item = Result<Bytes, UploadAborted>> {
    let initial = (payload, 0, Instant::now() + PROGRESS_WINDOW);
    stream::unfold(
        initial,
        |(mut payload, mut received, mut deadline)| async move {
            let chunk = match timeout_at(deadline, payload.next()).await {
                Ok(chunk) => chunk?.map_err(|_| UploadAborted::Broken),
                Err(_) => Err(UploadAborted::Slow),
            };
            let length = chunk.as_ref().map_or(0, Bytes::len);
            FILES_RECEIVED.add(length as u64);
            received += length;
            if received >= MIN_BYTES_PER_WINDOW {
                (received, deadline) = (0, Instant::now() + PROGRESS_WINDOW);
            }
            Some((chunk, (payload, received, deadline)))
        },
    )
}

fn status(reason: &UploadError<UploadAborted>) -> StatusCode {
    match reason {
        UploadError::Storage(StoreFileError::NotReceived(reason)) => match reason {
            ReceiveError::NoSpace => StatusCode::INSUFFICIENT_STORAGE,
            ReceiveError::Stream(UploadAborted::Slow) => StatusCode::REQUEST_TIMEOUT,
            ReceiveError::Disk(_) => StatusCode::INTERNAL_SERVER_ERROR,
            ReceiveError::TooLong
            | ReceiveError::Truncated
            | ReceiveError::Stream(UploadAborted::Broken) => StatusCode::BAD_REQUEST,
        },
        UploadError::Refused(ServiceError::Refused(refusal)) => match refusal {
            Refusal::File(FileRefusal::AlreadyExists) => StatusCode::CONFLICT,
            Refusal::File(FileRefusal::Full) => StatusCode::INSUFFICIENT_STORAGE,
            Refusal::File(FileRefusal::DailyQuotaExceeded(_)) => StatusCode::PAYLOAD_TOO_LARGE,
            _ => StatusCode::FORBIDDEN,
        },
        UploadError::Slot(_) | UploadError::Disabled => StatusCode::FORBIDDEN,
        UploadError::Busy
        | UploadError::Storage(StoreFileError::NoQuorum)
        | UploadError::Refused(_) => StatusCode::SERVICE_UNAVAILABLE,
    }
}
