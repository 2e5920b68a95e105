//! Tests of logic, through the REST API, the console and XMPP. Each test starts its own
//! `TestNode` inside this process.
//!
//! They share one binary, because every binary links the whole server.
#![cfg(test)]
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
#![allow(
    clippy::disallowed_types,
    reason = "the rule is for the server's locks"
)]

mod access;
mod admin_lockout;
mod affiliation_lists;
mod api_secret;
mod backup_followers;
mod capacity;
mod catch_up;
mod chat;
mod communication_rules;
mod conditional_writes;
mod directory;
mod groups;
mod harness;
mod helpdesk;
mod history_retention;
mod import;
mod key_holders;
mod limited_administrators;
mod login_gate;
mod lost_access;
mod lost_groups;
mod manifests;
mod openfire_input;
mod optional_bodies;
mod password_changes;
mod patches;
mod privacy_lists;
mod proxies;
mod rest;
mod restrictions;
mod retraction;
mod revocations;
mod roles;
mod room_writes;
mod rooms;
mod secret_names;
mod shared_bookmarks;
mod silences;
mod spelling;
mod sso_bindings;
mod undelete;
mod vcard4;
