//! Listens on a port or Unix socket, enforces limits, and routes each request to the service that
//! handles its path.

use std::io;
use std::net::{SocketAddr, TcpListener};
use std::os::unix::net::UnixListener;
use std::rc::Rc;
use std::sync::Arc;
use std::thread::JoinHandle;
use std::time::Duration;

use actix_http::error::DispatchError;
use actix_http::{ConnectionType, KeepAlive, Protocol};
use actix_server::{GracefulShutdownSignal, ServerBuilder};
use actix_service::{IntoServiceFactory, Service, ServiceFactoryExt, apply_fn_factory, map_config};
use actix_web::body::{BodySize, MessageBody};
use actix_web::dev::{
    self, AppConfig, Extensions, ServerHandle, ServiceFactory, ServiceRequest, ServiceResponse,
    fn_service,
};
use actix_web::rt::net::{TcpStream, UnixStream};
use actix_web::web::Payload;
use actix_web::{App, FromRequest, HttpRequest, HttpResponse};
use futures_util::FutureExt;
use hearth_base::panics::{self, contain};
use hearth_base::port_probe;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio_rustls::server::TlsStream;

use super::HttpService;
use super::body::{GuardedBody, share};
use super::connections::{AcceptedSocket, Connection, Connections};
use super::encryption::{self, CertificateSource, Handshakes};
use super::local::LocalUser;
use super::read_ahead;
use super::stream::Stream;

/// The name of the listener in logs.
const NAME: &str = "http";
/// How long a client may take to send the request headers.
const HEADER_TIMEOUT: Duration = Duration::from_secs(10);
/// How long a connection may take to close.
const DISCONNECT_TIMEOUT: Duration = Duration::from_secs(1);

/// A response of at least this many bytes keeps its connection active as long as the client makes
/// progress.
const LARGE_RESPONSE_BYTES: u64 = 64 * 1024;

/// How long the acceptor may need to stop accepting connections.
const ACCEPT_PAUSE_DELAY: Duration = Duration::from_millis(10);

/// The limits of a server.
#[derive(Clone, Debug)]
pub struct Settings {
    /// Threads that serve requests.
    pub workers: usize,
    pub connections: Connections,
    /// How long a connection is kept without a request. Zero closes it after each response.
    pub idle: Duration,
    /// The request timeout. A stopping server waits this long for requests in flight.
    pub request_timeout: Duration,
}

/// Where a server accepts connections.
pub enum Listener {
    Port(TcpListener),
    /// A TCP port with TLS.
    Encrypted(TcpListener, CertificateSource),
    /// Requests find a [`LocalUser`] in the data of their connection.
    Socket(UnixListener),
    /// Listeners that share the server's threads and limits.
    Several(Vec<Listener>),
}

impl Listener {
    /// The address of each TCP port, and whether it has TLS.
    ///
    /// # Errors
    /// The operating system does not report an address.
    pub fn ports(&self) -> io::Result<Vec<(SocketAddr, bool)>> {
        Ok(match self {
            Self::Port(port) => vec![(port.local_addr()?, false)],
            Self::Encrypted(port, _) => vec![(port.local_addr()?, true)],
            Self::Socket(_) => Vec::new(),
            Self::Several(all) => all
                .iter()
                .map(Self::ports)
                .collect::<io::Result<Vec<_>>>()?
                .concat(),
        })
    }
}

impl From<TcpListener> for Listener {
    fn from(listener: TcpListener) -> Self {
        Self::Port(listener)
    }
}

impl From<UnixListener> for Listener {
    fn from(listener: UnixListener) -> Self {
        Self::Socket(listener)
    }
}

/// A running server.
#[derive(Debug)]
pub struct Server {
    handle: ServerHandle,
    thread: JoinHandle<()>,
}

type Services = Vec<Arc<dyn HttpService>>;

impl Server {
    /// Serves `listener` on dedicated threads. The first one is called `name`.
    ///
    /// # Errors
    /// The listener cannot be used, or no thread can be started.
    pub fn start(
        name: &'static str,
        listener: impl Into<Listener>,
        services: Services,
        settings: Settings,
    ) -> io::Result<Self> {
        let listener = listener.into();
        let start = move || {
            // A connection is idle once every timeout that could apply to it has passed.
            let idle_timeout = settings.idle + settings.request_timeout + HEADER_TIMEOUT;
            let connections = settings.connections.clone();
            let server = listen(listener, services, settings)?;
            actix_web::rt::spawn(connections.close_idle(idle_timeout));
            Ok((server.handle(), server))
        };
        let (handle, thread) = super::thread::spawn(name, start)?;
        Ok(Self { handle, thread })
    }

