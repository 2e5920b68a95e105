//! The request and response bodies that exist only in JSON.
//!
//! Handlers serialize these types, and the OpenAPI schemas are derived from them. Their names and doc
//! comments appear in the document, so renaming a type renames it in generated clients. Bodies that
//! also have an XML form are in [`entities`](super::entities).
//!
//! The command line reads the public types, also from nodes of older releases, so a field that is added
//! to one must be an `Option` or have a default.

pub(crate) mod archive_search;
pub mod audit;
pub mod backup_followers;
pub mod certificate;
pub(crate) mod changes;
pub mod chat;
pub mod cluster;
pub(crate) mod communication_rules;
pub(crate) mod components;
pub(crate) mod devices;
pub mod diagnostics;
pub mod directory;
pub mod federation;
pub mod history;
pub(crate) mod import;
pub(crate) mod incidents;
pub mod integrity;
pub mod jobs;
pub(crate) mod keys;
mod lists;
pub(crate) mod login_tokens;
pub mod manifest;
pub mod oidc;
pub(crate) mod permissions;
pub(crate) mod privacy;
pub(crate) mod properties;
pub(crate) mod push;
pub(crate) mod rooms;
pub mod shared_bookmarks;
pub mod silences;
pub(crate) mod webhooks;

pub(crate) use hearth_service::DateTime;
pub(crate) use lists::JsonList;
use schemars::generate::SchemaSettings;
use schemars::{JsonSchema, Schema, SchemaGenerator};

/// The type of a JSON body, as the routing table names it.
#[derive(Clone, Copy, Debug)]
pub struct JsonType(fn(&mut SchemaGenerator) -> Schema);

impl JsonType {
    pub const fn of<T: JsonSchema>() -> Self {
        Self(SchemaGenerator::subschema_for::<T>)
    }

    /// Its JSON Schema, without references.
    pub fn schema(self) -> serde_json::Value {
        let settings = SchemaSettings::default().with(|settings| settings.inline_subschemas = true);
        self.register(&mut settings.into_generator()).to_value()
    }

    /// Adds the type to the generator's definitions, and returns a reference to it.
    pub(crate) fn register(self, generator: &mut SchemaGenerator) -> Schema {
        (self.0)(generator)
    }
}
