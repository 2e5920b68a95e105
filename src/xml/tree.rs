//! Builds elements from parser events and resolves their namespaces. Limits are checked along the
//! way, so input that is too deep or too large is rejected before it uses memory.

use rxml::strings::{CompactString, NcName};
use rxml::{Namespace, RawEvent, RawQName};

use super::element::{Attribute, Element, Node};
use super::errors::{StreamCondition, StreamError};
use super::limits::Limits;
use crate::ns;

/// A completed unit of the document.
#[derive(Debug)]
pub(super) enum Part {
    /// The start tag of a frame, and the default namespace that it declares.
    Root(Element, Namespace<'static>),
    /// A whole element.
    Element(Element),
    /// The end tag of a frame.
    End,
}

/// Decides from an element and the number of enclosing frames whether it is a frame. A frame, such
/// as the stream root, is reported at its start tag, and its children are reported one by one.
pub(super) type IsFrame = fn(&Element, usize) -> bool;

/// The stack of open elements.
#[derive(Debug)]
pub(super) struct Tree {
    limits: Limits,
    is_frame: IsFrame,
    /// The enclosing frames, outermost first: the default namespace of each, and how many prefixes
    /// are declared outside it.
    frames: Vec<(Namespace<'static>, usize)>,
    open: Vec<OpenElement>,
    tag: StartTag,
    /// The prefixes in scope, outermost first.
    prefixes: Vec<(CompactString, Namespace<'static>)>,
    nodes: u32,
    alias: Option<Alias>,
}

/// A namespace that is read as `jabber:client`.
#[derive(Clone, Copy, Debug)]
pub(super) enum Alias {
    Component,
    Server,
}

impl Alias {
    fn namespace(self) -> &'static str {
        match self {
            Self::Component => ns::COMPONENT,
            Self::Server => ns::SERVER,
        }
    }
}

#[derive(Debug)]
struct OpenElement {
    element: Element,
    /// The default namespace within it.
    default: Namespace<'static>,
    /// How many prefixes there are outside it.
    prefixes: usize,
}

/// A start tag being read. Its prefixes are resolved once all its declarations are known.
#[derive(Debug, Default)]
struct StartTag {
    prefix: Option<NcName>,
    name: CompactString,
    attributes: Vec<Attribute>,
    /// Which attributes have which prefix.
    prefixed: Vec<(usize, NcName)>,
    default: Option<Namespace<'static>>,
    /// How many prefixes it declares.
    prefixes: usize,
}

impl Tree {
    /// For a stream that is one document: its root is reported first, and then what is in it.
    pub(super) fn for_stream(limits: Limits) -> Self {
        Self::for_frames(limits, |_, around| around == 0)
    }

    /// For a document that is one element.
    pub(super) fn for_element(limits: Limits) -> Self {
        Self::for_frames(limits, |_, _| false)
    }

    /// For a document that is too large to hold as one element.
    pub(super) fn for_frames(limits: Limits, is_frame: IsFrame) -> Self {
        Self {
            limits,
            is_frame,
            frames: Vec::new(),
            open: Vec::new(),
            tag: StartTag::default(),
            prefixes: Vec::new(),
            nodes: 0,
            alias: None,
        }
    }

    /// For a stream whose stanzas are in another namespace. They then look like those of a client.
    pub(super) fn with_alias(limits: Limits, alias: Alias) -> Self {
        Self {
            alias: Some(alias),
            ..Self::for_stream(limits)
        }
    }

    pub(super) fn relax(&mut self, limits: Limits) {
        self.limits = limits;
    }

    /// Frees buffers that are needed only during parsing.
    pub(super) fn release(&mut self) {
        self.open.shrink_to_fit();
        self.prefixes.shrink_to_fit();
    }

    /// Handles the next parser event.
    pub(super) fn add(&mut self, event: RawEvent) -> Result<Option<Part>, StreamError> {
        match event {
            RawEvent::XmlDeclaration(..) => {}
            RawEvent::ElementHeadOpen(_, name) => self.begin(name)?,
            RawEvent::Attribute(_, name, value) => self.attribute(name, value)?,
            RawEvent::ElementHeadClose(_) => return self.enter(),
            RawEvent::Text(_, text) => self.text(text)?,
            RawEvent::ElementFoot(_) => return Ok(self.leave()),
        }
        Ok(None)
    }

    fn begin(&mut self, (prefix, name): RawQName) -> Result<(), StreamError> {
        check_limit(
            self.open.len() + 1,
            self.limits.depth as usize,
            "elements are nested too deeply",
        )?;
        self.tag = StartTag {
            prefix,
            name: name.into(),
            ..StartTag::default()
        };
        self.count()
    }

    fn attribute(&mut self, name: RawQName, value: String) -> Result<(), StreamError> {
        self.count()?;
        match name {
            (None, name) if name == "xmlns" => self.declare_default(value),
            (Some(prefix), name) if prefix == "xmlns" => self.declare_prefix(name, value),
            (prefix, name) => {
                self.tag
                    .prefixed
                    .extend(prefix.map(|prefix| (self.tag.attributes.len(), prefix)));
                self.keep_attribute(Namespace::NONE, name, value)
            }
        }
    }

    fn declare_default(&mut self, value: String) -> Result<(), StreamError> {
        let namespace = match self.alias.map(Alias::namespace) == Some(&*value) {
            true => Namespace::from_str(ns::CLIENT),
            false => declared(value)?,
        };
        match self.tag.default.replace(namespace) {
            None => Ok(()),
            Some(_) => Err(StreamCondition::NotWellFormed.into()),
        }
    }

