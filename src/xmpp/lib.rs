//! The XMPP client-to-server protocol: streams, authentication and stanzas (RFC 6120, RFC 6121, RFC
//! 7395).
//!
//! ```text
//! connection   listeners, accept, admission, proxy_protocol, tls, certificate, websocket
//!              wire ─▶ channel: parses bytes into elements; pace: rate limits
//! login        negotiation: authentication (login), binding, inline
//! session      session, sending, progress, clients, connection, upkeep; stream_management, resumption,
//!              handover; client_state
//!              stanzas: dispatch by stanza type; consistency: reads of up-to-date state
//! delivery     messages ─▶ submission ─▶ the log ─▶ dispatcher ─▶ delivery, carbons ─▶ outbox ─▶ backlog
//!              retraction: tombstones for retracted messages
//!              routing: client-to-client stanzas that bypass the Raft log
//! presence     presence, directed; rosters, blocking (with privacy lists): pushes when a list changes
//! requests     iq, with one file per protocol; forms, pages, caps
//! files        HTTP file upload (XEP-0363)
//! rooms        multi-user chat (XEP-0045), with its own IQs, messages and presence
//! ```
//!
//! [`stream`] and `login` are sans-I/O state machines. The other modules own the connections and
//! run on dedicated threads, so that a burst to thousands of clients does not delay the Raft log.
//!
//! # Adding an IQ handler
//!
//! 1. `stream/ns.rs`: its namespace.
//! 2. `iq/<subject>.rs`: a method of `Request`. It calls the service and returns the result's payload.
//! 3. `iq/mod.rs`: a line in `dispatch`.
//! 4. `caps.rs` or `iq/disco.rs`: the feature, if clients must discover it.
//! 5. `cluster-tests/clients`: a test with a client that sends the request.

mod adhoc;
mod auth;
mod blocking;
mod caps;
mod carbons;
pub mod connection;
mod csi;
mod delivery;
mod disco;
mod extdisco;
mod http_upload;
mod iq;
mod last_activity;
mod mam;
mod muc;
mod presence;
mod privacy;
mod private_storage;
mod pubsub;
mod register;
mod retraction;
mod roster;
mod rsm;
mod search;
mod server;
mod session;
mod sm;
mod stanza_error;
mod vcard;

pub use connection::certificate::{CertificateError, CertificateProblem};
pub use connection::listeners::{ListenError, Listeners, Xmpp, XmppError};
pub use connection::tls::check as check_certificate;
pub use hearth_xml::ns;
