//! The Openfire REST API, and the other endpoints on its port.
//!
//! [`routes`] lists every path. [`server`] runs each request through the same checks in the same
//! order and calls the handler of its route. A handler reads the body, calls the service layer,
//! maps its errors, and builds the response. Each resource has one file of handlers.

pub mod bodies;
pub mod entities;
mod openapi;
pub mod request;
pub mod routes;
pub mod server;
mod userservice;

mod affiliations;
mod audit;
mod backup;
mod changes;
mod cluster;
mod devices;
mod directory;
mod files;
mod groups;
mod health;
mod import;
mod invitations;
mod jobs;
mod keys;
mod lockouts;
mod messages;
mod nodes;
mod occupants;
mod people;
mod privacy;
mod properties;
mod pubsub;
mod quotas;
mod rights;
mod rooms;
mod rosters;
mod services;
mod sessions;
mod shared_groups;
mod staff;
mod users;
mod vcards;
pub mod webhooks;
