//! Serialises XML for clients. It escapes everything, so that no text can become markup.

use std::borrow::Cow;
use std::fmt;
use std::sync::OnceLock;

use hearth_base::xml::{EscapeContext, escape};

use super::element::{Attribute, Element, Node};
use crate::{StanzaClass, ns};

/// The transport of a stream, which determines the namespaces that its XML must declare.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Transport {
    /// One document for the whole stream: stanzas inherit its default namespace.
    Tcp,
    /// Each message is a document of its own and declares its namespaces.
    WebSocket,
}

impl Element {
    /// Appends the element as it is sent on a stream.
    pub fn write(&self, transport: Transport, out: &mut String) {
        self.write_up_to(usize::MAX, transport, out);
    }

    /// The size of the element as it is stored and sent, or `None` if that is more than `max`.
    ///
    /// It can be far more than what was received: special characters are escaped, and an element that
    /// had a prefix declares its whole namespace.
    pub fn written_len(&self, max: usize) -> Option<usize> {
        let mut text = String::with_capacity(512);
        self.write_up_to(max, Transport::Tcp, &mut text);
        Some(text.len()).filter(|len| *len <= max)
    }

    fn write_up_to(&self, max: usize, transport: Transport, out: &mut String) {
        let mut writer = Writer {
            out,
            max,
            declared: Vec::new(),
        };
        match transport {
            _ if self.is_stream_level() => writer.stream_element(self, transport),
            Transport::Tcp => writer.element(self, ns::CLIENT),
            Transport::WebSocket => writer.element(self, ""),
        }
    }

    /// Whether this is a stream-level element built by the server. An element from a client may
    /// bind the `stream` prefix to something else.
    fn is_stream_level(&self) -> bool {
        self.namespace == ns::STREAMS && self.attr_in(ns::XMLNS, "stream").is_none()
    }
}

/// The element as a document of its own.
impl fmt::Display for Element {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut text = String::new();
        self.write(Transport::WebSocket, &mut text);
        f.write_str(&text)
    }
}

/// A stanza that is serialised once and sent to many recipients, with `to` inserted for each.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StanzaText {
    text: Box<str>,
    /// The offset at which attributes can be inserted: just after the stanza's name.
    insert_at: usize,
    class: OnceLock<StanzaClass>,
}

impl StanzaText {
    /// Writes a stanza without its `to`.
    pub fn new(mut stanza: Element) -> Self {
        stanza.remove_attr("to");
        Self::addressed(&stanza)
    }

    /// Writes a stanza with its `to`.
    pub fn addressed(stanza: &Element) -> Self {
        let mut text = String::with_capacity(512);
        stanza.write(Transport::Tcp, &mut text);
        Self::written(text, stanza.name().len())
    }

    fn written(text: String, name: usize) -> Self {
        Self {
            text: text.into(),
            insert_at: 1 + name,
            class: OnceLock::new(),
        }
    }

    /// Wraps a stanza that another node has serialised.
    pub fn from_serialized(text: String) -> Self {
        let name = text.trim_start_matches('<');
        let name = name.find([' ', '>', '/']).unwrap_or_default();
        Self::written(text, name)
    }

    /// Completes a message from the archive: adds its addresses and appends `extra`.
    pub fn archived(message: &str, from: &str, to: Option<&str>, extra: &[Element]) -> Self {
        const NAME: &str = "message";
        let mut text = String::with_capacity(message.len() + 256);
        let rest = message.strip_prefix("<message").unwrap_or_default();
        let (rest, is_empty) = match rest.strip_suffix("</message>") {
            Some(rest) => (rest, false),
            None => (rest.strip_suffix("/>").unwrap_or_default(), true),
        };
        text.push_str("<message");
        attribute(&mut text, "", "from", from);
        if let Some(to) = to {
            attribute(&mut text, "", "to", to);
        }
        text.push_str(rest);
        if is_empty {
            text.push('>');
        }
        for element in extra {
            element.write(Transport::Tcp, &mut text);
        }
        text.push_str("</message>");
        Self::written(text, NAME.len())
    }

    /// The name of the element: `message`, `presence` or `iq`.
    pub fn name(&self) -> &str {
        self.text.get(1..self.insert_at).unwrap_or_default()
    }

    /// Parses a message or a presence, once for all recipients.
    pub fn class(&self) -> &StanzaClass {
        self.class.get_or_init(|| match self.name() {
            "iq" => StanzaClass::Other,
            _ => Element::stored(&self.to_document())
                .map_or(StanzaClass::Other, |stanza| StanzaClass::of(&stanza)),
        })
    }

    /// The stanza as a document of its own.
    pub fn to_document(&self) -> String {
        let mut text = String::with_capacity(self.text.len() + 32);
        self.write(None, Transport::WebSocket, &mut text);
        text
    }

    /// The stanza as it is sent to other nodes.
    pub fn as_str(&self) -> &str {
        &self.text
    }

