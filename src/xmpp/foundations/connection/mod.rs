//! A client [`Connection`]: its transport, TLS, limits and XML stream.
//!
//! ```text
//! admission, rate_limit   connection limits; per-client limits on stanzas and bytes
//! intake, output          the memory of unfinished input, and of unwritten output
//! proxy_protocol          the PROXY protocol, versions 1 and 2
//! tls, tls_stream         the TLS handshake; a TLS connection without idle buffers
//! channel_binding         TLS channel binding data for SASL
//! transport, channel      TCP, TLS, WebSocket or BOSH, and the XML stream on top of it
//! bosh                    the stream's end of a BOSH session
//! ```

pub(crate) mod admission;
pub(crate) mod bosh;
pub(crate) mod channel;
pub mod channel_binding;
pub(crate) mod intake;
pub(crate) mod output;
pub mod proxy_protocol;
pub(crate) mod rate_limit;
pub(crate) mod tls;
pub mod tls_stream;
pub(crate) mod transport;

use admission::ConnectionPermit;
use channel::Channel;
use hearth_base::addresses::ClientAddress;
use hearth_base::telemetry::metrics::xmpp::SessionGaugeGuard;

pub struct Connection {
    pub channel: Channel,
    pub address: ClientAddress,
    pub is_secure: bool,
    pub _permit: ConnectionPermit,
    /// Counts the connection in the sessions metric until it is dropped.
    pub _counted: SessionGaugeGuard,
}

/// A connection on which a client resumes an earlier session (XEP-0198 §5).
pub(crate) struct Resumption {
    pub connection: Connection,
    /// How many stanzas the client has received in that session.
    pub received: u32,
}

impl std::fmt::Debug for Resumption {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Resumption({})", self.connection.address)
    }
}
