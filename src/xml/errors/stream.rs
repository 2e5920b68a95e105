//! Stream errors (RFC 6120 §4.9), which are unrecoverable.

use std::borrow::Cow;

use super::LANGUAGE;
use crate::element::Element;
use crate::names;
use crate::ns;

names! {
    /// The conditions of RFC 6120 §4.9.3.
    StreamCondition {
        /// XML that cannot be processed, when no more specific condition applies.
        BadFormat = "bad-format",
        /// An element lacks the prefix that it needs.
        BadNamespacePrefix = "bad-namespace-prefix",
        /// A new stream replaces this one.
        Conflict = "conflict",
        /// The peer has stopped responding.
        ConnectionTimeout = "connection-timeout",
        /// The domain is no longer served here.
        HostGone = "host-gone",
        /// The domain is not served here.
        HostUnknown = "host-unknown",
        /// A stanza between servers lacks an address.
        ImproperAddressing = "improper-addressing",
        /// The server has failed.
        InternalServerError = "internal-server-error",
        /// The `from` address does not match the client's identity.
        InvalidFrom = "invalid-from",
        /// The stream or content namespace is wrong.
        InvalidNamespace = "invalid-namespace",
        /// XML that its schema does not allow.
        InvalidXml = "invalid-xml",
        /// The client has not authenticated, or is no longer authorised.
        NotAuthorized = "not-authorized",
        /// The input is not well-formed XML, or violates the namespace rules.
        NotWellFormed = "not-well-formed",
        /// The client violated a server policy, such as a limit.
        PolicyViolation = "policy-violation",
        /// Another server that is needed cannot be reached.
        RemoteConnectionFailed = "remote-connection-failed",
        /// The client must reconnect, for example because the server has changed.
        Reset = "reset",
        /// The server is too busy.
        ResourceConstraint = "resource-constraint",
        /// A comment, a processing instruction, a DTD, or an entity reference.
        RestrictedXml = "restricted-xml",
        /// The client is redirected to the host in the error's text.
        SeeOtherHost = "see-other-host",
        /// The server is shutting down.
        SystemShutdown = "system-shutdown",
        /// None of the others.
        UndefinedCondition = "undefined-condition",
        /// Not UTF-8.
        UnsupportedEncoding = "unsupported-encoding",
        /// The peer does not support a mandatory feature.
        UnsupportedFeature = "unsupported-feature",
        /// An unsupported top-level element.
        UnsupportedStanzaType = "unsupported-stanza-type",
        /// Not XMPP 1.0.
        UnsupportedVersion = "unsupported-version",
    }
}

/// An error that ends a stream.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StreamError {
    /// What is wrong.
    pub condition: StreamCondition,
    /// A human-readable description; with [`StreamCondition::SeeOtherHost`], the host.
    pub text: Option<Cow<'static, str>>,
    /// An application-specific condition (RFC 6120 §4.9.4).
    pub detail: Option<Box<Element>>,
}

impl StreamError {
    /// An error with only a condition.
    pub fn new(condition: StreamCondition) -> Self {
        Self {
            condition,
            text: None,
            detail: None,
        }
    }

    /// Adds a human-readable description.
    #[must_use]
    pub fn with_text(self, text: impl Into<Cow<'static, str>>) -> Self {
        Self {
            text: Some(text.into()),
            ..self
        }
    }

    /// Adds an application-specific condition.
    #[must_use]
    pub fn with_detail(self, detail: Element) -> Self {
        Self {
            detail: Some(Box::new(detail)),
            ..self
        }
    }

    /// The element that is sent before the stream closes.
    pub fn to_element(&self) -> Element {
        let condition = Element::new(self.condition.name(), ns::STREAM_ERRORS);
        let error = Element::new("error", ns::STREAMS);
        let error = match (&self.text, self.condition) {
            (None, _) => error.with_child(condition),
            (Some(host), StreamCondition::SeeOtherHost) => {
                error.with_child(condition.with_text(host.as_ref()))
            }
            (Some(text), _) => {
                let description = Element::new("text", ns::STREAM_ERRORS).with_lang(LANGUAGE);
                error
                    .with_child(condition)
                    .with_child(description.with_text(text.as_ref()))
            }
        };
        error.with_children(self.detail.as_deref().cloned())
    }
}

impl From<StreamCondition> for StreamError {
    fn from(condition: StreamCondition) -> Self {
        Self::new(condition)
    }
}

/// Maps parser errors to conditions. rxml distinguishes some errors only by their text, so tests
/// check these strings against the version in use.
impl From<rxml::Error> for StreamError {
    fn from(error: rxml::Error) -> Self {
        use rxml::Error as Xml;
        let condition = match error {
            Xml::InvalidUtf8Byte(_) | Xml::RestrictedXml("only utf-8 encoding is allowed") => {
                StreamCondition::UnsupportedEncoding
            }
            Xml::RestrictedXml("long name or reference") => StreamCondition::PolicyViolation,
            // `<!` that starts neither a comment nor CDATA: the start of a DTD.
            Xml::InvalidSyntax("malformed cdata or comment section start") => {
                StreamCondition::RestrictedXml
            }
            Xml::RestrictedXml(_) | Xml::UndeclaredEntity => StreamCondition::RestrictedXml,
            _ => StreamCondition::NotWellFormed,
        };
        condition.into()
    }
}
