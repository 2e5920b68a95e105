//! Stanza errors (RFC 6120 §8.3).

mod service;

use std::borrow::Cow;

use hearth_xml::forms::NotABoolean;
use hearth_xml::{Element, LANGUAGE, names, ns, reply};

names! {
    /// What the sender can do about an error (RFC 6120 §8.3.2).
    StanzaErrorType {
        /// Retry after providing credentials.
        Auth = "auth",
        /// Do not try again.
        Cancel = "cancel",
        /// Proceed: this was only a warning.
        Continue = "continue",
        /// Retry after changing the data.
        Modify = "modify",
        /// Try again later.
        Wait = "wait",
    }
}

names! {
    /// The conditions of RFC 6120 §8.3.3.
    StanzaCondition {
        /// The stanza does not conform to its schema.
        BadRequest = "bad-request",
        /// The name is taken.
        Conflict = "conflict",
        /// The feature is not implemented.
        FeatureNotImplemented = "feature-not-implemented",
        /// The sender lacks the required permissions.
        Forbidden = "forbidden",
        /// The address is not used any more.
        Gone = "gone",
        /// The server has failed.
        InternalServerError = "internal-server-error",
        /// The item does not exist.
        ItemNotFound = "item-not-found",
        /// The address is not a valid JID.
        JidMalformed = "jid-malformed",
        /// The request is understood but does not meet the recipient's criteria.
        NotAcceptable = "not-acceptable",
        /// No entity is allowed to do this.
        NotAllowed = "not-allowed",
        /// The sender has to log in, or used a wrong password.
        NotAuthorized = "not-authorized",
        /// The stanza violates a server policy, such as a limit.
        PolicyViolation = "policy-violation",
        /// The recipient is temporarily unavailable.
        RecipientUnavailable = "recipient-unavailable",
        /// Requests are temporarily redirected to another address.
        Redirect = "redirect",
        /// Registration is required.
        RegistrationRequired = "registration-required",
        /// There is no server for the domain.
        RemoteServerNotFound = "remote-server-not-found",
        /// The server of the domain does not answer.
        RemoteServerTimeout = "remote-server-timeout",
        /// The server is too busy.
        ResourceConstraint = "resource-constraint",
        /// The service is not provided. Also used where a more precise error would leak
        /// information.
        ServiceUnavailable = "service-unavailable",
        /// A subscription is required.
        SubscriptionRequired = "subscription-required",
        /// None of the others.
        UndefinedCondition = "undefined-condition",
        /// The request is out of order.
        UnexpectedRequest = "unexpected-request",
    }
}

impl StanzaCondition {
    /// The type that RFC 6120 recommends for the condition.
    pub(crate) fn default_type(self) -> StanzaErrorType {
        match self {
            Self::Forbidden
            | Self::NotAuthorized
            | Self::RegistrationRequired
            | Self::SubscriptionRequired => StanzaErrorType::Auth,
            Self::BadRequest
            | Self::JidMalformed
            | Self::NotAcceptable
            | Self::PolicyViolation
            | Self::Redirect => StanzaErrorType::Modify,
            Self::RecipientUnavailable
            | Self::RemoteServerTimeout
            | Self::ResourceConstraint
            | Self::UnexpectedRequest => StanzaErrorType::Wait,
            Self::Conflict
            | Self::FeatureNotImplemented
            | Self::Gone
            | Self::InternalServerError
            | Self::ItemNotFound
            | Self::NotAllowed
            | Self::RemoteServerNotFound
            | Self::ServiceUnavailable
            | Self::UndefinedCondition => StanzaErrorType::Cancel,
        }
    }
}

/// An error reply to a stanza.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct StanzaError {
    /// What the sender can do about it.
    pub kind: StanzaErrorType,
    /// What is wrong.
    pub condition: StanzaCondition,
    /// A human-readable description.
    pub text: Option<Cow<'static, str>>,
    /// An application-specific condition, in the namespace that defines the request.
    pub detail: Option<Box<Element>>,
    /// The parts of the request to echo in the reply.
    pub request: Option<Box<Element>>,
}

impl StanzaError {
    /// An error with the condition's default type and no further information.
    pub(crate) fn new(condition: StanzaCondition) -> Self {
        Self {
            kind: condition.default_type(),
            condition,
            text: None,
            detail: None,
            request: None,
        }
    }

    /// Overrides the error type.
    #[must_use]
    pub(crate) fn with_type(self, kind: StanzaErrorType) -> Self {
        Self { kind, ..self }
    }

    /// Adds a human-readable description.
    #[must_use]
    pub(crate) fn with_text(self, text: impl Into<Cow<'static, str>>) -> Self {
        Self {
            text: Some(text.into()),
            ..self
        }
    }

