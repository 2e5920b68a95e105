//! Locates the elements of stored XML by byte range.
//!
//! vCards, private storage and PubSub payloads are returned byte for byte, so an edit splices the
//! text and leaves the rest untouched. [`Element`](crate::Element) cannot do that: it does not keep
//! prefixes, quotes or comments. Its parser also refuses documents that the REST API accepts, such
//! as those with processing instructions. Use `Element` wherever the bytes do not matter.

use std::borrow::Cow;
use std::ops::Range;

use quick_xml::XmlVersion;
use quick_xml::escape::unescape;
use quick_xml::events::{BytesStart, Event};
use quick_xml::name::{Namespace, ResolveResult};
use quick_xml::reader::NsReader;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Input {
    Document,
    /// Content cut from a document, whose prefixes may be declared outside of it.
    Fragment,
}

/// An element and its position in the text that it was parsed from.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ElementSpan {
    /// The qualified name as written, with its prefix if any.
    pub tag: String,
    /// The local name, without a prefix.
    pub name: String,
    pub namespace: String,
    /// Names as written, excluding the default namespace declaration. Values are unescaped.
    pub attributes: Vec<(String, String)>,
    /// All attributes and namespace declarations as written. Values are still escaped.
    pub raw_attributes: Vec<(String, String)>,
    /// The byte range of the whole element.
    pub range: Range<usize>,
    /// The byte range of its content; `None` if it is self-closing.
    pub content_range: Option<Range<usize>>,
    pub children: Vec<Self>,
}

impl ElementSpan {
    /// Parses a document and returns its root; `None` if it is malformed or has a DTD.
    pub fn parse(text: &str) -> Option<Self> {
        let mut roots = Self::locate(text, Input::Document)?;
        roots.pop().filter(|_| roots.is_empty())
    }

    /// Parses any sequence of elements and text, and returns the top-level elements; `None` if it is
    /// malformed or has a DTD. An element whose prefix is not declared has no namespace.
    pub fn parse_fragment(text: &str) -> Option<Vec<Self>> {
        Self::locate(text, Input::Fragment)
    }

    fn locate(text: &str, input: Input) -> Option<Vec<Self>> {
        let mut reader = NsReader::from_str(text);
        match input {
            Input::Document => reader.config_mut().enable_all_checks(true),
            // The enclosing document has passed the limits of the parser that accepted it.
            Input::Fragment => {
                reader.resolver_mut().set_max_namespace_bindings(usize::MAX);
            }
        }
        let (mut open, mut roots) = (Vec::<Self>::new(), Vec::new());
        loop {
            let at = usize::try_from(reader.buffer_position()).ok()?;
            let event = reader.read_event().ok()?;
            let end = usize::try_from(reader.buffer_position()).ok()?;
            let closed = match event {
                Event::Eof => return open.is_empty().then_some(roots),
                Event::DocType(_) => return None,
                Event::Start(tag) => {
                    let element = Self::begin(&reader, &tag, at, input)?;
                    open.push(Self {
                        content_range: Some(end..end),
                        ..element
                    });
                    continue;
                }
                Event::Empty(tag) => Self::begin(&reader, &tag, at, input)?,
                Event::End(_) => {
                    let mut element = open.pop()?;
                    element.content_range.as_mut()?.end = at;
                    element
                }
                _ => continue,
            };
            let closed = Self {
                range: closed.range.start..end,
                ..closed
            };
            match open.last_mut() {
                Some(parent) => parent.children.push(closed),
                None => roots.push(closed),
            }
        }
    }

