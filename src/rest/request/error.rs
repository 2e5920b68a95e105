//! Errors as clients see them: always the standard entity.

use std::borrow::Cow;

use actix_web::http::StatusCode;

use crate::actions::ServiceError;
use crate::state::Refusal;
use crate::telemetry::LogRateLimit;

/// A status and the three texts of the standard entity.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ApiError {
    pub status: StatusCode,
    /// Openfire's name of the exception; clients match on it.
    pub exception: &'static str,
    pub message: Cow<'static, str>,
    /// What the error is about. `None` leaves the member out.
    pub resource: Option<String>,
    /// After how many seconds to ask again.
    pub retry_after: Option<u32>,
    /// The methods that the path has, for 405.
    pub allow: Option<String>,
    /// Other headers of the answer.
    pub headers: Box<[(&'static str, String)]>,
}

pub type Result<T> = std::result::Result<T, ApiError>;

impl ApiError {
    pub fn new(
        status: StatusCode,
        exception: &'static str,
        message: impl Into<Cow<'static, str>>,
        resource: impl Into<String>,
    ) -> Self {
        Self {
            status,
            exception,
            message: message.into(),
            resource: Some(resource.into()),
            retry_after: None,
            allow: None,
            headers: Box::default(),
        }
    }

    /// 400 `IllegalArgumentException`.
    pub fn illegal(message: impl Into<Cow<'static, str>>, resource: impl Into<String>) -> Self {
        let exception = "IllegalArgumentException";
        Self::new(StatusCode::BAD_REQUEST, exception, message, resource)
    }

    /// 404
    pub fn not_found(
        exception: &'static str,
        message: impl Into<Cow<'static, str>>,
        resource: impl Into<String>,
    ) -> Self {
        Self::new(StatusCode::NOT_FOUND, exception, message, resource)
    }

    /// 409
    pub fn conflict(
        exception: &'static str,
        message: impl Into<Cow<'static, str>>,
        resource: impl Into<String>,
    ) -> Self {
        Self::new(StatusCode::CONFLICT, exception, message, resource)
    }

    /// An error that Openfire leaves to its web server: the reason phrase, about the path.
    pub fn plain(status: StatusCode, path: &str) -> Self {
        let exception = match status {
            StatusCode::UNAUTHORIZED => "NotAuthorizedException",
            StatusCode::FORBIDDEN => "ForbiddenException",
            StatusCode::NOT_FOUND => "NotFoundException",
            StatusCode::METHOD_NOT_ALLOWED => "NotAllowedException",
            StatusCode::NOT_ACCEPTABLE => "NotAcceptableException",
            StatusCode::UNSUPPORTED_MEDIA_TYPE => "NotSupportedException",
            StatusCode::PAYLOAD_TOO_LARGE => "PayloadTooLargeException",
            StatusCode::REQUEST_TIMEOUT => "RequestTimeoutException",
            StatusCode::TOO_MANY_REQUESTS => "TooManyRequestsException",
            StatusCode::SERVICE_UNAVAILABLE => "ServiceUnavailableException",
            StatusCode::INTERNAL_SERVER_ERROR => "InternalServerErrorException",
            _ => "IllegalArgumentException",
        };
        let message = status.canonical_reason().unwrap_or("Error");
        Self::new(status, exception, message, path)
    }

    /// Names the path in errors about conditions and permission, which handlers do not know.
    #[must_use]
    pub fn about(mut self, path: &str) -> Self {
        let is_shared = matches!(
            self.status,
            StatusCode::FORBIDDEN | StatusCode::PRECONDITION_FAILED
        );
        if is_shared && self.resource.as_deref() == Some("") {
            self.resource = Some(path.to_owned());
        }
        self
    }

    #[must_use]
    pub fn retry_after(mut self, seconds: u32) -> Self {
        self.retry_after = Some(seconds);
        self
    }
}

/// The answer to an error of an action. `own` has those that an endpoint words in its own way; the
/// others are the same everywhere.
pub fn map(error: ServiceError, own: impl FnOnce(&ServiceError) -> Option<ApiError>) -> ApiError {
    own(&error).unwrap_or_else(|| error.into())
}

/// The answer to an error of an action, as it is the same everywhere.
impl From<ServiceError> for ApiError {
    fn from(error: ServiceError) -> Self {
        static LIMIT: LogRateLimit = LogRateLimit::new();
        match error {
            ServiceError::Refused(Refusal::RequestMismatch) => Self::new(
                StatusCode::UNPROCESSABLE_ENTITY,
                "IllegalArgumentException",
                "The Idempotency-Key was used with another request",
                "Idempotency-Key",
            ),
            ServiceError::Refused(Refusal::PreconditionFailed) => Self::new(
                StatusCode::PRECONDITION_FAILED,
                "PreconditionFailedException",
                "The resource is not what the condition of the request expects",
                "",
            ),
            ServiceError::Refused(
                refusal @ (Refusal::AdministratorsOnly
                | Refusal::KeyRevoked
                | Refusal::NoAssistant
                | Refusal::LacksScope(_)
                | Refusal::BeyondRights),
            ) => Self {
                message: refusal.to_string().into(),
                ..Self::plain(StatusCode::FORBIDDEN, "")
            },
            // It may have been carried out: the client should look, not repeat it.
            ServiceError::Refused(Refusal::TooLate) => {
                unavailable("The request took too long and may have been carried out")
            }
            ServiceError::Refused(refusal) => {
                Self::conflict("NotAllowedException", refusal.to_string(), "")
            }
            ServiceError::Invalid(invalid) => Self::illegal(invalid.to_string(), ""),
            ServiceError::OverBudget(over) => Self {
                message: over.to_string().into(),
                ..Self::plain(StatusCode::PAYLOAD_TOO_LARGE, "")
            },
            ServiceError::TooLarge => Self::plain(StatusCode::PAYLOAD_TOO_LARGE, ""),
            ServiceError::Unavailable(why) => {
                if let Some(left_out) = LIMIT.due() {
                    tracing::warn!(%why, left_out, "answered 503: the cluster cannot answer");
                }
                unavailable("The cluster cannot answer now")
            }
            ServiceError::NotNow(why) => unavailable(why),
            ServiceError::Overloaded => unavailable("Too many requests are waiting already"),
            ServiceError::Internal(why) => {
                tracing::error!(why, "answered 500");
                Self::plain(StatusCode::INTERNAL_SERVER_ERROR, "")
            }
        }
    }
}

/// 503, with the advice to ask again after a second.
fn unavailable(message: impl Into<Cow<'static, str>>) -> ApiError {
    ApiError {
        message: message.into(),
        ..ApiError::plain(StatusCode::SERVICE_UNAVAILABLE, "").retry_after(1)
    }
}
