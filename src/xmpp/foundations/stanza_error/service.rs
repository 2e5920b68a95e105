//! Maps the errors of the service layer to stanza errors.

use hearth_service::ServiceError;
use hearth_service::domains::Unroutable;
use hearth_state::Refusal;
use hearth_state::quotas::{Quota, QuotaExceeded};

use super::{StanzaCondition, StanzaError};

impl From<ServiceError> for StanzaError {
    fn from(error: ServiceError) -> Self {
        let condition = match &error {
            ServiceError::Refused(refusal) => return refusal_error(refusal),
            ServiceError::Invalid(invalid) => {
                let error = Self::new(StanzaCondition::NotAcceptable);
                return error.with_text(invalid.to_string());
            }
            ServiceError::OverBudget(over) => {
                return Self::new(StanzaCondition::PolicyViolation).with_text(over.to_string());
            }
            ServiceError::DiskFull => {
                return Self::new(StanzaCondition::ResourceConstraint).with_text(error.to_string());
            }
            ServiceError::TooLarge => StanzaCondition::PolicyViolation,
            ServiceError::Unavailable(_)
            | ServiceError::Temporary(_)
            | ServiceError::Overloaded => StanzaCondition::ResourceConstraint,
            ServiceError::Internal(reason) => {
                tracing::error!(%reason, "an XMPP request failed");
                StanzaCondition::InternalServerError
            }
        };
        condition.into()
    }
}

impl From<Unroutable> for StanzaError {
    fn from(why: Unroutable) -> Self {
        match why {
            Unroutable::Full(refusal) => refusal_error(&refusal),
            Unroutable::Service(_) => StanzaCondition::ServiceUnavailable.into(),
            why => Self::new(StanzaCondition::RemoteServerNotFound).with_text(why.to_string()),
        }
    }
}

/// Waiting helps only with the daily quota. The others need data to be deleted.
fn over_quota(exceeded: &QuotaExceeded) -> StanzaError {
    let error = match exceeded.quota {
        Quota::MessageBytes => StanzaError::new(StanzaCondition::ResourceConstraint),
        _ => StanzaError::new(StanzaCondition::PolicyViolation),
    };
    error.with_text(exceeded.to_string())
}

fn refusal_error(refusal: &Refusal) -> StanzaError {
    let condition = match refusal {
        Refusal::PubSub(fault) => return (*fault).into(),
        Refusal::UserNotFound(_) | Refusal::SessionNotFound(_) | Refusal::ContactNotFound(_) => {
            StanzaCondition::ItemNotFound
        }
        Refusal::QuotaExceeded(exceeded) => return over_quota(exceeded),
        Refusal::PrivacyListNotFound(_) => StanzaCondition::ItemNotFound,
        Refusal::UserExists(_) | Refusal::PrivacyListInUse(_) => StanzaCondition::Conflict,
        Refusal::TooMany(_) | Refusal::RosterFull(_) => StanzaCondition::ResourceConstraint,
        // MUC errors: XEP-0045 §7.2, §8 and §9.
        Refusal::RoomNotFound(_) | Refusal::ServiceNotFound(_) => StanzaCondition::ItemNotFound,
        Refusal::Banned | Refusal::NoVoice | Refusal::NotPrivileged => StanzaCondition::Forbidden,
        Refusal::MembersOnly => StanzaCondition::RegistrationRequired,
        Refusal::WrongPassword => StanzaCondition::NotAuthorized,
        Refusal::NicknameTaken(_) | Refusal::OwnBan | Refusal::LastOwner => {
            StanzaCondition::Conflict
        }
        Refusal::RoomFull => StanzaCondition::ServiceUnavailable,
        Refusal::NotAnOccupant | Refusal::NicknameFixed => StanzaCondition::NotAcceptable,
        _ => StanzaCondition::NotAllowed,
    };
    StanzaError::new(condition).with_text(refusal.to_string())
}
