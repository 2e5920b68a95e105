//! The XMPP protocol: streams, authentication and stanzas (RFC 6120, RFC 6121, RFC 7395).
//!
//! Entry points, which call the protocol modules:
//!
//! ```text
//! listeners           the TCP and HTTP listeners; startup and shutdown
//! bosh                the sessions of BOSH (XEP-0124, XEP-0206)
//! components          the connections of external components (XEP-0114)
//! s2s                 the connections to and from other servers
//! foreign             the stanzas of components and other servers
//! auth                stream negotiation, SASL, SASL2, FAST and resource binding
//! c2s                 the task of a session, which dispatches its stanzas
//! dispatcher          dispatches state machine events to clients, in log order
//! relay               dispatches what other nodes send outside the log
//! ```
//!
//! Protocol modules:
//!
//! ```text
//! message             messages between users (RFC 6121)
//! carbons, mam        message carbons (XEP-0280); the archive (XEP-0313)
//! retraction          message retraction (XEP-0424)
//! presence, roster    presence, subscriptions and rosters (RFC 6121)
//! blocking, privacy   blocklists (XEP-0191); privacy lists (XEP-0016)
//! muc                 multi-user chat (XEP-0045)
//! pubsub              PubSub (XEP-0060) and PEP (XEP-0163)
//! push                push notifications (XEP-0357)
//! disco               service discovery (XEP-0030)
//! server_info         ping (XEP-0199), software version (XEP-0092) and time (XEP-0202)
//! adhoc               service administration (XEP-0133)
//! http_upload         upload slots (XEP-0363); `hearth_files` serves the files
//! extdisco            STUN/TURN servers (XEP-0215)
//! last_activity       last activity (XEP-0012)
//! private_storage     private XML storage (XEP-0049)
//! register            in-band registration (XEP-0077)
//! guests              what anonymous clients may do (XEP-0175)
//! search, vcard       user search (XEP-0055); vCards (XEP-0054)
//! ```
//!
//! What they build on:
//!
//! ```text
//! server, session     the parts that all connections of a node share; the state of one session
//! sender              the sender of a stanza, who may be at another domain
//! reach               which stanzas the communication rules apply to
//! sm, csi             stream management (XEP-0198); client state indication (XEP-0352)
//! routing             takes stanzas to sessions, components and other servers, without the log
//! delivery            the queues into the Raft log and out to clients
//! catch_up            brings slow, inactive and detached clients up to date from the state
//! local_node          whether the node stops or has a quorum, and how far events are dispatched
//! iq                  the IQ request that handlers receive
//! connection          transports, TLS, limits and the XML stream
//! disco_info, caps    builders for `disco#info` results; their hash (XEP-0115)
//! rsm, stanza_error   result set management (XEP-0059); stanza errors
//! ```
//!
//! The parser in `hearth_xml` and the SASL state machine in `auth` are sans-I/O. The other modules
//! own the connections and run on dedicated threads, so that a burst to thousands of clients does
//! not delay the Raft log.
//!
//! # Adding an IQ handler
//!
//! 1. `src/xml/ns.rs`: its namespace.
//! 2. `<protocol>.rs` in this crate, declared below: a method of `IqRequest`. It calls the service
//!    layer and returns the result's payload.
//! 3. `c2s/iq.rs`: a line in `IqRequest::dispatch`. Other servers cannot send it, unless it is a
//!    `PublicRequest` that `foreign/access.rs` lists.
//! 4. `disco/server.rs` (the server) or `disco/mod.rs` (accounts and services): the feature, if
//!    clients must discover it.
//! 5. `cluster-tests/clients`: a test with a client that sends the request.

mod adhoc;
mod auth;
mod blocking;
mod bosh;
mod c2s;
mod caps;
mod carbons;
mod catch_up;
mod components;
pub mod connection;
mod csi;
mod delivery;
mod disco;
mod disco_info;
mod dispatcher;
mod extdisco;
mod foreign;
mod guests;
mod http_upload;
mod iq;
mod last_activity;
mod listeners;
mod local_node;
mod mam;
mod message;
mod muc;
mod presence;
mod privacy;
mod private_storage;
mod pubsub;
mod push;
mod reach;
mod register;
mod relay;
mod retraction;
mod roster;
mod routing;
mod rsm;
mod s2s;
mod search;
mod sender;
mod server;
mod server_info;
mod session;
mod sm;
mod stanza_error;
mod vcard;

pub use dispatcher::needs_dispatch;
pub use listeners::{ListenError, Listeners, Xmpp, XmppError};
