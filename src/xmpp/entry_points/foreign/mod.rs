//! What external components and other servers have in common.
//!
//! ```text
//! access     the requests that they may send
//! inbound    handles their stanzas
//! presence   tells them of the presence of local users
//! directed   the directed presence that sessions send to them
//! ```

mod access;
mod directed;
mod inbound;
pub(crate) mod presence;

pub(crate) use directed::set_directed;
pub(crate) use inbound::{Inbox, Response, catch_up};
