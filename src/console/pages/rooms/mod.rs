//! The Rooms section.
//!
//! ```text
//! list, room   the room list, and one room
//! pubsub       the nodes of the PubSub service, and a user's PEP nodes
//! ```

pub(crate) mod list;
pub(crate) mod pubsub;
pub(crate) mod room;