    /// Appends the stanza addressed to `to`, or without adding an address if that is `None`.
    pub fn write(&self, to: Option<&str>, transport: Transport, out: &mut String) {
        let (name, rest) = self.text.split_at(self.insert_at);
        out.push_str(name);
        if transport == Transport::WebSocket && !rest.starts_with(" xmlns='") {
            attribute(out, "", "xmlns", ns::CLIENT);
        }
        if let Some(to) = to {
            attribute(out, "", "to", to);
        }
        out.push_str(rest);
    }

    /// The size in bytes, before `to` is inserted.
    pub fn size(&self) -> usize {
        self.text.len()
    }
}

struct Writer<'e, 'o> {
    out: &'o mut String,
    /// Once `out` is longer, the remaining nodes are skipped.
    max: usize,
    /// The prefixes in scope and their namespaces, outermost first.
    declared: Vec<(Cow<'e, str>, &'e str)>,
}

impl<'e> Writer<'e, '_> {
    /// Writes an element whose parent has the default namespace `parent_default`.
    fn element(&mut self, element: &'e Element, parent_default: &str) {
        self.out.push('<');
        self.out.push_str(&element.name);
        if element.namespace != parent_default {
            attribute(self.out, "", "xmlns", &element.namespace);
        }
        self.rest(element, &element.name, &element.namespace);
    }

    /// Writes an element of the stream itself. Clients expect the prefix `stream`, which a stream
    /// over TCP has declared.
    fn stream_element(&mut self, element: &'e Element, transport: Transport) {
        let name = format!("stream:{}", element.name);
        self.out.push('<');
        self.out.push_str(&name);
        let default = match transport {
            Transport::Tcp => ns::CLIENT,
            Transport::WebSocket => {
                attribute(self.out, "xmlns:", "stream", ns::STREAMS);
                ""
            }
        };
        self.rest(element, &name, default);
    }

    /// Writes everything after the name and the default namespace declaration.
    fn rest(&mut self, element: &'e Element, name: &str, default: &str) {
        let declared = self.declared.len();
        let declarations = element
            .attributes
            .iter()
            .filter(|one| one.namespace == ns::XMLNS);
        self.declared
            .extend(declarations.map(|one| (one.name.as_str().into(), one.value.as_str())));
        for one in &element.attributes {
            self.attribute(one);
        }
        if element.nodes.is_empty() {
            self.out.push_str("/>");
        } else {
            self.out.push('>');
            self.nodes(&element.nodes, default);
            self.out.push_str("</");
            self.out.push_str(name);
            self.out.push('>');
        }
        self.declared.truncate(declared);
    }

    fn nodes(&mut self, nodes: &'e [Node], default: &str) {
        for node in nodes {
            if self.out.len() > self.max {
                return;
            }
            match node {
                Node::Element(child) => self.element(child, default),
                Node::Text(text) => escape(self.out, text, EscapeContext::Text),
                Node::Serialized(text) => self.out.push_str(text),
            }
        }
    }

    fn attribute(&mut self, one: &'e Attribute) {
        match one.namespace.as_str() {
            "" => attribute(self.out, "", &one.name, &one.value),
            ns::XML => attribute(self.out, "xml:", &one.name, &one.value),
            ns::XMLNS => attribute(self.out, "xmlns:", &one.name, &one.value),
            namespace => {
                let prefix = self.prefix(namespace);
                attribute(self.out, &prefix, &one.name, &one.value);
            }
        }
    }

    /// The prefix in scope for a namespace, with its colon. Declares one if there is none.
    fn prefix(&mut self, namespace: &'e str) -> String {
        let known = self.declared.iter().enumerate().rev();
        let mut known = known
            .filter(|(at, (prefix, other))| *other == namespace && !self.is_shadowed(*at, prefix));
        if let Some((_, (prefix, _))) = known.next() {
            return format!("{prefix}:");
        }
        let is_new = |prefix: &String| self.declared.iter().all(|(other, _)| other != prefix);
        let mut candidates = (1..).map(|n| format!("ns{n}"));
        let prefix = candidates.find(is_new).unwrap_or_default();
        attribute(self.out, "xmlns:", &prefix, namespace);
        self.declared.push((prefix.clone().into(), namespace));
        prefix + ":"
    }

    /// Whether an inner declaration shadows the prefix.
    fn is_shadowed(&self, at: usize, prefix: &str) -> bool {
        self.declared[at + 1..]
            .iter()
            .any(|(nearer, _)| nearer == prefix)
    }
}

/// Writes ` prefix:name='value'`.
pub(super) fn attribute(out: &mut String, prefix: &str, name: &str, value: &str) {
    out.push(' ');
    out.push_str(prefix);
    out.push_str(name);
    out.push_str("='");
    escape(out, value, EscapeContext::Attribute);
    out.push('\'');
}
