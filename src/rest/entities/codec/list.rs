//! List fields of entities: their items, and the legacy list formats that are still accepted.

use std::borrow::{Borrow, Cow};

use hearth_service::pagination::{FieldType, FieldValue};
use serde_json::Value;

use super::entity::Entity;
use super::field_spec::{FieldSpec, Form};
use super::json::{Json, JsonWriter, Node};
use super::names;
use super::read::FieldError;
use super::scalars::{self, Expected};
use super::schema;
use super::selection::Selection;
use super::shape::{Scalar, Shape, unexpected};
use super::xml::{Element, XmlWriter};

/// What a list holds: strings or entities.
pub trait Item: Sized {
    /// The type of a field that is a list of such items.
    const LIST_TYPE: FieldType;

    /// Writes the item as an element called `name`.
    fn write_xml_item(&self, name: &str, fields: Selection, out: &mut XmlWriter);
    /// Writes the item as a JSON value.
    fn write_json_item(&self, fields: Selection, out: &mut JsonWriter);
    /// The type of a field. A string has no fields, so every name refers to the string itself.
    fn item_field_type(name: &str) -> Option<FieldType>;
    /// The value of a field. With `key`, the value of that property.
    fn item_field(&self, name: &str, key: Option<&str>) -> FieldValue<'_>;
    /// Reads the item from its element.
    fn read_xml_item(element: &Element) -> Result<Self, FieldError>;
    /// Reads the item from a JSON value.
    fn read_json_item(spec: &FieldSpec, node: &Node) -> Result<Self, FieldError>;
    /// Whether `value`, found where a list is expected, counts as a one-element list.
    fn stands_alone(value: &Json) -> bool;
    /// The type, for OpenAPI.
    fn item_schema() -> Value;
}

/// Items of a string type.
macro_rules! text {
    ($type:ty) => {
        impl Item for $type {
            const LIST_TYPE: FieldType = FieldType::TextList;

            fn write_xml_item(&self, name: &str, _: Selection, out: &mut XmlWriter) {
                out.element(name, self);
            }

            fn write_json_item(&self, _: Selection, out: &mut JsonWriter) {
                out.string(self);
            }

            fn item_field_type(_: &str) -> Option<FieldType> {
                Some(FieldType::Text)
            }

            fn item_field(&self, _: &str, _: Option<&str>) -> FieldValue<'_> {
                FieldValue::Text(Cow::Borrowed(self))
            }

            fn read_xml_item(element: &Element) -> Result<Self, FieldError> {
                Ok(element.text.clone().into())
            }

            fn read_json_item(spec: &FieldSpec, node: &Node) -> Result<Self, FieldError> {
                read_text(spec, node).map(Into::into)
            }

            fn stands_alone(value: &Json) -> bool {
                matches!(value, Json::String(_) | Json::Number(_))
            }

            fn item_schema() -> Value {
                String::kind()
            }
        }
    };
}

text!(String);
text!(Cow<'_, str>);

/// A null item counts as an empty string, which each endpoint rejects with its own message.
fn read_text(spec: &FieldSpec, node: &Node) -> Result<String, FieldError> {
    let value = match &node.value {
        // COMPAT(openfire): an item used to be an object with its own name, as in XML.
        Json::Object(members) => match members.as_slice() {
            [(name, item)] if name.eq_ignore_ascii_case(spec.item()) => &item.value,
            _ => &node.value,
        },
        value => value,
    };
    let text = match value {
        Json::Bool(_) => None,
        value => scalars::text_json(value).ok(),
    };
    text.map(Option::unwrap_or_default)
        .ok_or_else(|| unexpected(spec, Expected("a list of strings"), node.at))
}

impl<E: Entity> Item for E {
    const LIST_TYPE: FieldType = FieldType::Object;

    fn write_xml_item(&self, name: &str, fields: Selection, out: &mut XmlWriter) {
        self.write_xml_fields(name, fields, out);
    }

    fn write_json_item(&self, fields: Selection, out: &mut JsonWriter) {
        self.write_json_fields(fields, out);
    }

    fn item_field_type(name: &str) -> Option<FieldType> {
        E::field_type(name)
    }

    fn item_field(&self, name: &str, key: Option<&str>) -> FieldValue<'_> {
        self.field_value(name, key)
    }

    fn read_xml_item(element: &Element) -> Result<Self, FieldError> {
        E::read_xml(element)
    }

    fn read_json_item(spec: &FieldSpec, node: &Node) -> Result<Self, FieldError> {
        match node.value {
            Json::Null => Ok(E::default()),
            Json::Object(_) => E::read_json(node),
            _ => Err(unexpected(spec, Expected("a list of objects"), node.at)),
        }
    }

    fn stands_alone(value: &Json) -> bool {
        matches!(value, Json::Object(_))
    }

    fn item_schema() -> Value {
        E::reference()
    }
}

