//! Tracks the connections of a server: closes idle ones, and keeps a reserve beyond the limit.
//!
//! A connection that waits in the listen backlog gets no answer, so a load balancer would take a full node for a dead one.
//! With a reserve, a few more connections are accepted, which get an answer to a probe, or else 503.
//!
//! actix-http has timeouts for the head of a request, but none for a client that reads no response, which
//! could hold every connection open. Each connection is therefore also watched here. One that is
//! receiving a large response counts as active while it makes progress.

use std::any::Any;
use std::io;
use std::net::{Shutdown, TcpStream};
use std::os::fd::AsFd;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock, Weak};
use std::time::{Duration, Instant};

use actix_web::dev::Extensions;
use actix_web::rt::net::TcpStream as Socket;
use hearth_base::sync::Mutex;
use hearth_base::telemetry::Usage;
use hearth_base::telemetry::metrics::Bound;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::timeout;
use tokio_rustls::server::TlsStream;

/// How often to check for idle connections.
const IDLE_CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// How many connections beyond the limit are accepted. Each ends after one response.
const RESERVE: usize = 64;
/// How long one of them may stay silent. Those that never speak would otherwise take the whole reserve.
const RESERVE_FIRST_BYTE_TIMEOUT: Duration = Duration::from_millis(200);
/// How long one of them may take to complete its request.
const RESERVE_IDLE_TIMEOUT: Duration = Duration::from_secs(2);
/// How long its request waits for another connection to close, so that a burst is served.
const SLOT_TIMEOUT: Duration = Duration::from_secs(1);
/// For this long after a refusal no request waits, because waiting requests would hold the reserve.
const OVERLOAD_PERIOD: Duration = Duration::from_secs(3);

/// An open connection.
#[derive(Debug)]
pub(crate) struct Connection {
    socket: TcpStream,
    /// When the last request was served, or the client last read part of a response.
    last_active: Mutex<Instant>,
    /// Requests being served, including streaming responses.
    serving: AtomicUsize,
    /// Unset while the connection is beyond the limit.
    slot: OnceLock<OwnedSemaphorePermit>,
    limit: Arc<Limit>,
}

impl Connection {
    /// Whether the connection is within the limit. It takes a slot that has become free.
    pub(crate) fn has_slot(&self) -> bool {
        if self.slot.get().is_none()
            && let Ok(slot) = Arc::clone(&self.limit.slots).try_acquire_owned()
        {
            self.slot.get_or_init(|| slot);
        }

        // Without a reserve, actix enforces the limit, which it rounds up for each worker.
        self.slot.get().is_some() || self.limit.reserve == 0
    }

    /// Waits briefly for a slot. Without one, the request must be refused.
    pub(crate) async fn wait_for_slot(&self) -> bool {
        if !self.limit.is_overloaded() {
            let slot = Arc::clone(&self.limit.slots).acquire_owned();
            if let Ok(Ok(slot)) = timeout(SLOT_TIMEOUT, slot).await {
                self.slot.get_or_init(|| slot);
                return true;
            }
        }

        *self.limit.last_refusal.lock() = Some(Instant::now());
        false
    }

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
        let idle_timeout = match self.has_slot() {
            true => idle_timeout,
            false => RESERVE_IDLE_TIMEOUT,
        };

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

#[derive(Debug)]
struct Limit {
    max: usize,
    reserve: usize,
    slots: Arc<Semaphore>,
    /// All sockets, also those in the reserve or in a TLS handshake.
    accepted: AtomicUsize,
    last_refusal: Mutex<Option<Instant>>,
}

impl Limit {
    fn is_overloaded(&self) -> bool {
        let last_refusal = *self.last_refusal.lock();
        last_refusal.is_some_and(|at| at.elapsed() < OVERLOAD_PERIOD)
    }
}

/// Counts a socket from `accept` until it is dropped.
#[derive(Debug)]
pub(crate) struct AcceptedSocket(Arc<Limit>);

impl Drop for AcceptedSocket {
    fn drop(&mut self) {
        self.0.accepted.fetch_sub(1, Ordering::Relaxed);
    }
}

/// The open connections of a server.
#[derive(Clone, Debug)]
pub struct Connections {
    list: Arc<Mutex<Vec<Weak<Connection>>>>,
    limit: Arc<Limit>,
}

impl Connections {
    /// Allows `max` connections at a time. Further ones wait in the listen backlog.
    pub fn new(max: usize) -> Self {
        Self::limited(max, 0)
    }

    /// Allows `max` connections at a time. Further ones get an answer only to a [probe](crate::HttpService::is_probe).
    pub fn with_reserve(max: usize) -> Self {
        Self::limited(max, RESERVE)
    }

    fn limited(max: usize, reserve: usize) -> Self {
        let max = max.min(Semaphore::MAX_PERMITS);
        let limit = Limit {
            max,
            reserve,
            slots: Arc::new(Semaphore::new(max)),
            accepted: AtomicUsize::new(0),
            last_refusal: Mutex::default(),
        };

        Self {
            list: Arc::default(),
            limit: Arc::new(limit),
        }
    }

    /// How many are open within the limit.
    pub fn open(&self) -> usize {
        self.limit.max - self.limit.slots.available_permits()
    }

    pub fn usage(&self) -> Usage {
        Usage::of_slots(self.limit.slots.available_permits(), self.limit.max)
    }

    /// Whether the limit is reached, or has just caused a refusal.
    pub fn is_full(&self) -> bool {
        self.usage().is_full() || self.limit.is_overloaded()
    }

    /// How many the server accepts, including the reserve.
    pub(super) fn capacity(&self) -> usize {
        self.limit.max + self.limit.reserve
    }

    /// Counts a socket before its first byte is read.
    ///
    /// # Errors
    /// It is beyond the limit, and stays silent.
    pub(super) async fn admit(&self, socket: &Socket) -> io::Result<AcceptedSocket> {
        let others = self.limit.accepted.fetch_add(1, Ordering::Relaxed);
        let accepted = AcceptedSocket(Arc::clone(&self.limit));

        if self.limit.reserve > 0 && others >= self.limit.max {
            timeout(RESERVE_FIRST_BYTE_TIMEOUT, socket.readable()).await??;
        }
        Ok(accepted)
    }

    /// Adds a new connection; its requests find it in `data`.
    pub(super) fn accept(&self, io: &dyn Any, data: &mut Extensions) {
        let encrypted = io.downcast_ref::<TlsStream<Socket>>();
        let socket = io.downcast_ref().or(encrypted.map(|io| io.get_ref().0));
        let socket = socket.and_then(|io: &Socket| io.as_fd().try_clone_to_owned().ok());
        let Some(socket) = socket else { return };

        let connection = Arc::new(Connection {
            socket: socket.into(),
            last_active: Mutex::new(Instant::now()),
            serving: AtomicUsize::new(0),
            slot: OnceLock::new(),
            limit: Arc::clone(&self.limit),
        });
        if !connection.has_slot() || self.open() == self.limit.max {
            Bound::Connections.hit();
        }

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
