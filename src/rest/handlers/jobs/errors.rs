//! The errors of failed lines, as the job's results show them.

use actix_web::http::StatusCode;
use hearth_service::ServiceError;
use hearth_state::Refusal;
use hearth_state::jobs::LineError;

use crate::request::error::{ApiError, Result};

/// Errors can quote their input and are stored for days, so their texts are limited to this many
/// characters.
const TEXT_MAX: usize = 1000;

/// The error to store for a line.
///
/// # Errors
/// A server error, which fails the whole upload.
pub(crate) fn of_line(error: ApiError) -> Result<LineError> {
    match error.status.is_server_error() {
        true => Err(error),
        false => Ok(stored(&error)),
    }
}

fn stored(error: &ApiError) -> LineError {
    LineError {
        status: error.status.as_u16(),
        exception: error.exception.into(),
        message: abbreviated(&error.message),
        resource: error.resource.as_deref().map(abbreviated),
    }
}

fn abbreviated(text: &str) -> String {
    match text.char_indices().nth(TEXT_MAX) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text.to_owned(),
    }
}

/// The error for a refusal that no handler has mapped: another client changed the state between the
/// upload and the execution of the line, or the line comes from a CSV file.
pub(crate) fn of_refusal(refusal: &Refusal) -> LineError {
    let (missing, exists) = (StatusCode::NOT_FOUND, StatusCode::CONFLICT);
    let (status, exception, resource): (_, _, &str) = match refusal {
        Refusal::UserNotFound(name) => (missing, "UserNotFoundException", name),
        Refusal::UserExists(name) => (exists, "UserAlreadyExistsException", name),
        Refusal::GroupNotFound(name) => (missing, "GroupNotFoundException", name),
        Refusal::GroupExists(name) => (exists, "GroupAlreadyExistsException", name),
        Refusal::ContactNotFound(jid) => (missing, "UserNotFoundException", jid.as_str()),
        Refusal::PropertyNotFound(key) => (missing, "PropertyNotFoundException", key),
        Refusal::ServiceNotFound(name) => (missing, "MUCServiceNotFoundException", name),
        Refusal::RoomNotFound(name) => (missing, "RoomNotFoundException", name),
        Refusal::KeyNotFound(name) => (missing, "KeyNotFoundException", name),
        other => return stored(&ServiceError::from(other.clone()).into()),
    };
    stored(&ApiError::new(
        status,
        exception,
        refusal.to_string(),
        resource,
    ))
}
