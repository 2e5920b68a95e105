//! Console errors, with an HTTP status and a message for the user.

use actix_web::http::StatusCode;
use hearth_base::ids;
use hearth_service::cluster::Unavailable;
use hearth_service::manifest::ManifestError;
use hearth_service::names::Field;
use hearth_service::{Invalid, ServiceError};
use hearth_state::Refusal;
use hearth_state::atomic::AdminLockout;

#[derive(Clone, Debug)]
pub(crate) struct PageError {
    pub status: StatusCode,
    pub text: String,
    /// Whether the change may have been applied despite the error.
    pub is_uncertain: bool,
    /// Set if the form would succeed once the viewer confirms this.
    pub lockout: Option<AdminLockout>,
    /// Set if the form would succeed once the viewer confirms or corrects this.
    pub unknown_name: Option<Box<UnknownName>>,
}

/// A typed name that nothing has.
#[derive(Clone, Debug)]
pub(crate) struct UnknownName {
    /// The field of the form.
    pub input: &'static str,
    pub field: Field,
}

pub(crate) type Result<T> = std::result::Result<T, PageError>;

impl PageError {
    pub(crate) fn new(status: StatusCode, text: impl Into<String>) -> Self {
        Self {
            status,
            text: text.into(),
            is_uncertain: false,
            lockout: None,
            unknown_name: None,
        }
    }

    /// The form's input is invalid.
    pub(crate) fn invalid(text: impl Into<String>) -> Self {
        Self::new(StatusCode::UNPROCESSABLE_ENTITY, text)
    }

    /// No page has a form with this action.
    pub(crate) fn unknown_form() -> Self {
        Self::invalid("Unknown form action.")
    }

    /// The named object does not exist.
    pub(crate) fn not_found(kind: &str, name: &str) -> Self {
        Self::new(
            StatusCode::NOT_FOUND,
            format!("There is no {kind} “{name}”. It may have been deleted or renamed."),
        )
    }
}

impl From<ServiceError> for PageError {
    fn from(error: ServiceError) -> Self {
        match error {
            ServiceError::Refused(refusal) => refusal.into(),
            ServiceError::Invalid(invalid) => invalid.into(),
            ServiceError::Unavailable(Unavailable::NoQuorum) => Self::new(
                StatusCode::SERVICE_UNAVAILABLE,
                "Nothing was changed: this node cannot reach a quorum. Try again, or use another node.",
            ),
            ServiceError::Unavailable(_) => Self {
                is_uncertain: true,
                ..Self::new(
                    StatusCode::SERVICE_UNAVAILABLE,
                    "The cluster did not respond in time. You can safely resubmit the form: it is applied only once.",
                )
            },
            ServiceError::Temporary(reason) => Self::new(
                StatusCode::SERVICE_UNAVAILABLE,
                format!("Temporarily unavailable: {reason}. Try again."),
            ),
            ServiceError::DiskFull => Self::new(
                StatusCode::SERVICE_UNAVAILABLE,
                "The cluster's disks are full. Delete data or add space.",
            ),
            ServiceError::OverBudget(over) => {
                Self::invalid(format!("Nothing was changed: {over}."))
            }
            ServiceError::TooLarge => {
                Self::invalid("Nothing was changed: the request is too large.")
            }
            ServiceError::Overloaded => Self::new(
                StatusCode::SERVICE_UNAVAILABLE,
                "Nothing was changed: this node is too busy. Try again in a moment.",
            ),
            ServiceError::Internal(reason) => internal(&reason),
        }
    }
}

impl From<ManifestError> for PageError {
    fn from(error: ManifestError) -> Self {
        match error {
            ManifestError::Whole(error) => error.into(),
            ManifestError::Items { errors, .. } => match errors.into_iter().next() {
                Some(first) => first.error.into(),
                None => internal("a manifest was refused without an error"),
            },
            ManifestError::Interrupted {
                error,
                applied,
                parts,
            } => {
                let text = format!(
                    "Only {applied} of the {parts} parts of this change were applied: {error}."
                );
                Self::new(StatusCode::SERVICE_UNAVAILABLE, text)
            }
        }
    }
}

/// Logs the error and shows the user only a reference number that matches the log line.
fn internal(reason: &str) -> PageError {
    let number = ids::random_bytes::<4>().map_or(0, u32::from_be_bytes);
    let number = format!("{number:08x}");
    tracing::error!(number, reason, "a console request failed");
    let text = format!("Internal error. For details, search this node's log for {number}.");
    PageError::new(StatusCode::INTERNAL_SERVER_ERROR, text)
}

impl From<Refusal> for PageError {
    fn from(refusal: Refusal) -> Self {
        let lockout = match refusal {
            Refusal::AdminLockout(lockout) => Some(lockout),
            _ => None,
        };
        let text = match refusal {
            Refusal::PreconditionFailed => "Someone else has changed this in the meantime, so nothing was saved. Check their version, and submit again to overwrite it.".to_owned(),
            refusal => format!("Nothing was changed: {refusal}."),
        };
        Self {
            lockout,
            ..Self::new(StatusCode::CONFLICT, text)
        }
    }
}

impl From<Invalid> for PageError {
    fn from(invalid: Invalid) -> Self {
        Self::invalid(format!("Nothing was changed: {invalid}."))
    }
}
