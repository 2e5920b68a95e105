//! Tests whether one of this process's own ports answers.
//!
//! A probe connects, closes its side, and waits until the server closes the other. That passes through the firewall, the
//! listen backlog, the accept loop and a serving thread, whatever the protocol of the port. The server
//! [recognises](is_probe) the connection, so that it counts towards no limit and no metric.

use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::time::Duration;

use tokio::io::AsyncWriteExt;
use tokio::net::{TcpSocket, TcpStream};
use tokio::time::timeout;

use crate::sync::Mutex;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);

/// The source addresses of the probes in progress.
static SOURCES: Mutex<Vec<SocketAddr>> = Mutex::new(Vec::new());

/// Whether an accepted connection is a probe of this process. The server answers it by closing it.
pub fn is_probe(peer: SocketAddr) -> bool {
    SOURCES.lock().contains(&canonical(peer))
}

/// A connection that waits for its answer.
#[derive(Debug)]
pub struct Probe {
    stream: TcpStream,
    _source: Source,
}

impl Probe {
    /// Connects to the listener that is bound to `address`.
    ///
    /// # Errors
    /// The connection is refused or times out, or no socket can be opened.
    pub async fn connect(address: SocketAddr) -> io::Result<Self> {
        let socket = bind_beside(address)?;
        let source = socket.local_addr()?;
        let mut target = source;
        target.set_port(address.port());

        // Before the connection exists, because the server may accept it at once.
        let source = Source::register(source);
        let stream = timeout(CONNECT_TIMEOUT, socket.connect(target)).await??;
        Ok(Self {
            stream,
            _source: source,
        })
    }

    /// Waits for the server, without a time limit.
    ///
    /// # Errors
    /// The connection is reset, as when the listener closes.
    pub async fn answered(mut self) -> io::Result<()> {
        self.stream.shutdown().await?;
        tokio::io::copy(&mut self.stream, &mut tokio::io::sink()).await?;
        Ok(())
    }
}

/// A socket on the listener's own IP address, or on the loopback address if it listens on all.
fn bind_beside(listener: SocketAddr) -> io::Result<TcpSocket> {
    let bind = |mut address: SocketAddr| {
        let socket = match address {
            SocketAddr::V4(_) => TcpSocket::new_v4()?,
            SocketAddr::V6(_) => TcpSocket::new_v6()?,
        };
        address.set_port(0);
        socket.bind(address)?;
        Ok(socket)
    };

    let ipv4_loopback = || bind((Ipv4Addr::LOCALHOST, 0).into());
    match listener.ip() {
        ip if !ip.is_unspecified() => bind(listener),
        IpAddr::V4(_) => ipv4_loopback(),
        // A container without IPv6 can listen on `[::]`, but has no `::1`.
        IpAddr::V6(_) => bind((Ipv6Addr::LOCALHOST, 0).into()).or_else(|_| ipv4_loopback()),
    }
}

fn canonical(address: SocketAddr) -> SocketAddr {
    SocketAddr::new(address.ip().to_canonical(), address.port())
}

/// An entry of [`SOURCES`].
#[derive(Debug)]
struct Source(SocketAddr);

impl Source {
    fn register(address: SocketAddr) -> Self {
        let address = canonical(address);
        SOURCES.lock().push(address);
        Self(address)
    }
}

impl Drop for Source {
    fn drop(&mut self) {
        SOURCES.lock().retain(|source| *source != self.0);
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use futures_util::FutureExt;
    use tokio::net::TcpListener;

    use super::*;

    #[tokio::test]
    async fn a_probe_is_recognised_and_waits_until_the_server_closes_it() {
        for address in ["127.0.0.1:0", "0.0.0.0:0"] {
            let listener = TcpListener::bind(address).await.unwrap();
            let address = listener.local_addr().unwrap();
            let mut answer = Box::pin(Probe::connect(address).await.unwrap().answered());
            assert!(answer.as_mut().now_or_never().is_none());

            let (accepted, peer) = listener.accept().await.unwrap();
            assert!(is_probe(peer));
            drop(accepted);
            answer.await.unwrap();
            assert!(!is_probe(peer));
        }
    }

    #[tokio::test]
    async fn a_listener_that_closes_is_no_answer() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let probe = Probe::connect(listener.local_addr().unwrap()).await;

        drop(listener);
        assert!(probe.unwrap().answered().await.is_err());
    }
}
