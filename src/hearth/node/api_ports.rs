//! The ports of the API and the console: plain HTTP and, if configured, HTTPS.

use std::io;
use std::net::{SocketAddr, TcpListener};
use std::sync::Arc;

use hearth_base::config::Config;
use hearth_base::system;
use hearth_http::{CertificateSource, Listener, tls};
use hearth_rest::server::startup::StartupServer;

use super::StartError;

pub(super) struct ApiPorts {
    plain: TcpListener,
    encrypted: Option<TcpListener>,
}

impl ApiPorts {
    pub(super) fn bind(config: &Config) -> io::Result<Self> {
        Ok(Self {
            plain: system::listen(config.rest.listen)?,
            encrypted: config.rest.tls_listen.map(system::listen).transpose()?,
        })
    }

    /// Answers probes on both ports until the API is ready.
    pub(super) fn serve_startup(&self, config: &Config) -> Result<StartupServer, StartError> {
        let certificate = match self.encrypted {
            Some(_) => Some(Arc::new(tls::startup_certificate(config)?)),
            None => None,
        };
        let listener = self.listener(Arc::new(move || certificate.clone()))?;
        Ok(StartupServer::start(listener)?)
    }

    /// Both ports as one listener, so that they share threads and the connection limit.
    pub(super) fn listener(&self, certificate: CertificateSource) -> io::Result<Listener> {
        let mut listeners = vec![Listener::Port(self.plain.try_clone()?)];
        if let Some(encrypted) = &self.encrypted {
            listeners.push(Listener::Encrypted(encrypted.try_clone()?, certificate));
        }
        Ok(Listener::Several(listeners))
    }

    pub(super) fn address(&self) -> io::Result<SocketAddr> {
        self.plain.local_addr()
    }

    pub(super) fn tls_address(&self) -> io::Result<Option<SocketAddr>> {
        let encrypted = self.encrypted.as_ref();
        encrypted.map(TcpListener::local_addr).transpose()
    }
}
