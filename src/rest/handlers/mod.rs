//! The endpoints, with one module for each resource. Each handler has a static of the same name that
//! describes it, such as [`users::LIST`].

mod accounts;
mod automation;
pub mod documents;
mod messaging;
mod operations;
mod patches;
mod path_user;
mod prelude;
mod representation;

pub use accounts::{
    api_keys, devices, directory, explanations, lockouts, login_tokens, oidc, permissions, privacy,
    quotas, user_search, users, vcards,
};
pub use automation::{csv_import, feed, jobs, manifest, webhooks};
pub use messaging::{
    affiliations, archive_search, archives, chat, communication_rules, components, federation,
    files, groups, invitations, messages, occupants, pubsub, push, rooms, rosters, services,
    sessions, shared_bookmarks, shared_groups,
};
pub use operations::{
    audit, backup, backup_followers, certificate, cluster, diagnostics, health, history, import,
    incidents, integrity, nodes, properties, silences, undelete,
};
