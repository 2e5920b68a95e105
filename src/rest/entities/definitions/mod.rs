//! The entities, one module per resource. Each is described once, with the macros of
//! [`describe`](super::codec::describe).

pub mod affiliations;
pub mod audit;
pub mod error;
pub mod files;
pub mod groups;
pub mod invitations;
pub mod messages;
pub mod nodes;
pub mod occupants;
pub mod properties;
pub mod pubsub;
pub mod quotas;
pub mod rooms;
pub mod rosters;
pub mod services;
pub mod sessions;
pub mod users;
pub mod vcard;
