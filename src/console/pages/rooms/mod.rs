//! The Rooms section.
//!
//! ```text
//! list, room                          the room list, and one room
//! occupants, settings, affiliations   tabs of a room's page
//! moderation                          its recent messages; removing them, and banning their author
//! target                              the room that a form is about
//! bookmarks                           shared bookmarks
//! pubsub                              the nodes of the PubSub service, and a user's PEP nodes
//! ```

mod affiliations;
pub(crate) mod bookmarks;
pub(crate) mod list;
pub(crate) mod moderation;
mod occupants;
pub(crate) mod pubsub;
pub(crate) mod room;
mod settings;
mod target;
