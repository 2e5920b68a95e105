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

pub use hearth_service::DateTime;
pub use lists::JsonList;
use schemars::{JsonSchema, Schema, SchemaGenerator};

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
