//! Streaming writer for XML documents that are larger than memory, such as the export of a whole
//! server.

use std::io::{self, Write};

use hearth_base::xml::{EscapeContext, escaped};

use super::text::attribute;

/// Attribute names and values. An attribute with an empty value is omitted.
pub(crate) type Attributes<'a> = &'a [(&'static str, &'a str)];

pub struct XmlWriter<'o>(&'o mut dyn Write);

impl<'o> XmlWriter<'o> {
    pub fn begin(out: &'o mut dyn Write) -> io::Result<Self> {
        out.write_all(b"<?xml version='1.0' encoding='UTF-8'?>\n")?;
        Ok(Self(out))
    }

    pub fn open(&mut self, name: &str, attributes: Attributes) -> io::Result<()> {
        self.tag(name, attributes, ">")
    }

    pub fn close(&mut self, name: &str) -> io::Result<()> {
        write!(self.0, "</{name}>")
    }

    pub fn empty(&mut self, name: &str, attributes: Attributes) -> io::Result<()> {
        self.tag(name, attributes, "/>")
    }

    /// Writes an element that contains only text.
    pub fn text(&mut self, name: &str, attributes: Attributes, text: &str) -> io::Result<()> {
        self.open(name, attributes)?;
        write!(self.0, "{}", escaped(text, EscapeContext::Text))?;
        self.close(name)
    }

    /// Writes well-formed XML verbatim.
    pub fn raw(&mut self, xml: &str) -> io::Result<()> {
        self.0.write_all(xml.as_bytes())
    }

    /// Writes a tag that ends with `end`. If `end` is empty, more attributes can follow.
    pub fn tag(&mut self, name: &str, attributes: Attributes, end: &str) -> io::Result<()> {
        let mut tag = format!("<{name}");
        for (name, value) in attributes.iter().filter(|(_, value)| !value.is_empty()) {
            attribute(&mut tag, "", name, value);
        }
        tag.push_str(end);
        self.raw(&tag)
    }
}
