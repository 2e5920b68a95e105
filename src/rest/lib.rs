//! The Openfire REST API, and the other endpoints on its port.
//!
//! [`routes`] lists every path. [`server`] runs each request through the same checks in the same
//! order and calls the handler of its route. A handler reads the body, calls the service layer,
//! maps its errors, and builds the response. Each resource has one file of handlers.

mod bodies;
pub mod entities;
pub mod handlers;
mod openapi;
pub mod request;
pub mod routes;
pub mod server;
mod userservice;
