//! Binds the XMPP ports, and starts and stops the XMPP server.
//!
//! ```text
//! accept      accepts connections, and serves each in its own task
//! web         the HTTP service for browsers, and host-meta
//! websocket   XMPP over WebSocket (RFC 7395)
//! bosh        the HTTP side of BOSH
//! origin      a request's client address and scheme, behind trusted proxies
//! status      whether the listeners accept connections
//! ```

mod accept;
mod bosh;
mod origin;
mod status;
mod web;
mod websocket;

use std::io;
use std::net::TcpListener;
use std::sync::Arc;
use std::time::Duration;

use hearth_base::config::{self, Config};
use hearth_base::system;
use hearth_base::telemetry::metrics::xmpp::ClientTransport;
use hearth_http::tls::Purpose;
use hearth_http::{Connections, HttpService, Listener, Settings};
use hearth_service::cluster::listeners::ListenerKind;
use hearth_service::{Service, Updates};
use tokio::runtime::{Builder, Handle, Runtime};
use tokio::time::timeout;

use self::accept::Port;
use self::web::WebService;
use crate::delivery::routing;
use crate::dispatcher;
use crate::server::Server;
use crate::session::maintenance;

/// How long shutdown waits for client streams to close.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(3);
/// How much longer shutdown waits for other nodes to take over resumable sessions.
const HANDOVER_TIMEOUT: Duration = Duration::from_secs(5);

/// An explicitly configured address cannot be bound.
#[derive(Debug, thiserror::Error)]
#[error("cannot listen for XMPP clients: {0}")]
pub struct ListenError(io::Error);

/// Why the XMPP server cannot start.
#[derive(Debug, thiserror::Error)]
pub enum XmppError {
    #[error("cannot serve XMPP clients: {0}")]
    System(#[from] io::Error),
}

/// The ports for XMPP clients and components, bound before anything else starts.
#[derive(Debug, Default)]
pub struct Listeners {
    streams: Vec<(TcpListener, Port)>,
    /// The ports of `[web]`, and whether each has TLS.
    web: Vec<(TcpListener, bool)>,
}

impl Listeners {
    /// Binds the ports. A default port that is in use is skipped with a warning.
    ///
    /// # Errors
    /// An explicitly configured address cannot be bound.
    pub fn bind(config: &Config) -> Result<Self, ListenError> {
        let xmpp = &config.xmpp;
        if !xmpp.enabled {
            return Ok(Self::default());
        }
        let ports = [
            (
                xmpp.listen,
                config::Xmpp::DEFAULT_LISTEN,
                ClientTransport::StartTls,
            ),
            (
                xmpp.tls_listen,
                config::Xmpp::DEFAULT_TLS_LISTEN,
                ClientTransport::Tls,
            ),
        ];
        let mut streams = Vec::new();
        for (configured, default, transport_kind) in ports {
            let listener = system::listen_optional(configured, default, "serve XMPP clients");
            let listener = listener.map_err(ListenError)?;
            streams.extend(listener.map(|listener| (listener, Port::Clients(transport_kind))));
        }
        let listen =
            |address: Option<_>| address.map(system::listen).transpose().map_err(ListenError);
        streams
            .extend(listen(config.components.listen)?.map(|listener| (listener, Port::Components)));
        let mut web = Vec::new();
        for (address, has_tls) in [(config.web.listen, false), (config.web.tls_listen, true)] {
            web.extend(listen(address)?.map(|listener| (listener, has_tls)));
        }
        Ok(Self { streams, web })
    }
}

/// The running XMPP server.
pub struct Xmpp {
    server: Arc<Server>,
    /// Serves the ports of `[web]`.
    web: Option<hearth_http::Server>,
    _threads: ClientRuntime,
}

/// The runtime that serves clients. It is shut down in the background, because tokio forbids
/// blocking on that from within another runtime, which is where the rest of the node runs.
struct ClientRuntime {
    handle: Handle,
    runtime: Option<Runtime>,
}

impl ClientRuntime {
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

impl Drop for ClientRuntime {
    fn drop(&mut self) {
        if let Some(runtime) = self.runtime.take() {
            runtime.shutdown_background();
        }
    }
}

impl Xmpp {
    /// Serves clients on these ports. `updates` delivers the events of applied log entries.
    /// `files_port` is the port of this node's file server, for the URLs of upload slots.
    ///
    /// # Errors
    /// No thread can be started.
    pub fn start(
        service: &Arc<Service>,
        listeners: Listeners,
        files_port: Option<u16>,
        updates: Updates,
    ) -> Result<Self, XmppError> {
        let threads = ClientRuntime::start(service.config().xmpp.worker_threads())?;
        let runtime = threads.handle.clone();
        let service = Arc::clone(service);
        let server = Arc::new(Server::new(service, files_port, runtime.clone()));
        runtime.spawn(dispatcher::run(Arc::clone(&server), updates));
        runtime.spawn(routing::receive(Arc::clone(&server)));
        maintenance::start(&server, &runtime);
        runtime.spawn(maintenance::end_sessions_on_quorum_loss(Arc::clone(
            &server,
        )));
        crate::bosh::answer_calls(&server);
        let inside = runtime.enter();
        crate::components::expiry::start(&server);
        status::start_health_check(&server);
        for (listener, port) in listeners.streams {
            serve_streams(&server, listener, port)?;
        }
        drop(inside);
        Ok(Self {
            web: serve_web(&server, listeners.web)?,
            server,
            _threads: threads,
        })
    }

