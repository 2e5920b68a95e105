//! The service layer: every operation that the server offers, shared by all protocols.
//!
//! An action validates its input, resolves everything nondeterministic (times, ids, salts,
//! defaults), proposes one command and returns the outcome. It does not know which protocol called
//! it.

pub mod archive;
pub mod audit;
pub mod auth;
pub mod backup;
mod caller;
pub mod cluster;
pub mod csv_import;
mod date_time;
mod error;
pub mod export;
pub mod feed;
pub mod files;
pub mod groups;
pub mod import;
pub mod jobs;
pub mod ldap;
pub mod messages;
pub mod pagination;
pub mod privacy;
pub mod properties;
pub mod pubsub;
pub mod quotas;
pub mod rooms;
pub mod rosters;
pub mod search;
mod service;
pub mod sessions;
pub mod stun_turn;
pub mod users;
pub mod webhooks;
mod writes;

pub use audit::text::AuditText;
pub use auth::api_keys::NamedKey;
pub use auth::credentials::Operator;
pub use auth::devices::KnownToken;
pub use auth::failed_logins::SECRET_HOLDER;
pub use auth::hasher::Hasher;
pub use caller::{Caller, Condition, IdempotencyKey};
pub use date_time::DateTime;
pub use error::{Invalid, ServiceError};
pub use hearth_actors::{Update, Updates};
pub use service::{Dependencies, Service};
pub use sessions::connections::Connection;
