//! The service layer: every operation that the server offers, shared by all protocols.
//!
//! An operation is a method of [`Service`]. It validates its input, resolves everything
//! nondeterministic (times, ids, salts, defaults), proposes one command and returns the outcome. It
//! does not know which protocol called it.
//!
//! ```text
//! service, caller, error       the `Service` type, who calls it, and its errors
//! writes                       routes commands to the log, a dry run or a recorder
//! auth                         passwords, API keys, device tokens, lockouts and permissions
//! users, groups, rosters       accounts, groups and rosters
//! privacy                      privacy lists and blocklists
//! sessions                     client sessions and greetings
//! messages, archive            sending and retracting messages; the archive (MAM)
//! rooms                        multi-user chat (MUC)
//! pubsub                       PubSub and PEP, avatars and bookmarks
//! files, stun_turn             HTTP file upload; STUN/TURN servers
//! search                       user and room search
//! ldap                         directory sync and logins
//! feed, webhooks               the change feed and its events; webhooks and their delivery
//! jobs                         bulk jobs
//! import, csv_import, export   import from other servers, CSV user import, XEP-0227 export
//! properties, quotas, audit    system properties, per-account quotas, the audit log
//! cluster, backup              cluster administration, health checks and metrics; backups
//! pagination                   filtering, sorting and pagination of lists
//! date_time                    timestamps in JSON bodies
//! ```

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
