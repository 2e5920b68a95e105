//! Sans-I/O XMPP stream parser and serialiser. The owner of a connection feeds bytes to a reader
//! and sends what the writers produce. All parsing limits are enforced here.
//!
//! This crate is separate from `hearth_xmpp` because stanzas are also stored and imported from
//! other servers.
//!
//! ```text
//! reader, websocket        parse a stream over TCP or WebSocket (RFC 7395)
//! bosh                     the `<body/>` wrapper of BOSH (XEP-0124, XEP-0206)
//! document, tree, limits   incremental parsing, namespace resolution and limits
//! large_document           reads documents that are larger than memory
//! document_writer          writes such documents
//! spans                    locates elements in stored XML, for edits that keep all other bytes
//! element, text            the element tree and its serialiser
//! class                    which stanzas a later one can replace
//! header, features         stream headers and stream features
//! errors, reply            stream errors, stanza errors and replies to stanzas
//! forms                    data forms (XEP-0004)
//! ns, names                namespace constants; a macro for enums with protocol names
//! ```

pub mod bosh;
mod class;
mod document;
mod document_writer;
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
pub mod spans;
mod text;
mod tree;
pub mod websocket;

#[cfg(test)]
mod tests;

pub use class::StanzaClass;
pub use document_writer::XmlWriter;
pub use element::{Attribute, Element, Node};
pub use errors::{LANGUAGE, StreamCondition, StreamError};
pub use features::{after_binding, after_login, before_login, before_tls};
pub use header::{ClientHeader, ServerHeader};
pub use large_document::{XmlChunk, XmlChunkReader};
pub use limits::Limits;
pub use reader::{Reader, Received};
pub use reply::{reply, result};
pub use text::{StanzaText, Transport};
