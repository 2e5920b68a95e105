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

mod accept;
mod admission;
mod authentication;
mod backlog;
mod binding;
mod blocking;
mod caps;
mod carbons;
mod certificate;
mod channel;
mod channel_binding;
mod client_state;
mod clients;
mod connection;
mod consistency;
mod contact_addresses;
mod delivery;
mod directed;
mod dispatcher;
mod files;
mod handover;
mod inline;
mod iq;
mod listeners;
pub mod login;
mod messages;
mod negotiation;
mod outbox;
mod pace;
mod pages;
mod presence;
mod progress;
pub mod proxy_protocol;
mod pubsub;
mod resumption;
mod retraction;
mod rooms;
mod rosters;
mod routing;
mod sending;
mod server;
mod session;
mod stanzas;
mod stream_management;
mod submission;
mod tls;
mod turns;
mod upkeep;
mod websocket;
mod wire;

use crate::stream::{self, forms, names};

pub use crate::stream::ns;
pub use certificate::{CertificateError, Trouble};
pub use listeners::{ListenError, Listeners, Xmpp, XmppError};
pub use tls::check as check_certificate;
