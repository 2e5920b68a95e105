//! What the entry points and the protocols build on.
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

pub(crate) mod caps;
pub(crate) mod catch_up;
pub mod connection;
pub(crate) mod csi;
pub(crate) mod delivery;
pub(crate) mod disco_info;
pub(crate) mod iq;
pub(crate) mod local_node;
pub(crate) mod reach;
pub(crate) mod routing;
pub(crate) mod rsm;
pub(crate) mod sender;
pub(crate) mod server;
pub(crate) mod session;
pub(crate) mod sm;
pub(crate) mod stanza_error;
