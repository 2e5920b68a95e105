//! An authenticated client connection, with its admission permit and metrics guard.

use std::net::IpAddr;

use super::admission::Place;
use super::channel::Channel;
use crate::telemetry::metrics::xmpp::Counted;

pub struct Connection {
    pub channel: Channel,
    pub address: IpAddr,
    pub is_secure: bool,
    pub _place: Place,
    pub _counted: Counted,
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