    fn declare_prefix(&mut self, prefix: NcName, value: String) -> Result<(), StreamError> {
        self.prefixes
            .push((prefix.clone().into(), declared(value.clone())?));
        self.tag.prefixes += 1;
        check_limit(
            self.prefixes.len(),
            self.limits.prefixes as usize,
            "there are too many prefixes",
        )?;
        self.keep_attribute(Namespace::XMLNS, prefix, value)
    }

    fn keep_attribute(
        &mut self,
        namespace: Namespace<'static>,
        name: NcName,
        value: String,
    ) -> Result<(), StreamError> {
        let attributes = &mut self.tag.attributes;
        attributes.push(Attribute {
            namespace,
            name: name.into(),
            value,
        });
        check_limit(
            attributes.len(),
            self.limits.attributes as usize,
            "an element has too many attributes",
        )
    }

    /// Handles the end of a start tag.
    fn enter(&mut self) -> Result<Option<Part>, StreamError> {
        let tag = std::mem::take(&mut self.tag);
        let default = tag.default.unwrap_or_else(|| self.inherited_default());
        let mut attributes = tag.attributes;
        for (at, prefix) in tag.prefixed {
            attributes[at].namespace = self.resolve(&prefix)?;
        }
        reject_duplicates(&attributes)?;
        let namespace = tag
            .prefix
            .map_or_else(|| Ok(default.clone()), |one| self.resolve(&one))?;
        let element = Element {
            name: tag.name,
            namespace,
            attributes,
            nodes: Vec::new(),
        };
        let prefixes = self.prefixes.len() - tag.prefixes;
        if self.open.is_empty() && (self.is_frame)(&element, self.frames.len()) {
            self.frames.push((default.clone(), prefixes));
            self.nodes = 0;
            return Ok(Some(Part::Root(element, default)));
        }
        self.open.push(OpenElement {
            element,
            default,
            prefixes,
        });
        Ok(None)
    }

    /// Handles an end tag.
    fn leave(&mut self) -> Option<Part> {
        let Some(OpenElement {
            element, prefixes, ..
        }) = self.open.pop()
        else {
            let frame = self.frames.pop();
            self.prefixes
                .truncate(frame.map_or(0, |(_, prefixes)| prefixes));
            return Some(Part::End);
        };
        self.prefixes.truncate(prefixes);
        let Some(parent) = self.open.last_mut() else {
            self.nodes = 0;
            return Some(Part::Element(element));
        };
        parent.element.push(element);
        None
    }

    /// Appends text, which arrives in chunks. Only white space is allowed between stanzas.
    fn text(&mut self, text: String) -> Result<(), StreamError> {
        let Some(open) = self.open.last_mut() else {
            let is_whitespace = text.bytes().all(|byte| byte.is_ascii_whitespace());
            return if is_whitespace {
                Ok(())
            } else {
                Err(StreamCondition::BadFormat.into())
            };
        };
        if let Some(Node::Text(before)) = open.element.nodes.last_mut() {
            before.push_str(&text);
            return Ok(());
        }
        open.element.nodes.push(Node::Text(text));
        self.count()
    }

    /// The elements, attributes and texts of the part that is being read.
    pub(super) fn nodes(&self) -> usize {
        self.nodes as usize
    }

    fn count(&mut self) -> Result<(), StreamError> {
        self.nodes = self.nodes.saturating_add(1);
        check_limit(
            self.nodes as usize,
            self.limits.nodes,
            "there are too many elements and attributes",
        )
    }

    fn inherited_default(&self) -> Namespace<'static> {
        let frame = self.frames.last().map(|(default, _)| default);
        let around = self.open.last().map(|open| &open.default).or(frame);
        around.cloned().unwrap_or(Namespace::NONE)
    }

    /// The namespace that a prefix stands for here.
    fn resolve(&self, prefix: &str) -> Result<Namespace<'static>, StreamError> {
        if prefix == "xml" {
            return Ok(Namespace::XML);
        }
        let found = self
            .prefixes
            .iter()
            .rev()
            .find(|(known, _)| known == prefix);
        found
            .map(|(_, namespace)| namespace.clone())
            .ok_or(StreamCondition::NotWellFormed.into())
    }
}

/// Validates a namespace that a client declares. The `xmlns` namespace is rejected, because its
/// attributes would become declarations when they are serialised again.
fn declared(namespace: String) -> Result<Namespace<'static>, StreamError> {
    match namespace.as_str() {
        ns::CLIENT => Ok(Namespace::from_str(ns::CLIENT)),
        ns::STREAMS => Ok(Namespace::from_str(ns::STREAMS)),
        ns::XMLNS => Err(StreamCondition::NotWellFormed.into()),
        _ => Ok(Namespace::from(namespace)),
    }
}

/// Rejects an attribute that occurs twice, even under two different prefixes.
fn reject_duplicates(attributes: &[Attribute]) -> Result<(), StreamError> {
    for (at, one) in attributes.iter().enumerate() {
        if attributes[..at]
            .iter()
            .any(|before| before.is(&one.namespace, &one.name))
        {
            return Err(StreamCondition::NotWellFormed.into());
        }
    }
    Ok(())
}

fn check_limit(count: usize, max: usize, text: &'static str) -> Result<(), StreamError> {
    if count <= max {
        return Ok(());
    }
    Err(StreamError::new(StreamCondition::PolicyViolation).with_text(text))
}
