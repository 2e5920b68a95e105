//! The REST API of Openfire, and what shares its port.
//!
//! [`routes`] lists every path on one page. [`server`] takes each request through the same checks
//! in the same order and calls the handler of its route. A handler reads the body, calls an action,
//! maps its errors, and answers. There is one file of handlers for each resource.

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
