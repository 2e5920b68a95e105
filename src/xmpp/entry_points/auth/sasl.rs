//! The XML encoding of SASL, in the profiles of RFC 6120 (§6.4, §6.5) and XEP-0388.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use hearth_base::secrets::ScramHash;
use hearth_xml::names;
use hearth_xml::ns;
use hearth_xml::{Element, LANGUAGE};

names! {
    /// The supported mechanisms, strongest first.
    Mechanism {
        /// RFC 7677, with channel binding.
        ScramSha256Plus = "SCRAM-SHA-256-PLUS",
        /// RFC 5802, with channel binding.
        ScramSha1Plus = "SCRAM-SHA-1-PLUS",
        /// RFC 7677.
        ScramSha256 = "SCRAM-SHA-256",
        /// RFC 5802.
        ScramSha1 = "SCRAM-SHA-1",
        /// RFC 4616. Only offered on encrypted streams.
        Plain = "PLAIN",
    }
}

impl Mechanism {
    /// For a SCRAM mechanism, its hash and whether it uses channel binding.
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
    /// Why authentication failed (RFC 6120 §6.5).
    SaslFailure {
        /// The client aborted the exchange.
        Aborted = "aborted",
        /// The account is locked.
        AccountDisabled = "account-disabled",
        /// The FAST token has expired or was revoked, or the directory password has expired.
        CredentialsExpired = "credentials-expired",
        /// Not base64.
        IncorrectEncoding = "incorrect-encoding",
        /// The authzid names another identity.
        InvalidAuthzid = "invalid-authzid",
        /// A mechanism that was not offered.
        InvalidMechanism = "invalid-mechanism",
        /// The message does not conform to the mechanism.
        MalformedRequest = "malformed-request",
        /// A wrong name or password.
        NotAuthorized = "not-authorized",
        /// The server cannot verify the credentials at the moment.
        TemporaryAuthFailure = "temporary-auth-failure",
        /// Too many logins have failed recently.
        Throttled = "temporary-auth-failure",
        /// The user has reached the session limit.
        TooManySessions = "temporary-auth-failure",
        /// The channel binding data does not match this connection.
        OtherChannel = "not-authorized",
        /// The client believes that the server lacks channel binding, which indicates a downgrade
        /// attack.
        Downgraded = "malformed-request",
        /// The client uses an unsupported channel binding type.
        UnknownBinding = "malformed-request",
    }
}

impl SaslFailure {
    /// The `<failure/>` element for the client.
    pub(crate) fn to_element(self, profile: Profile) -> Element {
        let text = |text| {
            let element = Element::new("text", profile.namespace()).with_lang(LANGUAGE);
            element.with_text(text)
        };
        Element::new("failure", profile.namespace())
            .with_child(Element::new(self.name(), ns::SASL))
            .with_children(self.text().map(text))
    }

    /// The descriptive text. SCRAM errors use their names from RFC 5802 §7.
    fn text(self) -> Option<&'static str> {
        match self {
            Self::Throttled => {
                Some("too many failed authentication attempts; try again in a minute")
            }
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

/// The SASL profile that the client uses.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Profile {
    /// SASL as in RFC 6120.
    #[default]
    Core,
    /// SASL2 (XEP-0388).
    Extensible,
}

impl Profile {
    /// The profile that an element from the client belongs to.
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

    /// The element that holds the initial response, if the client sends one.
    pub(super) fn initial_response(self, element: &Element) -> Option<&Element> {
        match self {
            Self::Core => Some(element).filter(|element| !element.text().is_empty()),
            Self::Extensible => element.child("initial-response", ns::SASL2),
        }
    }

    /// Decodes the mechanism's data in an element. In RFC 6120, `=` means empty data.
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

    /// The `<success/>` element, with the mechanism's final data.
    pub(super) fn success(self, data: &[u8]) -> Element {
        match self {
            Self::Core => with_text(Element::new("success", ns::SASL), data),
            Self::Extensible => with_data("success", data),
        }
    }
}

/// A SASL2 element that carries the mechanism's final data in `<additional-data/>`.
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

/// Decodes a message of a text-based mechanism.
pub(super) fn text(message: Vec<u8>) -> Result<String, SaslFailure> {
    String::from_utf8(message).map_err(|_| SaslFailure::MalformedRequest)
}
