//! Binds the XMPP ports, and starts and stops the XMPP server.
//!
//! ```text
//! accept           accepts connections, and serves each in its own task
//! federation_port  opens a federation port only while the node can serve
//! web              the HTTP service for browsers, and host-meta
//! websocket        XMPP over WebSocket (RFC 7395)
//! bosh             the HTTP side of BOSH
//! origin           a request's client address and scheme, behind trusted proxies
//! status           whether the listeners accept connections
//! ```

mod accept;
mod bosh;
mod federation_port;
mod origin;
mod status;
mod web;
mod websocket;

use std::io;
use std::net::{SocketAddr, TcpListener};
use std::sync::Arc;
use std::time::Duration;

use hearth_base::config::{self, Config};
use hearth_base::system;
use hearth_base::telemetry::metrics::xmpp::ClientTransport;
use hearth_http::tls::Purpose;
use hearth_http::{Connections, HttpService, Listener, Settings};
use hearth_service::cluster::listeners::{ListenerKind, ListenerStatus};
use hearth_service::{Service, Updates};
use tokio::runtime::{Builder, Handle, Runtime};
use tokio::sync::Semaphore;
use tokio::time::timeout;

use self::accept::Port;
use self::federation_port::FederationPort;
use self::web::{WebPort, WebService};
use crate::entry_points::s2s::dial::Connector;
use crate::entry_points::{dispatcher, relay};
use crate::foundations::server::Server;
use crate::foundations::session::maintenance;
use crate::foundations::sm::handover::handover_candidates;

/// How long shutdown waits for client streams to close.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(3);
/// How much longer shutdown waits for other nodes to take over resumable sessions.
const HANDOVER_TIMEOUT: Duration = Duration::from_secs(5);
/// While sessions keep leaving, the shutdown waits up to this many times as long.
const MAX_SHUTDOWN_ROUNDS: usize = 3;

/// An explicitly configured address cannot be bound.
#[derive(Debug, thiserror::Error)]
#[error("{error} ({key})")]
pub struct ListenError {
    key: &'static str,
    error: io::Error,
}

/// Why the XMPP server cannot start.
#[derive(Debug, thiserror::Error)]
pub enum XmppError {
    #[error("cannot serve XMPP clients: {0}")]
    System(#[from] io::Error),
    #[error("cannot federate: {0}")]
    Federation(String),
}

/// The ports for XMPP clients, components and other servers, bound before anything else starts.
#[derive(Debug, Default)]
pub struct Listeners {
    streams: Vec<(TcpListener, Port)>,
    federation: Vec<FederationPort>,
    /// The ports of `[web]`, and whether each has TLS.
    web: Vec<(TcpListener, bool)>,
}

impl Listeners {
    /// Binds the ports. A default port that is in use is skipped with a warning.
    ///
    /// # Errors
    /// An explicitly configured address cannot be bound.
    pub fn bind(config: &Config) -> Result<Self, ListenError> {
        if !config.xmpp.enabled {
            return Ok(Self::default());
        }

        let mut streams = bind_client_ports(&config.xmpp)?;
        let components = bind_if_configured(config.components.listen, Port::Components.key())?;
        streams.extend(components.map(|listener| (listener, Port::Components)));

        let mut federation = Vec::new();
        for (address, is_direct_tls) in [
            (config.federation.listen, false),
            (config.federation.tls_listen, true),
        ] {
            let key = Port::Servers { is_direct_tls }.key();
            let port = address.map(|address| FederationPort::reserve(address, is_direct_tls));
            federation.extend(
                port.transpose()
                    .map_err(|error| ListenError { key, error })?,
            );
        }

        let mut web = Vec::new();
        for (address, has_tls) in [(config.web.listen, false), (config.web.tls_listen, true)] {
            let listener = bind_if_configured(address, web_key(has_tls))?;
            web.extend(listener.map(|listener| (listener, has_tls)));
        }

        Ok(Self {
            streams,
            federation,
            web,
        })
    }

