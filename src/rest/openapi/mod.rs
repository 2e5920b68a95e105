//! Generates the OpenAPI documents from the routing tables, and serves the Swagger UI page. There
//! is one document for Openfire's API and one for Hearth's own.

mod callback;
mod content;
mod document;
mod headers;
mod operation;
mod page;
mod parts;
mod reference;
mod schemas;
#[cfg(test)]
mod tests;
mod userservice;
pub(crate) mod yaml;

use std::sync::OnceLock;

use actix_web::http::StatusCode;
use bytes::Bytes;
use document::Subject;
pub use page::{DOCS, File, file};

use super::request::error::Result;
use super::request::{Answer, Call};
use super::routes::Base;
use super::server::auth::{Kinds, kinds};

/// A document as JSON and as YAML.
struct Written {
    json: Bytes,
    yaml: Bytes,
}

/// Each document is rendered once for each set of accepted credential types.
static WRITTEN: [[OnceLock<Written>; 3]; 2] = [const { [const { OnceLock::new() }; 3] }; 2];

/// `GET /openapi.yaml`
pub async fn yaml(call: Call) -> Result<Answer> {
    Ok(answer("application/yaml", &written(&call).yaml))
}

/// `GET /openapi.json`
pub async fn json(call: Call) -> Result<Answer> {
    Ok(answer("application/json", &written(&call).json))
}

fn answer(content_type: &'static str, bytes: &Bytes) -> Answer {
    Answer::Body {
        status: StatusCode::OK,
        content_type,
        bytes: bytes.clone(),
    }
}

fn written(call: &Call) -> &'static Written {
    let [openfire, hearth] = &WRITTEN;
    let (base, [basic, secret, both]) = match call.path.starts_with(Base::Hearth.path()) {
        true => (Base::Hearth, hearth),
        false => (Base::Openfire, openfire),
    };
    let (written, kinds) = match kinds(&call.service.local()) {
        Kinds::Basic => (basic, Kinds::Basic),
        Kinds::Secret => (secret, Kinds::Secret),
        Kinds::Both | Kinds::None => (both, Kinds::Both),
    };
    written.get_or_init(|| write(base, kinds))
}

fn write(base: Base, kinds: Kinds) -> Written {
    let document = Subject::new(base, kinds).document();
    Written {
        json: document.to_string().into(),
        yaml: yaml::write(&document).into(),
    }
}
