//! Metrics for Prometheus.

use std::net::SocketAddr;

use serde::{Deserialize, Serialize};

/// The page is always at `/metrics` and needs no credentials.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Metrics {
    /// Serve the page.
    pub enabled: bool,
    /// Address and port of a separate listener for the page, without access control. Absent: the
    /// page is on the port of the REST API, for the addresses that may call the API.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub listen: Option<SocketAddr>,
}

impl Default for Metrics {
    fn default() -> Self {
        Self {
            enabled: true,
            listen: None,
        }
    }
}
