//! The entities, one module per resource. Each is described once, with the macros of
//! [`describe`](super::codec::describe).

pub(crate) mod affiliations;
pub(crate) mod audit;
pub(crate) mod error;
pub(crate) mod files;
pub(crate) mod groups;
pub(crate) mod invitations;
pub(crate) mod messages;
pub(crate) mod nodes;
pub(crate) mod occupants;
pub(crate) mod properties;
pub(crate) mod pubsub;
pub(crate) mod quotas;
pub(crate) mod rooms;
pub(crate) mod rosters;
pub(crate) mod services;
pub(crate) mod sessions;
pub(crate) mod users;
pub mod vcard;