    /// The HTTP service for WebSocket and BOSH on the API port.
    pub fn web_service(&self) -> Arc<dyn HttpService> {
        Arc::new(WebService {
            server: Arc::clone(&self.server),
            is_dedicated: false,
        })
    }

    /// Closes all client streams and stops. Resumable sessions are handed over to other nodes.
    ///
    /// `meanwhile` runs while the streams close, and completes before this server stops.
    pub async fn stop(self, meanwhile: impl Future<Output = ()>) {
        self.server.set_stopping();
        for client in self.server.clients.all() {
            client.outbox.stop();
        }
        let time = match self.server.handover_candidates().is_empty() {
            true => SHUTDOWN_TIMEOUT,
            false => SHUTDOWN_TIMEOUT + HANDOVER_TIMEOUT,
        };
        let (clients, admission) = (&self.server.clients, &self.server.admission);
        let gone = async {
            tokio::join!(
                clients.wait_until_empty(),
                admission.wait_for_logins(),
                self.server.links.wait_until_empty()
            )
        };
        let (gone, ()) = tokio::join!(timeout(time, gone), meanwhile);
        if gone.is_err() {
            // The remaining clients are not reading, or no node has taken them over.
            let left = clients.len();
            tracing::warn!(
                left,
                "shutdown timed out: some XMPP clients lose their sessions"
            );
        }
        let _ = timeout(
            SHUTDOWN_TIMEOUT,
            maintenance::report_activity(&self.server, self.server.final_activity()),
        )
        .await;
        if let Some(web) = self.web {
            web.stop().await;
        }
    }
}

fn serve_streams(server: &Arc<Server>, listener: TcpListener, port: Port) -> io::Result<()> {
    listener.set_nonblocking(true)?;
    let address = listener.local_addr()?;
    let listener = tokio::net::TcpListener::from_std(listener)?;
    server
        .runtime
        .spawn(Arc::clone(server).accept(listener, port));
    match port {
        Port::Clients(transport) => {
            let has_tls = transport == ClientTransport::Tls;
            let key = if has_tls {
                "xmpp.tls_listen"
            } else {
                "xmpp.listen"
            };
            status::watch(server, (key, ListenerKind::Clients, has_tls), |server| {
                server.admission.is_full()
            });
            tracing::info!("serving XMPP clients on {address} ({})", transport.name());
        }
        Port::Components => {
            let listener = ("components.listen", ListenerKind::Components, false);
            status::watch(server, listener, |server| {
                server.component_admission.is_full()
            });
            tracing::info!("serving XMPP components on {address}");
        }
    }
    Ok(())
}

fn serve_web(
    server: &Arc<Server>,
    ports: Vec<(TcpListener, bool)>,
) -> io::Result<Option<hearth_http::Server>> {
    if ports.is_empty() {
        return Ok(None);
    }
    let config = server.service.config();
    let connections = Connections::new(config.web.connections);
    let mut listeners = Vec::new();
    for (port, has_tls) in ports {
        let (key, scheme) = if has_tls {
            ("web.tls_listen", "https")
        } else {
            ("web.listen", "http")
        };
        tracing::info!(
            "serving BOSH and WebSocket on {} ({scheme})",
            port.local_addr()?
        );
        let connections = connections.clone();
        let is_full = move |server: &Server| connections.is_full() || server.admission.is_full();
        status::watch(server, (key, ListenerKind::Web, has_tls), is_full);
        listeners.push(match has_tls {
            true => Listener::Encrypted(port, server.service.certificates.source(Purpose::Xmpp)),
            false => Listener::Port(port),
        });
    }
    let settings = Settings {
        workers: config.xmpp.worker_threads(),
        connections,
        idle: config.limits.idle(),
        request_timeout: SHUTDOWN_TIMEOUT,
    };
    let service = Arc::new(WebService {
        server: Arc::clone(server),
        is_dedicated: true,
    });
    hearth_http::Server::start("web", Listener::Several(listeners), vec![service], settings)
        .map(Some)
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;

    #[test]
    fn only_an_explicitly_configured_port_must_be_free() {
        // If this fails, another process holds the port, which serves the test equally well.
        let _taken = TcpListener::bind(config::Xmpp::DEFAULT_LISTEN);
        let mut config = Config::default();
        config.xmpp.tls_listen = Some("127.0.0.1:0".parse().unwrap());
        let bound = Listeners::bind(&config).unwrap();
        assert!(matches!(
            bound.streams[..],
            [(_, Port::Clients(ClientTransport::Tls))]
        ));
        config.xmpp.listen = Some(config::Xmpp::DEFAULT_LISTEN);
        let error = Listeners::bind(&config).unwrap_err();
        assert!(error.to_string().contains("127.0.0.1:5222"), "{error}");
    }
}
