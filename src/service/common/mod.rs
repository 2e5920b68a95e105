//! What all operations share.
//!
//! ```text
//! backend                     reading the state and executing commands
//! caller, error, audit_text   who calls, what can fail, and what the audit log says of it
//! conflicts                   repeats a read-modify-write cycle if another write came first
//! properties                  the catalog of system properties
//! property_manager, roles     changes to system properties; the check of those that grant a role
//! oidc_settings               the oidc.* properties, which also restrict password logins
//! retention_limits            how long messages, files and audit entries are kept
//! login_gate                  the throttle that all logins pass
//! domains, reach              who owns a domain; who may address whom
//! names, group_names          reads the names that people type; finds the group that a name refers to
//! suggestion, folding         the nearest name to a misspelt one; case and accent folding
//! https, download             the client for outgoing requests; a file that is streamed to a client
//! date_time, exact_json       timestamps and exact numbers in JSON bodies
//! blocking                    work that blocks a thread
//! ```

pub(crate) mod audit_text;
pub(crate) mod backend;
pub(crate) mod blocking;
pub(crate) mod caller;
pub(crate) mod conflicts;
pub(crate) mod date_time;
pub mod domains;
pub(crate) mod download;
pub(crate) mod error;
pub mod exact_json;
pub(crate) mod folding;
pub mod group_names;
pub(crate) mod https;
pub mod login_gate;
pub mod names;
pub(crate) mod oidc_settings;
pub mod properties;
pub(crate) mod property_manager;
pub mod reach;
pub(crate) mod retention_limits;
pub(crate) mod roles;
pub mod suggestion;
