//! The Sessions section.
//!
//! ```text
//! list       client sessions
//! announce   broadcasts to all connected clients
//! ```

pub(crate) mod announce;
pub(crate) mod list;
