//! The REST API.

use std::net::{Ipv4Addr, SocketAddr};

use serde::{Deserialize, Serialize};

/// The listener, and settings where Openfire's behaviour is unsafe.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Rest {
    /// Address and port of the listener. Port 0 picks a free port.
    pub listen: SocketAddr,
    /// Threads that serve requests. 0: one for each CPU.
    pub workers: usize,
    /// Serve `openapi.yaml` without authentication, as Openfire does.
    pub openapi_public: bool,
    /// Serve the documentation page at `/plugins/restapi/docs/`.
    pub docs: bool,
    /// Replace passwords and keys among the system properties by `***`.
    pub mask_secrets: bool,
    /// Delete a property that is written without a value, as Openfire does. Otherwise that is an
    /// error.
    pub null_property_deletes: bool,
}

impl Default for Rest {
    fn default() -> Self {
        Self {
            listen: SocketAddr::from((Ipv4Addr::LOCALHOST, 9090)),
            workers: 0,
            openapi_public: true,
            docs: true,
            mask_secrets: true,
            null_property_deletes: false,
        }
    }
}

impl Rest {
    /// The number of threads, with 0 resolved to the CPU count.
    pub fn worker_threads(&self) -> usize {
        if self.workers == 0 {
            super::cpu_count()
        } else {
            self.workers
        }
    }
}
