//! Rows: the items of any list behind one interface, so that pagination is written once.

use hearth_service::pagination::{Envelope, FieldPath, FieldValue};
use serde_json::Value;

use super::format::Format;
use super::json::JsonWriter;
use super::list::Item;
use super::selection::Selection;
use super::streaming::List;
use super::xml::XmlWriter;

pub trait Row {
    fn field(&self, path: &FieldPath) -> FieldValue<'_>;

    /// The text of the row within its list.
    fn encode<'e>(&self, encoder: &'e mut RowEncoder) -> &'e str;
}

/// How the rows of a list are wrapped.
#[derive(Clone, Copy, Debug)]
pub enum Layout {
    Xml {
        root: &'static str,
        item: &'static str,
    },
    /// An object with the array under this key, or a bare array.
    Json { key: Option<&'static str> },
}

impl Layout {
    pub fn of<L: List>(format: Format) -> Self {
        match format {
            Format::Xml => Self::Xml {
                root: L::XML_ROOT,
                item: L::ITEMS.item(),
            },
            Format::Json => Self::Json {
                key: Some(L::ITEMS.name),
            },
        }
    }

    pub(crate) fn envelope(self) -> Envelope {
        match self {
            Self::Xml { root, .. } => {
                let document = XmlWriter::document();
                let prolog = document.as_str();
                Envelope {
                    content_type: Format::Xml.content_type(),
                    open: format!("{prolog}<{root}>"),
                    separator: "",
                    close: format!("</{root}>"),
                    empty: format!("{prolog}<{root}/>"),
                }
            }
            Self::Json { key } => {
                let (open, close) = match key {
                    Some(key) => (format!("{{\"{key}\":["), "]}"),
                    None => ("[".to_owned(), "]"),
                };
                Envelope {
                    content_type: Format::Json.content_type(),
                    empty: format!("{open}{close}"),
                    open,
                    separator: ",",
                    close: close.to_owned(),
                }
            }
        }
    }
}

/// Encodes one row at a time into a buffer that it reuses.
pub struct RowEncoder {
    layout: Layout,
    fields: Vec<String>,
    xml: XmlWriter,
    json: JsonWriter,
}

impl RowEncoder {
    /// Writes only these fields, or all if there are none.
    pub fn new(layout: Layout, fields: Vec<String>) -> Self {
        Self {
            layout,
            fields,
            xml: XmlWriter::document(),
            json: JsonWriter::default(),
        }
    }
}

impl<T: Item> Row for T {
    fn field(&self, path: &FieldPath) -> FieldValue<'_> {
        self.item_field(&path.name, path.key.as_deref())
    }

    fn encode<'e>(&self, encoder: &'e mut RowEncoder) -> &'e str {
        let fields = Selection(&encoder.fields);
        match encoder.layout {
            Layout::Xml { item, .. } => {
                encoder.xml.clear();
                self.write_xml_item(item, fields, &mut encoder.xml);
                encoder.xml.as_str()
            }
            Layout::Json { .. } => {
                encoder.json.clear();
                self.write_json_item(fields, &mut encoder.json);
                encoder.json.as_str()
            }
        }
    }
}

/// The rows of lists that exist only in JSON.
impl Row for Value {
    fn field(&self, path: &FieldPath) -> FieldValue<'_> {
        FieldValue::from_json(&self[path.name.as_str()], path.key.as_deref())
    }

    fn encode<'e>(&self, encoder: &'e mut RowEncoder) -> &'e str {
        let mut object = self.as_object().cloned().unwrap_or_default();
        object.retain(|name, _| Selection(&encoder.fields).has(name));
        encoder.json.clear();
        encoder.json.raw(&Self::Object(object).to_string());
        encoder.json.as_str()
    }
}
