//! The web admin console, at `/console/`.
//!
//! Pages are server-rendered HTML and work without JavaScript. The same function renders a value
//! for the page and for its live update. Modules named after a resource hold its pages; the others
//! are shared infrastructure.

mod about;
mod announce;
mod assets;
mod audit;
mod avatar;
mod backup;
mod changed;
mod chart;
mod cluster;
mod contacts;
mod cookies;
mod devices;
mod directory;
mod door;
mod fault;
mod fields;
mod files;
mod find;
mod group;
mod groups;
mod headers;
mod history;
mod import;
mod jobs;
mod keys;
mod layout;
mod listing;
mod live;
mod login;
mod managed;
mod moved;
mod node;
mod overview;
mod pages;
mod permission;
mod pubsub;
mod question;
mod quotas;
mod request;
mod rights;
mod room;
mod rooms;
mod sending;
mod sessions;
mod settings;
mod shared;
mod sharing;
mod site;
mod staff;
mod taken;
mod upload;
mod user;
mod users;
mod verdict;
mod webhooks;
mod words;

pub use door::Door;
pub use shared::Console;
