//! The service layer: every operation that the server offers, shared by all protocols.
//!
//! An action validates its input, resolves everything nondeterministic (times, ids, salts,
//! defaults), proposes one command and returns the outcome. It does not know which protocol called
//! it.

pub mod admin_logins;
pub mod archive;
pub mod audit;
mod audit_text;
pub mod backup;
mod caller;
pub mod changes;
pub mod cleanups;
pub mod cluster;
mod connections;
pub mod credentials;
mod devices;
pub mod directory;
pub mod erasure;
mod error;
pub mod export;
mod failed_logins;
pub mod files;
pub mod greetings;
pub mod groups;
mod hasher;
pub mod health;
mod health_checks;
pub mod import;
pub mod jobs;
mod key_usage;
mod keys;
mod lockouts;
mod logins;
mod messages;
mod metrics;
pub mod nodes;
pub mod pages;
mod passwords;
pub mod people;
pub mod privacy;
mod private;
pub mod properties;
pub mod pubsub;
pub mod quotas;
pub mod relays;
pub mod retraction;
mod rights;
pub mod rooms;
pub mod rosters;
pub mod search;
mod service;
pub mod services;
mod sessions;
pub mod staff;
mod throttle;
pub mod users;
pub mod vcards;
pub mod visibility;
pub mod webhooks;
mod writes;

pub use crate::actors::{Update, Updates};
pub use audit_text::AuditText;
pub use caller::{Caller, Condition, Key};
pub use connections::Connection;
pub use credentials::Operator;
pub use devices::KnownToken;
pub use error::{Invalid, ServiceError};
pub use failed_logins::SECRET_HOLDER;
pub use hasher::Hasher;
pub use keys::NamedKey;
pub use service::{Dependencies, Service};