    fn begin(reader: &NsReader<&[u8]>, tag: &BytesStart, at: usize, input: Input) -> Option<Self> {
        let (namespace, name) = reader.resolver().resolve_element(tag.name());
        let namespace = match namespace {
            ResolveResult::Unbound => "",
            ResolveResult::Bound(Namespace(name)) => name,
            ResolveResult::Unknown(_) if input == Input::Fragment => "",
            ResolveResult::Unknown(_) => return None,
        };
        let (mut attributes, mut raw_attributes) = (Vec::new(), Vec::new());
        for attribute in tag.attributes() {
            let attribute = attribute.ok()?;
            let (of, _) = reader.resolver().resolve_attribute(attribute.key);
            let value = attribute.normalized_value(XmlVersion::Implicit1_0).ok()?;
            if input == Input::Document && matches!(of, ResolveResult::Unknown(_)) {
                return None;
            }
            raw_attributes.push((
                attribute.key.as_ref().to_owned(),
                attribute.value.to_string(),
            ));
            if attribute.key.as_ref() != "xmlns" {
                attributes.push((attribute.key.as_ref().to_owned(), value.into_owned()));
            }
        }
        Some(Self {
            tag: tag.name().as_ref().to_owned(),
            name: name.as_ref().to_owned(),
            namespace: namespace.to_owned(),
            attributes,
            raw_attributes,
            range: at..at,
            ..Self::default()
        })
    }

    /// The first child that has this name and the same namespace as this element.
    pub fn child(&self, name: &str) -> Option<&Self> {
        let is_match = |child: &&Self| child.name == name && child.namespace == self.namespace;
        self.children.iter().find(is_match)
    }

    pub fn attribute(&self, name: &str) -> Option<&str> {
        let found = self.attributes.iter().find(|(key, _)| key == name);
        found.map(|(_, value)| value.as_str())
    }

    /// The element's content, as a slice of the document's text.
    pub fn content<'t>(&self, text: &'t str) -> &'t str {
        let content_range = self.content_range.clone().unwrap_or_default();
        text.get(content_range).unwrap_or_default()
    }

    /// The element's content, trimmed and then unescaped. It stays escaped if it has an unknown
    /// entity.
    pub fn trimmed_text<'t>(&self, text: &'t str) -> Cow<'t, str> {
        let content = self.content(text).trim();
        unescape(content).unwrap_or(Cow::Borrowed(content))
    }

    /// The whole element, as a slice of the document's text.
    pub fn source<'t>(&self, text: &'t str) -> &'t str {
        text.get(self.range.clone()).unwrap_or_default()
    }
}

/// Appends ` name='value'`.
pub fn write_attribute(out: &mut String, name: &str, value: &str) {
    super::text::attribute(out, "", name, value);
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;

    #[test]
    fn elements_are_located_by_byte_range() {
        let text =
            "<?xml version='1.0'?>\n<v:a xmlns:v='n' x='1 &amp; 2'>t<v:b>in &lt;</v:b><c/></v:a>";
        let root = ElementSpan::parse(text).unwrap();
        assert_eq!((root.name.as_str(), root.namespace.as_str()), ("a", "n"));
        assert_eq!(root.attribute("x"), Some("1 & 2"));
        let child = root.child("b").unwrap();
        assert_eq!(child.source(text), "<v:b>in &lt;</v:b>");
        assert_eq!(child.content(text), "in &lt;");
        let empty = &root.children[1];
        assert_eq!((empty.source(text), &empty.content_range), ("<c/>", &None));
        assert!(root.child("c").is_none(), "it has another namespace");
    }

    #[test]
    fn a_fragment_can_have_several_elements_and_undeclared_prefixes() {
        let text = "t<p:a q:b=\"&lt;\"/><!-- c --><?d?><e>f</e>";
        let elements = ElementSpan::parse_fragment(text).unwrap();
        let sources: Vec<_> = elements.iter().map(|one| one.source(text)).collect();
        assert_eq!(sources, ["<p:a q:b=\"&lt;\"/>", "<e>f</e>"]);
        let raw = ("q:b".to_owned(), "&lt;".to_owned());
        assert_eq!(elements[0].raw_attributes, [raw]);
        assert_eq!(ElementSpan::parse_fragment("<a><b></a>"), None);
    }

    #[test]
    fn malformed_documents_are_rejected() {
        for text in [
            "",
            "x",
            "<a>",
            "<a></b>",
            "<a/><b/>",
            "<p:a/>",
            "<a p:b='1'/>",
            "<!DOCTYPE a><a/>",
        ] {
            assert_eq!(ElementSpan::parse(text), None, "{text}");
        }
    }
}
