//! Accepts the connections of clients, components and other servers, and serves each in its own task.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use hearth_base::addresses::ClientAddress;
use hearth_base::panics::{Protocol, contain};
use hearth_base::port_probe;
use hearth_base::telemetry::LogRateLimit;
use hearth_base::telemetry::metrics::xmpp as metrics;
use hearth_base::telemetry::metrics::xmpp::ClientTransport;
use hearth_service::auth::LoginProof;
use hearth_xml::StreamCondition;
use tokio::net::{TcpListener, TcpStream};
use tokio::time::{Instant, sleep, timeout};

use crate::entry_points::auth::negotiation::{Negotiation, SessionStart};
use crate::entry_points::components::serve_component;
use crate::entry_points::s2s::serve_server;
use crate::foundations::connection::admission::{ConnectionPermit, PreAuthPermit};
use crate::foundations::connection::channel::{Channel, StreamEnd};
use crate::foundations::connection::rate_limit::ClientRateLimiter;
use crate::foundations::connection::transport::ClientSocket;
use crate::foundations::connection::{Connection, Resumption, proxy_protocol};
use crate::foundations::server::Server;
use crate::foundations::session::Session;
use crate::foundations::sm::resumption::attach_connection;

/// Delay after a failed `accept`, typically because the process is out of file descriptors.
const ACCEPT_RETRY_DELAY: Duration = Duration::from_millis(100);
/// How long to wait for the first bytes, which may be a PROXY protocol header.
const FIRST_BYTE_TIMEOUT: Duration = Duration::from_secs(10);

/// Who connects to a TCP port.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Port {
    Clients(ClientTransport),
    Components,
    Servers { is_direct_tls: bool },
}

impl Port {
    /// The configuration key of its address.
    pub(super) fn key(self) -> &'static str {
        match self {
            Self::Clients(ClientTransport::Tls) => "xmpp.tls_listen",
            Self::Clients(_) => "xmpp.listen",
            Self::Components => "components.listen",
            Self::Servers {
                is_direct_tls: true,
            } => "federation.tls_listen",
            Self::Servers { .. } => "federation.listen",
        }
    }
}

/// Runs the accept loop.
pub(super) async fn accept(server: Arc<Server>, listener: TcpListener, port: Port) {
    static LIMIT: LogRateLimit = LogRateLimit::new();
    loop {
        let (socket, peer) = match listener.accept().await {
            Ok(accepted) => accepted,
            Err(error) => {
                if let Some(suppressed) = LIMIT.due() {
                    tracing::warn!(%error, suppressed, "cannot accept an XMPP connection");
                }
                sleep(ACCEPT_RETRY_DELAY).await;
                continue;
            }
        };

        if port_probe::is_probe(peer) {
            continue;
        }

        let _ = socket.set_nodelay(true); // only affects latency
        let address = peer.ip().to_canonical();
        match port {
            Port::Clients(transport_kind) => admit_client(&server, socket, address, transport_kind),
            Port::Components => admit_component(&server, socket, address),
            Port::Servers { is_direct_tls } => {
                admit_server(&server, socket, address, is_direct_tls)
            }
        }
    }
}

fn admit_client(
    server: &Arc<Server>,
    socket: TcpStream,
    address: IpAddr,
    transport_kind: ClientTransport,
) {
    let client = IncomingConnection {
        wire: ClientSocket::Tcp(socket),
        is_proxy: server.service.forwarding.trusts(address),
        address: ClientAddress::Known(address),
        transport_kind,
        is_secure: false,
        allows_plain: false,
    };
    serve(server, client);
}

/// Components have their own limit on unfinished logins, so that clients cannot lock them out.
fn admit_component(server: &Arc<Server>, socket: TcpStream, address: IpAddr) {
    let Some((permit, pre_auth)) = server.component_admission.admit(Some(address)) else {
        return record_rejection(address);
    };

    let runtime = &server.node.runtime;
    let server = Arc::clone(server);
    runtime.spawn(contain(Protocol::Component, async move {
        serve_component(server, socket, address, pre_auth).await;
        drop(permit);
    }));
}

fn admit_server(server: &Arc<Server>, mut socket: TcpStream, address: IpAddr, is_direct_tls: bool) {
    let is_proxy = server.service.forwarding.trusts(address);
    let admitted = server
        .federation
        .admission
        .admit((!is_proxy).then_some(address));
    let Some((permit, mut pre_auth)) = admitted else {
        return record_rejection(address);
    };

    let runtime = &server.node.runtime;
    let server = Arc::clone(server);
    runtime.spawn(contain(Protocol::Server, async move {
        // The peer gets to negotiate even if the node stops meanwhile.
        let stopped = std::future::pending();
        let source = source_address(&mut socket, address, is_proxy, &mut pre_auth, stopped);
        if let Some(address) = source.await {
            serve_server(server, socket, (address, is_direct_tls), pre_auth).await;
        }
        drop(permit);
    }));
}

/// Serves a client. Returns false if a connection limit is reached.
pub(crate) fn serve(server: &Arc<Server>, client: IncomingConnection) -> bool {
    // Behind a proxy, the limit per address applies once the client's own address is known.
    let address = (!client.is_proxy).then_some(client.address.ip());
    let Some((permit, pre_auth)) = server.admission.admit(address) else {
        record_rejection(client.address.ip());
        return false;
    };

    let runtime = &server.node.runtime;
    let server = Arc::clone(server);
    let connection = handle_connection(server, client, permit, pre_auth);
    runtime.spawn(contain(Protocol::Client, connection));
    true
}

