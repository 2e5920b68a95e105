//! Maps PubSub failures to the stanza errors of XEP-0060.

use hearth_service::pubsub::settings::SettingError;
use hearth_state::pubsub::Fault;
use hearth_xml::Element;
use hearth_xml::ns;

use crate::foundations::stanza_error::{StanzaCondition, StanzaError, StanzaErrorType};

/// An error with a PubSub-specific condition.
pub(crate) fn error(condition: StanzaCondition, detail: &'static str) -> StanzaError {
    StanzaError::new(condition).with_detail(Element::new(detail, ns::PUBSUB_ERRORS))
}

/// The error for an unsupported PubSub feature.
pub(crate) fn unsupported(feature: &'static str) -> StanzaError {
    let detail = Element::new("unsupported", ns::PUBSUB_ERRORS).with_attr("feature", feature);
    StanzaError::new(StanzaCondition::FeatureNotImplemented).with_detail(detail)
}

impl From<Fault> for StanzaError {
    fn from(fault: Fault) -> Self {
        let stanza_error = match fault {
            Fault::NoNode | Fault::NoItem => StanzaCondition::ItemNotFound.into(),
            Fault::NodeExists => StanzaCondition::Conflict.into(),
            Fault::NotPrivileged | Fault::NotPublisher => StanzaCondition::Forbidden.into(),
            Fault::LastOwner => StanzaCondition::NotAcceptable.into(),
            Fault::PreconditionNotMet => error(StanzaCondition::Conflict, "precondition-not-met"),
            Fault::PresenceRequired => error(
                StanzaCondition::NotAuthorized,
                "presence-subscription-required",
            ),
            Fault::NotInGroup => error(StanzaCondition::NotAuthorized, "not-in-roster-group"),
            Fault::SubscribersOnly => error(StanzaCondition::NotAuthorized, "not-subscribed"),
            Fault::Closed => error(StanzaCondition::NotAllowed, "closed-node"),
            Fault::Pending => error(StanzaCondition::NotAuthorized, "pending-subscription"),
            Fault::NotSubscribed => error(StanzaCondition::UnexpectedRequest, "not-subscribed")
                .with_type(StanzaErrorType::Cancel),
            Fault::TooManySubscribers => {
                error(StanzaCondition::PolicyViolation, "too-many-subscriptions")
                    .with_type(StanzaErrorType::Wait)
            }
            Fault::NoSubscriptions => unsupported("subscribe"),
            Fault::NotPersistent => unsupported("persistent-items"),
            Fault::ItemRequired => error(StanzaCondition::BadRequest, "item-required"),
            Fault::ItemForbidden => error(StanzaCondition::BadRequest, "item-forbidden"),
            Fault::PayloadRequired => error(StanzaCondition::BadRequest, "payload-required"),
            Fault::PayloadTooBig => error(StanzaCondition::NotAcceptable, "payload-too-big"),
        };
        stanza_error.with_text(fault.to_string())
    }
}

impl From<SettingError> for StanzaError {
    fn from(invalid: SettingError) -> Self {
        match invalid {
            SettingError::BadValue => StanzaCondition::NotAcceptable.into(),
            SettingError::UnsupportedAccessModel => {
                error(StanzaCondition::NotAcceptable, "unsupported-access-model")
            }
            SettingError::PreconditionNotMet => Fault::PreconditionNotMet.into(),
        }
    }
}
