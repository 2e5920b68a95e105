//! The service layer: every operation that the server offers, shared by all protocols.
//!
//! Each domain has a module with a manager, such as [`users::UserManager`], and an operation is a
//! method of its manager. It validates its input, resolves everything nondeterministic (times, ids,
//! salts, defaults), proposes one command and returns the outcome. It does not know which protocol
//! called it.
//!
//! A manager holds the [`Backend`] and the managers that it uses. [`Service`] connects them all.
//! The modules form no import cycle: what two of them need from each other belongs in a lower one.
//!
//! ```text
//! service, backend             all managers; reading the state and executing commands
//! caller, error, audit_text    who calls, what can fail, and what the audit log says of it
//! auth, login_gate             logins, lockouts and permissions; the throttle that all logins pass
//! api_keys, devices            API keys; device tokens (XEP-0484)
//! dependent_keys               the API keys that a deletion suspends
//! login_tokens                 login tokens and app passwords
//! certificates                 the cluster's TLS certificate; reloading and expiry of those in use
//! users, groups, rosters       accounts, groups and rosters
//! group_names                  finds the group that a name refers to
//! privacy                      privacy lists and blocklists
//! sessions                     client sessions and greetings
//! messages, archive            sending and retracting messages; the archive (MAM)
//! domains, components          who owns a domain; external components (XEP-0114)
//! federation, push             other XMPP servers; push registrations (XEP-0357)
//! rooms, shared_bookmarks      multi-user chat (MUC); the bookmarks that put groups into rooms
//! pubsub, profiles             PubSub and PEP; vCards, avatars and bookmarks
//! files, stun_turn             HTTP file upload; STUN/TURN servers
//! search                       user and room search
//! ldap                         directory sync and logins
//! oidc, https                  single sign-on and JWTs; the client for outgoing HTTPS requests
//! oidc_settings                the oidc.* properties, which also restrict password logins
//! feed, webhooks               the change feed and the message feed; webhooks and their delivery
//! jobs                         bulk jobs
//! patch, manifest              partial updates and atomic changes; the configuration as documents
//! conflicts                    repeats a read-modify-write cycle if another write came first
//! names, suggestion            reads the names that people type; the nearest name to a misspelt one
//! explain                      why a user can or cannot log in, join a room or reach an address
//! import, csv_import, export   import from other servers, CSV user import, XEP-0227 export
//! properties                   the catalog of system properties
//! property_manager, roles      changes to system properties; the check of those that grant a role
//! reach, communication_rules   who may address whom; the rules that administrators set for it
//! quotas, audit, retention     per-account quotas; the audit log; the expiry of old data
//! retention_limits             how long messages, files and audit entries are kept
//! cluster, backup              cluster administration, health checks and metrics; backups
//! undelete                     brings deleted accounts, groups and rooms back from a backup
//! pagination, folding          filtering, sorting and pagination of lists; case and accent folding
//! download                     a file that is streamed to a client
//! date_time, blocking          timestamps in JSON bodies; work that blocks a thread
//! ```

pub mod api_keys;
pub mod archive;
pub mod audit;
mod audit_text;
pub mod auth;
mod backend;
pub mod backup;
mod blocking;
mod caller;
pub mod certificates;
pub mod cluster;
pub mod communication_rules;
pub mod components;
mod conflicts;
pub mod csv_import;
mod date_time;
pub mod dependent_keys;
pub mod devices;
pub mod domains;
mod download;
mod error;
pub mod exact_json;
pub mod explain;
pub mod export;
pub mod federation;
pub mod feed;
pub mod files;
mod folding;
pub mod group_names;
pub mod groups;
mod https;
pub mod import;
pub mod jobs;
pub mod ldap;
pub mod login_gate;
pub mod login_tokens;
pub mod manifest;
pub mod messages;
pub mod names;
pub mod oidc;
mod oidc_settings;
pub mod pagination;
pub mod patch;
pub mod privacy;
pub mod profiles;
pub mod properties;
mod property_manager;
pub mod pubsub;
pub mod push;
pub mod quotas;
pub mod reach;
pub mod retention;
mod retention_limits;
mod roles;
pub mod rooms;
pub mod rosters;
pub mod search;
mod service;
pub mod sessions;
pub mod shared_bookmarks;
pub mod stun_turn;
pub mod suggestion;
pub mod undelete;
pub mod users;
pub mod webhooks;

pub(crate) use audit_text::AuditText;
pub use backend::external_keys::ExternalKeys;
pub use backend::hasher::Hasher;
pub use backend::{Backend, UnlistedProxies};
pub use caller::{
    Caller, CommandRecorder, Condition, IdempotencyKey, NamedKey, Observer, Operator,
};
pub use date_time::DateTime;
pub use devices::KnownToken;
pub use error::{Invalid, ServiceError};
pub use hearth_actors::{LastUpdate, Transition, Update, Updates};
pub use login_gate::SECRET_HOLDER;
pub use service::Service;
pub use sessions::connections::Connection;
