//! The value types of entity fields, each with its XML form, its JSON form and its schema.

use std::borrow::Cow;

use serde_json::{Value, json};

use super::date::Date;
use super::field_spec::{FieldSpec, Form};
use super::json::{Json, JsonWriter, Node};
use super::read::FieldError;
use super::scalars::{self, Expected, INTEGER};
use super::schema;
use super::secret::Secret;
use super::xml::{Element, XmlWriter};

/// A field's value: absent or present, single or a list.
pub(crate) trait Shape: Sized {
    /// Writes the field into the open element, if it is present.
    fn write_xml(&self, spec: &FieldSpec, out: &mut XmlWriter);
    /// Writes key and value into the open object, if the field is present.
    fn write_json(&self, spec: &FieldSpec, out: &mut JsonWriter);
    /// Reads the field from the element of its entity.
    fn read_xml(spec: &FieldSpec, parent: &Element) -> Result<Self, FieldError>;
    /// Reads the field from the object of its entity.
    fn read_json(spec: &FieldSpec, parent: &Node) -> Result<Self, FieldError>;
    /// The type, for OpenAPI.
    fn schema(spec: &FieldSpec, description: &str) -> Value;
}

/// A value that is one text in XML and one scalar in JSON.
pub(crate) trait Scalar: Sized {
    /// The text in XML; `None` leaves the field out.
    fn to_text(&self) -> Option<Cow<'_, str>>;
    /// Appends the JSON value.
    fn to_json(&self, out: &mut JsonWriter);
    /// Reads text; `None` is absent.
    fn from_text(text: &str) -> Result<Option<Self>, Expected>;
    /// Reads a JSON value; `None` is absent.
    fn from_json(value: &Json) -> Result<Option<Self>, Expected>;
    /// The type, for OpenAPI.
    fn kind() -> Value;
}

impl<T: Scalar> Shape for Option<T> {
    #[inline(always)]
    fn write_xml(&self, spec: &FieldSpec, out: &mut XmlWriter) {
        let Some(text) = self.as_ref().and_then(Scalar::to_text) else {
            return;
        };
        match spec.form {
            Form::Attribute => out.attribute(spec.name, &text),
            _ => out.element(spec.name, &text),
        }
    }

    #[inline(always)]
    fn write_json(&self, spec: &FieldSpec, out: &mut JsonWriter) {
        if let Some(value) = self {
            out.key(spec.name);
            value.to_json(out);
        }
    }

    fn read_xml(spec: &FieldSpec, parent: &Element) -> Result<Self, FieldError> {
        let (text, at) = match spec.form {
            Form::Attribute => {
                let found = parent
                    .attributes
                    .iter()
                    .rfind(|(name, _)| name.eq_ignore_ascii_case(spec.name));
                (found.map(|(_, value)| value), parent.at)
            }
            _ => {
                let found = spec.in_xml(parent);
                (
                    found.map(|child| &child.text),
                    found.map_or(parent.at, |child| child.at),
                )
            }
        };
        let Some(text) = text else { return Ok(None) };
        T::from_text(text).map_err(|expected| unexpected(spec, expected, at))
    }

    fn read_json(spec: &FieldSpec, parent: &Node) -> Result<Self, FieldError> {
        let Some(node) = spec.in_json(parent) else {
            return Ok(None);
        };
        let value = match node.value {
            Json::Bool(value) if spec.booleans => T::from_text(&value.to_string()),
            _ => T::from_json(&node.value),
        };
        value.map_err(|expected| unexpected(spec, expected, node.at))
    }

    fn schema(spec: &FieldSpec, description: &str) -> Value {
        schema::scalar(T::kind(), spec, description)
    }
}

/// The message names the field and what it must be, never what was sent.
pub(crate) fn unexpected(spec: &FieldSpec, expected: Expected, at: usize) -> FieldError {
    FieldError::new(format!("\"{}\" must be {expected}", spec.name), at)
}

