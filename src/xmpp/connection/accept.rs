//! Accepts XMPP client connections and serves each in its own task.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use hearth_base::telemetry::LogRateLimit;
use hearth_base::telemetry::metrics::xmpp as metrics;
use hearth_base::telemetry::metrics::xmpp::Way;
use hearth_xml::StreamCondition;
use tokio::net::{TcpListener, TcpStream};
use tokio::time::{Instant, sleep, timeout};

use super::admission::{Place, Stranger};
use super::channel::{Channel, Stop};
use super::negotiation::{Negotiation, Start};
use super::proxy_protocol;
use super::rate_limit::Pace;
use super::transport::Wire;
use super::{Connection, Resumption};
use crate::server::Server;
use crate::session::Session;
use crate::sm::resumption::hand_over;

/// Delay after a failed `accept`, typically because the process is out of file descriptors.
const NO_FILES: Duration = Duration::from_millis(100);
/// How long to wait for the first bytes, which may be a PROXY protocol header.
const FIRST_BYTE: Duration = Duration::from_secs(10);

impl Server {
    /// Runs the accept loop. Never returns.
    pub async fn accept(self: Arc<Self>, listener: TcpListener, way: Way) {
        static LIMIT: LogRateLimit = LogRateLimit::new();
        loop {
            match listener.accept().await {
                Ok((socket, peer)) => self.begin(socket, peer.ip().to_canonical(), way),
                Err(error) => {
                    if let Some(left_out) = LIMIT.due() {
                        tracing::warn!(%error, left_out, "cannot accept an XMPP connection");
                    }
                    sleep(NO_FILES).await;
                }
            }
        }
    }

    fn begin(self: &Arc<Self>, socket: TcpStream, address: IpAddr, way: Way) {
        let _ = socket.set_nodelay(true); // only affects latency
        let client = Arrival {
            wire: Wire::Tcp(socket),
            is_proxy: self.service.forwarding.trusts(address),
            address,
            way,
            is_secure: false,
        };
        self.serve(client);
    }

    /// Serves a client, unless a connection limit is reached.
    pub fn serve(self: &Arc<Self>, client: Arrival) {
        let address = (!client.is_proxy).then_some(client.address);
        let Some((place, stranger)) = self.admission.admit(address) else {
            return refuse(client.address);
        };
        let server = Arc::clone(self);
        self.runtime.spawn(async move {
            server.attend(client, place, stranger).await;
        });
    }

    async fn attend(self: Arc<Self>, mut client: Arrival, place: Place, mut stranger: Stranger) {
        let started = Instant::now();
        if !Box::pin(self.identify(&mut client, &mut stranger)).await {
            return;
        }
        let (mut channel, begun) =
            client.into_channel(started, Pace::new(&self.service.config().xmpp));
        // Boxed, so that the memory of the negotiation is freed before the session starts.
        let start = Box::pin(self.negotiate(&mut channel, &begun)).await;
        let start = match start {
            Ok(start) => start,
            Err(stop) => {
                let is_ended = channel.end(&stop).await;
                drop(stranger); // shutdown need not wait for the drain
                if is_ended {
                    channel.drain().await;
                }
                return;
            }
        };
        drop(stranger);
        let connection = Connection {
            channel,
            address: begun.address,
            is_secure: begun.way != Way::WebSocket || begun.is_secure,
            _place: place,
            _counted: begun.way.count(),
        };
        match start {
            Start::New(user, bound, progress) => {
                let session = Session::new(self, user, begun.address, bound);
                session.run(Some(connection), *progress).await;
            }
            Start::Resumed(client, received) => {
                let resumption = Resumption {
                    connection,
                    received,
                };
                Box::pin(hand_over(&client, Box::new(resumption))).await;
            }
        }
    }

    /// Reads the client's address from the PROXY protocol header, if there is one. Returns false if
    /// the connection must be closed.
    async fn identify(&self, client: &mut Arrival, stranger: &mut Stranger) -> bool {
        let Wire::Tcp(socket) = &mut client.wire else {
            return true;
        };
        let header = timeout(FIRST_BYTE, proxy_protocol::read(socket));
        let source = tokio::select! {
            biased;
            () = self.stopped() => None,
            header = header => match header {
                Ok(Ok(source)) => source,
                Ok(Err(_)) => return false,
                Err(_) => None,
            }
        };
        if !client.is_proxy {
            return true;
        }
        client.address = source.unwrap_or(client.address);
        let is_admitted = stranger.set_address(client.address);
        if !is_admitted {
            refuse(client.address);
        }
        is_admitted
    }

    async fn negotiate(
        self: &Arc<Self>,
        channel: &mut Channel,
        begun: &Begun,
    ) -> Result<Start, Stop> {
        let mut negotiation = Negotiation {
            server: self,
            channel,
            address: begun.address,
            is_secure: begun.is_secure,
            bindings: Vec::new(),
            begun: begun.at,
            device: None,
        };
        let bound = async {
            match begun.way {
                Way::StartTls => negotiation.start_tls().await?,
                Way::Tls => negotiation.accept_tls().await?,
                Way::WebSocket => {}
            }
            negotiation.log_in().await
        };
        let start = tokio::select! {
            biased;
            () = self.stopped() => Err(StreamCondition::SystemShutdown.into()),
            start = bound => start,
        };
        if let Err(stop) = &start {
            negotiation.prepare_end(stop);
        }
        start
    }
}

/// Counts and logs a connection that is rejected because of a limit.
fn refuse(address: IpAddr) {
    static LIMIT: LogRateLimit = LogRateLimit::new();
    metrics::REFUSED.add(1);
    if let Some(left_out) = LIMIT.due() {
        tracing::warn!(%address, left_out, "too many XMPP connections: closed a new one");
    }
}

/// A client that has just connected.
pub struct Arrival {
    pub wire: Wire,
    pub address: IpAddr,
    /// Whether the address is that of a trusted proxy.
    pub is_proxy: bool,
    pub way: Way,
    /// Whether the connection is already encrypted.
    pub is_secure: bool,
}

/// An [`Arrival`] without its transport.
struct Begun {
    at: Instant,
    address: IpAddr,
    way: Way,
    is_secure: bool,
}

impl Arrival {
    fn into_channel(self, at: Instant, pace: Pace) -> (Channel, Begun) {
        let Self {
            wire,
            address,
            way,
            is_secure,
            is_proxy: _,
        } = self;
        let begun = Begun {
            at,
            address,
            way,
            is_secure,
        };
        (Channel::new(wire, pace), begun)
    }
}
