//! The REST API.

use std::net::{Ipv4Addr, SocketAddr};
use std::path::PathBuf;

use serde::{Deserialize, Serialize};

/// The listener, and settings where Openfire's behaviour is unsafe.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Rest {
    /// Address and port of the listener. Port 0 picks a free port.
    pub listen: SocketAddr,
    /// Address and port that serve the same over HTTPS. Absent: no HTTPS.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub tls_listen: Option<SocketAddr>,
    /// The certificate for HTTPS with its chain, in PEM. It is read again when the file changes.
    /// Absent: the certificate that XMPP clients get.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cert: Option<PathBuf>,
    /// The file with the key of that certificate.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub key: Option<PathBuf>,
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
            tls_listen: None,
            cert: None,
            key: None,
            workers: 0,
            openapi_public: true,
            docs: true,
            mask_secrets: true,
            null_property_deletes: false,
        }
    }
}

impl Rest {
    /// Returns the key that is wrong, and why.
    pub(super) fn check(&self) -> Result<(), (&'static str, String)> {
        if let Some(tls) = self.tls_listen.filter(|tls| overlaps(*tls, self.listen)) {
            let reason = format!("{tls} is taken by rest.listen; HTTPS needs a port of its own");
            return Err(("rest.tls_listen", reason));
        }
        let reason = match (&self.cert, &self.key, self.tls_listen) {
            (Some(_), Some(_), None) => "has no effect without rest.tls_listen",
            (Some(_), None, _) | (None, Some(_), _) => "must be set together with rest.key",
            _ => return Ok(()),
        };
        Err(("rest.cert", reason.to_owned()))
    }

    /// The number of threads, with 0 resolved to the CPU count.
    pub fn worker_threads(&self) -> usize {
        if self.workers == 0 {
            super::cpu_count()
        } else {
            self.workers
        }
    }
}

/// Whether two listeners cannot both bind.
fn overlaps(one: SocketAddr, other: SocketAddr) -> bool {
    let has_wildcard = one.ip().is_unspecified() || other.ip().is_unspecified();
    let shares_address =
        one.ip() == other.ip() || (has_wildcard && one.is_ipv4() == other.is_ipv4());
    shares_address && one.port() == other.port() && one.port() != 0
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn https_needs_a_port_of_its_own() {
        for (ip, port, is_valid) in [
            (Ipv4Addr::LOCALHOST, 9090, false),
            (Ipv4Addr::UNSPECIFIED, 9090, false),
            (Ipv4Addr::new(192, 0, 2, 1), 9090, true),
            (Ipv4Addr::LOCALHOST, 9091, true),
        ] {
            let rest = Rest {
                tls_listen: Some(SocketAddr::from((ip, port))),
                ..Rest::default()
            };
            assert_eq!(rest.check().is_ok(), is_valid, "{ip}:{port}");
        }
    }
}
