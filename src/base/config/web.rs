//! The listeners for browsers, which serve BOSH and WebSocket and no administration.

use std::net::SocketAddr;

use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Web {
    /// Address and port for plain HTTP. Absent: closed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub listen: Option<SocketAddr>,
    /// Address and port for HTTPS, with the XMPP certificate. Absent: closed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub tls_listen: Option<SocketAddr>,
    /// Whether clients of `listen` may send passwords without encryption (SASL PLAIN).
    pub allow_plain: bool,
    /// The maximum number of open connections to both ports.
    pub connections: usize,
}

impl Default for Web {
    fn default() -> Self {
        Self {
            listen: None,
            tls_listen: None,
            allow_plain: false,
            connections: 20_000,
        }
    }
}
