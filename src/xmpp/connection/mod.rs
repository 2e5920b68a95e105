//! An authenticated client connection, with its admission permit and metrics guard.

mod accept;
pub(crate) mod admission;
pub(crate) mod certificate;
pub(crate) mod channel;
mod channel_binding;
pub(crate) mod listeners;
pub(crate) mod negotiation;
pub mod proxy_protocol;
mod rate_limit;
pub(crate) mod tls;
mod transport;
mod websocket;

use std::net::IpAddr;

use admission::ConnectionPermit;
use channel::Channel;
use hearth_base::telemetry::metrics::xmpp::SessionGaugeGuard;

pub struct Connection {
    pub channel: Channel,
    pub address: IpAddr,
    pub is_secure: bool,
    pub _permit: ConnectionPermit,
    pub _counted: SessionGaugeGuard,
}

/// A connection on which a client resumes an earlier session (XEP-0198 §5).
pub struct Resumption {
    pub connection: Connection,
    /// How many stanzas the client has received in that session.
    pub received: u32,
}

impl std::fmt::Debug for Resumption {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Resumption({})", self.connection.address)
    }
}
