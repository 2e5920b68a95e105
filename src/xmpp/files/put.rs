//! Takes a file from a client that has a slot for it.

use std::time::Duration;

use actix_web::http::StatusCode;
use actix_web::http::header;
use actix_web::web::Payload;
use actix_web::{HttpRequest, HttpResponse};
use bytes::Bytes;
use futures_util::{Stream, StreamExt, stream};
use tokio::time::{Instant, timeout_at};

use super::{id, refuse, token_in_path};
use crate::actions::files::{NotTaken, Slot, media_type};
use crate::actions::{Service, ServiceError};
use crate::cluster::NotKept;
use crate::raft::NotReceived;
use crate::state::Refusal;
use crate::state::files::Fault;
use crate::telemetry::metrics::xmpp::FILES_RECEIVED;

/// A client may take as long as it likes, as long as so many bytes come
const LEAST: usize = 64 * 1024;
/// in this time.
const PATIENCE: Duration = Duration::from_secs(60);

/// Why the bytes of a client end too soon.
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

/// The slot, and the type that the client says.
fn check<'r>(
    service: &Service,
    request: &'r HttpRequest,
) -> Result<(Slot, Option<&'r str>), (StatusCode, String)> {
    let text = |name| request.headers().get(name)?.to_str().ok();
    let token = text(header::AUTHORIZATION).and_then(|text| text.strip_prefix("Bearer "));
    let token = token.or_else(|| token_in_path(request));
    let slot = token.and_then(|token| service.slot(token.trim()));
    let Some(slot) = slot.filter(|slot| Some(slot.id) == id(request)) else {
        let why = "This needs a slot that is not older than five minutes; ask the server for one";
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

/// The bytes of a client, for as long as it gets on.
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
