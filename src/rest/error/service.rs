//! Maps the errors of the service layer to those of the API, so that `?` is enough in most handlers.

use std::borrow::Cow;

use hearth_base::telemetry::LogRateLimit;
use hearth_service::{Invalid, ServiceError};
use hearth_state::{Exceeded, Refusal};

use super::ErrorKind::*;
use super::{ApiError, Result};

/// For endpoints whose released messages differ from the default ones.
pub(crate) trait Reword<T> {
    /// Maps an error with `specific`, or in the default way if that returns `None`.
    fn reword(self, specific: impl FnOnce(&ServiceError) -> Option<ApiError>) -> Result<T>;
}

impl<T> Reword<T> for std::result::Result<T, ServiceError> {
    fn reword(self, specific: impl FnOnce(&ServiceError) -> Option<ApiError>) -> Result<T> {
        self.map_err(|error| specific(&error).unwrap_or_else(|| error.into()))
    }
}

impl From<ServiceError> for ApiError {
    fn from(error: ServiceError) -> Self {
        static LIMIT: LogRateLimit = LogRateLimit::new();
        match error {
            ServiceError::Refused(refusal) => refusal.into(),
            ServiceError::Invalid(Invalid::Certificate(reason)) => {
                IllegalArgument.with(reason, "certificate")
            }
            ServiceError::Invalid(ref invalid @ Invalid::Field { ref path, .. }) => {
                IllegalArgument.with(invalid.to_string(), path.join("."))
            }
            ServiceError::Invalid(invalid) => IllegalArgument.with(invalid.to_string(), ""),
            ServiceError::OverBudget(over) => PayloadTooLarge.with(over.to_string(), ""),
            ServiceError::TooLarge => PayloadTooLarge.about(""),
            ServiceError::Unavailable(reason) => {
                if let Some(left_out) = LIMIT.due() {
                    tracing::warn!(%reason, left_out, "responded with 503: the cluster is unavailable");
                }
                unavailable("The cluster is temporarily unavailable")
            }
            ServiceError::Temporary(reason) => unavailable(reason),
            ServiceError::DiskFull => unavailable(error.to_string()),
            ServiceError::Overloaded => unavailable("Too many requests are waiting already"),
            ServiceError::Internal(reason) => {
                tracing::error!(reason, "responded with 500");
                Internal.about("")
            }
        }
    }
}

impl From<Refusal> for ApiError {
    fn from(refusal: Refusal) -> Self {
        let too_many = |items| TooMany.with(refusal.to_string(), items);
        match &refusal {
            Refusal::UserNotFound(jid) if jid.contains('@') => UserNotFound.with(
                "Could not get user: the JID must be that of an account, a guest, an occupant, \
                 a component or an allowed server",
                jid,
            ),
            Refusal::UserNotFound(name) => UserNotFound.about(name),
            Refusal::GroupNotFound(name) => GroupNotFound.about(name),
            Refusal::FileNotFound(id) => FileNotFound.about(id.to_string()),
            Refusal::CreationWeakensRoom => NotAllowed.with(refusal.to_string(), ""),
            Refusal::RoomNotFound(name) => RoomNotFound.about(name),
            Refusal::KeyNotFound(name) => KeyNotFound.about(name),
            Refusal::KeyExists(name) => KeyExists.about(name),
            Refusal::LoginTokenNotFound(id) => LoginTokenNotFound.about(id.to_string()),
            Refusal::CommunicationRuleNotFound(id) => {
                CommunicationRuleNotFound.about(id.to_string())
            }
            Refusal::WebhookNotFound(id) => WebhookNotFound.about(id.to_string()),
            Refusal::DomainInUse(domain) => DomainInUse.about(domain),
            Refusal::SharedBookmarkNotFound(room) => SharedBookmarkNotFound.about(room),
            Refusal::RoomNotPersistent(room) => RoomNotPersistent.with(refusal.to_string(), room),
            Refusal::TooMany(Exceeded::SharedBookmarks | Exceeded::BookmarkAudience) => {
                too_many("bookmarks")
            }
            Refusal::TooMany(Exceeded::CommunicationRules) => too_many("rules"),
            Refusal::TooMany(Exceeded::Components) => too_many("components"),
            Refusal::TooMany(Exceeded::FederationRules) => too_many("domains"),
            Refusal::TooMany(Exceeded::Webhooks) => too_many("webhooks"),
            Refusal::AdminLockout(_) => AdminLockout.with(
                format!("{refusal}; if that is intended, add confirmLockout=true"),
                "",
            ),
            Refusal::BookmarkForNobody => IllegalArgument.with(refusal.to_string(), ""),
            Refusal::RequestMismatch => IdempotencyKeyReused.about("Idempotency-Key"),
            Refusal::PreconditionFailed => PreconditionFailed.about(""),
            Refusal::AdministratorsOnly
            | Refusal::AdministratorLimited
            | Refusal::KeyRevoked
            | Refusal::DelegationRevoked
            | Refusal::AdministratorRevoked
            | Refusal::CredentialsRevoked
            | Refusal::LacksScope(_)
            | Refusal::LimitedToAccount
            | Refusal::ExceedsOwnPermissions => Forbidden.with(refusal.to_string(), ""),
            // The client should check the result rather than repeat the write.
            Refusal::TooLate => unavailable("The request took too long and may have been applied"),
            _ => NotAllowed.with(refusal.to_string(), ""),
        }
    }
}

fn unavailable(message: impl Into<Cow<'static, str>>) -> ApiError {
    Unavailable.with(message, "").retry_after(1)
}
