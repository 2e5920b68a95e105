//! Responses of the User Service: a single XML element, almost always with status 200.

use actix_web::HttpResponse;
use actix_web::http::{StatusCode, header};
use hearth_base::telemetry::LogRateLimit;
use hearth_base::xml::{EscapeContext, escaped};
use hearth_service::ServiceError;
use hearth_state::Refusal;

use crate::error::ErrorKind;
use crate::spelling::Misspelling;

/// An error code; clients match on its text.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Code {
    /// A parameter is missing or invalid.
    Illegal,
    /// The user or roster item does not exist.
    NotFound,
    /// The user or roster item already exists.
    Exists,
    /// The contact belongs to a shared group.
    SharedGroup,
    /// The secret is wrong, or the address is not allowed.
    NotAuthorised,
    Disabled,
    Unavailable,
    Internal,
}

impl Code {
    fn text(self) -> &'static str {
        match self {
            Self::Illegal => ErrorKind::IllegalArgument.exception(),
            Self::NotFound => ErrorKind::UserNotFound.exception(),
            Self::Exists => ErrorKind::UserExists.exception(),
            Self::SharedGroup => ErrorKind::SharedContact.exception(),
            Self::NotAuthorised => "RequestNotAuthorised",
            Self::Disabled => "UserServiceDisabled",
            Self::Unavailable => "ServiceUnavailable",
            Self::Internal => "InternalServerError",
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Reply {
    pub status: StatusCode,
    /// The value of `Retry-After`, in seconds.
    pub retry_after: Option<u32>,
    pub body: String,
}

impl Reply {
    fn ok(body: String) -> Self {
        Self {
            status: StatusCode::OK,
            retry_after: None,
            body,
        }
    }

    /// COMPAT(openfire): lower case, contrary to Openfire's documentation.
    pub(crate) fn done() -> Self {
        Self::ok("<result>ok</result>".into())
    }

    /// A list of group names.
    pub(crate) fn groups<'a>(names: impl Iterator<Item = &'a str>) -> Self {
        let name = |name| {
            format!(
                "<groupname>{}</groupname>",
                escaped(name, EscapeContext::Text)
            )
        };
        let names: String = names.map(name).collect();
        Self::ok(format!("<result>{names}</result>"))
    }

    pub(crate) fn error(status: StatusCode, code: Code) -> Self {
        Self {
            status,
            ..code.into()
        }
    }

    /// Clients match on the element, so the explanation follows it as a comment.
    pub(crate) fn misspelt(error: &Misspelling) -> Self {
        // A comment cannot contain two hyphens in a row.
        let message = escaped(&error.to_string(), EscapeContext::Text).replace("--", "__");

        let mut reply = Self::error(StatusCode::BAD_REQUEST, Code::Illegal);
        reply.body.extend(["<!-- ", &message, " -->"]);
        reply
    }

    /// The response to a caller with too many failed logins.
    pub(crate) fn throttled(seconds: u32) -> Self {
        Self {
            retry_after: Some(seconds),
            ..Self::error(StatusCode::TOO_MANY_REQUESTS, Code::NotAuthorised)
        }
    }

    pub(crate) fn is_unauthorised(&self) -> bool {
        self.body == Self::from(Code::NotAuthorised).body
    }

    pub(crate) fn respond(self) -> HttpResponse {
        let mut response = HttpResponse::build(self.status);
        response
            .content_type("text/xml;charset=utf-8")
            .insert_header((header::CACHE_CONTROL, "no-store"));
        if let Some(seconds) = self.retry_after {
            response.insert_header((header::RETRY_AFTER, seconds.to_string()));
        }
        response.body(format!("{}\n", self.body))
    }
}

impl From<Code> for Reply {
    fn from(code: Code) -> Self {
        Self::ok(format!("<error>{}</error>", code.text()))
    }
}

impl From<ServiceError> for Reply {
    fn from(error: ServiceError) -> Self {
        static LIMIT: LogRateLimit = LogRateLimit::new();
        match error {
            ServiceError::Refused(Refusal::UserNotFound(_) | Refusal::ContactNotFound(_)) => {
                Code::NotFound.into()
            }
            ServiceError::Refused(Refusal::UserExists(_) | Refusal::ContactExists(_)) => {
                Code::Exists.into()
            }
            ServiceError::Refused(Refusal::SharedGroup(_)) => Code::SharedGroup.into(),
            ServiceError::Refused(_)
            | ServiceError::Invalid(_)
            | ServiceError::TooLarge
            | ServiceError::OverBudget(_) => Code::Illegal.into(),
            ServiceError::Unavailable(_)
            | ServiceError::Temporary(_)
            | ServiceError::DiskFull
            | ServiceError::Overloaded => {
                if let Some(suppressed) = LIMIT.due() {
                    tracing::warn!(%error, suppressed, "answered 503");
                }
                Self {
                    retry_after: Some(1),
                    ..Self::error(StatusCode::SERVICE_UNAVAILABLE, Code::Unavailable)
                }
            }
            ServiceError::Internal(reason) => {
                tracing::error!(reason, "answered 500");
                Self::error(StatusCode::INTERNAL_SERVER_ERROR, Code::Internal)
            }
        }
    }
}
