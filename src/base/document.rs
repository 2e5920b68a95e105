//! Locates the elements of a stored XML document by byte range.
//!
//! XML that clients have stored is returned verbatim, so edits splice the text and leave the rest
//! untouched.

use std::ops::Range;

use quick_xml::XmlVersion;
use quick_xml::events::{BytesStart, Event};
use quick_xml::name::{Namespace, ResolveResult};
use quick_xml::reader::NsReader;

use super::xml::{EscapeContext, escape};

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Element {
    /// The qualified name as written, with its prefix if any.
    pub tag: String,
    /// The local name, without a prefix.
    pub name: String,
    pub namespace: String,
    /// Names as written, excluding the default namespace declaration. Values are unescaped.
    pub attributes: Vec<(String, String)>,
    /// The byte range of the whole element.
    pub range: Range<usize>,
    /// The byte range of its content; `None` if it is self-closing.
    pub content_range: Option<Range<usize>>,
    pub children: Vec<Self>,
}

impl Element {
    /// Parses a document and returns its root; `None` if it is malformed or has a DTD.
    pub fn parse(text: &str) -> Option<Self> {
        let mut reader = NsReader::from_str(text);
        reader.config_mut().enable_all_checks(true);
        let (mut open, mut root) = (Vec::<Self>::new(), None);
        loop {
            let at = usize::try_from(reader.buffer_position()).ok()?;
            let event = reader.read_event().ok()?;
            let end = usize::try_from(reader.buffer_position()).ok()?;
            let closed = match event {
                Event::Eof => return root.filter(|_| open.is_empty()),
                Event::DocType(_) => return None,
                Event::Start(tag) => {
                    let element = Self::begin(&reader, &tag, at)?;
                    open.push(Self {
                        content_range: Some(end..end),
                        ..element
                    });
                    continue;
                }
                Event::Empty(tag) => Self::begin(&reader, &tag, at)?,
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
                None if root.is_none() => root = Some(closed),
                None => return None,
            }
        }
    }

    fn begin(reader: &NsReader<&[u8]>, tag: &BytesStart, at: usize) -> Option<Self> {
        let (namespace, name) = reader.resolver().resolve_element(tag.name());
        let namespace = match namespace {
            ResolveResult::Unbound => "",
            ResolveResult::Bound(Namespace(name)) => name,
            ResolveResult::Unknown(_) => return None,
        };
        let mut attributes = Vec::new();
        for attribute in tag.attributes() {
            let attribute = attribute.ok()?;
            let (of, _) = reader.resolver().resolve_attribute(attribute.key);
            let value = attribute.normalized_value(XmlVersion::Implicit1_0).ok()?;
            if matches!(of, ResolveResult::Unknown(_)) {
                return None;
            }
            if attribute.key.as_ref() != "xmlns" {
                attributes.push((attribute.key.as_ref().to_owned(), value.into_owned()));
            }
        }
        Some(Self {
            tag: tag.name().as_ref().to_owned(),
            name: name.as_ref().to_owned(),
            namespace: namespace.to_owned(),
            attributes,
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

    /// The whole element, as a slice of the document's text.
    pub fn source<'t>(&self, text: &'t str) -> &'t str {
        text.get(self.range.clone()).unwrap_or_default()
    }
}

/// Appends ` name='value'`.
pub fn write_attribute(out: &mut String, name: &str, value: &str) {
    out.push(' ');
    out.push_str(name);
    out.push_str("='");
    escape(out, value, EscapeContext::Attribute);
    out.push('\'');
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;

    #[test]
    fn elements_are_located_by_byte_range() {
        let text =
            "<?xml version='1.0'?>\n<v:a xmlns:v='n' x='1 &amp; 2'>t<v:b>in &lt;</v:b><c/></v:a>";
        let root = Element::parse(text).unwrap();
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
            assert_eq!(Element::parse(text), None, "{text}");
        }
    }
}