    /// Stops accepting connections, waits for responses in flight, and shuts down.
    pub async fn stop(self) {
        // A connection accepted while the workers shut down would be lost and logged as an error.
        // The acceptor thread notices the pause with a short delay.
        self.handle.pause().await;
        tokio::time::sleep(ACCEPT_PAUSE_DELAY).await;
        self.handle.stop(true).await;
        let _ = tokio::task::spawn_blocking(move || self.thread.join()).await; // it ended either way
    }
}

fn listen(listener: Listener, services: Services, settings: Settings) -> io::Result<dev::Server> {
    let per_worker = settings
        .connections
        .capacity()
        .div_ceil(settings.workers)
        .max(1);
    let server = dev::Server::build()
        .workers(settings.workers)
        .max_concurrent_connections(per_worker)
        .shutdown_timeout(settings.request_timeout.as_secs())
        .disable_signals();

    let protocol = Http {
        services,
        keep_alive: match settings.idle {
            Duration::ZERO => KeepAlive::Disabled,
            idle => KeepAlive::Timeout(idle),
        },
        connections: settings.connections,
        stopping: server.graceful_shutdown_signal(),
    };
    Ok(add_listener(server, listener, protocol)?.run())
}

fn add_listener(
    server: ServerBuilder,
    listener: Listener,
    protocol: Http,
) -> io::Result<ServerBuilder> {
    match listener {
        Listener::Port(listener) => server.listen(NAME, listener, move || {
            let connections = protocol.connections.clone();
            let accept = move |io: TcpStream| accept_plain(io, connections.clone());
            contain_panics(fn_service(accept).and_then(protocol.clone().service()))
        }),
        Listener::Encrypted(listener, certificate) => {
            let handshakes = Arc::new(Handshakes::new(certificate));
            server.listen(NAME, listener, move || {
                let handshakes = Arc::clone(&handshakes);
                let connections = protocol.connections.clone();
                let accept = move |io: TcpStream| {
                    accept_tls(io, connections.clone(), Arc::clone(&handshakes))
                };
                contain_panics(fn_service(accept).and_then(protocol.clone().service()))
            })
        }
        Listener::Socket(listener) => server.listen_uds(NAME, listener, move || {
            let accept =
                async |io: UnixStream| Ok((Stream::new(io, None, None), Protocol::Http1, None));
            contain_panics(fn_service(accept).and_then(protocol.clone().service()))
        }),
        Listener::Several(all) => all.into_iter().try_fold(server, |server, one| {
            add_listener(server, one, protocol.clone())
        }),
    }
}

/// Makes a panic anywhere on a connection, from the TLS handshake to a response body, close only that one.
fn contain_panics<T: 'static, F>(
    connections: F,
) -> impl ServiceFactory<T, Config = (), Response = (), Error = DispatchError, InitError = ()>
where
    F: ServiceFactory<T, Config = (), Response = (), Error = DispatchError, InitError = ()>,
{
    apply_fn_factory(connections, |io: T, service: &F::Service| {
        let served = contain(panics::Protocol::Http, service.call(io));
        served.map(|result| result.unwrap_or(Err(DispatchError::InternalError)))
    })
}

/// Prepares a new connection, and returns the client's address. An error closes it, which answers the node's own probe.
async fn admit(
    io: &TcpStream,
    connections: &Connections,
) -> io::Result<(Option<SocketAddr>, AcceptedSocket)> {
    let peer = io.peer_addr().ok();
    if peer.is_some_and(port_probe::is_probe) {
        return Err(io::ErrorKind::ConnectionAborted.into());
    }

    // Without `TCP_NODELAY`, the last segment of a response waits for the client to
    // acknowledge the previous one.
    let _ = io.set_nodelay(true); // fails only if already closed
    Ok((peer, connections.admit(io).await?))
}

async fn accept_plain(
    io: TcpStream,
    connections: Connections,
) -> Result<Accepted<TcpStream>, DispatchError> {
    let (peer, accepted) = admit(&io, &connections).await?;
    Ok((Stream::new(io, peer, Some(accepted)), Protocol::Http1, peer))
}

async fn accept_tls(
    io: TcpStream,
    connections: Connections,
    handshakes: Arc<Handshakes>,
) -> Result<Accepted<TlsStream<TcpStream>>, DispatchError> {
    let (peer, accepted) = admit(&io, &connections).await?;
    let io = handshakes.accept(io).await?;
    Ok((Stream::new(io, peer, Some(accepted)), Protocol::Http1, peer))
}

