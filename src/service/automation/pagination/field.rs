//! The fields of a row, as filters and sort orders see them.

use std::borrow::Cow;

use serde_json::Value;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FieldType {
    Text,
    Integer,
    Boolean,
    /// A date as milliseconds since the Unix epoch.
    UnixMillis,
    /// A date as seconds since the Unix epoch.
    UnixSeconds,
    /// A date as RFC 3339 text in UTC.
    IsoDate,
    TextList,
    /// Key-value pairs, addressed as `properties.KEY`.
    Properties,
    /// A nested object, which cannot be compared.
    Object,
    /// Only the single item has this field. Its list leaves it out.
    Unlisted,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum FieldValue<'a> {
    Null,
    Boolean(bool),
    Integer(i64),
    Text(Cow<'a, str>),
    List(Vec<Cow<'a, str>>),
}

impl<'a> FieldValue<'a> {
    /// Converts a JSON value. With `key`, selects one of its key-value pairs.
    pub fn from_json(value: &Value, key: Option<&str>) -> Self {
        match (value, key) {
            (Value::Array(pairs), Some(key)) => {
                let pair = pairs.iter().find(|pair| pair["key"] == key);
                pair.map_or(Self::Null, |pair| Self::from_json(&pair["value"], None))
            }
            (Value::Null | Value::Object(_), _) | (_, Some(_)) => Self::Null,
            (Value::Bool(value), None) => Self::Boolean(*value),
            (Value::Number(number), None) => Self::Integer(number.as_i64().unwrap_or(i64::MAX)),
            (Value::String(text), None) => Self::Text(text.clone().into()),
            (Value::Array(items), None) => {
                let texts = items
                    .iter()
                    .map(|item| Self::from_json(item, None).into_text());
                Self::List(texts.collect())
            }
        }
    }

    /// A scalar as text. Other values are empty.
    pub fn into_text(self) -> Cow<'a, str> {
        match self {
            Self::Text(text) => text,
            Self::Integer(number) => number.to_string().into(),
            Self::Boolean(value) => value.to_string().into(),
            Self::Null | Self::List(_) => Cow::Borrowed(""),
        }
    }
}

/// A field name such as `email`, or a property such as `properties.shift`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FieldPath {
    pub name: String,
    pub key: Option<String>,
}

/// Why a field cannot be used in a filter or sort order.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FieldError {
    pub field: String,
    pub message: String,
}

impl FieldPath {
    pub fn parse(text: &str) -> Self {
        let (name, key) = match text.split_once('.') {
            Some((name, key)) => (name, Some(key.to_owned())),
            None => (text, None),
        };
        let name = name.to_owned();
        Self { name, key }
    }

    /// The type of the values that this path selects. `type_of` knows the fields of the list.
    ///
    /// # Errors
    /// The field is unknown, or its values cannot be compared.
    pub(super) fn resolve(
        &self,
        type_of: impl Fn(&str) -> Option<FieldType>,
    ) -> Result<FieldType, FieldError> {
        let name = &self.name;
        match (type_of(name), &self.key) {
            (Some(FieldType::Properties), Some(_)) => Ok(FieldType::Text),
            (Some(FieldType::Properties), None) => {
                Err(self.error(format!("Name one property, as in {name}.KEY")))
            }
            (Some(FieldType::Unlisted), _) => Err(self.error(format!(
                "This list does not include {name}, so it cannot be filtered or sorted by it"
            ))),
            (Some(FieldType::Object), _) => Err(self.error(format!(
                "{name} is an object, so the list cannot be filtered or sorted by it"
            ))),
            (Some(field_type), None) => Ok(field_type),
            (None, _) | (_, Some(_)) => Err(self.unknown()),
        }
    }

    pub fn unknown(&self) -> FieldError {
        self.error("The items of this list have no such field".to_owned())
    }

    pub(super) fn error(&self, message: String) -> FieldError {
        let field = match &self.key {
            Some(key) => format!("{}.{key}", self.name),
            None => self.name.clone(),
        };
        FieldError { field, message }
    }
}
