//! The request and response bodies that exist only in JSON.
//!
//! Handlers serialize these types, and the OpenAPI schemas are derived from them. Their names and doc
//! comments appear in the document, so renaming a type renames it in generated clients. Bodies that
//! also have an XML form are in [`entities`](super::entities).

pub(crate) mod archive_search;
pub(crate) mod audit;
pub(crate) mod certificate;
pub(crate) mod changes;
pub(crate) mod chat;
pub(crate) mod cluster;
pub(crate) mod communication_rules;
pub(crate) mod components;
pub(crate) mod devices;
pub(crate) mod diagnostics;
pub(crate) mod directory;
pub(crate) mod federation;
pub(crate) mod history;
pub(crate) mod import;
pub(crate) mod incidents;
pub(crate) mod integrity;
pub(crate) mod jobs;
pub(crate) mod keys;
mod lists;
pub(crate) mod login_tokens;
pub(crate) mod oidc;
pub(crate) mod permissions;
pub(crate) mod privacy;
pub(crate) mod push;
pub(crate) mod shared_bookmarks;
pub(crate) mod silences;
pub(crate) mod webhooks;

pub(crate) use hearth_service::DateTime;
pub(crate) use lists::JsonList;
use schemars::{JsonSchema, Schema, SchemaGenerator};

/// The type of a JSON body, as the routing table names it.
#[derive(Clone, Copy, Debug)]
pub struct JsonType(fn(&mut SchemaGenerator) -> Schema);

impl JsonType {
    pub const fn of<T: JsonSchema>() -> Self {
        Self(SchemaGenerator::subschema_for::<T>)
    }

    /// Adds the type to the generator's definitions, and returns a reference to it.
    pub(crate) fn register(self, generator: &mut SchemaGenerator) -> Schema {
        (self.0)(generator)
    }
}
