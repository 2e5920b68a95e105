//! Command-line errors and their exit statuses.

use std::process::ExitCode;

use hearth_rest::error::ErrorKind;

/// A one-line error for the user. A [`Refusal`] determines the exit status; otherwise it is 1.
pub(crate) type Failure = Box<dyn std::error::Error + Send + Sync>;

/// The exit statuses of commands that call the API.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Status {
    Failed = 1,
    /// The command line is incomplete.
    Usage = 2,
    /// The named object does not exist.
    NotFound = 3,
    /// The credentials are missing, wrong or insufficient.
    NotAllowed = 4,
    /// No node was available. The same command may succeed later.
    Unavailable = 5,
    /// The object already exists, or was changed concurrently.
    Conflict = 6,
    /// The command ran, and found the cluster unhealthy.
    Unhealthy = 7,
    /// The command ran, and found that the cluster differs from the manifest.
    Different = 8,
}

impl Status {
    /// Maps an HTTP status code.
    pub(crate) const fn of_http(status: u16) -> Self {
        match status {
            404 => Self::NotFound,
            401 | 403 => Self::NotAllowed,
            429 | 502..=504 => Self::Unavailable,
            409 | 412 => Self::Conflict,
            _ => Self::Failed,
        }
    }
}

#[derive(Debug, thiserror::Error)]
#[error("{text}")]
pub(crate) struct Refusal {
    pub status: Status,
    pub text: String,
    /// The HTTP status and the `exception` of the response that caused it.
    pub response: Option<(u16, String)>,
}

/// A failure with a specific exit status.
pub(crate) fn refusal(status: Status, text: impl Into<String>) -> Failure {
    let text = text.into();
    Refusal {
        status,
        text,
        response: None,
    }
    .into()
}

pub(crate) fn status_of(failure: &Failure) -> Status {
    let refusal = failure.downcast_ref::<Refusal>();
    refusal.map_or(Status::Failed, |refusal| refusal.status)
}

/// Whether a node has responded with this error.
pub(crate) fn is_error(failure: &Failure, kind: ErrorKind) -> bool {
    let response = failure
        .downcast_ref::<Refusal>()
        .and_then(|refusal| refusal.response.as_ref());
    response.is_some_and(|(status, exception)| {
        kind.status() == *status && kind.exception() == exception
    })
}

/// Tells the user about a command that succeeds, but probably not as intended.
pub(crate) fn warn(text: &str) {
    eprintln!("hearth: warning: {}", super::output::sanitize(text));
}

/// An argument as the user must type it in a shell, for the advice in an error.
pub(crate) fn quoted(argument: &str) -> String {
    let is_plain = |c: char| c.is_alphanumeric() || "-_.@:/".contains(c);
    match argument.chars().all(is_plain) {
        true => argument.to_owned(),
        false => format!("'{}'", argument.replace('\'', r"'\''")),
    }
}

/// The exit status of a failure.
pub(crate) fn exit_code(failure: &Failure) -> ExitCode {
    ExitCode::from(status_of(failure) as u8)
}
