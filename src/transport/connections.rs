//! Connections between nodes: HTTP/2 over mutual TLS.

use std::collections::{HashMap, VecDeque};
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::{Duration, Instant};

use hearth_base::sync::Mutex;
use hyper_util::rt::TokioIo;
use rustls::ClientConfig;
use rustls::pki_types::ServerName;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, ReadBuf};
use tokio::net::{TcpListener, TcpSocket, TcpStream};
use tokio::sync::mpsc;
use tokio::task::AbortHandle;
use tokio::time::timeout;
use tokio_rustls::{TlsAcceptor, TlsConnector, client, server};
use tokio_stream::wrappers::ReceiverStream;
use tonic::transport::server::Connected;
use tonic::transport::{Channel, Endpoint};

use super::credentials::{Credentials, node_of};
use super::dial_failure::{Unresolved, rustls_error};
use super::names::{NodeName, PeerName};
use super::resolver::Resolver;

/// Covers the TCP connect and the TLS handshake, but not name resolution.
const DIAL_TIMEOUT: Duration = Duration::from_secs(1);
/// For the TLS handshake of an incoming connection.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(5);
/// Maximum number of concurrent incoming handshakes.
const HANDSHAKES_MAX: usize = 64;
/// Minimum time between warnings about the same rejected address.
const LOG_INTERVAL: Duration = Duration::from_secs(10);
/// How many accepted connections may wait for the gRPC server.
const ACCEPT_QUEUE: usize = 64;
/// The HTTP/2 ping interval, and the timeout for a ping's acknowledgement.
const KEEP_ALIVE: Duration = Duration::from_secs(2);
/// The HTTP/2 flow-control window in bytes. Large because log entries are pipelined.
const FLOW_CONTROL_WINDOW: u32 = 16 * 1024 * 1024;

/// Makes connections to other nodes.
#[derive(Clone, Debug)]
pub struct Dialer {
    config: Arc<ClientConfig>,
    from: Option<IpAddr>,
    resolver: Resolver,
}

impl Dialer {
    /// Creates a dialer with these credentials. `from` is the local address to bind, if any.
    ///
    /// # Errors
    /// rustls rejects the configuration.
    pub fn new(credentials: &Arc<Credentials>, from: Option<IpAddr>) -> io::Result<Self> {
        Ok(Self {
            config: credentials.client()?,
            from,
            resolver: Resolver::new(),
        })
    }

    /// The first IP address of `host:port`, if it resolves in time.
    pub async fn address(&self, at: &str) -> Option<IpAddr> {
        Some(self.resolver.resolve(at).await.ok()?.first()?.ip())
    }

    /// Makes one attempt to connect to `address`. The peer's certificate must have the expected
    /// name.
    ///
    /// # Errors
    /// The attempt times out, or a different node responds.
    pub(crate) async fn dial(
        &self,
        address: &str,
        expected: PeerName,
    ) -> io::Result<client::TlsStream<TcpStream>> {
        let addresses = self.resolver.resolve(address).await;
        let addresses =
            addresses.map_err(|error| io::Error::new(error.kind(), Unresolved(error)))?;

        timeout(DIAL_TIMEOUT, self.connect(&addresses, expected))
            .await
            .unwrap_or_else(|_| Err(timed_out()))
    }

    /// Connects, and waits without a timeout for the server's first byte. In TLS 1.3, only that shows that the server has
    /// accepted this node's certificate.
    ///
    /// # Errors
    /// See [`DialFailure`](crate::DialFailure).
    pub async fn check(&self, address: &str, expected: PeerName) -> io::Result<()> {
        self.dial(address, expected)
            .await?
            .read_u8()
            .await
            .map(drop)
    }

    async fn connect(
        &self,
        addresses: &[SocketAddr],
        expected: PeerName,
    ) -> io::Result<client::TlsStream<TcpStream>> {
        let name = ServerName::try_from(expected.to_string()).map_err(io::Error::other)?;
        // Split the timeout, so that an unresponsive address leaves time for the others.
        let per_address_timeout =
            DIAL_TIMEOUT / u32::try_from(addresses.len()).unwrap_or(u32::MAX).max(1);

        let mut last_error = timed_out();
        for to in addresses {
            match timeout(per_address_timeout, self.tcp(*to)).await {
                Ok(Ok(stream)) => {
                    return TlsConnector::from(Arc::clone(&self.config))
                        .connect(name, stream)
                        .await;
                }
                Ok(Err(error)) => last_error = error,
                Err(_) => last_error = timed_out(),
            }
        }
        Err(last_error)
    }

