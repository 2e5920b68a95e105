//! Closes idle connections.
//!
//! actix-http has timeouts for the head of a request, but none for a client that reads no response, which
//! could hold every connection open. Each connection is therefore also watched here. One that is
//! receiving a large response counts as active while it makes progress.

use std::any::Any;
use std::net::{Shutdown, TcpStream};
use std::os::fd::AsFd;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use actix_web::dev::Extensions;
use actix_web::rt::net::TcpStream as Socket;
use hearth_base::sync::Mutex;
use hearth_base::telemetry::metrics::Bound;
use tokio_rustls::server::TlsStream;

/// How often to check for idle connections.
const IDLE_CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// An open connection.
#[derive(Debug)]
pub(crate) struct Connection {
    socket: TcpStream,
    /// When the last request was served, or the client last read part of a response.
    last_active: Mutex<Instant>,
    /// Requests being served, including streaming responses.
    serving: AtomicUsize,
    open: Arc<AtomicUsize>,
}

impl Drop for Connection {
    fn drop(&mut self) {
        self.open.fetch_sub(1, Ordering::Relaxed);
    }
}

impl Connection {
    /// Keeps the connection open until the guard is dropped, however long the response takes.
    pub(crate) fn serve(self: &Arc<Self>) -> ServingGuard {
        self.serving.fetch_add(1, Ordering::Relaxed);
        ServingGuard(Arc::clone(self))
    }

    /// Resets the idle timer.
    pub(crate) fn touch(&self) {
        *self.last_active.lock() = Instant::now();
    }

    fn is_idle(&self, idle_timeout: Duration) -> bool {
        let last_active = *self.last_active.lock();
        self.serving.load(Ordering::Relaxed) == 0 && last_active.elapsed() > idle_timeout
    }
}

/// A request that is being served.
#[derive(Debug)]
pub(crate) struct ServingGuard(Arc<Connection>);

impl Drop for ServingGuard {
    fn drop(&mut self) {
        self.0.touch();
        self.0.serving.fetch_sub(1, Ordering::Relaxed);
    }
}

/// The open connections of a server.
#[derive(Clone, Debug)]
pub struct Connections {
    list: Arc<Mutex<Vec<Weak<Connection>>>>,
    open: Arc<AtomicUsize>,
    pub(super) max: usize,
}

impl Connections {
    /// Allows `max` connections at a time.
    pub fn new(max: usize) -> Self {
        Self {
            list: Arc::default(),
            open: Arc::default(),
            max,
        }
    }

    /// How many are open.
    pub fn open(&self) -> usize {
        self.open.load(Ordering::Relaxed)
    }

    /// Adds a new connection; its requests find it in `data`.
    pub(super) fn accept(&self, io: &dyn Any, data: &mut Extensions) {
        let encrypted = io.downcast_ref::<TlsStream<Socket>>();
        let socket = io.downcast_ref().or(encrypted.map(|io| io.get_ref().0));
        let socket = socket.and_then(|io: &Socket| io.as_fd().try_clone_to_owned().ok());
        let Some(socket) = socket else { return };
        if self.open.fetch_add(1, Ordering::Relaxed) + 1 >= self.max {
            Bound::Connections.hit();
        }
        let connection = Arc::new(Connection {
            socket: socket.into(),
            last_active: Mutex::new(Instant::now()),
            serving: AtomicUsize::new(0),
            open: Arc::clone(&self.open),
        });
        self.list.lock().push(Arc::downgrade(&connection));
        data.insert(connection);
    }

    /// Runs for ever, closing connections that have been idle for longer than `idle_timeout`.
    pub(super) async fn close_idle(self, idle_timeout: Duration) {
        let mut ticker = tokio::time::interval(IDLE_CHECK_INTERVAL);
        loop {
            ticker.tick().await;
            let mut all = self.list.lock();
            all.retain(|connection| {
                let Some(connection) = connection.upgrade() else {
                    return false;
                };
                let idle = connection.is_idle(idle_timeout);
                if idle {
                    let _ = connection.socket.shutdown(Shutdown::Both); // it may already be closed
                }
                !idle
            });
        }
    }
}
