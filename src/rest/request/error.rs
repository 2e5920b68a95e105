//! API errors, and the default mapping from service errors to them.

use std::borrow::Cow;

use actix_web::http::StatusCode;
use hearth_base::telemetry::LogRateLimit;
use hearth_service::ServiceError;
use hearth_state::Refusal;

/// An HTTP status with the three fields of the standard error entity.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ApiError {
    pub status: StatusCode,
    /// Openfire's name of the exception; clients match on it.
    pub exception: &'static str,
    pub message: Cow<'static, str>,
    /// What the error is about. `None` leaves the member out.
    pub resource: Option<String>,
    /// The `Retry-After` header, in seconds.
    pub retry_after: Option<u32>,
    /// The `Allow` header of a 405.
    pub allow: Option<String>,
    /// Other response headers.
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
    pub(crate) fn illegal(
        message: impl Into<Cow<'static, str>>,
        resource: impl Into<String>,
    ) -> Self {
        let exception = "IllegalArgumentException";
        Self::new(StatusCode::BAD_REQUEST, exception, message, resource)
    }

    /// 404
    pub(crate) fn not_found(
        exception: &'static str,
        message: impl Into<Cow<'static, str>>,
        resource: impl Into<String>,
    ) -> Self {
        Self::new(StatusCode::NOT_FOUND, exception, message, resource)
    }

    /// 409
    pub(crate) fn conflict(
        exception: &'static str,
        message: impl Into<Cow<'static, str>>,
        resource: impl Into<String>,
    ) -> Self {
        Self::new(StatusCode::CONFLICT, exception, message, resource)
    }

    /// An error that Openfire leaves to its web server. The message is the reason phrase, and the
    /// resource is the path.
    pub(crate) fn plain(status: StatusCode, path: &str) -> Self {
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

    /// Sets the path as the resource of 403 and 412 errors that have none.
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
    pub(crate) fn retry_after(mut self, seconds: u32) -> Self {
        self.retry_after = Some(seconds);
        self
    }
}

/// Maps a service error to an API error. `specific` handles the errors that an endpoint words
/// differently; the others get the default mapping.
pub(crate) fn map(
    error: ServiceError,
    specific: impl FnOnce(&ServiceError) -> Option<ApiError>,
) -> ApiError {
    specific(&error).unwrap_or_else(|| error.into())
}

/// The default mapping of service errors.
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
                "The resource does not match the precondition of the request",
                "",
            ),
            ServiceError::Refused(
                refusal @ (Refusal::AdministratorsOnly
                | Refusal::KeyRevoked
                | Refusal::DelegationRevoked
                | Refusal::AdministratorRevoked
                | Refusal::CredentialsRevoked
                | Refusal::LacksScope(_)
                | Refusal::LimitedToAccount
                | Refusal::ExceedsOwnPermissions),
            ) => Self {
                message: refusal.to_string().into(),
                ..Self::plain(StatusCode::FORBIDDEN, "")
            },
            // The write may have been applied: the client should check rather than repeat it.
            ServiceError::Refused(Refusal::TooLate) => {
                unavailable("The request took too long and may have been applied")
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
            ServiceError::Unavailable(reason) => {
                if let Some(left_out) = LIMIT.due() {
                    tracing::warn!(%reason, left_out, "responded with 503: the cluster is unavailable");
                }
                unavailable("The cluster is temporarily unavailable")
            }
            ServiceError::Temporary(reason) => unavailable(reason),
            ServiceError::DiskFull => unavailable(ServiceError::DiskFull.to_string()),
            ServiceError::Overloaded => unavailable("Too many requests are waiting already"),
            ServiceError::Internal(reason) => {
                tracing::error!(reason, "responded with 500");
                Self::plain(StatusCode::INTERNAL_SERVER_ERROR, "")
            }
        }
    }
}

/// 503 with `Retry-After: 1`.
fn unavailable(message: impl Into<Cow<'static, str>>) -> ApiError {
    ApiError {
        message: message.into(),
        ..ApiError::plain(StatusCode::SERVICE_UNAVAILABLE, "").retry_after(1)
    }
}
