//! The admin console.

use std::net::SocketAddr;

use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Console {
    /// Whether to serve the console.
    pub enabled: bool,
    /// Additional host names under which browsers reach this node.
    pub hosts: Vec<String>,
    /// Address and port of a separate listener. Absent: the console shares the REST API's port.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub listen: Option<SocketAddr>,
}

impl Default for Console {
    fn default() -> Self {
        Self {
            enabled: true,
            hosts: Vec::new(),
            listen: None,
        }
    }
}