    /// The bound addresses of the ports for XML streams, with their configuration keys.
    ///
    /// # Errors
    /// The operating system does not report an address.
    pub fn addresses(&self) -> io::Result<Vec<(&'static str, SocketAddr)>> {
        let address = |(socket, port): &(TcpListener, Port)| Ok((port.key(), socket.local_addr()?));
        let federation = self
            .federation
            .iter()
            .map(|one| Ok((one.port().key(), one.address)));
        self.streams.iter().map(address).chain(federation).collect()
    }
}

/// Binds the ports for STARTTLS and direct TLS, which have default addresses.
fn bind_client_ports(xmpp: &config::Xmpp) -> Result<Vec<(TcpListener, Port)>, ListenError> {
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

    let mut bound = Vec::new();
    for (configured, default, transport_kind) in ports {
        let port = Port::Clients(transport_kind);
        let key = port.key();
        let listener = system::listen_optional(configured, default, "serve XMPP clients")
            .map_err(|error| ListenError { key, error })?;
        bound.extend(listener.map(|listener| (listener, port)));
    }
    Ok(bound)
}

fn bind_if_configured(
    address: Option<SocketAddr>,
    key: &'static str,
) -> Result<Option<TcpListener>, ListenError> {
    let listener = address.map(system::listen).transpose();
    listener.map_err(|error| ListenError { key, error })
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
        hearth_base::threads::reserve_blocking_thread(runtime.handle());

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
    ///
    /// # Errors
    /// No thread can be started, or federation lacks its CA certificates or DNS configuration.
    pub fn start(
        service: &Arc<Service>,
        listeners: Listeners,
        updates: Updates,
    ) -> Result<Self, XmppError> {
        let threads = ClientRuntime::start(service.config().xmpp.worker_threads())?;
        let runtime = threads.handle.clone();

        let service = Arc::clone(service);
        let config = &service.config().federation;
        let is_gateway = service.config().xmpp.enabled && config.listen.is_some();
        let connector = is_gateway.then(|| Connector::new(config)).transpose();
        let connector = connector.map_err(XmppError::Federation)?;
        let server = Arc::new(Server::new(
            service,
            connector,
            runtime.clone(),
            updates.last.clone(),
        ));

        runtime.spawn(dispatcher::run(Arc::clone(&server), updates));
        runtime.spawn(relay::receive(Arc::clone(&server)));
        maintenance::start(&server, &runtime);
        runtime.spawn(maintenance::end_sessions_on_quorum_loss(Arc::clone(
            &server,
        )));
        crate::entry_points::bosh::answer_calls(&server.bosh);

        let inside = runtime.enter();
        crate::entry_points::components::expiry::start(&server);
        crate::entry_points::s2s::start(&server.federation);
        crate::protocols::push::start(&server);

        for (listener, port) in listeners.streams {
            serve_streams(&server, listener, port)?;
        }
        for port in listeners.federation {
            port.serve(&server);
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
        let requests = self.server.service.config().limits.connections.div_ceil(2);
        Arc::new(WebService {
            server: Arc::clone(&self.server),
            port: WebPort::Shared(Semaphore::new(requests)),
        })
    }

    /// Closes all client streams and stops. Resumable sessions are handed over to other nodes.
    ///
    /// `meanwhile` runs while the streams close, and completes before this server stops.
    pub async fn stop(self, meanwhile: impl Future<Output = ()>) {
        self.server.node.set_stopping();
        for client in self.server.router.clients.all() {
            client.outbox.stop();
        }

        let round_timeout = match handover_candidates(&self.server.service).is_empty() {
            true => SHUTDOWN_TIMEOUT,
            false => SHUTDOWN_TIMEOUT + HANDOVER_TIMEOUT,
        };
        let clients = &self.server.router.clients;
        let (all_closed, ()) =
            tokio::join!(wait_for_streams(&self.server, round_timeout), meanwhile);
        if !all_closed {
            // The remaining clients are not reading, or no node has taken them over.
            let left = clients.len();
            tracing::warn!(
                left,
                "shutdown timed out: some XMPP clients lose their sessions"
            );
        }

        let report = maintenance::report_activity(&self.server, clients.take_final_activity());
        let _ = timeout(SHUTDOWN_TIMEOUT, report).await;

        if let Some(web) = self.web {
            web.stop().await;
        }
    }
}

/// Waits until all streams have closed, and returns false if it gives up. It waits for another round
/// only while sessions are still being handed over and their number falls.
async fn wait_for_streams(server: &Server, round_timeout: Duration) -> bool {
    let clients = &server.router.clients;
    let mut closed = std::pin::pin!(async {
        tokio::join!(
            clients.wait_until_empty(),
            server.admission.wait_for_logins(),
            server.router.components.wait_until_empty(),
            server.federation.wait_until_closed()
        )
    });

    for _ in 0..MAX_SHUTDOWN_ROUNDS {
        let clients_before = clients.len();
        if timeout(round_timeout, &mut closed).await.is_ok() {
            return true;
        }
        if clients.len() >= clients_before || !server.handovers.is_offering() {
            return false;
        }
    }
    false
}

fn serve_streams(server: &Arc<Server>, listener: TcpListener, port: Port) -> io::Result<()> {
    listener.set_nonblocking(true)?;
    let address = listener.local_addr()?;
    let listener = tokio::net::TcpListener::from_std(listener)?;
    server
        .node
        .runtime
        .spawn(accept::accept(Arc::clone(server), listener, port));

    if let Port::Clients(transport) = port {
        let has_tls = transport == ClientTransport::Tls;
        let listener = (port.key(), ListenerKind::Clients, has_tls);
        status::watch(server, address, listener, |server| {
            ListenerStatus::full_if(server.admission.is_full())
        });
        status::watch_limits(server, port.key(), |server| &server.admission);
        tracing::info!("serving XMPP clients on {address} ({})", transport.name());
    } else {
        let listener = (port.key(), ListenerKind::Components, false);
        status::watch(server, address, listener, |server| {
            ListenerStatus::full_if(server.component_admission.is_full())
        });
        status::watch_limits(server, port.key(), |server| &server.component_admission);
        tracing::info!("serving XMPP components on {address}");
    }
    Ok(())
}

fn web_key(has_tls: bool) -> &'static str {
    if has_tls {
        "web.tls_listen"
    } else {
        "web.listen"
    }
}

fn serve_web(
    server: &Arc<Server>,
    ports: Vec<(TcpListener, bool)>,
) -> io::Result<Option<hearth_http::Server>> {
    if ports.is_empty() {
        return Ok(None);
    }

    let config = server.service.config();
    let connections = Connections::with_reserve(config.web.connections);

    let mut listeners = Vec::new();
    for (port, has_tls) in ports {
        let key = web_key(has_tls);
        let scheme = if has_tls { "https" } else { "http" };
        let address = port.local_addr()?;
        tracing::info!("serving BOSH and WebSocket on {address} ({scheme})");

        let counted = connections.clone();
        let watched = server.service.cluster.listeners();
        watched.watch_limit(key, "", move || Some(counted.usage()));
        // Browsers also count against the limits of the other clients, whose ports may be closed.
        status::watch_limits(server, "xmpp.listen", |server| &server.admission);

        let connections = connections.clone();
        status::watch(
            server,
            address,
            (key, ListenerKind::Web, has_tls),
            move |server| {
                ListenerStatus::full_if(connections.is_full() || server.admission.is_full())
            },
        );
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
        port: WebPort::Dedicated,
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