/// Text of a string type.
macro_rules! text {
    ($type:ty) => {
        impl Scalar for $type {
            fn to_text(&self) -> Option<Cow<'_, str>> {
                Some(Cow::Borrowed(self))
            }

            fn to_json(&self, out: &mut JsonWriter) {
                out.string(self);
            }

            fn from_text(text: &str) -> Result<Option<Self>, Expected> {
                Ok(Some(text.to_owned().into()))
            }

            fn from_json(value: &Json) -> Result<Option<Self>, Expected> {
                Ok(scalars::text_json(value)?.map(Self::from))
            }

            fn kind() -> Value {
                json!({ "type": "string" })
            }
        }
    };
}

text!(String);
// Long listings borrow their strings from the state.
text!(Cow<'_, str>);

impl Scalar for Secret {
    fn to_text(&self) -> Option<Cow<'_, str>> {
        Some(Cow::Borrowed(self.expose()))
    }

    fn to_json(&self, out: &mut JsonWriter) {
        out.string(self.expose());
    }

    fn from_text(text: &str) -> Result<Option<Self>, Expected> {
        Ok(Some(text.into()))
    }

    fn from_json(value: &Json) -> Result<Option<Self>, Expected> {
        Ok(scalars::text_json(value)?.map(Self::from))
    }

    fn kind() -> Value {
        json!({ "type": "string", "format": "password" })
    }
}

impl Scalar for bool {
    fn to_text(&self) -> Option<Cow<'_, str>> {
        Some(Cow::Borrowed(if *self { "true" } else { "false" }))
    }

    fn to_json(&self, out: &mut JsonWriter) {
        out.boolean(*self);
    }

    fn from_text(text: &str) -> Result<Option<Self>, Expected> {
        scalars::boolean_text(text)
    }

    fn from_json(value: &Json) -> Result<Option<Self>, Expected> {
        scalars::boolean_json(value)
    }

    fn kind() -> Value {
        json!({ "type": "boolean" })
    }
}

impl Scalar for Date {
    fn to_text(&self) -> Option<Cow<'_, str>> {
        self.to_xml().map(Cow::Owned)
    }

    fn to_json(&self, out: &mut JsonWriter) {
        out.number(self.0);
    }

    fn from_text(text: &str) -> Result<Option<Self>, Expected> {
        Ok(Self::from_xml(text))
    }

    fn from_json(value: &Json) -> Result<Option<Self>, Expected> {
        Self::from_json(value)
    }

    fn kind() -> Value {
        i64::kind()
    }
}

/// Integers of one size.
macro_rules! integer {
    ($type:ty, $format:literal) => {
        impl Scalar for $type {
            fn to_text(&self) -> Option<Cow<'_, str>> {
                Some(Cow::Owned(self.to_string()))
            }

            fn to_json(&self, out: &mut JsonWriter) {
                out.number(self);
            }

            fn from_text(text: &str) -> Result<Option<Self>, Expected> {
                scalars::integer_text(text)?
                    .map(Self::try_from)
                    .transpose()
                    .map_err(|_| INTEGER)
            }

            fn from_json(value: &Json) -> Result<Option<Self>, Expected> {
                scalars::integer_json(value)?
                    .map(Self::try_from)
                    .transpose()
                    .map_err(|_| INTEGER)
            }

            fn kind() -> Value {
                json!({ "type": "integer", "format": $format })
            }
        }
    };
}

integer!(i32, "int32");
integer!(i64, "int64");

/// Scalars that are always written, and that are their default when absent.
macro_rules! always {
    ($($type:ty),*) => {$(
        impl Shape for $type {

            #[inline(always)]
            fn write_xml(&self, spec: &FieldSpec, out: &mut XmlWriter) {
                Some(*self).write_xml(spec, out);
            }

            fn write_json(&self, spec: &FieldSpec, out: &mut JsonWriter) {
                Some(*self).write_json(spec, out);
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
    )*};
}

always!(bool, i32, i64);
