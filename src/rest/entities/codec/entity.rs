//! The traits of entities: serialization to and parsing from XML and JSON, and the OpenAPI schema.

use hearth_service::pagination::{FieldType, FieldValue};
use serde_json::Value;

use super::encoding;
use super::field_spec::FieldSpec;
use super::format::Format;
use super::json::{self, Json, JsonWriter, Node};
use super::read::{BadBody, FieldError, Limits};
use super::selection::Selection;
use super::xml::{self, Element, XmlWriter};

/// An entity that the API can send.
pub trait Entity: Default {
    /// The name of its root element.
    const XML_ROOT: &'static str;
    /// Other root element names that are accepted when reading.
    const OTHER_ROOTS: &'static [&'static str];
    /// Its name among OpenAPI's schemas.
    const NAME: &'static str;
    /// The wire mappings of its fields, in XML order.
    const FIELD_SPECS: &'static [FieldSpec];

    /// Writes the selected fields as an element called `name`.
    fn write_xml_fields(&self, name: &str, fields: Selection, out: &mut XmlWriter);
    /// Writes the selected fields as an object.
    fn write_json_fields(&self, fields: Selection, out: &mut JsonWriter);
    /// The type of a field, for filters and sort orders.
    fn field_type(name: &str) -> Option<FieldType>;
    /// The value of a field. With `key`, the value of that property.
    fn field_value(&self, name: &str, key: Option<&str>) -> FieldValue<'_>;
    /// Reads its fields from an element, whatever its name. Unknown elements are ignored, unless they are near misses.
    fn read_xml(element: &Element) -> Result<Self, FieldError>;
    /// Reads its fields from an object. Unknown keys are ignored, unless they are near misses.
    fn read_json(node: &Node) -> Result<Self, FieldError>;
    /// Its schema.
    fn schema() -> Value;

    /// Writes it as root element.
    fn write_xml(&self, out: &mut XmlWriter) {
        self.write_xml_fields(Self::XML_ROOT, Selection::ALL, out);
    }

    /// Writes it as an object.
    fn write_json(&self, out: &mut JsonWriter) {
        self.write_json_fields(Selection::ALL, out);
    }

    /// A reference to its schema.
    fn reference() -> Value {
        super::schema::reference(Self::NAME)
    }
}

/// The initial size of the buffer for one entity. Most entities fit, so it seldom has to grow.
const ENTITY_BYTES: usize = 256;

/// The bytes of an entity as a whole body.
pub fn encode<E: Entity>(entity: &E, format: Format) -> Vec<u8> {
    match format {
        Format::Xml => {
            let mut out = XmlWriter::with_capacity(ENTITY_BYTES);
            entity.write_xml(&mut out);
            out.into_bytes()
        }
        Format::Json => {
            let mut out = JsonWriter::with_capacity(ENTITY_BYTES);
            entity.write_json(&mut out);
            out.into_bytes()
        }
    }
}

/// An entity that the API accepts as a request body.
pub trait Readable: Sized {
    /// Reads an XML body. An empty body is malformed.
    fn from_xml(bytes: &[u8], limits: &Limits) -> Result<Self, BadBody>;

    /// Reads a JSON body; `None` when it is empty, blank or `null`.
    fn from_json(bytes: &[u8], limits: &Limits) -> Result<Option<Self>, BadBody>;

    /// Reads a body in `format`.
    fn decode(bytes: &[u8], format: Format, limits: &Limits) -> Result<Option<Self>, BadBody> {
        match format {
            Format::Xml => Self::from_xml(bytes, limits).map(Some),
            Format::Json => Self::from_json(bytes, limits),
        }
    }
}

/// Parses an XML body and reads its root element with `read`.
pub(crate) fn read_document<T>(
    bytes: &[u8],
    limits: &Limits,
    read: impl FnOnce(&Element) -> Result<T, FieldError>,
) -> Result<T, BadBody> {
    let document = xml::parse(bytes, limits)?;
    if !document.root.plain {
        let fault = FieldError::new(
            "The root element must not be in a namespace",
            document.root.at,
        );
        return Err(fault.within(&document.text));
    }
    read(&document.root).map_err(|fault| fault.within(&document.text))
}

/// Parses a JSON body and reads its value with `read`, unless it is null.
pub(crate) fn read_value<T>(
    bytes: &[u8],
    limits: &Limits,
    read: impl FnOnce(&Node) -> Result<T, FieldError>,
) -> Result<Option<T>, BadBody> {
    let text = encoding::json(bytes)?;
    let read = |node: Node| match node.value {
        Json::Null => Ok(None),
        _ => read(&node).map(Some),
    };
    let parsed = json::parse(&text, limits);
    parsed
        .and_then(|node| node.map_or(Ok(None), read))
        .map_err(|fault| fault.within(&text))
}

/// Reads an entity from the root element of a document.
pub(crate) fn read_root<E: Entity>(root: &Element) -> Result<E, FieldError> {
    let is_root = |name: &&str| name.eq_ignore_ascii_case(&root.name);
    if is_root(&E::XML_ROOT) || E::OTHER_ROOTS.iter().any(is_root) {
        return E::read_xml(root);
    }
    Err(FieldError::new(
        format!("The root element must be \"{}\"", E::XML_ROOT),
        root.at,
    ))
}

/// Reads an entity from a whole JSON text: an object; for a list resource also the list alone.
pub(crate) fn read_top<E: Entity>(node: &Node) -> Result<E, FieldError> {
    let node = without_root::<E>(node);
    match node.value {
        Json::Object(_) => E::read_json(node),
        Json::List(_) if matches!(E::FIELD_SPECS, [only] if only.is_bare()) => E::read_json(node),
        _ => Err(FieldError::new("The body must be an object", node.at)),
    }
}

/// COMPAT(openfire): some documented examples wrap the object in the name of the XML root.
pub(super) fn without_root<E: Entity>(node: &Node) -> &Node {
    let is_field = |name: &str| {
        E::FIELD_SPECS
            .iter()
            .any(|spec| spec.name.eq_ignore_ascii_case(name))
    };
    match &node.value {
        Json::Object(members) => match members.as_slice() {
            [(name, inner)] if name.eq_ignore_ascii_case(E::XML_ROOT) && !is_field(name) => {
                match inner.value {
                    Json::Object(_) => inner,
                    _ => node,
                }
            }
            _ => node,
        },
        _ => node,
    }
}
