//! Takes stanzas to sessions, components and other servers, on any node, without the Raft log.
//!
//! ```text
//! router       the endpoints on this node
//! stanzas      routes a stanza to its recipient, or returns it
//! servers      the way to other servers, from any node
//! requests     IQ requests of the server itself, whose response can arrive at any node
//! relayed      answers the requests that a cut between nodes has lost
//! barrier      waits until routed stanzas have arrived
//! parcels      what nodes tell each other about other servers and requests
//! directed     tracks the directed presence that local clients have received
//! components   the queues of the components that are connected to this node
//! links        the queues of the links to other servers, and their owner
//! backlog      the queue of one link
//! ```

pub(crate) mod backlog;
pub(crate) mod barrier;
pub(crate) mod components;
pub(crate) mod directed;
pub(crate) mod links;
pub(crate) mod parcels;
mod relayed;
pub(crate) mod requests;
pub(crate) mod router;
mod servers;
pub(crate) mod stanzas;
