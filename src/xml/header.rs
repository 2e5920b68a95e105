//! Stream headers (RFC 6120 §4.7): the client's initial header and the server's response. Over TCP
//! the header is the opening tag of a document; over WebSocket it is a separate element.

use hearth_base::jid::{BareJid, Domain};

use super::element::Element;
use super::errors::{StreamCondition, StreamError};
use super::text::{Transport, attribute};
use crate::ns;

/// The longest language tag that is kept (RFC 5646 §4.4.1).
const MAX_LANGUAGE_TAG_LEN: usize = 35;

/// The client's stream header.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClientHeader {
    /// The domain that the client wants to talk to.
    pub to: Option<Domain>,
    /// The identity that the client claims. It is not authenticated.
    pub from: Option<BareJid>,
    /// The default `xml:lang` of the stream.
    pub language: Option<Box<str>>,
    /// The stream id, if this is the response header of another server.
    pub id: Option<Box<str>>,
}

impl ClientHeader {
    /// From the root of a document, and the default namespace that it declares.
    pub(super) fn from_stream_root(root: &Element, default: &str) -> Result<Self, StreamError> {
        match (root.name(), root.namespace()) {
            ("stream", ns::STREAMS) if matches!(default, ns::CLIENT | ns::STREAMS) => {
                Self::from_element(root)
            }
            ("stream", ns::CLIENT) => Err(StreamCondition::BadNamespacePrefix.into()),
            (_, ns::STREAMS) if root.name() != "stream" => Err(StreamCondition::BadFormat.into()),
            (name, namespace) => {
                let error = StreamError::new(StreamCondition::InvalidNamespace);
                Err(error.with_text(format!(
                    "a stream cannot begin with {name} of {namespace:?}"
                )))
            }
        }
    }

    /// From an element whose name and namespace are known to be right.
    pub(super) fn from_element(element: &Element) -> Result<Self, StreamError> {
        if !element.attr("version").is_some_and(is_supported) {
            return Err(StreamCondition::UnsupportedVersion.into());
        }
        let to = element.attr("to").map(Domain::parse).transpose();
        let from = element.attr("from").map(BareJid::parse).transpose();
        let language = element
            .lang()
            .filter(|language| language.len() <= MAX_LANGUAGE_TAG_LEN);
        Ok(Self {
            to: to.map_err(|_| StreamCondition::HostUnknown)?,
            from: from.map_err(|_| StreamCondition::InvalidFrom)?,
            language: language.map(Into::into),
            id: element.attr("id").map(Into::into),
        })
    }
}

/// Whether a version is 1.0 or later: a later one is answered with 1.0 (RFC 6120 §4.7.5).
fn is_supported(version: &str) -> bool {
    let number = |text: &str| text.parse::<u32>().ok();
    let Some((major, minor)) = version.split_once('.') else {
        return false;
    };
    number(major).is_some_and(|major| major >= 1) && number(minor).is_some()
}

/// The server's stream header.
#[derive(Clone, Copy, Debug)]
pub struct ServerHeader<'a> {
    /// The domain of the server.
    pub from: &'a Domain,
    /// The JID that the client claimed, if any.
    pub to: Option<&'a str>,
    /// An unpredictable stream id.
    pub id: &'a str,
}

impl ServerHeader<'_> {
    /// Appends the header.
    pub fn write(&self, transport: Transport, out: &mut String) {
        match transport {
            Transport::Tcp => {
                out.push_str("<?xml version='1.0'?><stream:stream");
                attribute(out, "", "xmlns", ns::CLIENT);
                attribute(out, "xmlns:", "stream", ns::STREAMS);
            }
            Transport::WebSocket => {
                out.push_str("<open");
                attribute(out, "", "xmlns", ns::FRAMING);
            }
        }
        attribute(out, "", "from", self.from);
        if let Some(to) = self.to {
            attribute(out, "", "to", to);
        }
        attribute(out, "", "id", self.id);
        attribute(out, "", "version", "1.0");
        attribute(out, "xml:", "lang", "en");
        out.push_str(if transport == Transport::Tcp {
            ">"
        } else {
            "/>"
        });
    }

    /// Appends the header for another server. That of the initiating side has an empty `id`.
    pub fn write_for_server(&self, out: &mut String) {
        out.push_str("<?xml version='1.0'?><stream:stream");
        attribute(out, "", "xmlns", ns::SERVER);
        attribute(out, "xmlns:", "stream", ns::STREAMS);
        attribute(out, "xmlns:", "db", ns::DIALBACK);
        attribute(out, "", "from", self.from);
        if let Some(to) = self.to {
            attribute(out, "", "to", to);
        }
        if !self.id.is_empty() {
            attribute(out, "", "id", self.id);
        }
        attribute(out, "", "version", "1.0");
        out.push('>');
    }

    /// Appends the header for an external component, which has no version and is followed by no
    /// features.
    pub fn write_for_component(&self, out: &mut String) {
        out.push_str("<?xml version='1.0'?><stream:stream");
        attribute(out, "", "xmlns", ns::COMPONENT);
        attribute(out, "xmlns:", "stream", ns::STREAMS);
        attribute(out, "", "from", self.from);
        attribute(out, "", "id", self.id);
        out.push('>');
    }
}

impl Transport {
    /// The closing tag of a stream. A stream error is sent before it.
    pub fn end(self) -> &'static str {
        match self {
            Self::Tcp => "</stream:stream>",
            Self::WebSocket => "<close xmlns='urn:ietf:params:xml:ns:xmpp-framing'/>",
        }
    }
}
