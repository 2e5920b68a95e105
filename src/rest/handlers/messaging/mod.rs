//! Sessions, messages, rooms and contacts.

pub mod affiliations;
pub mod archive_search;
pub mod archives;
pub mod chat;
pub mod communication_rules;
pub mod components;
pub mod federation;
pub mod files;
pub mod groups;
pub mod invitations;
pub mod messages;
pub mod occupants;
pub mod pubsub;
pub mod push;
pub mod rooms;
pub mod rosters;
pub mod services;
pub mod sessions;
pub mod shared_bookmarks;
pub mod shared_groups;
