//! System properties, and the properties of users.

use std::borrow::Cow;

use hearth_service::pagination::{FieldType, FieldValue};
use serde_json::Value;

use crate::entities::codec::describe::{entity, list, readable};
use crate::entities::codec::field::Field;
use crate::entities::codec::field_spec::FieldSpec;
use crate::entities::codec::json::{JsonWriter, Node};
use crate::entities::codec::list::{write_json, write_xml};
use crate::entities::codec::read::FieldError;
use crate::entities::codec::shape::Shape;
use crate::entities::codec::xml::{Element, XmlWriter};

entity! {
    /// A key and its value. A missing value differs from an empty one: writing it can delete the
    /// key.
    pub struct Property<'a>("property") {
        /// The key.
        key: Option<Cow<'a, str>> => attribute("key").or("@key"),
        /// The value.
        value: Option<Cow<'a, str>> => attribute("value").or("@value").of_any_type(),
    }
}

list! {
    /// System properties.
    pub struct Properties("properties") {
        /// The properties.
        property: Vec<Property<'static>> => bare("property", "property")
    } of Property<'a>
}

readable!(Property<'static>);

/// The properties of a user.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum UserProperties<'a> {
    /// Borrowed from the state, so that a list of users needs no allocation per user.
    Stored(&'a [(String, String)]),
    /// From a request, in which a key or a value can be missing.
    Parsed(Vec<Property<'a>>),
}

impl UserProperties<'_> {
    #[inline]
    pub(crate) fn iter(&self) -> impl Iterator<Item = Property<'_>> {
        (0..).map_while(move |index: usize| match self {
            Self::Stored(pairs) => pairs.get(index).map(|(key, value)| Property {
                key: Some(Cow::Borrowed(key.as_str())),
                value: Some(Cow::Borrowed(value.as_str())),
            }),
            Self::Parsed(list) => list.get(index).map(|property| Property {
                key: property.key.as_deref().map(Cow::Borrowed),
                value: property.value.as_deref().map(Cow::Borrowed),
            }),
        })
    }
}

impl Shape for Option<UserProperties<'_>> {
    fn write_xml(&self, spec: &FieldSpec, out: &mut XmlWriter) {
        if let Some(properties) = self {
            write_xml::<Property>(properties.iter(), spec, out);
        }
    }

    #[inline]
    fn write_json(&self, spec: &FieldSpec, out: &mut JsonWriter) {
        if let Some(properties) = self {
            write_json::<Property>(properties.iter(), spec, out);
        }
    }

    fn read_xml(spec: &FieldSpec, parent: &Element) -> Result<Self, FieldError> {
        Ok(Option::<Vec<Property>>::read_xml(spec, parent)?.map(UserProperties::Parsed))
    }

    fn read_json(spec: &FieldSpec, parent: &Node) -> Result<Self, FieldError> {
        Ok(Option::<Vec<Property>>::read_json(spec, parent)?.map(UserProperties::Parsed))
    }

    fn schema(spec: &FieldSpec, description: &str) -> Value {
        Vec::<Property>::schema(spec, description)
    }
}

impl Field for UserProperties<'_> {
    const TYPE: FieldType = FieldType::Properties;

    fn value(&self, key: Option<&str>) -> FieldValue<'_> {
        let found = self.iter().find(|property| property.key.as_deref() == key);
        let value = found.and_then(|property| property.value);
        value.map_or(FieldValue::Null, FieldValue::Text)
    }
}
