//! The XML element tree that stanzas are made of. It preserves everything that a client sent, so a
//! stanza can be forwarded unchanged.

use std::borrow::Cow;

use rxml::Namespace;
use rxml::strings::CompactString;

use crate::ns;

/// An element: its name, namespace, attributes and child nodes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Element {
    pub(super) name: CompactString,
    pub(super) namespace: Namespace<'static>,
    pub(super) attributes: Vec<Attribute>,
    pub(super) nodes: Vec<Node>,
}

/// An attribute. Most have no namespace; declarations of prefixes are attributes in [`ns::XMLNS`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Attribute {
    pub(super) namespace: Namespace<'static>,
    pub(super) name: CompactString,
    pub(super) value: String,
}

/// A child node of an element.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Node {
    /// Another element.
    Element(Element),
    /// Text, unescaped.
    Text(String),
    /// Well-formed XML that is written verbatim.
    Serialized(String),
}

/// Reading.
impl Element {
    /// The name without a prefix.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// The namespace; empty if there is none.
    pub fn namespace(&self) -> &str {
        &self.namespace
    }

    /// Whether the element has this name in this namespace.
    pub fn is(&self, name: &str, namespace: &str) -> bool {
        self.name == name && self.namespace == namespace
    }

    /// The value of an attribute without a namespace.
    pub fn attr(&self, name: &str) -> Option<&str> {
        self.attr_in("", name)
    }

    /// The value of an attribute in a namespace.
    pub fn attr_in(&self, namespace: &str, name: &str) -> Option<&str> {
        let found = self
            .attributes
            .iter()
            .find(|attribute| attribute.is(namespace, name));
        found.map(|attribute| attribute.value.as_str())
    }

    /// The element's own `xml:lang` attribute.
    pub fn lang(&self) -> Option<&str> {
        self.attr_in(ns::XML, "lang")
    }

    /// The child elements.
    pub fn children(&self) -> impl Iterator<Item = &Element> {
        self.nodes.iter().filter_map(|node| match node {
            Node::Element(child) => Some(child),
            Node::Text(_) | Node::Serialized(_) => None,
        })
    }

    /// The first child element with this name and namespace.
    pub fn child(&self, name: &str, namespace: &str) -> Option<&Element> {
        self.children().find(|child| child.is(name, namespace))
    }

    /// The text directly in this element.
    pub fn text(&self) -> Cow<'_, str> {
        let mut texts = self.nodes.iter().filter_map(|node| match node {
            Node::Text(text) => Some(text.as_str()),
            Node::Element(_) | Node::Serialized(_) => None,
        });
        let first = texts.next().unwrap_or_default();
        texts.fold(Cow::Borrowed(first), |whole, more| whole + more)
    }

    /// The text in this element and in all its descendants.
    pub fn text_content(&self) -> String {
        let texts = self.nodes.iter().map(|node| match node {
            Node::Text(text) => text.clone(),
            Node::Element(child) => child.text_content(),
            Node::Serialized(_) => String::new(),
        });
        texts.collect()
    }
}

/// Building.
impl Element {
    /// An empty element.
    pub fn new(name: &'static str, namespace: &'static str) -> Self {
        Self {
            name: CompactString::const_new(name),
            namespace: Namespace::from_str(namespace),
            attributes: Vec::new(),
            nodes: Vec::new(),
        }
    }

    /// Sets an attribute, replacing one of the same name.
    #[must_use]
    pub fn with_attr(mut self, name: &'static str, value: impl Into<String>) -> Self {
        self.set_attr(name, value);
        self
    }

    /// Sets an attribute if there is a value.
    #[must_use]
    pub fn with_optional_attr(self, name: &'static str, value: Option<impl Into<String>>) -> Self {
        match value {
            Some(value) => self.with_attr(name, value),
            None => self,
        }
    }

    /// Sets `xml:lang`.
    #[must_use]
    pub fn with_lang(mut self, language: impl Into<String>) -> Self {
        self.set_attr_in(ns::XML, "lang", language.into());
        self
    }

    /// Appends a child element.
    #[must_use]
    pub fn with_child(mut self, child: Self) -> Self {
        self.push(child);
        self
    }

    /// Appends child elements.
    #[must_use]
    pub fn with_children(mut self, children: impl IntoIterator<Item = Self>) -> Self {
        self.nodes.extend(children.into_iter().map(Node::Element));
        self
    }

    /// Appends well-formed XML that is written verbatim. Its elements inherit this element's
    /// namespace unless they declare their own.
    #[must_use]
    pub fn with_serialized(mut self, element: String) -> Self {
        self.nodes.push(Node::Serialized(element));
        self
    }

    /// Appends text.
    #[must_use]
    pub fn with_text(mut self, text: impl Into<String>) -> Self {
        self.nodes.push(Node::Text(text.into()));
        self
    }
}

/// Changing.
impl Element {
    /// Sets an attribute that has no namespace.
    pub fn set_attr(&mut self, name: &'static str, value: impl Into<String>) {
        self.set_attr_in("", name, value.into());
    }

    pub(super) fn set_attr_in(
        &mut self,
        namespace: &'static str,
        name: &'static str,
        value: String,
    ) {
        let same = |attribute: &&mut Attribute| attribute.is(namespace, name);
        match self.attributes.iter_mut().find(same) {
            Some(attribute) => attribute.value = value,
            None => self.attributes.push(Attribute {
                namespace: Namespace::from_str(namespace),
                name: CompactString::const_new(name),
                value,
            }),
        }
    }

    /// Removes an attribute that has no namespace.
    pub fn remove_attr(&mut self, name: &str) {
        self.attributes.retain(|attribute| !attribute.is("", name));
    }

    /// Appends a child element.
    pub fn push(&mut self, child: Self) {
        self.nodes.push(Node::Element(child));
    }

    /// Keeps only the child elements for which `keep` returns true. Text is kept.
    pub fn retain_children(&mut self, mut keep: impl FnMut(&Self) -> bool) {
        self.nodes.retain(|node| match node {
            Node::Element(child) => keep(child),
            Node::Text(_) | Node::Serialized(_) => true,
        });
    }
}

impl Attribute {
    /// Whether the attribute has this name in this namespace.
    pub(super) fn is(&self, namespace: &str, name: &str) -> bool {
        self.name == name && self.namespace == namespace
    }
}
