//! How SASL stands in XML: as in RFC 6120 §6.4 and §6.5, or as in XEP-0388.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;

use crate::base::secrets::ScramHash;
use crate::xmpp::names::names;
use crate::xmpp::ns;
use crate::xmpp::stream::{Element, LANGUAGE};

names! {
    /// The mechanisms that there are, the best one first.
    Mechanism {
        /// RFC 7677, bound to the connection.
        ScramSha256Plus = "SCRAM-SHA-256-PLUS",
        /// RFC 5802, bound to the connection.
        ScramSha1Plus = "SCRAM-SHA-1-PLUS",
        /// RFC 7677.
        ScramSha256 = "SCRAM-SHA-256",
        /// RFC 5802.
        ScramSha1 = "SCRAM-SHA-1",
        /// RFC 4616; for encrypted streams alone.
        Plain = "PLAIN",
    }
}

impl Mechanism {
    /// Of a SCRAM mechanism its hash, and whether it binds the login to the connection.
    pub(super) fn scram(self) -> Option<(ScramHash, bool)> {
        match self {
            Self::ScramSha256Plus => Some((ScramHash::Sha256, true)),
            Self::ScramSha1Plus => Some((ScramHash::Sha1, true)),
            Self::ScramSha256 => Some((ScramHash::Sha256, false)),
            Self::ScramSha1 => Some((ScramHash::Sha1, false)),
            Self::Plain => None,
        }
    }
}

names! {
    /// Why a client is not logged in (RFC 6120 §6.5).
    SaslFailure {
        /// The client has stopped it.
        Aborted = "aborted",
        /// The account is locked.
        AccountDisabled = "account-disabled",
        /// The token has ended, and the client needs the password.
        CredentialsExpired = "credentials-expired",
        /// Not base64.
        IncorrectEncoding = "incorrect-encoding",
        /// The client wants to act for somebody else.
        InvalidAuthzid = "invalid-authzid",
        /// A mechanism that was not offered.
        InvalidMechanism = "invalid-mechanism",
        /// Not what the mechanism prescribes.
        MalformedRequest = "malformed-request",
        /// A wrong name or password.
        NotAuthorized = "not-authorized",
        /// The server cannot tell now.
        TemporaryAuthFailure = "temporary-auth-failure",
        /// Too many logins have failed lately.
        Throttled = "temporary-auth-failure",
        /// The user has as many sessions as are allowed.
        TooManySessions = "temporary-auth-failure",
        /// The client has signed another connection than this one.
        OtherChannel = "not-authorized",
        /// The client has not seen that connections can be bound here.
        Downgraded = "malformed-request",
        /// The client has signed what the server does not know.
        UnknownBinding = "malformed-request",
    }
}

impl SaslFailure {
    /// What the client is told.
    pub fn to_element(self, profile: Profile) -> Element {
        let text = |text| {
            let element = Element::new("text", profile.namespace()).with_lang(LANGUAGE);
            element.with_text(text)
        };
        Element::new("failure", profile.namespace())
            .with_child(Element::new(self.name(), ns::SASL))
            .with_children(self.text().map(text))
    }

    /// More about it. What can happen to SCRAM has its names in RFC 5802 §7.
    fn text(self) -> Option<&'static str> {
        match self {
            Self::Throttled => Some("too many logins have failed; try again in a minute"),
            Self::TooManySessions => Some(
                "too many sessions: the limit per user (xmpp.sessions_per_user) is reached, so disconnect another client first",
            ),
            Self::OtherChannel => Some("channel-bindings-dont-match"),
            Self::Downgraded => Some("server-does-support-channel-binding"),
            Self::UnknownBinding => Some("unsupported-channel-binding-type"),
            _ => None,
        }
    }
}

/// Which elements the client logs in with.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Profile {
    /// Those of RFC 6120.
    #[default]
    Core,
    /// Those of XEP-0388.
    Extensible,
}

impl Profile {
    /// That of an element of the client.
    pub(super) fn of(element: &Element) -> Self {
        match element.namespace() {
            ns::SASL2 => Self::Extensible,
            _ => Self::Core,
        }
    }

    fn namespace(self) -> &'static str {
        match self {
            Self::Core => ns::SASL,
            Self::Extensible => ns::SASL2,
        }
    }

    /// What has the first message of the mechanism, if the client sends one at once.
    pub(super) fn first(self, element: &Element) -> Option<&Element> {
        match self {
            Self::Core => Some(element).filter(|element| !element.text().is_empty()),
            Self::Extensible => element.child("initial-response", ns::SASL2),
        }
    }

    /// What the mechanism says in an element. In RFC 6120 `=` stands for nothing.
    pub(super) fn payload(self, element: &Element) -> Result<Vec<u8>, SaslFailure> {
        let text = element.text();
        if self == Self::Core && text == "=" {
            return Ok(Vec::new());
        }
        let bytes = STANDARD.decode(text.as_ref());
        bytes.map_err(|_| SaslFailure::IncorrectEncoding)
    }

    pub(super) fn challenge(self, text: &str) -> Element {
        with_text(Element::new("challenge", self.namespace()), text.as_bytes())
    }

    /// The last word of a mechanism that has succeeded.
    pub(super) fn success(self, data: &[u8]) -> Element {
        match self {
            Self::Core => with_text(Element::new("success", ns::SASL), data),
            Self::Extensible => with_data("success", data),
        }
    }
}

/// The end of a mechanism in XEP-0388.
pub(super) fn with_data(name: &'static str, data: &[u8]) -> Element {
    let more = || with_text(Element::new("additional-data", ns::SASL2), data);
    Element::new(name, ns::SASL2).with_children((!data.is_empty()).then(more))
}

fn with_text(element: Element, data: &[u8]) -> Element {
    match data {
        [] => element,
        data => element.with_text(STANDARD.encode(data)),
    }
}

/// A message of a mechanism that sends texts.
pub(super) fn text(message: Vec<u8>) -> Result<String, SaslFailure> {
    String::from_utf8(message).map_err(|_| SaslFailure::MalformedRequest)
}
