//! Network fault injection between nodes, without root.
//!
//! Every node is behind a proxy. The proxy knows the calling node by its source address.
//!
//! Each direction between two nodes has its own state. Bytes in a direction that is cut are held,
//! and arrive after it heals, as with TCP.

use std::collections::HashMap;
use std::io;
use std::net::{IpAddr, Ipv4Addr, SocketAddr, TcpListener as Listener};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::tcp::{OwnedReadHalf, OwnedWriteHalf};
use tokio::net::{TcpListener, TcpStream};
use tokio::runtime::{Builder, Runtime};
use tokio::sync::watch;

use crate::ports::free_port;
use crate::rng::SeededRng;

/// The state of one direction between two nodes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum LinkState {
    /// Bytes pass at once.
    #[default]
    Open,
    /// Bytes are held. New connections are accepted but get no response.
    Silent,
    /// Bytes are held. New connections are closed at once.
    Refused,
    /// Each chunk of at most [`CHUNK_BYTES`] bytes is delayed.
    Slow(Duration),
    /// Some chunks stall for up to [`MAX_STALL`], and some connections break.
    Lossy,
}

/// The maximum size of a chunk.
pub const CHUNK_BYTES: usize = 64 * 1024;
/// The longest stall in a lossy direction.
pub const MAX_STALL: Duration = Duration::from_millis(500);
/// One in this many chunks stalls in a lossy direction.
const STALL_ONE_IN: u64 = 10;
/// One in this many chunks breaks its connection in a lossy direction.
const BREAK_ONE_IN: u64 = 200;

/// The address from which a node connects, and at which it listens behind its proxy.
pub fn ip(node: usize) -> IpAddr {
    Ipv4Addr::new(127, 0, 0, 10 + u8::try_from(node).expect("few nodes")).into()
}

fn caller(address: IpAddr) -> Option<usize> {
    let IpAddr::V4(address) = address else {
        return None;
    };
    match address.octets() {
        [127, 0, 0, last] => usize::from(last).checked_sub(10),
        _ => None,
    }
}

/// The proxies of all nodes.
pub struct Network {
    runtime: Runtime,
    links: Arc<Links>,
    nodes: usize,
    /// Ports for the next proxies.
    ports: Vec<u16>,
}

/// The state of every direction.
struct Links {
    states: Mutex<HashMap<(usize, usize), watch::Sender<LinkState>>>,
    rng: Mutex<SeededRng>,
    unknown_connections: AtomicUsize,
}

impl Network {
    pub fn new(rng: SeededRng) -> Self {
        let runtime = Builder::new_multi_thread()
            .worker_threads(1)
            .enable_all()
            .build()
            .expect("a runtime");
        let links = Links {
            states: Mutex::default(),
            rng: Mutex::new(rng),
            unknown_connections: AtomicUsize::new(0),
        };
        Self {
            runtime,
            links: Arc::new(links),
            nodes: 0,
            ports: Vec::new(),
        }
    }

    /// The node with the lowest address is the first leader, so the seed decides the order.
    fn next_port(&mut self) -> u16 {
        if self.ports.is_empty() {
            self.ports.resize_with(3, free_port);
        }
        let mut rng = self
            .links
            .rng
            .lock()
            .unwrap_or_else(PoisonError::into_inner);
        let port = rng.pick(&self.ports);
        self.ports.retain(|other| *other != port);
        port
    }

    /// Starts a proxy for the next node, which listens on `target`. Returns the address of the
    /// proxy.
    pub fn add(&mut self, target: SocketAddr) -> SocketAddr {
        let listener =
            Listener::bind((Ipv4Addr::LOCALHOST, self.next_port())).expect("a free port");
        listener
            .set_nonblocking(true)
            .expect("a listener that does not block");
        let address = listener.local_addr().expect("a bound address");
        let (links, node) = (Arc::clone(&self.links), self.nodes);
        self.nodes += 1;
        self.runtime.spawn(async move {
            let listener = TcpListener::from_std(listener).expect("a listener of this runtime");
            links.serve(&listener, node, target).await;
        });
        address
    }

    /// Sets the state of one direction.
    pub fn set(&self, from: usize, to: usize, link_state: LinkState) {
        self.links.state(from, to).send_replace(link_state);
    }

    /// Sets both directions between two nodes.
    pub fn set_both(&self, one: usize, other: usize, link_state: LinkState) {
        self.set(one, other, link_state);
        self.set(other, one, link_state);
    }

