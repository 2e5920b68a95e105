//! XMPP for clients: streams, login and stanzas (RFC 6120, RFC 6121, RFC 7395).
//!
//! ```text
//! connection   listeners, accept, admission, proxy_protocol, tls, certificate, websocket
//!              wire ─▶ channel: bytes become elements (stream); pace
//! login        negotiation: authentication (login), binding, inline
//! session      session, sending, progress, clients, connection, upkeep; stream_management, resumption,
//!              handover; client_state
//!              stanzas: each stanza goes to what answers its kind; consistency: with the newest state
//! delivery     messages ─▶ submission ─▶ the log ─▶ dispatcher ─▶ delivery, carbons ─▶ outbox ─▶ backlog
//!              retraction: tombstones for retracted messages
//!              routing: what goes from client to client without the log
//! presence     presence, directed; rosters, blocking (with privacy lists): what follows when a list changes
//! requests     iq, with a file for each subject; forms, pages, caps
//! files        what clients send to each other by an address, over HTTPS
//! rooms        rooms, with requests, messages and presence of their own
//! ```
//!
//! [`stream`] and `login` are pure: bytes and questions go in, bytes and answers come out. The rest
//! holds the connections, on threads of its own, so that a burst to thousands of clients does not
//! delay the log.
//!
//! # Add a request
//!
//! 1. `stream/ns.rs`: its namespace.
//! 2. `iq/<subject>.rs`: a method of `Request`. It calls an action, and returns what stands in the result.
//! 3. `iq/mod.rs`: a line in `dispatch`.
//! 4. `caps.rs` or `iq/disco.rs`: the feature, if clients have to find it.
//! 5. `cluster-tests/clients`: a client that asks for it.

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
