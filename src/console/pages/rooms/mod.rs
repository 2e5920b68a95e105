//! The Rooms section.
//!
//! ```text
//! list, room   the room list, and one room
//! bookmarks    shared bookmarks
//! pubsub       the nodes of the PubSub service, and a user's PEP nodes
//! ```

pub(crate) mod bookmarks;
pub(crate) mod list;
pub(crate) mod pubsub;
pub(crate) mod room;
