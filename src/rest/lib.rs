//! The Openfire REST API, and the other endpoints on its port.
//!
//! An endpoint is a function with `#[endpoint]`. Its signature and its doc comment are its whole
//! description; `handlers/shared_bookmarks.rs` is a short example.
//!
//! ```text
//! routes        the descriptions of all endpoints, by path
//! server        runs each request through the same checks, then calls its handler
//! auth          authenticates callers
//! meter         the request counts and latencies of one endpoint
//! request       the types of a handler's arguments and results
//! error         the catalogue of errors
//! handlers      one module for each resource
//! spelling      tells misspelt names from unknown ones
//! entities      bodies that exist in XML and JSON, byte-compatible with Openfire
//! bodies        bodies that exist only in JSON
//! openapi       generates the OpenAPI documents from the routes
//! yaml          writes those documents, and manifests, as YAML
//! userservice   the legacy User Service
//! ```

mod auth;
pub mod bodies;
pub mod entities;
pub mod error;
pub mod handlers;
mod meter;
mod openapi;
pub mod request;
pub mod routes;
pub mod server;
mod spelling;
mod userservice;
pub mod yaml;

pub use openapi::has_field;
