//! The listeners for XMPP clients.

use std::net::{Ipv4Addr, SocketAddr};
use std::path::PathBuf;

use serde::{Deserialize, Serialize};

/// Listen addresses and limits for XMPP clients.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Xmpp {
    /// Serve XMPP clients.
    pub enabled: bool,
    /// Address and port for STARTTLS, which is mandatory. Port 0 picks a free port. Absent:
    /// 127.0.0.1:5222, unless another program uses it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub listen: Option<SocketAddr>,
    /// Address and port for direct TLS. Absent: 127.0.0.1:5223, unless another program uses it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub tls_listen: Option<SocketAddr>,
    /// The certificate with its chain, in PEM. It is read again when the file changes. Absent: the
    /// cluster certificate, or else one that is created at the first start.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cert: Option<PathBuf>,
    /// The file with the key of that certificate.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub key: Option<PathBuf>,
    /// The maximum number of open connections.
    pub connections: usize,
    /// The maximum number of unauthenticated connections.
    pub logins: usize,
    /// The maximum number of unauthenticated connections from one address.
    pub logins_per_address: usize,
    /// The maximum number of sessions per user.
    pub sessions_per_user: usize,
    /// How many days messages are kept in the archive (MAM). 0: for ever. Absent: the cluster's
    /// limit stays as it is.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub archive_days: Option<u32>,
    /// How many messages the archive keeps; the oldest are deleted first. 0: no limit. Absent: the
    /// cluster's limit stays as it is.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub archive_messages: Option<u64>,
    /// How many stanzas a client may send per second. The server throttles reads from a faster
    /// client. 0: no limit.
    pub stanzas_per_s: u64,
    /// How many bytes a client may send per second. 0: no limit.
    pub bytes_per_s: u64,
    /// Threads that serve clients. 0: one for every two CPUs.
    pub workers: usize,
}

impl Default for Xmpp {
    fn default() -> Self {
        Self {
            enabled: true,
            listen: None,
            tls_listen: None,
            cert: None,
            key: None,
            connections: 100_000,
            logins: 1000,
            logins_per_address: 100,
            sessions_per_user: 10,
            stanzas_per_s: 1000,
            bytes_per_s: 1024 * 1024,
            archive_days: None,
            archive_messages: None,
            workers: 0,
        }
    }
}

impl Xmpp {
    /// The port for STARTTLS if none is configured.
    pub const DEFAULT_LISTEN: SocketAddr =
        SocketAddr::new(std::net::IpAddr::V4(Ipv4Addr::LOCALHOST), 5222);
    /// The port for direct TLS if none is configured.
    pub const DEFAULT_TLS_LISTEN: SocketAddr =
        SocketAddr::new(std::net::IpAddr::V4(Ipv4Addr::LOCALHOST), 5223);

    /// The number of threads, with 0 resolved from the CPU count.
    pub fn worker_threads(&self) -> usize {
        if self.workers == 0 {
            super::cpu_count().div_ceil(2)
        } else {
            self.workers
        }
    }
}
