//! The JSON object that an application attaches to a message (XEP-0432).

use std::borrow::Cow;

use schemars::{JsonSchema, Schema, SchemaGenerator};
use serde::de::Error;
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::value::RawValue;
use serde_json::{Map, Value};

use crate::common::exact_json;

/// A JSON object on one line, with its numbers as they were sent. Converting it to a [`Value`] can round them.
#[derive(Clone, Debug, Serialize)]
#[serde(transparent)]
pub struct Metadata(Box<RawValue>);

impl Metadata {
    pub fn as_str(&self) -> &str {
        self.0.get()
    }
}

impl<'de> Deserialize<'de> for Metadata {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let raw = Box::<RawValue>::deserialize(deserializer)?;
        // This also limits the depth and the range of numbers.
        match serde_json::from_str(raw.get()).map_err(D::Error::custom)? {
            Value::Object(_) => {}
            _ => return Err(D::Error::custom("metadata must be a JSON object")),
        }
        let normalised = exact_json::normalise(&raw).map_err(D::Error::custom)?;
        // `Value` reserves one key in an object's first position, to which sorting may have moved it.
        serde_json::from_str::<Value>(normalised.get()).map_err(D::Error::custom)?;
        Ok(Self(normalised))
    }
}

impl PartialEq for Metadata {
    fn eq(&self, other: &Self) -> bool {
        self.as_str() == other.as_str()
    }
}

impl Eq for Metadata {}

impl JsonSchema for Metadata {
    fn inline_schema() -> bool {
        true
    }

    fn schema_name() -> Cow<'static, str> {
        "Metadata".into()
    }

    fn json_schema(generator: &mut SchemaGenerator) -> Schema {
        Map::<String, Value>::json_schema(generator)
    }
}
