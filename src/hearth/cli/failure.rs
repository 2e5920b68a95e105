//! Command-line errors and their exit statuses.

use std::process::ExitCode;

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
}

/// A failure with a specific exit status.
pub(crate) fn refusal(status: Status, text: impl Into<String>) -> Failure {
    let text = text.into();
    Refusal { status, text }.into()
}

pub(crate) fn is_not_found(failure: &Failure) -> bool {
    let refusal = failure.downcast_ref::<Refusal>();
    refusal.is_some_and(|refusal| refusal.status == Status::NotFound)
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
    let refusal = failure.downcast_ref::<Refusal>();
    ExitCode::from(refusal.map_or(1, |refusal| refusal.status as u8))
}