    async fn tcp(&self, to: SocketAddr) -> io::Result<TcpStream> {
        let socket = if to.is_ipv4() {
            TcpSocket::new_v4()?
        } else {
            TcpSocket::new_v6()?
        };
        if let Some(from) = self.from.filter(|from| from.is_ipv4() == to.is_ipv4()) {
            socket.bind(SocketAddr::new(from, 0))?;
        }
        let stream = socket.connect(to).await?;
        stream.set_nodelay(true)?;
        Ok(stream)
    }

    /// A channel that connects lazily, and reconnects when the connection breaks.
    pub fn channel(&self, address: &str, expected: PeerName) -> Channel {
        self.channel_with_window(address, expected, FLOW_CONTROL_WINDOW)
    }

    /// Like [`Self::channel`], with a flow-control window of `window` bytes.
    pub fn channel_with_window(&self, address: &str, expected: PeerName, window: u32) -> Channel {
        let dialer = self.clone();
        let address = address.to_owned();
        let connector = tower::service_fn(move |_| {
            let dialer = dialer.clone();
            let address = address.clone();
            async move { dialer.dial(&address, expected).await.map(TokioIo::new) }
        });

        Endpoint::from_static("http://node.hearth")
            .http2_keep_alive_interval(KEEP_ALIVE)
            .keep_alive_timeout(KEEP_ALIVE)
            .keep_alive_while_idle(true)
            .initial_stream_window_size(window)
            .initial_connection_window_size(window)
            .connect_with_connector_lazy(connector)
    }
}

fn timed_out() -> io::Error {
    io::Error::new(io::ErrorKind::TimedOut, "no answer in time")
}

/// The other end of an incoming connection.
#[derive(Clone, Copy, Debug)]
pub struct Peer {
    /// The name in its certificate. `None` until it has joined a cluster.
    pub node: Option<NodeName>,
    pub ip: IpAddr,
}

/// An incoming connection whose certificate is verified.
#[derive(Debug)]
pub struct Incoming {
    stream: server::TlsStream<TcpStream>,
    peer: Peer,
}

impl Incoming {
    /// Accepts connections with a valid certificate of this cluster, until the returned stream is
    /// dropped.
    ///
    /// # Errors
    /// rustls rejects the configuration.
    pub fn accept(
        listener: TcpListener,
        credentials: &Arc<Credentials>,
    ) -> io::Result<ReceiverStream<io::Result<Self>>> {
        let acceptor = TlsAcceptor::from(credentials.server()?);
        let (ready, incoming) = mpsc::channel(ACCEPT_QUEUE);
        tokio::spawn(accept(listener, acceptor, ready));
        Ok(ReceiverStream::new(incoming))
    }
}

/// Logs failed handshakes, rate-limited per address because a node retries several times a second.
#[derive(Clone, Default)]
struct HandshakeFailureLog {
    logged: Arc<Mutex<HashMap<IpAddr, Instant>>>,
}

impl HandshakeFailureLog {
    fn log(&self, from: IpAddr, error: &io::Error) {
        let is_expected = match rustls_error(error) {
            // The peer only disconnected, like a stopping node or a TCP health check.
            None => true,
            // The peer expects a different node at this address: this node has just joined, or its
            // data directory was wiped.
            Some(rustls::Error::AlertReceived(rustls::AlertDescription::BadCertificate)) => true,
            Some(_) => false,
        };
        if !is_expected && self.is_due(from) {
            tracing::warn!(%from, %error, "a TLS handshake on the cluster port failed; do both nodes have the same secret?");
        } else {
            tracing::debug!(%from, %error, "a TLS handshake on the cluster port failed");
        }
    }

    fn is_due(&self, from: IpAddr) -> bool {
        let now = Instant::now();
        let mut logged = self.logged.lock();
        logged.retain(|_, at| now.duration_since(*at) < LOG_INTERVAL);
        let is_due = logged.len() < HANDSHAKES_MAX && !logged.contains_key(&from);
        if is_due {
            logged.insert(from, now);
        }
        is_due
    }
}

