//! The XMPP protocol: streams, authentication and stanzas (RFC 6120, RFC 6121, RFC 7395).
//!
//! ```text
//! entry_points   listeners, logins, the tasks of connections, and the dispatch of events
//! protocols      messages, presence, rooms, PubSub and the other extensions
//! foundations    sessions, routing, delivery, stream management and the XML stream
//! ```
//!
//! The parser in `hearth_xml` and the SASL state machine in `auth` are sans-I/O. The other modules
//! own the connections and run on dedicated threads, so that a burst to thousands of clients does
//! not delay the Raft log.
//!
//! # Adding an IQ handler
//!
//! 1. `src/xml/ns.rs`: its namespace.
//! 2. `protocols/<protocol>.rs`: a method of `IqRequest`. It calls the service
//!    layer and returns the result's payload.
//! 3. `entry_points/c2s/iq.rs`: a line in `IqRequest::dispatch`. Other servers cannot send it,
//!    unless it is a `PublicRequest` that `entry_points/foreign/access.rs` lists.
//! 4. `protocols/disco`: the feature of the server (`server.rs`) or of accounts and services
//!    (`mod.rs`), if clients must discover it.
//! 5. `cluster-tests/clients`: a test with a client that sends the request.

mod entry_points;
mod foundations;
mod protocols;

pub use entry_points::dispatcher::needs_dispatch;
pub use entry_points::listeners::{ListenError, Listeners, Xmpp, XmppError};
pub use foundations::connection;