/// The HTTP configuration shared by all connections.
#[derive(Clone)]
struct Http {
    services: Services,
    keep_alive: KeepAlive,
    connections: Connections,
    stopping: GracefulShutdownSignal,
}

/// A connection as actix expects it: the stream, the protocol and the client's address.
type Accepted<T> = (Stream<T>, Protocol, Option<SocketAddr>);

impl Http {
    fn service<T: AsyncRead + AsyncWrite + Unpin + 'static>(
        self,
    ) -> impl ServiceFactory<
        Accepted<T>,
        Config = (),
        Response = (),
        Error = DispatchError,
        InitError = (),
    > {
        let Self {
            services,
            connections,
            stopping,
            ..
        } = self;

        super::thread::prepare_worker();

        let services = Rc::new(services);
        let route = move |request: ServiceRequest| serve(request, Rc::clone(&services));
        let app = App::new()
            .default_service(fn_service(route))
            .into_factory()
            .map_err(|error: actix_web::Error| error.error_response());

        actix_http::HttpService::build()
            .on_connect_ext(move |stream: &Stream<T>, data: &mut Extensions| {
                connections.accept(&stream.io, data);
                LocalUser::attach(&stream.io, data);
                encryption::mark(&stream.io, data);
                data.insert(stream.end_of_input.clone());
                data.insert(Rc::clone(&stream.read_ahead.requests));
            })
            .graceful_shutdown_signal(move || {
                let stopping = stopping.clone();
                async move { stopping.notified().await }
            })
            .keep_alive(self.keep_alive)
            .client_request_timeout(HEADER_TIMEOUT)
            .client_disconnect_timeout(DISCONNECT_TIMEOUT)
            .finish(map_config(app, |()| AppConfig::default()))
    }
}

async fn serve(
    request: ServiceRequest,
    services: Rc<Services>,
) -> actix_web::Result<ServiceResponse> {
    let (request, mut payload) = request.into_parts();
    let payload = Payload::from_request(&request, &mut payload).await?;

    read_ahead::start_request(&request);
    let mut response = response(&request, payload, &services).await?;
    read_ahead::finish_request(&request, &mut response);

    let connection = request.conn_data::<Arc<Connection>>();
    if connection.is_some_and(|connection| !connection.has_slot()) {
        response
            .head_mut()
            .set_connection_type(ConnectionType::Close);
    }

    Ok(ServiceResponse::new(request, response))
}

async fn response(
    request: &HttpRequest,
    payload: Payload,
    services: &[Arc<dyn HttpService>],
) -> actix_web::Result<HttpResponse> {
    let connection = request.conn_data::<Arc<Connection>>();
    let serving = connection.map(Connection::serve);

    let path = request.path();
    let Some(service) = services.iter().find(|service| service.serves(path)) else {
        return Ok(HttpResponse::NotFound().finish());
    };

    let (request_body, payload) = share(request, payload).await?;
    let response = match is_admitted(connection, &**service, path).await {
        true => handle(&**service, request, payload).await,
        false => service.overloaded(request),
    };

    // The body is sent after this function has returned. Until then, a stream keeps the connection
    // busy, and a large body keeps it active while the client makes progress.
    let size = response.body().size();
    let serving = serving.filter(|_| size == BodySize::Stream);
    let connection = connection.filter(|_| matches!(size, BodySize::Sized(LARGE_RESPONSE_BYTES..)));
    if request_body.is_none() && serving.is_none() && connection.is_none() {
        return Ok(response);
    }

    let _guards = (request_body, serving);
    Ok(response
        .map_body(|_, body| GuardedBody {
            body,
            connection: connection.cloned(),
            _guards,
        })
        .map_into_boxed_body())
}

/// A connection beyond the limit serves only probes, unless another one closes soon.
async fn is_admitted(
    connection: Option<&Arc<Connection>>,
    service: &dyn HttpService,
    path: &str,
) -> bool {
    match connection {
        Some(connection) if !connection.has_slot() => {
            service.is_probe(path) || connection.wait_for_slot().await
        }
        _ => true,
    }
}

/// A handler that panics still gets a response, in the form of its service, before the connection closes.
async fn handle(
    service: &dyn HttpService,
    request: &HttpRequest,
    payload: Payload,
) -> HttpResponse {
    let handler = async { service.handle(request.clone(), payload).await };

    contain(panics::Protocol::Http, handler)
        .await
        .unwrap_or_else(|_| {
            let mut response = service.internal_error(request);
            response
                .head_mut()
                .set_connection_type(ConnectionType::Close);
            response
        })
}
