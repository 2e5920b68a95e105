//! The `<body/>` wrapper of BOSH requests and responses (XEP-0124, XEP-0206).
//!
//! The payload of a request is not parsed here. It continues the session's stream, where the limits
//! and the default namespace of a TCP stream apply to it.

use std::ops::Range;

use quick_xml::events::Event;

use super::document::Document;
use super::element::Element;
use super::limits::Limits;
use super::text::attribute;
use super::tree::{Part, Tree};
use crate::ns;

/// The wrapper of a request.
#[derive(Debug)]
pub struct Body {
    /// The `<body/>` element, without children.
    pub element: Element,
    /// Where its children are in the request.
    pub payload: Range<usize>,
}

impl Body {
    /// `None` unless the request is one `<body/>` element with balanced tags.
    pub fn parse(request: &[u8]) -> Option<Self> {
        let limits = Limits::BEFORE_LOGIN;
        let mut rest = request.trim_ascii_start();
        let mut document = Document::new(Tree::for_stream(limits), &limits);
        let Ok(Some(Part::Root(element, _))) = document.read(&mut rest) else {
            return None;
        };
        let payload = payload(request).filter(|_| element.is("body", ns::BOSH))?;
        Some(Self { element, payload })
    }

    /// Whether the client restarts the stream, as it does after SASL.
    pub fn is_restart(&self) -> bool {
        matches!(
            self.element.attr_in(ns::XBOSH, "restart"),
            Some("true" | "1")
        )
    }
}

/// The range between the root's start tag and its end tag.
fn payload(request: &[u8]) -> Option<Range<usize>> {
    let mut reader = quick_xml::Reader::from_reader(request);
    let range = loop {
        match reader.read_event().ok()? {
            Event::Start(root) => break reader.read_to_end(root.name()).ok()?,
            Event::Empty(_) => break 0..0,
            Event::Eof => return None,
            _ => {}
        }
    };
    let rest = request.get(usize::try_from(reader.buffer_position()).ok()?..)?;
    let range = usize::try_from(range.start).ok()?..usize::try_from(range.end).ok()?;
    rest.trim_ascii().is_empty().then_some(range)
}

/// The stream header that a session creation request stands for.
pub fn stream_header(to: &str, from: Option<&str>) -> String {
    let mut text = String::from("<stream:stream");
    attribute(&mut text, "", "xmlns", ns::CLIENT);
    attribute(&mut text, "xmlns:", "stream", ns::STREAMS);
    attribute(&mut text, "", "to", to);
    if let Some(from) = from {
        attribute(&mut text, "", "from", from);
    }
    text + " version='1.0'>"
}

/// A response with these attributes, around elements that declare their own namespaces.
pub fn response(attributes: &[(&str, &str)], payload: &str) -> String {
    let mut text = String::with_capacity(payload.len() + 96);
    text.push_str("<body");
    attribute(&mut text, "", "xmlns", ns::BOSH);
    if attributes.iter().any(|(name, _)| name.starts_with("xmpp:")) {
        attribute(&mut text, "xmlns:", "xmpp", ns::XBOSH);
    }
    for (name, value) in attributes {
        attribute(&mut text, "", name, value);
    }
    match payload {
        "" => text + "/>",
        _ => text + ">" + payload + "</body>",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn payload_of(rest: &str) -> Option<String> {
        let request = format!("<?xml version='1.0'?>\n<body xmlns='{}'{rest}", ns::BOSH);
        Body::parse(request.as_bytes()).map(|body| request[body.payload].to_owned())
    }

    #[test]
    fn the_payload_may_have_body_elements_of_its_own() {
        let stanzas = "<message><body>a</body></message><message><body/></message>";
        assert_eq!(
            payload_of(&format!(">{stanzas}</body>\n")).as_deref(),
            Some(stanzas)
        );
        assert_eq!(payload_of(" a='>'/>").as_deref(), Some(""));
    }

    #[test]
    fn an_incomplete_or_continued_document_is_rejected() {
        for rest in [
            "",
            ">",
            "><message></body>",
            "></stream:stream></body>",
            "/><body/>",
        ] {
            assert_eq!(payload_of(rest), None, "{rest}");
        }
        assert!(Body::parse(b"<body/>").is_none());
    }
}
