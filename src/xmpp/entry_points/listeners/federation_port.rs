//! A federation port, which is open only while its node can serve.
//!
//! Other servers try the next SRV target only if a connection is refused. After a stream error, Prosody
//! returns its messages to their senders, and ejabberd waits for minutes.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use hearth_base::system;
use hearth_base::telemetry::LogRateLimit;
use hearth_service::cluster::listeners::{ListenerKind, ListenerStatus};
use tokio::net::{TcpListener, TcpSocket};

use super::accept::{Port, accept};
use super::status;
use crate::foundations::server::Server;

const OPEN_RETRY_DELAY: Duration = Duration::from_secs(1);

#[derive(Debug)]
pub(super) struct FederationPort {
    pub address: SocketAddr,
    is_direct_tls: bool,
    /// Bound without listening, so that no outgoing connection is given the number of the closed port.
    reservation: Option<TcpSocket>,
}

impl FederationPort {
    /// Checks that the address is free, and leaves the port closed.
    pub(super) fn reserve(address: SocketAddr, is_direct_tls: bool) -> io::Result<Self> {
        let address = system::listen(address)?.local_addr()?;
        Ok(Self {
            address,
            is_direct_tls,
            reservation: reservation(address).ok(),
        })
    }

    pub(super) fn port(&self) -> Port {
        let is_direct_tls = self.is_direct_tls;
        Port::Servers { is_direct_tls }
    }

    pub(super) fn serve(self, server: &Arc<Server>) {
        let is_open = Arc::new(AtomicBool::new(false));
        let key = self.port().key();
        let listener = (key, ListenerKind::Servers, self.is_direct_tls);
        let seen = Arc::clone(&is_open);
        status::watch(server, self.address, listener, move |server| {
            match seen.load(Ordering::Acquire) {
                true => ListenerStatus::full_if(server.federation.admission.is_full()),
                false => ListenerStatus::Failed,
            }
        });
        status::watch_limits(server, key, |server| &server.federation.admission);

        let transport = if self.is_direct_tls {
            "tls"
        } else {
            "starttls"
        };
        tracing::info!(
            "serving other XMPP servers on {} ({transport})",
            self.address
        );

        let runtime = &server.node.runtime;
        let server = Arc::clone(server);
        runtime.spawn(async move {
            tokio::select! {
                () = server.node.stopped() => {}
                () = self.follow_lease(&server, &is_open) => {}
            }
        });
    }

    /// Opens the port whenever the node gets its lease, and closes it when that is lost.
    async fn follow_lease(mut self, server: &Arc<Server>, is_open: &AtomicBool) {
        static LIMIT: LogRateLimit = LogRateLimit::new();
        let lease = server.service.lease();

        loop {
            // A node that has just started can read a moment before it has its lease.
            tokio::select! {
                () = lease.acquired() => {}
                Ok(_) = server.service.read() => {}
            }

            self.reservation = None;
            let listener = match self.open() {
                Ok(listener) => listener,
                Err(error) => {
                    if let Some(suppressed) = LIMIT.due() {
                        tracing::error!(%error, suppressed, "cannot open a federation port");
                    }
                    tokio::time::sleep(OPEN_RETRY_DELAY).await;
                    continue;
                }
            };

            is_open.store(true, Ordering::Release);
            tokio::select! {
                () = lease.lost() => {}
                () = accept(Arc::clone(server), listener, self.port()) => {}
            }
            is_open.store(false, Ordering::Release);

            self.reservation = reservation(self.address).ok();
            lease.acquired().await;
        }
    }

    fn open(&self) -> io::Result<TcpListener> {
        let listener = system::listen(self.address)?;
        listener.set_nonblocking(true)?;
        TcpListener::from_std(listener)
    }
}

fn reservation(address: SocketAddr) -> io::Result<TcpSocket> {
    let socket = match address {
        SocketAddr::V4(_) => TcpSocket::new_v4(),
        SocketAddr::V6(_) => TcpSocket::new_v6(),
    }?;
    socket.set_reuseaddr(true)?;
    socket.bind(address)?;
    Ok(socket)
}
