//! The listener for HTTP File Upload (XEP-0363).
//!
//! Size limits and retention are cluster-wide, so they are system properties: `xmpp.upload.…`.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};

use serde::{Deserialize, Serialize};

/// Where clients upload and download files.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Files {
    /// Address and port of the HTTPS listener, which uses the XMPP certificate. Port 0 picks a free
    /// port. Absent: 127.0.0.1:5443, unless another program uses it.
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
    /// The address if none is configured.
    pub const DEFAULT_LISTEN: SocketAddr = SocketAddr::new(IpAddr::V4(Ipv4Addr::LOCALHOST), 5443);

    /// The configured address, or else the default.
    pub fn address(&self) -> SocketAddr {
        self.listen.unwrap_or(Self::DEFAULT_LISTEN)
    }
}