/// The handshakes in progress, oldest first. If there are too many, the oldest is aborted. A real
/// node needs only milliseconds, so idle connections cannot lock nodes out.
#[derive(Default)]
struct Handshakes {
    running: VecDeque<AbortHandle>,
}

impl Handshakes {
    fn add(&mut self, handshake: AbortHandle) {
        self.running.push_back(handshake);
        if self.running.len() > HANDSHAKES_MAX {
            self.running.retain(|handshake| !handshake.is_finished());
        }
        while self.running.len() > HANDSHAKES_MAX {
            if let Some(oldest) = self.running.pop_front() {
                oldest.abort();
            }
        }
    }
}

async fn accept(
    listener: TcpListener,
    acceptor: TlsAcceptor,
    ready: mpsc::Sender<io::Result<Incoming>>,
) {
    let mut handshakes = Handshakes::default();
    let failures = HandshakeFailureLog::default();
    loop {
        let accepted = tokio::select! {
            () = ready.closed() => return,
            accepted = listener.accept() => accepted,
        };
        let Ok((stream, from)) = accepted else {
            // Most likely out of file descriptors. Retry after a pause.
            tokio::time::sleep(Duration::from_millis(50)).await;
            continue;
        };

        let acceptor = acceptor.clone();
        let ready = ready.clone();
        let failures = failures.clone();
        let handshake = tokio::spawn(async move {
            match timeout(HANDSHAKE_TIMEOUT, tls_handshake(acceptor, stream)).await {
                Ok(Ok(incoming)) => drop(ready.send(Ok(incoming)).await),
                Ok(Err(error)) => failures.log(from.ip(), &error),
                Err(_) => {
                    tracing::debug!(from = %from.ip(), "a TLS handshake on the cluster port timed out")
                }
            }
        });
        handshakes.add(handshake.abort_handle());
    }
}

async fn tls_handshake(acceptor: TlsAcceptor, stream: TcpStream) -> io::Result<Incoming> {
    stream.set_nodelay(true)?;
    let ip = stream.peer_addr()?.ip().to_canonical();
    let stream = acceptor.accept(stream).await?;

    let (_, connection) = stream.get_ref();
    let node = connection
        .peer_certificates()
        .and_then(|chain| node_of(chain.first()?));
    Ok(Incoming {
        stream,
        peer: Peer { node, ip },
    })
}

impl Connected for Incoming {
    type ConnectInfo = Peer;

    fn connect_info(&self) -> Peer {
        self.peer
    }
}

impl AsyncRead for Incoming {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_read(cx, buf)
    }
}

impl AsyncWrite for Incoming {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write(cx, buf)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use hearth_base::secrets::Secret;
    use tokio::io::AsyncWriteExt;
    use tokio_stream::StreamExt;
    use uuid::Uuid;

    use super::*;
    use crate::DialFailure;

    #[test]
    fn a_rejected_certificate_is_a_warning_but_a_disconnect_is_not() {
        let (failures, from) = (HandshakeFailureLog::default(), IpAddr::from([127, 0, 0, 1]));
        failures.log(from, &io::ErrorKind::UnexpectedEof.into());
        assert!(failures.logged.lock().is_empty());
        let rejected = rustls::Error::AlertReceived(rustls::AlertDescription::UnknownCA);
        failures.log(from, &io::Error::other(rejected));
        assert!(!failures.is_due(from));
    }

    fn credentials(secret: &str) -> Arc<Credentials> {
        Credentials::derive(&Secret::new(secret.to_owned())).unwrap()
    }

    fn node(node: u64) -> NodeName {
        NodeName {
            cluster: Uuid::from_u128(1),
            node,
        }
    }

    async fn listen(
        credentials: &Arc<Credentials>,
    ) -> (String, ReceiverStream<io::Result<Incoming>>) {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap().to_string();
        (address, Incoming::accept(listener, credentials).unwrap())
    }

