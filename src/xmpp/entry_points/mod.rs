//! Where connections, stanzas and events enter. These modules call the protocols.
//!
//! ```text
//! listeners    the TCP and HTTP listeners; startup and shutdown
//! bosh         the sessions of BOSH (XEP-0124, XEP-0206)
//! components   the connections of external components (XEP-0114)
//! s2s          the connections to and from other servers
//! foreign      the stanzas of components and other servers
//! auth         stream negotiation, SASL, SASL2, FAST and resource binding
//! c2s          the task of a session, which dispatches its stanzas
//! dispatcher   dispatches state machine events to clients, in log order
//! relay        dispatches what other nodes send outside the log
//! ```

pub(crate) mod auth;
pub(crate) mod bosh;
pub(crate) mod c2s;
pub(crate) mod components;
pub(crate) mod dispatcher;
pub(crate) mod foreign;
pub(crate) mod listeners;
pub(crate) mod relay;
pub(crate) mod s2s;
