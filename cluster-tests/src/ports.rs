//! Ports that belong to this process, also while nothing listens on them.
//!
//! They are below Linux's ephemeral range, so no outgoing connection takes them. A process owns a
//! block of ports while it holds the abstract Unix socket that is named after the block.
//! `clients/harness/ports.py` uses the same blocks and names.

use std::net::Ipv4Addr;
use std::ops::Range;
use std::os::linux::net::SocketAddrExt;
use std::os::unix::net::{SocketAddr, UnixListener};
use std::sync::{Mutex, PoisonError};

use tokio::net::TcpSocket;

const PORTS: Range<u16> = 10_000..32_500;
const BLOCK_SIZE: u16 = 500;
/// A process reuses its ports after this many, long after the tests that had them have ended.
const MAX_OWNED: u16 = 6 * BLOCK_SIZE;

struct Block {
    first: u16,
    _lock: UnixListener,
}

impl Block {
    fn claim() -> Self {
        let claimed = PORTS.step_by(BLOCK_SIZE.into()).find_map(|first| {
            let name = SocketAddr::from_abstract_name(format!("hearth-test-ports-{first}")).ok()?;
            let lock = UnixListener::bind_addr(&name).ok()?;
            Some(Self { first, _lock: lock })
        });
        claimed.expect("other test processes own all blocks of ports")
    }
}

struct OwnedPorts {
    blocks: Vec<Block>,
    position: u16,
}

impl OwnedPorts {
    fn next(&mut self) -> u16 {
        let block = usize::from(self.position / BLOCK_SIZE);
        if block == self.blocks.len() {
            self.blocks.push(Block::claim());
        }
        let port = self.blocks[block].first + self.position % BLOCK_SIZE;
        self.position = (self.position + 1) % MAX_OWNED;
        port
    }
}

/// Binds without listening: a child process that another thread is starting shares the socket for
/// a moment, and would keep a listener's port in use.
fn is_unused(port: u16) -> bool {
    let probe = TcpSocket::new_v4().expect("a socket");
    probe.set_reuseaddr(true).expect("a socket option");
    probe.bind((Ipv4Addr::UNSPECIFIED, port).into()).is_ok()
}

/// The next port of this process on which nothing listens.
pub fn free_port() -> u16 {
    static OWNED: Mutex<OwnedPorts> = Mutex::new(OwnedPorts {
        blocks: Vec::new(),
        position: 0,
    });
    let mut owned = OWNED.lock().unwrap_or_else(PoisonError::into_inner);
    let mut ports = (0..MAX_OWNED).map(|_| owned.next());
    ports.find(|port| is_unused(*port)).expect("a free port")
}

/// A [`free_port`] on the loopback address.
pub fn free_address() -> String {
    format!("127.0.0.1:{}", free_port())
}

/// Replaces port 0 of each listener in a configuration file with a [`free_port`].
pub(crate) fn with_free_ports(config: &str) -> String {
    let assign = |line: &str| match line.strip_suffix(r#"listen = "127.0.0.1:0""#) {
        Some(start) => format!("{start}listen = \"{}\"\n", free_address()),
        None => format!("{line}\n"),
    };
    config.lines().map(assign).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_block_has_one_owner() {
        let (one, other) = (Block::claim(), Block::claim());
        assert_ne!(one.first, other.first);
    }

    #[test]
    fn a_listener_on_any_address_takes_its_port() {
        let port = free_port();
        let _listener = std::net::TcpListener::bind(("127.0.0.2", port)).unwrap();
        assert!(!is_unused(port));
    }
}