    /// Sets all directions between a node and the others.
    pub fn isolate(&self, node: usize, link_state: LinkState) {
        (0..self.nodes)
            .filter(|other| *other != node)
            .for_each(|other| self.set_both(node, other, link_state));
    }

    /// Sets the directions from all other nodes to this one.
    pub fn set_inbound(&self, node: usize, link_state: LinkState) {
        for other in (0..self.nodes).filter(|other| *other != node) {
            self.set(other, node, link_state);
        }
    }

    /// Heals every direction.
    pub fn heal(&self) {
        for state in self
            .links
            .states
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .values()
        {
            state.send_replace(LinkState::Open);
        }
    }

    /// How many connections came from unknown addresses. They are closed, since no fault would
    /// affect them.
    pub fn unknown_connections(&self) -> usize {
        self.links.unknown_connections.load(Ordering::Relaxed)
    }
}

impl Links {
    fn state(&self, from: usize, to: usize) -> watch::Sender<LinkState> {
        let mut states = self.states.lock().unwrap_or_else(PoisonError::into_inner);
        states
            .entry((from, to))
            .or_insert_with(|| watch::Sender::new(LinkState::Open))
            .clone()
    }

    async fn serve(self: Arc<Self>, listener: &TcpListener, node: usize, target: SocketAddr) {
        while let Ok((inbound, peer)) = listener.accept().await {
            match caller(peer.ip()) {
                Some(from) => drop(tokio::spawn(
                    Arc::clone(&self).connect(inbound, from, node, target),
                )),
                None => drop(self.unknown_connections.fetch_add(1, Ordering::Relaxed)),
            }
        }
    }

    /// Forwards a connection until both directions have ended or one has broken.
    async fn connect(
        self: Arc<Self>,
        inbound: TcpStream,
        from: usize,
        to: usize,
        target: SocketAddr,
    ) {
        let (mut there, mut back) = (self.gate(from, to), self.gate(to, from));
        if there.is_refused() || back.is_refused() {
            return;
        }
        // The TCP handshake needs both directions.
        if there.pass().await.is_err() || back.pass().await.is_err() {
            return;
        }
        let Ok(outbound) = TcpStream::connect(target).await else {
            return;
        };
        if inbound.set_nodelay(true).is_err() || outbound.set_nodelay(true).is_err() {
            return;
        }
        let ((read, write), (far_read, far_write)) = (inbound.into_split(), outbound.into_split());
        // If one direction breaks, the whole connection does.
        let _ = tokio::try_join!(
            forward(read, far_write, there),
            forward(far_read, write, back)
        );
    }

    fn gate(&self, from: usize, to: usize) -> Gate {
        let rng = self
            .rng
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .split();
        Gate {
            link_state: self.state(from, to).subscribe(),
            rng,
        }
    }
}

/// One direction of one connection.
struct Gate {
    link_state: watch::Receiver<LinkState>,
    rng: SeededRng,
}

impl Gate {
    fn is_refused(&self) -> bool {
        *self.link_state.borrow() == LinkState::Refused
    }

    /// Waits until a chunk may pass. An error breaks the connection.
    async fn pass(&mut self) -> io::Result<()> {
        let link_state = *self
            .link_state
            .wait_for(|link_state| !matches!(link_state, LinkState::Silent | LinkState::Refused))
            .await
            .map_err(io::Error::other)?;
        match link_state {
            LinkState::Slow(delay) => tokio::time::sleep(delay).await,
            LinkState::Lossy if self.rng.below(BREAK_ONE_IN) == 0 => {
                return Err(io::ErrorKind::ConnectionReset.into());
            }
            LinkState::Lossy if self.rng.below(STALL_ONE_IN) == 0 => {
                tokio::time::sleep(self.rng.duration(MAX_STALL)).await
            }
            _ => {}
        }
        Ok(())
    }
}

/// Forwards the bytes of one direction, including EOF.
async fn forward(
    mut from: OwnedReadHalf,
    mut to: OwnedWriteHalf,
    mut gate: Gate,
) -> io::Result<()> {
    let mut chunk = vec![0; CHUNK_BYTES];
    loop {
        let read = from.read(&mut chunk).await;
        gate.pass().await?;
        let length = read?;
        if length == 0 {
            return to.shutdown().await;
        }
        if to.write_all(&chunk[..length]).await.is_err() {
            // The sender notices through the other direction.
            return Ok(());
        }
    }
}

#[cfg(test)]
mod tests;