/// Takes a client from its first byte to a new or resumed session, which then owns the connection.
async fn handle_connection(
    server: Arc<Server>,
    mut client: IncomingConnection,
    permit: ConnectionPermit,
    mut pre_auth: PreAuthPermit,
) {
    let accepted_at = Instant::now();
    if let ClientSocket::Tcp(socket) = &mut client.wire {
        let source = Box::pin(source_address(
            socket,
            client.address.ip(),
            client.is_proxy,
            &mut pre_auth,
            server.node.stopped(),
        ));
        let Some(address) = source.await else {
            return;
        };
        client.address = ClientAddress::Known(address);
    }

    let rate_limiter = ClientRateLimiter::new(&server.service.config().xmpp);
    let (mut channel, meta) = client.into_channel(accepted_at, rate_limiter);

    // Boxed, because the future is large and spawning a task would copy it.
    let negotiated = Box::pin(negotiate(&server, &mut channel, &meta)).await;
    let start = match negotiated {
        Ok(start) => start,
        Err(end) => {
            let needs_drain = channel.end(&end).await;
            drop(pre_auth); // shutdown need not wait for the drain
            if needs_drain {
                channel.drain().await;
            }
            return;
        }
    };
    drop(pre_auth);

    let connection = Connection {
        channel,
        address: meta.address,
        is_secure: meta.is_secure_after_negotiation(),
        _permit: permit,
        _counted: meta.transport_kind.count(),
    };
    match start {
        SessionStart::New(user, bound, progress) => {
            let session = Session::new(Arc::clone(&server), user, meta.address, bound);
            // A new task, so that an idle session does not keep the memory of this one.
            session.spawn(Some(connection), *progress);
        }
        SessionStart::Resumed(client, received) => {
            let resumption = Resumption {
                connection,
                received,
            };
            Box::pin(attach_connection(&client, Box::new(resumption))).await;
        }
    }
}

/// Negotiates TLS, authentication and the session, unless the node stops first.
async fn negotiate(
    server: &Arc<Server>,
    channel: &mut Channel,
    meta: &ConnectionMeta,
) -> Result<SessionStart, StreamEnd> {
    let mut negotiation = Negotiation {
        server,
        channel,
        address: meta.address,
        is_secure: meta.is_secure,
        allows_plain: meta.allows_plain,
        bindings: Vec::new(),
        accepted_at: meta.accepted_at,
        device: None,
        proof: LoginProof::default(),
    };

    let steps = async {
        match meta.transport_kind {
            ClientTransport::StartTls => negotiation.start_tls().await?,
            ClientTransport::Tls => negotiation.accept_tls().await?,
            ClientTransport::WebSocket | ClientTransport::Bosh => {}
        }
        negotiation.log_in().await
    };
    let start = tokio::select! {
        biased;
        () = server.node.stopped() => Err(StreamCondition::SystemShutdown.into()),
        start = contain(Protocol::Client, steps) => start.unwrap_or_else(|panic| Err(StreamEnd::after_panic(panic))),
    };

    if let Err(end) = &start {
        negotiation.prepare_end(end);
    }
    start
}

/// Who has connected, according to the PROXY protocol header of a trusted proxy. `None` if the
/// connection must be closed. The header of any other peer is read too, and then ignored.
async fn source_address(
    socket: &mut TcpStream,
    peer: IpAddr,
    is_proxy: bool,
    pre_auth: &mut PreAuthPermit,
    stopped: impl Future<Output = ()>,
) -> Option<IpAddr> {
    let header = timeout(FIRST_BYTE_TIMEOUT, proxy_protocol::read(socket));
    let claimed_address = tokio::select! {
        biased;
        () = stopped => None,
        header = header => match header {
            Ok(Ok(address)) => address,
            Ok(Err(_invalid_or_disconnected)) => return None,
            Err(_timed_out) => None,
        }
    };

    // Anybody can send a header, so only that of a trusted proxy counts.
    if !is_proxy {
        return Some(peer);
    }

    let address = claimed_address.unwrap_or(peer);
    if !pre_auth.set_address(address) {
        record_rejection(address);
        return None;
    }
    Some(address)
}

/// Counts and logs a connection that is rejected because of a limit.
fn record_rejection(address: IpAddr) {
    static LIMIT: LogRateLimit = LogRateLimit::new();
    metrics::REFUSED.add(1);
    if let Some(suppressed) = LIMIT.due() {
        tracing::warn!(%address, suppressed, "too many XMPP connections: closed a new one");
    }
}

/// A client that has just connected.
pub(crate) struct IncomingConnection {
    pub wire: ClientSocket,
    pub address: ClientAddress,
    /// Whether the address is that of a trusted proxy.
    pub is_proxy: bool,
    pub transport_kind: ClientTransport,
    /// Whether the connection is already encrypted.
    pub is_secure: bool,
    /// Whether SASL PLAIN is offered even without encryption.
    pub allows_plain: bool,
}

/// An [`IncomingConnection`] without its transport.
struct ConnectionMeta {
    accepted_at: Instant,
    address: ClientAddress,
    transport_kind: ClientTransport,
    is_secure: bool,
    allows_plain: bool,
}

impl ConnectionMeta {
    fn is_secure_after_negotiation(&self) -> bool {
        let negotiates_tls = matches!(
            self.transport_kind,
            ClientTransport::StartTls | ClientTransport::Tls
        );
        negotiates_tls || self.is_secure
    }
}

impl IncomingConnection {
    fn into_channel(
        self,
        accepted_at: Instant,
        rate_limiter: ClientRateLimiter,
    ) -> (Channel, ConnectionMeta) {
        let Self {
            wire,
            address,
            transport_kind,
            is_secure,
            allows_plain,
            is_proxy: _,
        } = self;
        let meta = ConnectionMeta {
            accepted_at,
            address,
            transport_kind,
            is_secure,
            allows_plain,
        };
        (Channel::new(wire, rate_limiter), meta)
    }
}
