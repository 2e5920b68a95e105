//! Errors after which a stream cannot go on (RFC 6120 §4.9).

use std::borrow::Cow;

use super::LANGUAGE;
use crate::stream::element::Element;
use crate::stream::names::names;
use crate::stream::ns;

names! {
    /// The conditions of RFC 6120 §4.9.3.
    StreamCondition {
        /// XML that cannot be processed, and no condition says more.
        BadFormat = "bad-format",
        /// An element lacks the prefix that it needs.
        BadNamespacePrefix = "bad-namespace-prefix",
        /// Another stream takes the place of this one.
        Conflict = "conflict",
        /// The other side does not answer any more.
        ConnectionTimeout = "connection-timeout",
        /// The domain was served here once.
        HostGone = "host-gone",
        /// The domain is not served here.
        HostUnknown = "host-unknown",
        /// A stanza between servers lacks an address.
        ImproperAddressing = "improper-addressing",
        /// The server has failed.
        InternalServerError = "internal-server-error",
        /// The client says that it is somebody else.
        InvalidFrom = "invalid-from",
        /// The namespace of the stream or of its stanzas is a wrong one.
        InvalidNamespace = "invalid-namespace",
        /// XML that its schema does not allow.
        InvalidXml = "invalid-xml",
        /// The client has to log in first, or may not be here any more.
        NotAuthorized = "not-authorized",
        /// What came is not XML, or its namespaces are broken.
        NotWellFormed = "not-well-formed",
        /// More than the server allows.
        PolicyViolation = "policy-violation",
        /// Another server that is needed cannot be reached.
        RemoteConnectionFailed = "remote-connection-failed",
        /// The client has to connect anew, for example because the server has changed.
        Reset = "reset",
        /// The server is too busy.
        ResourceConstraint = "resource-constraint",
        /// A comment, a processing instruction, a DTD, or an entity of one.
        RestrictedXml = "restricted-xml",
        /// The client is to connect elsewhere; the text of the error says where.
        SeeOtherHost = "see-other-host",
        /// The server stops.
        SystemShutdown = "system-shutdown",
        /// None of the others.
        UndefinedCondition = "undefined-condition",
        /// Not UTF-8.
        UnsupportedEncoding = "unsupported-encoding",
        /// A feature is needed that the other side does not know.
        UnsupportedFeature = "unsupported-feature",
        /// An element at the level of stanzas that means nothing here.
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
    /// More about it, for people; with [`StreamCondition::SeeOtherHost`] the host.
    pub text: Option<Cow<'static, str>>,
    /// An application-specific condition (RFC 6120 §4.9.4).
    pub detail: Option<Box<Element>>,
}

impl StreamError {
    /// An error that says no more than its condition.
    pub fn new(condition: StreamCondition) -> Self {
        Self {
            condition,
            text: None,
            detail: None,
        }
    }

    /// The error with more about it.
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

    /// What is sent before the stream ends.
    pub fn to_element(&self) -> Element {
        let condition = Element::new(self.condition.name(), ns::STREAM_ERRORS);
        let error = Element::new("error", ns::STREAMS);
        let error = match (&self.text, self.condition) {
            (None, _) => error.with_child(condition),
            (Some(host), StreamCondition::SeeOtherHost) => {
                error.with_child(condition.with_text(host.as_ref()))
            }
            (Some(text), _) => {
                let about = Element::new("text", ns::STREAM_ERRORS).with_lang(LANGUAGE);
                error
                    .with_child(condition)
                    .with_child(about.with_text(text.as_ref()))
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

/// What the parser refuses. It describes some refusals by their text alone; tests hold that to its
/// version.
impl From<rxml::Error> for StreamError {
    fn from(error: rxml::Error) -> Self {
        use rxml::Error as Xml;
        let condition = match error {
            Xml::InvalidUtf8Byte(_) | Xml::RestrictedXml("only utf-8 encoding is allowed") => {
                StreamCondition::UnsupportedEncoding
            }
            Xml::RestrictedXml("long name or reference") => StreamCondition::PolicyViolation,
            // `<!` and neither a comment nor text: the beginning of a DTD.
            Xml::InvalidSyntax("malformed cdata or comment section start") => {
                StreamCondition::RestrictedXml
            }
            Xml::RestrictedXml(_) | Xml::UndeclaredEntity => StreamCondition::RestrictedXml,
            _ => StreamCondition::NotWellFormed,
        };
        condition.into()
    }
}
