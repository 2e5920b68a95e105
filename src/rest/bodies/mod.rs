//! The request and response bodies that exist only in JSON.
//!
//! Handlers serialize these types, and the OpenAPI schemas are derived from them. Their names and doc
//! comments appear in the document, so renaming a type renames it in generated clients. Bodies that
//! also have an XML form are in [`entities`](super::entities).

pub mod audit;
pub mod changes;
pub mod cluster;
pub mod devices;
pub mod directory;
pub mod import;
pub mod jobs;
pub mod keys;
mod lists;
pub mod permissions;
pub mod privacy;
pub mod webhooks;

use std::borrow::Cow;

use hearth_base::clock::Timestamp;
pub use lists::JsonList;
use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::{Serialize, Serializer};

/// The type of a JSON body, as the routing table names it.
#[derive(Clone, Copy, Debug)]
pub struct JsonType(fn(&mut SchemaGenerator) -> Schema);

impl JsonType {
    pub const fn of<T: JsonSchema>() -> Self {
        Self(SchemaGenerator::subschema_for::<T>)
    }

    /// Adds the type to the generator's definitions, and returns a reference to it.
    pub fn register(self, generator: &mut SchemaGenerator) -> Schema {
        (self.0)(generator)
    }
}

/// A timestamp that is written in RFC 3339 form.
#[derive(Clone, Copy, Debug)]
pub struct DateTime(pub Timestamp);

impl Serialize for DateTime {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(&self.0.to_stamp())
    }
}

impl JsonSchema for DateTime {
    fn inline_schema() -> bool {
        true
    }

    fn schema_name() -> Cow<'static, str> {
        "DateTime".into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        json_schema!({ "type": "string", "format": "date-time" })
    }
}
