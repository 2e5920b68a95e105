//! File upload by a client that holds a slot.

use std::time::Duration;

use actix_web::http::StatusCode;
use actix_web::http::header;
use actix_web::web::Payload;
use actix_web::{HttpRequest, HttpResponse};
use bytes::Bytes;
use futures_util::{Stream, StreamExt, stream};
use hearth_base::telemetry::metrics::xmpp::FILES_RECEIVED;
use hearth_service::files::NotKept;
use hearth_service::files::NotReceived;
use hearth_service::files::{NotTaken, Slot, media_type};
use hearth_service::{Service, ServiceError};
use hearth_state::Refusal;
use hearth_state::files::Fault;
use tokio::time::{Instant, timeout_at};

use super::{id, refuse, token_in_path};

/// The minimum upload rate: this many bytes per [`PATIENCE`]. There is no overall timeout.
const LEAST: usize = 64 * 1024;
/// The window in which the minimum number of bytes must arrive.
const PATIENCE: Duration = Duration::from_secs(60);

/// Why an upload ended prematurely.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
enum Stopped {
    #[error("the connection broke")]
    Broken,
    #[error("the client sends too slowly")]
    Slow,
}

pub async fn answer(service: &Service, request: &HttpRequest, payload: Payload) -> HttpResponse {
    let (slot, kind) = match check(service, request) {
        Ok(checked) => checked,
        Err((status, why)) => return refuse(status, why),
    };
    let pieces = getting_on(payload).boxed_local();
    match service.take_file(slot, kind, pieces).await {
        Ok(()) => HttpResponse::Created().finish(),
        Err(why) => {
            let status = status(&why);
            if status.is_server_error() {
                tracing::warn!(%why, "an upload failed");
            }
            refuse(status, why)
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
    let slot = token.and_then(|token| service.slot(token.trim()));
    let Some(slot) = slot.filter(|slot| Some(slot.id) == id(request)) else {
        let why = "Uploading requires a slot that is at most five minutes old; request one from the server";
        return Err((StatusCode::FORBIDDEN, why.to_owned()));
    };
    let length: Option<u64> = text(header::CONTENT_LENGTH).and_then(|text| text.parse().ok());
    let wrong = match length {
        None => Some(StatusCode::LENGTH_REQUIRED),
        Some(length) if length > slot.size => Some(StatusCode::PAYLOAD_TOO_LARGE),
        Some(length) if length < slot.size => Some(StatusCode::BAD_REQUEST),
        Some(_) => None,
    };
    if let Some(status) = wrong {
        let why = format!("The slot is for a file of {} bytes", slot.size);
        return Err((status, why));
    }
    let kind = text(header::CONTENT_TYPE).and_then(media_type);
    if let (Some(said), Some(kind)) = (&slot.kind, kind)
        && !said.eq_ignore_ascii_case(kind)
    {
        let why = format!("The slot is for a file of the type {said}");
        return Err((StatusCode::UNSUPPORTED_MEDIA_TYPE, why));
    }
    Ok((slot, kind))
}

/// The request body, which fails if the client falls below the minimum rate.
fn getting_on(payload: Payload) -> impl Stream<Item = Result<Bytes, Stopped>> {
    let begun = (payload, 0, Instant::now() + PATIENCE);
    stream::unfold(begun, |(mut payload, mut got, mut until)| async move {
        let piece = match timeout_at(until, payload.next()).await {
            Ok(piece) => piece?.map_err(|_| Stopped::Broken),
            Err(_) => Err(Stopped::Slow),
        };
        let length = piece.as_ref().map_or(0, Bytes::len);
        FILES_RECEIVED.add(length as u64);
        got += length;
        if got >= LEAST {
            (got, until) = (0, Instant::now() + PATIENCE);
        }
        Some((piece, (payload, got, until)))
    })
}

fn status(why: &NotTaken<Stopped>) -> StatusCode {
    match why {
        NotTaken::NotKept(NotKept::NotReceived(why)) => match why {
            NotReceived::NoRoom => StatusCode::INSUFFICIENT_STORAGE,
            NotReceived::Broken(Stopped::Slow) => StatusCode::REQUEST_TIMEOUT,
            NotReceived::Disk(_) => StatusCode::INTERNAL_SERVER_ERROR,
            NotReceived::TooLong | NotReceived::Cut | NotReceived::Broken(Stopped::Broken) => {
                StatusCode::BAD_REQUEST
            }
        },
        NotTaken::Refused(ServiceError::Refused(refusal)) => match refusal {
            Refusal::File(Fault::Taken) => StatusCode::CONFLICT,
            Refusal::File(Fault::Full) => StatusCode::INSUFFICIENT_STORAGE,
            Refusal::File(Fault::DayFull(_)) => StatusCode::PAYLOAD_TOO_LARGE,
            _ => StatusCode::FORBIDDEN,
        },
        NotTaken::Busy | NotTaken::NotKept(NotKept::NoMajority) | NotTaken::Refused(_) => {
            StatusCode::SERVICE_UNAVAILABLE
        }
    }
}
