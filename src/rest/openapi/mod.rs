//! Generates the OpenAPI documents from the endpoints, and serves the Swagger UI page. There
//! is one document for Openfire's API and one for Hearth's own.

mod callback;
mod content;
mod context;
mod document;
mod headers;
mod operation;
mod page;
mod parts;
mod reference;
mod schemas;
mod security;
#[cfg(test)]
mod tests;
mod userservice;
pub(crate) use std::sync::OnceLock;

use document::DocumentBuilder;
pub(crate) use page::{DOCS, file};

use super::request::Call;
use super::routes::Base;
use crate::auth::{Kinds, accepted_kinds};

/// A document as JSON and as YAML.
pub(crate) struct RenderedDocument {
    pub json: String,
    pub yaml: String,
}

/// Each document is rendered once for each set of accepted credential types.
static RENDERED: [[OnceLock<RenderedDocument>; 3]; 2] =
    [const { [const { OnceLock::new() }; 3] }; 2];

/// The document of the API that the request is for.
pub(crate) fn rendered(call: &Call) -> &'static RenderedDocument {
    let [openfire, hearth] = &RENDERED;
    let (base, [basic, secret, both]) = match call.endpoint.base {
        Base::Hearth => (Base::Hearth, hearth),
        Base::Openfire => (Base::Openfire, openfire),
    };
    let (rendered, kinds) = match accepted_kinds(&call.service.local()) {
        Kinds::Basic => (basic, Kinds::Basic),
        Kinds::Secret => (secret, Kinds::Secret),
        Kinds::Both | Kinds::None => (both, Kinds::Both),
    };
    rendered.get_or_init(|| render(base, kinds))
}

/// Whether any body of the API has a JSON field of this name.
pub fn has_field(name: &str) -> bool {
    fn contains(schema: &serde_json::Value, name: &str) -> bool {
        match schema {
            serde_json::Value::Object(parts) => {
                parts
                    .get("properties")
                    .is_some_and(|fields| fields.get(name).is_some())
                    || parts.values().any(|part| contains(part, name))
            }
            serde_json::Value::Array(parts) => parts.iter().any(|part| contains(part, name)),
            _ => false,
        }
    }
    [Base::Hearth, Base::Openfire]
        .into_iter()
        .any(|base| contains(&DocumentBuilder::new(base, Kinds::Both).document(), name))
}

fn render(base: Base, kinds: Kinds) -> RenderedDocument {
    let document = DocumentBuilder::new(base, kinds).document();
    RenderedDocument {
        json: document.to_string(),
        yaml: crate::yaml::write(&document),
    }
}
