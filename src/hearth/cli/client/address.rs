//! The address of a node, and an HTTP agent for it.

use std::fmt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use hearth_http::trust;
use ureq::Agent;
use ureq::http::Uri;
use ureq::unversioned::resolver::DefaultResolver;
use ureq::unversioned::transport::{Connector, RustlsConnector, TcpConnector};

use super::unix::UnixConnector;
use crate::cli::Failure;

/// The connect timeout, after which the next address is tried.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);

/// Where a node listens.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Address {
    /// A base URL such as `http://127.0.0.1:9090`, without a trailing slash.
    Url(String),
    /// The socket in the data directory of a node on this machine.
    Socket(PathBuf),
}

impl Address {
    /// # Errors
    /// The text is not an HTTP or HTTPS URL.
    pub(crate) fn parse(text: &str) -> Result<Self, Failure> {
        let url = text.trim_end_matches('/');
        let uri: Option<Uri> = url.parse().ok();
        let is_valid = uri.is_some_and(|uri| {
            matches!(uri.scheme_str(), Some("http" | "https")) && uri.host().is_some()
        });
        if !is_valid {
            let message =
                format!("{text:?} is not an address that begins with http:// or https://");
            return Err(message.into());
        }
        Ok(Self::Url(url.to_owned()))
    }

    /// The URL of a path, for the HTTP library.
    pub(crate) fn url(&self, path: &str) -> String {
        match self {
            Self::Url(url) => format!("{url}{path}"),
            Self::Socket(_) => format!("http://127.0.0.1{path}"),
        }
    }

    /// The location of a path, for error messages.
    pub(crate) fn display_url(&self, path: &str) -> String {
        match self {
            Self::Url(url) => format!("{url}{path}"),
            Self::Socket(socket) => format!("{}", socket.display()),
        }
    }

    /// An HTTP agent for this address. `ca` is a file of certificates to trust instead of the
    /// system's.
    ///
    /// # Errors
    /// The certificates cannot be read.
    pub(crate) fn agent(&self, timeout: Duration, ca: Option<&Path>) -> Result<Agent, Failure> {
        let (socket, is_tls) = match self {
            Self::Url(url) => (None, url.starts_with("https://")),
            Self::Socket(path) => (Some(path.clone()), false),
        };
        let mut config = Agent::config_builder()
            .http_status_as_error(false)
            .timeout_connect(Some(CONNECT_TIMEOUT.min(timeout)))
            .timeout_recv_response(Some(timeout))
            .timeout_per_read(Some(timeout))
            .max_redirects(0)
            .proxy(None)
            .allow_non_standard_methods(true)
            .user_agent(hearth_base::version::user_agent())
            // vCards are XML only.
            .accept("application/json, application/xml;q=0.5");
        if is_tls {
            config = config.tls_config(trust::certificates(ca)?);
        }
        let connector = ().chain(UnixConnector(socket)).chain(TcpConnector::default());
        let connector = connector.chain(RustlsConnector::default());
        Ok(Agent::with_parts(
            config.build(),
            connector,
            DefaultResolver::default(),
        ))
    }
}

impl fmt::Display for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Url(url) => f.write_str(url),
            Self::Socket(path) => write!(f, "{}", path.display()),
        }
    }
}
