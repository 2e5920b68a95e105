//! Everything that can be done with the server. All protocols call it.
//!
//! An action checks its input, decides everything uncertain (times, ids, salts, defaults), proposes
//! one command and returns the outcome. It does not know which protocol called it.

pub mod admin_logins;
pub mod archive;
pub mod audit;
mod audit_text;
pub mod backup;
mod blocks;
mod caller;
pub mod changes;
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
pub mod import;
pub mod jobs;
mod keys;
mod lockouts;
mod logins;
mod messages;
mod metrics;
pub mod nodes;
pub mod pages;
mod passwords;
pub mod people;
mod private;
pub mod properties;
pub mod pubsub;
pub mod relays;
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
