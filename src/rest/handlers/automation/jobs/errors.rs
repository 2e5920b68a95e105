//! The errors of failed lines, as the job's results show them.

use hearth_state::Refusal;
use hearth_state::jobs::LineError;

use crate::error::ErrorKind::*;
use crate::error::{ApiError, Result};

/// Errors can quote their input and are stored for days, so their texts are limited to this many
/// characters.
const TEXT_MAX: usize = 1000;

/// The error to store for a line.
///
/// # Errors
/// A server error, which fails the whole upload.
pub(crate) fn of_line(error: ApiError) -> Result<LineError> {
    match error.kind.status().is_server_error() {
        true => Err(error),
        false => Ok(stored(&error)),
    }
}

fn stored(error: &ApiError) -> LineError {
    LineError {
        status: error.kind.status().as_u16(),
        exception: error.kind.exception().into(),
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
    let (kind, resource): (_, &str) = match refusal {
        Refusal::UserNotFound(name) => (UserNotFound, name),
        Refusal::UserExists(name) => (UserExists, name),
        Refusal::GroupNotFound(name) => (GroupNotFound, name),
        Refusal::GroupExists(name) => (GroupExists, name),
        Refusal::ContactNotFound(jid) => (UserNotFound, jid.as_str()),
        Refusal::PropertyNotFound(key) => (PropertyNotFound, key),
        Refusal::ServiceNotFound(name) => (ServiceNotFound, name),
        Refusal::RoomNotFound(name) => (RoomNotFound, name),
        Refusal::KeyNotFound(name) => (KeyNotFound, name),
        other => return stored(&other.clone().into()),
    };
    stored(&kind.with(refusal.to_string(), resource))
}
