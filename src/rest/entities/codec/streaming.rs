//! Writes a list resource item by item, so that a long list need never be in memory.

use std::marker::PhantomData;

use super::entity::Entity;
use super::field_spec::FieldSpec;
use super::format::Format;
use super::json::JsonWriter;
use super::list::Item;
use super::selection::Selection;
use super::xml::XmlWriter;

/// An entity that is nothing but a list.
pub trait List: Entity {
    type Item<'a>: Item;
    /// The wire mapping of the list.
    const ITEMS: FieldSpec;
}

/// Produces the same bytes as serializing the whole list at once.
#[derive(Debug)]
pub(crate) struct ListWriter<L> {
    out: Writer,
    list: PhantomData<fn() -> L>,
}

#[derive(Debug)]
enum Writer {
    Xml(XmlWriter),
    Json(JsonWriter),
}

impl<L: List> ListWriter<L> {
    pub(crate) fn new(format: Format) -> Self {
        let out = match format {
            Format::Xml => {
                let mut out = XmlWriter::document();
                out.open(L::XML_ROOT);
                Writer::Xml(out)
            }
            Format::Json => {
                let mut out = JsonWriter::default();
                out.begin_object();
                out.key(L::ITEMS.name);
                out.begin_list();
                Writer::Json(out)
            }
        };
        Self {
            out,
            list: PhantomData,
        }
    }

    pub(crate) fn item(&mut self, item: &L::Item<'_>) {
        match &mut self.out {
            Writer::Xml(out) => item.write_xml_item(L::ITEMS.item(), Selection::ALL, out),
            Writer::Json(out) => item.write_json_item(Selection::ALL, out),
        }
    }

    /// How many bytes [`Self::take`] would return.
    pub(crate) fn buffered(&self) -> usize {
        match &self.out {
            Writer::Xml(out) => out.len(),
            Writer::Json(out) => out.len(),
        }
    }

    /// Takes the bytes written since the last call.
    pub(crate) fn take(&mut self) -> Vec<u8> {
        match &mut self.out {
            Writer::Xml(out) => out.take(),
            Writer::Json(out) => out.take(),
        }
    }

    /// Closes the list and returns the remaining bytes.
    pub(crate) fn finish(self) -> Vec<u8> {
        match self.out {
            Writer::Xml(mut out) => {
                out.close(L::XML_ROOT);
                out.into_bytes()
            }
            Writer::Json(mut out) => {
                out.end_list();
                out.end_object();
                out.into_bytes()
            }
        }
    }
}
