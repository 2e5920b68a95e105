//! The service layer: every operation that the server offers, shared by all protocols.
//!
//! Each domain has a module with a manager, such as [`users::UserManager`], and an operation is a
//! method of its manager. It validates its input, resolves everything nondeterministic (times, ids,
//! salts, defaults), proposes one command and returns the outcome. It does not know which protocol
//! called it.
//!
//! A manager holds the [`Backend`] and the managers that it uses. [`Service`] connects them all.
//! A folder imports only those above it in this list, and its modules form no cycle. What two
//! modules need from each other belongs in a lower one. Other crates use them without the folder.
//!
//! ```text
//! common       the backend, the caller, errors, system properties and names
//! chat         messages, rooms, groups, rosters, PubSub, files and other servers
//! accounts     users, logins, sessions, API keys, LDAP and single sign-on
//! automation   feeds, webhooks, jobs, patches, manifests and pagination
//! operations   the cluster, backups, certificates, retention and explanations
//! transfer     import, export and undeletion
//! ```

mod accounts;
mod automation;
mod chat;
mod common;
mod operations;
mod service;
mod transfer;

pub use accounts::devices::KnownToken;
pub use accounts::sessions::connections::Connection;
pub use accounts::{
    api_keys, auth, dependent_keys, devices, ldap, login_tokens, oidc, search, sessions, users,
};
pub use automation::{feed, jobs, manifest, pagination, patch, webhooks};
pub use chat::{
    archive, audit, communication_rules, components, federation, files, groups, messages, privacy,
    profiles, pubsub, push, quotas, rooms, rosters, shared_bookmarks, stun_turn,
};
pub(crate) use common::audit_text::AuditText;
pub use common::backend::external_keys::ExternalKeys;
pub use common::backend::hasher::Hasher;
pub use common::backend::{Backend, UnlistedProxies};
pub use common::caller::{
    Caller, CommandRecorder, Condition, IdempotencyKey, NamedKey, Observer, Operator,
};
pub use common::date_time::DateTime;
pub use common::error::{Invalid, ServiceError};
pub use common::login_gate::SECRET_HOLDER;
pub use common::{
    domains, exact_json, group_names, login_gate, names, properties, reach, suggestion,
};
pub use hearth_actors::{LastUpdate, Transition, Update, Updates};
pub use operations::{backup, certificates, cluster, explain, retention};
pub use service::Service;
pub use transfer::{csv_import, export, import, undelete};
