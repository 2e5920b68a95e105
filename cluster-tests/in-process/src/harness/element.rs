//! XML as a client receives it, read by another parser than the server's.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

const STANZA_ERRORS: &str = "urn:ietf:params:xml:ns:xmpp-stanzas";

/// An element. It is printed as its source text.
#[derive(Clone, PartialEq, Eq)]
pub(crate) struct Element {
    pub name: String,
    pub namespace: String,
    /// By local name.
    pub attributes: BTreeMap<String, String>,
    pub children: Vec<Element>,
    /// The text before the first child.
    pub text: String,
    pub source: String,
}

impl Element {
    /// Parses one top-level element of a client stream.
    #[track_caller]
    pub(crate) fn parse(source: &str) -> Self {
        let stream = format!(
            "<s xmlns='jabber:client' xmlns:stream='http://etherx.jabber.org/streams'>{source}</s>"
        );
        let document = roxmltree::Document::parse(&stream).expect(source);
        Self::of(document.root_element().first_element_child().unwrap())
    }

    fn of(node: roxmltree::Node) -> Self {
        let attributes = node.attributes();
        let attributes = attributes.map(|one| (one.name().to_owned(), one.value().to_owned()));
        let children = node.children().filter(roxmltree::Node::is_element);
        Self {
            name: node.tag_name().name().to_owned(),
            namespace: node.tag_name().namespace().unwrap_or_default().to_owned(),
            attributes: attributes.collect(),
            children: children.map(Self::of).collect(),
            text: node.text().unwrap_or_default().to_owned(),
            source: node.document().input_text()[node.range()].to_owned(),
        }
    }

    pub(crate) fn get(&self, attribute: &str) -> Option<&str> {
        self.attributes.get(attribute).map(String::as_str)
    }

    /// An attribute that must exist.
    #[track_caller]
    pub(crate) fn attr(&self, attribute: &str) -> &str {
        let Some(value) = self.get(attribute) else {
            panic!("no {attribute} in {self:?}")
        };
        value
    }

    pub(crate) fn child(&self, name: &str) -> Option<&Self> {
        self.children.iter().find(|child| child.name == name)
    }

    /// A child that must exist in this namespace.
    #[track_caller]
    pub(crate) fn child_in(&self, namespace: &str, name: &str) -> &Self {
        let is_it = |child: &&Self| child.namespace == namespace && child.name == name;
        let Some(child) = self.children.iter().find(is_it) else {
            panic!("no {name} of {namespace} in {self:?}")
        };
        child
    }

    /// The descendants with this local name, in document order.
    pub(crate) fn all(&self, name: &str) -> Vec<&Self> {
        let mut found = Vec::new();
        for child in &self.children {
            found.extend((child.name == name).then_some(child));
            found.extend(child.all(name));
        }
        found
    }

    /// An attribute of each descendant with this local name.
    pub(crate) fn attrs_of(&self, name: &str, attribute: &str) -> Vec<&str> {
        let descendants = self.all(name).into_iter();
        descendants.map(|one| one.attr(attribute)).collect()
    }

    /// The only descendant with this local name.
    #[track_caller]
    pub(crate) fn one(&self, name: &str) -> &Self {
        let [found] = self.all(name)[..] else {
            panic!("not exactly one {name} in {self:?}")
        };
        found
    }

    pub(crate) fn has(&self, name: &str) -> bool {
        !self.all(name).is_empty()
    }

    pub(crate) fn body(&self) -> Option<&str> {
        let is_body = |child: &&Self| child.name == "body" && child.namespace == self.namespace;
        Some(&self.children.iter().find(is_body)?.text)
    }

    /// The body of a message, or the name of the element that stands in for it.
    pub(crate) fn content(&self) -> &str {
        const NAMES: [&str; 5] = [
            "retracted",
            "retract",
            "reactions",
            "displayed",
            "encrypted",
        ];
        let stand_in = NAMES.into_iter().find(|name| self.has(name));
        self.body().or(stand_in).expect(&self.source)
    }

    /// The error condition (RFC 6120, section 8.3.3).
    pub(crate) fn error(&self) -> Option<&str> {
        let mut children = self.child("error")?.children.iter();
        Some(&children.find(|one| one.namespace == STANZA_ERRORS)?.name)
    }

    /// The id of a message in the archive (XEP-0359).
    #[track_caller]
    pub(crate) fn stanza_id(&self) -> &str {
        self.one("stanza-id").attr("id")
    }

    /// The status codes of multi-user chat (XEP-0045).
    pub(crate) fn codes(&self) -> BTreeSet<u16> {
        let code = |status: &Self| Some(status.get("code")?.parse().unwrap());
        self.all("status").into_iter().filter_map(code).collect()
    }

    pub(crate) fn matches(&self, pattern: &Pattern) -> bool {
        let mut attributes = pattern.attributes.iter();
        self.name == pattern.name
            && attributes.all(|(name, value)| self.get(name) == Some(value))
            && pattern.descendants.iter().all(|name| self.has(name))
            && pattern.code.is_none_or(|code| self.codes().contains(&code))
    }
}

impl fmt::Debug for Element {
    fn fmt(&self, formatter: &mut fmt::Formatter) -> fmt::Result {
        formatter.write_str(&self.source)
    }
}

/// Describes the stanza that a test waits for.
#[derive(Clone, Debug, Default)]
pub(crate) struct Pattern<'a> {
    name: &'a str,
    attributes: Vec<(&'a str, &'a str)>,
    descendants: Vec<&'a str>,
    code: Option<u16>,
}

pub(crate) fn message<'a>() -> Pattern<'a> {
    Pattern::named("message")
}

pub(crate) fn presence<'a>() -> Pattern<'a> {
    Pattern::named("presence")
}

pub(crate) fn iq<'a>() -> Pattern<'a> {
    Pattern::named("iq")
}

impl<'a> Pattern<'a> {
    pub(crate) fn named(name: &'a str) -> Self {
        Self {
            name,
            ..Self::default()
        }
    }

    pub(crate) fn attr(mut self, name: &'a str, value: &'a str) -> Self {
        self.attributes.push((name, value));
        self
    }

    pub(crate) fn id(self, id: &'a str) -> Self {
        self.attr("id", id)
    }

    pub(crate) fn of_type(self, kind: &'a str) -> Self {
        self.attr("type", kind)
    }

    pub(crate) fn from(self, sender: &'a str) -> Self {
        self.attr("from", sender)
    }

    pub(crate) fn having(mut self, descendant: &'a str) -> Self {
        self.descendants.push(descendant);
        self
    }

    pub(crate) fn code(mut self, code: u16) -> Self {
        self.code = Some(code);
        self
    }
}