    #[tokio::test]
    async fn both_ends_verify_the_name_of_the_other() {
        let (here, there) = (
            credentials("one secret for both"),
            credentials("one secret for both"),
        );
        let (address, mut incoming) = listen(&there).await;
        let dialer = Dialer::new(&here, Some("127.0.0.9".parse().unwrap())).unwrap();
        let _stream = dialer.dial(&address, PeerName::Member).await.unwrap();
        let unnamed = incoming.next().await.unwrap().unwrap();
        assert_eq!(unnamed.peer.node, None);
        let from = unnamed.stream.get_ref().0.peer_addr().unwrap();
        assert_eq!(from.ip().to_string(), "127.0.0.9");
        here.become_node(node(4)).unwrap();
        there.become_node(node(5)).unwrap();
        dialer
            .dial(&address, PeerName::Node(node(5)))
            .await
            .unwrap();
        assert_eq!(
            incoming.next().await.unwrap().unwrap().peer.node,
            Some(node(4))
        );
        assert!(
            dialer
                .dial(&address, PeerName::Node(node(6)))
                .await
                .is_err(),
            "another node answers at the address"
        );
    }

    #[tokio::test]
    async fn a_new_name_is_seen_on_the_next_connection() {
        let (here, there) = (
            credentials("one secret for both"),
            credentials("one secret for both"),
        );
        let (address, mut incoming) = listen(&there).await;
        let dialer = Dialer::new(&here, None).unwrap();
        for name in [None, Some(node(4)), Some(node(5))] {
            if let Some(name) = name {
                here.become_node(name).unwrap();
            }
            let mut stream = dialer.dial(&address, PeerName::Member).await.unwrap();
            let mut seen = incoming.next().await.unwrap().unwrap();
            assert_eq!(seen.peer.node, name);
            // The client processes session tickets when it reads its first byte.
            seen.stream.write_all(b"x").await.unwrap();
            assert_eq!(stream.read_u8().await.unwrap(), b'x');
        }
    }

    #[tokio::test]
    async fn idle_connections_do_not_lock_a_node_out() {
        let credentials = credentials("one secret for both");
        let (address, mut incoming) = listen(&credentials).await;
        let mut idle = Vec::new();
        for _ in 0..2 * HANDSHAKES_MAX {
            idle.push(TcpStream::connect(&address).await.unwrap());
        }
        // A busy machine may need several attempts, but must succeed before the idle connections
        // time out.
        let dialer = Dialer::new(&credentials, None).unwrap();
        let dialled = async { while dialer.dial(&address, PeerName::Member).await.is_err() {} };
        timeout(HANDSHAKE_TIMEOUT * 3 / 4, dialled).await.unwrap();
        assert!(incoming.next().await.unwrap().is_ok());
    }

    #[tokio::test]
    async fn a_failed_connection_is_classified_by_its_error() {
        let (theirs, ours) = ("the secret of one cluster", "the secret of another one");
        let server = credentials(theirs);
        let (address, _incoming) = listen(&server).await;

        // This node trusts the server, which does not trust it.
        let rotating =
            Credentials::derive_accepting(&Secret::new(ours), Some(&Secret::new(theirs))).unwrap();
        // A port that is bound but not listening refuses connections.
        let closed = TcpSocket::new_v4().unwrap();
        closed.bind("127.0.0.1:0".parse().unwrap()).unwrap();
        let closed = closed.local_addr().unwrap().to_string();

        for (own, address, name, expected) in [
            (
                &rotating,
                &*address,
                PeerName::Member,
                DialFailure::OtherSecret,
            ),
            (
                &server,
                &*address,
                PeerName::Node(node(6)),
                DialFailure::OtherNode,
            ),
            (&server, &*closed, PeerName::Member, DialFailure::Refused),
            (
                &server,
                "no port",
                PeerName::Member,
                DialFailure::Unresolved,
            ),
        ] {
            let error = Dialer::new(own, None)
                .unwrap()
                .check(address, name)
                .await
                .unwrap_err();
            assert_eq!(DialFailure::of(&error), expected, "{error}");
        }
    }

    #[tokio::test]
    async fn a_node_with_another_secret_cannot_connect() {
        let (address, mut incoming) = listen(&credentials("the secret of one cluster")).await;
        let dialer = Dialer::new(&credentials("the secret of another one"), None).unwrap();
        let error = dialer.dial(&address, PeerName::Member).await.unwrap_err();
        assert_eq!(DialFailure::of(&error), DialFailure::OtherSecret, "{error}");
        let accepted = timeout(Duration::from_millis(100), incoming.next()).await;
        assert!(accepted.is_err());
    }
}
