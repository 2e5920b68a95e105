//! Sans-I/O XMPP stream parser and serialiser. The owner of a connection feeds bytes to a reader
//! and sends what the writers produce. All parsing limits are enforced here.
//!
//! This layer sits below the protocol, because stanzas are also stored and come from other servers.

mod document;
mod element;
mod errors;
mod features;
pub mod forms;
mod header;
mod large_document;
mod limits;
mod names;
pub mod ns;
mod reader;
mod reply;
mod text;
mod tree;
pub mod websocket;

#[cfg(test)]
mod tests;

pub use element::{Attribute, Element, Node};
pub use errors::{LANGUAGE, StreamCondition, StreamError};
pub use features::{after_binding, after_login, before_login, before_tls};
pub use header::{ClientHeader, ServerHeader};
pub use large_document::{XmlChunk, XmlChunkReader};
pub use limits::Limits;
pub use reader::{Reader, Received};
pub use reply::{reply, result};
pub use text::{StanzaText, Transport};
