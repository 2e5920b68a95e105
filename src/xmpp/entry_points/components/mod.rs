//! External components (XEP-0114).
//!
//! A component has one connection in the cluster. Messages to it wait in the replicated state until it
//! confirms them. All other stanzas go straight to the connection's node, and may be lost.
//!
//! ```text
//! handshake   authenticates a new connection
//! stream      the task of a connection: writes the queue, and has it confirmed
//! inbound     the stanzas that a component sends
//! events      tells components of presence, subscriptions and refused messages
//! directed    ends the directed presence of sessions that have ended
//! expiry      returns the messages that have waited too long
//! ```

mod directed;
mod events;
pub(crate) mod expiry;
mod handshake;
mod inbound;
mod stream;

pub(crate) use events::notify_components;
pub(crate) use handshake::serve_component;
