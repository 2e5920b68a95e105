//! Binds the XMPP ports, and starts and stops the XMPP server.

use std::io;
use std::net::{SocketAddr, TcpListener};
use std::sync::Arc;
use std::time::Duration;

use hearth_base::config::{self, Config};
use hearth_base::system;
use hearth_base::telemetry::metrics::xmpp::Way;
use hearth_http::HttpService;
use hearth_service::{Service, Updates};
use tokio::runtime::{Builder, Handle, Runtime};
use tokio::time::timeout;

use super::certificate::CertificateError;
use super::tls::Tls;
use super::websocket::OverHttp;
use crate::delivery::{dispatcher, routing};
use crate::files;
use crate::server::Server;
use crate::session::maintenance;

/// How long shutdown waits for client streams to close.
const CLOSING: Duration = Duration::from_secs(3);
/// How much longer shutdown waits for other nodes to take over resumable sessions.
const MOVING: Duration = Duration::from_secs(5);

/// An explicitly configured address cannot be bound.
#[derive(Debug, thiserror::Error)]
#[error("cannot listen for XMPP clients: {0}")]
pub struct ListenError(io::Error);

/// Why the XMPP server cannot start.
#[derive(Debug, thiserror::Error)]
pub enum XmppError {
    #[error(transparent)]
    Certificate(#[from] CertificateError),
    #[error("cannot serve XMPP clients: {0}")]
    System(#[from] io::Error),
}

/// The ports for XMPP clients, bound before anything else starts.
#[derive(Debug, Default)]
pub struct Listeners {
    clients: Vec<(TcpListener, Way)>,
    files: Option<TcpListener>,
}

impl Listeners {
    /// Binds the ports. A default port that is in use is skipped with a warning.
    ///
    /// # Errors
    /// An explicitly configured address cannot be bound.
    pub fn bind(config: &Config) -> Result<Self, ListenError> {
        let (xmpp, files) = (&config.xmpp, &config.files);
        if !xmpp.enabled {
            return Ok(Self::default());
        }
        let ports = [
            (xmpp.listen, config::Xmpp::LISTEN, Way::StartTls),
            (xmpp.tls_listen, config::Xmpp::TLS_LISTEN, Way::Tls),
        ];
        let mut clients = Vec::new();
        for (asked, default, way) in ports {
            let listener = bind(asked, default, "serve XMPP clients")?;
            clients.extend(listener.map(|listener| (listener, way)));
        }
        let files = bind(
            files.listen,
            config::Files::LISTEN,
            "let clients upload files",
        )?;
        Ok(Self { clients, files })
    }
}

fn bind(
    asked: Option<SocketAddr>,
    default: SocketAddr,
    what_for: &str,
) -> Result<Option<TcpListener>, ListenError> {
    match system::listen(asked.unwrap_or(default)) {
        Ok(listener) => Ok(Some(listener)),
        Err(error) if asked.is_some() => Err(ListenError(error)),
        Err(error) => {
            tracing::warn!("{error}: set another port to {what_for}");
            Ok(None)
        }
    }
}

/// The running XMPP server.
pub struct Xmpp {
    server: Arc<Server>,
    files: Option<hearth_http::Server>,
    _threads: Threads,
}

/// The runtime that serves clients. It is shut down in the background, because tokio forbids
/// blocking on that from within another runtime, which is where the rest of the node runs.
struct Threads {
    handle: Handle,
    runtime: Option<Runtime>,
}

impl Threads {
    fn start(count: usize) -> io::Result<Self> {
        let runtime = Builder::new_multi_thread()
            .worker_threads(count)
            .thread_name("xmpp")
            .enable_all()
            .build()?;
        Ok(Self {
            handle: runtime.handle().clone(),
            runtime: Some(runtime),
        })
    }
}

impl Drop for Threads {
    fn drop(&mut self) {
        if let Some(runtime) = self.runtime.take() {
            runtime.shutdown_background();
        }
    }
}

impl Xmpp {
    /// Serves clients on these ports. `updates` delivers the events of applied log entries.
    ///
    /// # Errors
    /// The certificate cannot be used, or no thread can be started.
    pub fn start(
        service: &Arc<Service>,
        listeners: Listeners,
        updates: Updates,
    ) -> Result<Self, XmppError> {
        let tls = Tls::new(service.config(), service.domain())?;
        let threads = Threads::start(service.config().xmpp.worker_threads())?;
        let runtime = threads.handle.clone();
        let service = Arc::clone(service);
        let files = listeners.files.as_ref().map(TcpListener::local_addr);
        let files = files.transpose()?;
        let port = files.map(|address| address.port());
        let server = Arc::new(Server::new(service, tls, port, runtime.clone()));
        runtime.spawn(dispatcher::run(Arc::clone(&server), updates));
        runtime.spawn(routing::receive(Arc::clone(&server)));
        maintenance::start(&server, &runtime);
        runtime.spawn(maintenance::leave_when_cut_off(Arc::clone(&server)));
        for (listener, way) in listeners.clients {
            listener.set_nonblocking(true)?;
            let address = listener.local_addr()?;
            let _inside = runtime.enter();
            let listener = tokio::net::TcpListener::from_std(listener)?;
            runtime.spawn(Arc::clone(&server).accept(listener, way));
            tracing::info!("serving XMPP clients on {address} ({})", way.name());
        }
        let files_server = listeners
            .files
            .map(|listener| files::listen(&server, listener));
        if let Some(address) = files {
            tracing::info!("serving files on {address}");
        }
        Ok(Self {
            server,
            files: files_server.transpose()?,
            _threads: threads,
        })
    }

    /// The HTTP service for XMPP over WebSocket, on the API port.
    pub fn over_http(&self) -> Arc<dyn HttpService> {
        Arc::new(OverHttp(Arc::clone(&self.server)))
    }

    /// Closes all client streams and stops. Resumable sessions are handed over to other nodes.
    pub async fn stop(self) {
        self.server.set_stopping();
        for client in self.server.clients.all() {
            client.outbox.stop();
        }
        let time = match self.server.others().is_empty() {
            true => CLOSING,
            false => CLOSING + MOVING,
        };
        let (clients, admission) = (&self.server.clients, &self.server.admission);
        let files = async {
            if let Some(files) = self.files {
                files.stop().await;
            }
        };
        let gone = async { tokio::join!(clients.gone(), admission.strangers_gone()) };
        let (gone, ()) = tokio::join!(timeout(time, gone), files);
        if gone.is_err() {
            // The remaining clients are not reading, or no node has taken them over.
            let left = clients.len();
            tracing::warn!(
                left,
                "shutdown timed out: some XMPP clients lose their sessions"
            );
        }
        let _ = timeout(
            CLOSING,
            maintenance::tell(&self.server, self.server.last_news()),
        )
        .await;
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;

    #[test]
    fn only_a_port_that_was_asked_for_has_to_be_free() {
        // If this fails, another process holds the port, which serves the test equally well.
        let _taken = TcpListener::bind(config::Xmpp::LISTEN);
        let mut config = Config::default();
        config.xmpp.tls_listen = Some("127.0.0.1:0".parse().unwrap());
        config.files.listen = config.xmpp.tls_listen;
        let bound = Listeners::bind(&config).unwrap();
        assert!(matches!(bound.clients[..], [(_, Way::Tls)]));
        assert!(bound.files.is_some());
        config.xmpp.listen = Some(config::Xmpp::LISTEN);
        let error = Listeners::bind(&config).unwrap_err();
        assert!(error.to_string().contains("127.0.0.1:5222"), "{error}");
    }
}
