//! The Openfire REST API, and the other endpoints on its port.
//!
//! A handler reads the body, calls the service layer, maps its errors, and builds the response.
//!
//! ```text
//! routes        every path, with its methods, bodies and handlers
//! server        runs each request through the same checks, then calls its handler
//! auth          authenticates callers
//! meter         the request counts and latencies of one endpoint
//! request       the request that a handler receives, and the response that it returns
//! handlers      one module for each resource
//! entities      bodies that exist in XML and JSON, byte-compatible with Openfire
//! bodies        bodies that exist only in JSON
//! openapi       generates the OpenAPI documents from the routes
//! userservice   the legacy User Service
//! ```

mod auth;
mod bodies;
pub mod entities;
mod handlers;
mod meter;
mod openapi;
pub mod request;
pub mod routes;
pub mod server;
mod userservice;

pub use openapi::has_field;
