//! The listener for files that clients send to each other.
//!
//! How large they may be and how long they stay is the same on all nodes, so these are system
//! properties: `xmpp.upload.…`.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};

use serde::{Deserialize, Serialize};

/// Where clients upload and download files.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Files {
    /// Address and port of the listener, for HTTPS with the certificate of XMPP. Port 0 takes a free
    /// one. Absent: 127.0.0.1:5443, unless another program uses it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub listen: Option<SocketAddr>,
    /// The pause between two passes of the scrub that verifies all stored files, in seconds.
    pub scrub_interval_s: u64,
}

impl Default for Files {
    fn default() -> Self {
        Self {
            listen: None,
            scrub_interval_s: 86_400,
        }
    }
}

impl Files {
    /// The port if none is configured.
    pub const LISTEN: SocketAddr = SocketAddr::new(IpAddr::V4(Ipv4Addr::LOCALHOST), 5443);

    /// The address that is asked for, or else the default.
    pub fn address(&self) -> SocketAddr {
        self.listen.unwrap_or(Self::LISTEN)
    }
}