pub(crate) fn write_xml<T: Item>(
    items: impl IntoIterator<Item: Borrow<T>>,
    spec: &FieldSpec,
    out: &mut XmlWriter,
) {
    let wrapper = matches!(spec.form, Form::Wrapped(_));
    if wrapper {
        out.open(spec.name);
    }
    for item in items {
        T::write_xml_item(item.borrow(), spec.item(), Selection::ALL, out);
    }
    if wrapper {
        out.close(spec.name);
    }
}

#[inline]
pub(crate) fn write_json<T: Item>(
    items: impl IntoIterator<Item: Borrow<T>>,
    spec: &FieldSpec,
    out: &mut JsonWriter,
) {
    out.key(spec.name);
    out.begin_list();
    for item in items {
        T::write_json_item(item.borrow(), Selection::ALL, out);
    }
    out.end_list();
}

/// A list that can be absent, which is not the same as empty.
impl<T: Item> Shape for Option<Vec<T>> {
    fn write_xml(&self, spec: &FieldSpec, out: &mut XmlWriter) {
        if let Some(items) = self {
            write_xml::<T>(items, spec, out);
        }
    }

    fn write_json(&self, spec: &FieldSpec, out: &mut JsonWriter) {
        if let Some(items) = self {
            write_json::<T>(items, spec, out);
        }
    }

    fn read_xml(spec: &FieldSpec, parent: &Element) -> Result<Self, FieldError> {
        let holder = match spec.form {
            Form::Bare(_) => Some(parent),
            _ => spec.in_xml(parent),
        };
        let Some(holder) = holder else {
            return Ok(None);
        };
        names::check_items(spec, holder)?;

        let items = holder.children_named(spec.item()).map(T::read_xml_item);
        let items: Vec<T> = items.collect::<Result<_, _>>()?;
        // Without a wrapper an empty list cannot be told from none.
        Ok(Some(items).filter(|items| !spec.is_bare() || !items.is_empty()))
    }

    fn read_json(spec: &FieldSpec, parent: &Node) -> Result<Self, FieldError> {
        match spec.in_json(parent) {
            Some(node) => read_list(spec, node),
            None => Ok(None),
        }
    }

    fn schema(spec: &FieldSpec, description: &str) -> Value {
        schema::list(T::item_schema(), spec, description)
    }
}

/// Reads a JSON list or one of its legacy forms. Null, `false` and the empty string mean that the
/// list is absent.
///
/// COMPAT(openfire): before 1.3.0 a list was an object keyed by the item name, and a one-element
/// list was just that element.
fn read_list<T: Item>(spec: &FieldSpec, node: &Node) -> Result<Option<Vec<T>>, FieldError> {
    match &node.value {
        Json::Null | Json::Bool(false) => Ok(None),
        Json::String(text) if text.is_empty() => Ok(None),
        Json::List(items) => read_items(spec, items).map(Some),
        Json::Object(members) if members.is_empty() => Ok(Some(Vec::new())),
        Json::Object(members) => {
            names::check_legacy_list(spec, members)?;
            match members
                .iter()
                .rfind(|(key, _)| key.eq_ignore_ascii_case(spec.item()))
            {
                Some((_, inner)) => read_legacy(spec, inner).map(Some),
                None => read_one(spec, node).map(Some),
            }
        }
        _ => read_one(spec, node).map(Some),
    }
}

fn read_legacy<T: Item>(spec: &FieldSpec, node: &Node) -> Result<Vec<T>, FieldError> {
    match &node.value {
        Json::Null | Json::Bool(false) => Ok(Vec::new()),
        Json::List(items) => read_items(spec, items),
        _ => read_one(spec, node),
    }
}

fn read_one<T: Item>(spec: &FieldSpec, node: &Node) -> Result<Vec<T>, FieldError> {
    if T::stands_alone(&node.value) {
        return Ok(vec![T::read_json_item(spec, node)?]);
    }
    Err(unexpected(spec, Expected("a list"), node.at))
}

fn read_items<T: Item>(spec: &FieldSpec, items: &[Node]) -> Result<Vec<T>, FieldError> {
    items
        .iter()
        .map(|item| T::read_json_item(spec, item))
        .collect()
}

/// A list that is always written. When reading, an absent list is empty.
impl<T: Item> Shape for Vec<T> {
    fn write_xml(&self, spec: &FieldSpec, out: &mut XmlWriter) {
        write_xml::<T>(self, spec, out);
    }

    fn write_json(&self, spec: &FieldSpec, out: &mut JsonWriter) {
        write_json::<T>(self, spec, out);
    }

    fn read_xml(spec: &FieldSpec, parent: &Element) -> Result<Self, FieldError> {
        Option::read_xml(spec, parent).map(Option::unwrap_or_default)
    }

    fn read_json(spec: &FieldSpec, parent: &Node) -> Result<Self, FieldError> {
        Option::read_json(spec, parent).map(Option::unwrap_or_default)
    }

    fn schema(spec: &FieldSpec, description: &str) -> Value {
        Option::<Self>::schema(spec, description)
    }
}
