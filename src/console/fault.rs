//! Says to people why something was not done.

use actix_web::http::StatusCode;

use crate::actions::{Invalid, ServiceError};
use crate::base::ids;
use crate::cluster::Unavailable;
use crate::state::Refusal;

#[derive(Clone, Debug)]
pub struct Fault {
    pub status: StatusCode,
    pub text: String,
    /// Whether it may have been done all the same.
    pub is_uncertain: bool,
}

pub type Result<T> = std::result::Result<T, Fault>;

impl Fault {
    pub fn new(status: StatusCode, text: impl Into<String>) -> Self {
        Self {
            status,
            text: text.into(),
            is_uncertain: false,
        }
    }

    /// Something in the form is wrong.
    pub fn wrong(text: impl Into<String>) -> Self {
        Self::new(StatusCode::UNPROCESSABLE_ENTITY, text)
    }

    /// No page has a form with this action.
    pub fn unknown_form() -> Self {
        Self::wrong("This form is not known.")
    }

    /// There is no such thing.
    pub fn missing(what: &str, name: &str) -> Self {
        Self::new(
            StatusCode::NOT_FOUND,
            format!("There is no {what} “{name}”. It may have been deleted or renamed."),
        )
    }
}

impl From<ServiceError> for Fault {
    fn from(error: ServiceError) -> Self {
        match error {
            ServiceError::Refused(refusal) => refusal.into(),
            ServiceError::Invalid(invalid) => invalid.into(),
            ServiceError::Unavailable(Unavailable::NoMajority) => Self::new(
                StatusCode::SERVICE_UNAVAILABLE,
                "Nothing was changed: this node has no contact with a majority. Try again, or use another node.",
            ),
            ServiceError::Unavailable(_) => Self {
                is_uncertain: true,
                ..Self::new(
                    StatusCode::SERVICE_UNAVAILABLE,
                    "The cluster has not answered in time. Send the form again: it acts only once.",
                )
            },
            ServiceError::NotNow(why) => Self::new(
                StatusCode::SERVICE_UNAVAILABLE,
                format!("Not now: {why}. Try again."),
            ),
            ServiceError::OverBudget(over) => Self::wrong(format!("Nothing was changed: {over}.")),
            ServiceError::TooLarge => Self::wrong("Nothing was changed: this is too much at once."),
            ServiceError::Overloaded => Self::new(
                StatusCode::SERVICE_UNAVAILABLE,
                "Nothing was changed: this node is too busy. Try again in a moment.",
            ),
            ServiceError::Internal(why) => internal(&why),
        }
    }
}

/// People get a number that the log has, too.
fn internal(why: &str) -> Fault {
    let number = ids::random_bytes::<4>().map_or(0, u32::from_be_bytes);
    let number = format!("{number:08x}");
    tracing::error!(number, why, "a page of the console failed");
    let text =
        format!("Something is wrong with this node. Its log says more, under the number {number}.");
    Fault::new(StatusCode::INTERNAL_SERVER_ERROR, text)
}

impl From<Refusal> for Fault {
    fn from(refusal: Refusal) -> Self {
        let text = match refusal {
            Refusal::PreconditionFailed => "Somebody else has changed this meanwhile. The form still has what you wrote; save again to replace the other version.".to_owned(),
            refusal => format!("Nothing was changed: {refusal}."),
        };
        Self::new(StatusCode::CONFLICT, text)
    }
}

impl From<Invalid> for Fault {
    fn from(invalid: Invalid) -> Self {
        Self::wrong(format!("Nothing was changed: {invalid}."))
    }
}