    /// Adds an application-specific condition.
    #[must_use]
    pub(crate) fn with_detail(self, detail: Element) -> Self {
        Self {
            detail: Some(detail.into()),
            ..self
        }
    }

    /// Adds the parts of the request to echo.
    #[must_use]
    pub(crate) fn with_request(self, request: Element) -> Self {
        Self {
            request: Some(request.into()),
            ..self
        }
    }

    /// The error reply to `stanza`. Errors and results get none, because that could loop for ever.
    pub(crate) fn reply_to(&self, stanza: &Element) -> Option<Element> {
        let is_response = matches!(stanza.attr("type"), Some("error" | "result"));
        let request = self.request.as_deref().cloned();
        (!is_response).then(|| {
            let reply_to = reply(stanza, "error").with_children(request);
            reply_to.with_child(self.to_element())
        })
    }

    fn to_element(&self) -> Element {
        let text = self.text.as_ref().map(|text| {
            let element = Element::new("text", ns::STANZA_ERRORS).with_lang(LANGUAGE);
            element.with_text(text.as_ref())
        });
        Element::new("error", ns::CLIENT)
            .with_attr("type", self.kind.name())
            .with_child(Element::new(self.condition.name(), ns::STANZA_ERRORS))
            .with_children(text)
            .with_children(self.detail.as_deref().cloned())
    }
}

/// The defined condition of a received error stanza.
pub(crate) fn condition_of(stanza: &Element) -> Option<&str> {
    let mut children = stanza.child("error", ns::CLIENT)?.children();
    let is_condition =
        |one: &&Element| one.namespace() == ns::STANZA_ERRORS && one.name() != "text";
    children.find(is_condition).map(Element::name)
}

/// Whether a received error says that there is no client at its address.
pub(crate) fn means_gone(stanza: &Element) -> bool {
    use StanzaCondition as C;
    let gone = [
        C::Gone,
        C::ItemNotFound,
        C::RecipientUnavailable,
        C::Redirect,
        C::RemoteServerNotFound,
        C::ServiceUnavailable,
    ];
    condition_of(stanza).is_some_and(|name| gone.iter().any(|one| one.name() == name))
}

impl From<StanzaCondition> for StanzaError {
    fn from(condition: StanzaCondition) -> Self {
        Self::new(condition)
    }
}

impl From<NotABoolean> for StanzaError {
    fn from(_: NotABoolean) -> Self {
        Self::new(StanzaCondition::NotAcceptable)
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use hearth_xml::{StanzaText, result};

    use super::*;

    fn element(text: &str) -> Element {
        Element::stored(&text.replacen(" ", " xmlns='jabber:client' ", 1)).unwrap()
    }

    fn written(stanza: &Element) -> String {
        StanzaText::addressed(stanza).as_str().to_owned()
    }

    #[test]
    fn a_stanza_error_goes_back_to_the_sender() {
        let request =
            element("<iq type='get' id='7' from='ann@a/b' to='example.org'><q xmlns='u'/></iq>");
        let detail = Element::new("why", "urn:example");
        let error = StanzaError::from(StanzaCondition::Forbidden)
            .with_text("no")
            .with_detail(detail);
        assert_eq!(
            written(&error.reply_to(&request).unwrap()),
            "<iq type='error' id='7' from='example.org' to='ann@a/b'><error type='auth'>\
         <forbidden xmlns='urn:ietf:params:xml:ns:xmpp-stanzas'/>\
         <text xmlns='urn:ietf:params:xml:ns:xmpp-stanzas' xml:lang='en'>no</text>\
         <why xmlns='urn:example'/></error></iq>"
        );
        assert_eq!(
            written(&result(&request)),
            "<iq type='result' id='7' from='example.org' to='ann@a/b'/>"
        );
    }

    #[test]
    fn errors_and_results_are_never_answered() {
        let error = StanzaError::from(StanzaCondition::ServiceUnavailable);
        for stanza in [
            "<iq type='result' id='1'/>",
            "<iq type='error'/>",
            "<message type='error'/>",
        ] {
            assert_eq!(error.reply_to(&element(stanza)), None, "{stanza}");
        }
        assert!(error.reply_to(&element("<message/>")).is_some());
        assert!(
            error
                .reply_to(&element("<presence type='subscribe'/>"))
                .is_some()
        );
    }

    #[test]
    fn conditions_have_the_types_of_the_rfc() {
        let of = |kind| {
            StanzaCondition::ALL
                .iter()
                .filter(|one| one.default_type() == kind)
                .count()
        };
        let types = [
            StanzaErrorType::Auth,
            StanzaErrorType::Modify,
            StanzaErrorType::Wait,
            StanzaErrorType::Cancel,
        ];
        assert_eq!(types.map(of), [4, 5, 4, 9]);
    }
}
