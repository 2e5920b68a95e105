//! Bounds what the HTTP parser reads ahead on a connection.
//!
//! Left alone, actix-http buffers 128 KiB of input and 16 pipelined requests of that size for each
//! connection, before any service has seen a byte of them. A few hundred connections without
//! credentials could take all memory. Here an ordinary connection gets [`FREE_BYTES`], and one with larger
//! request headers reserves them in the memory budget.

use std::cell::{Cell, RefCell};
use std::net::SocketAddr;
use std::pin::Pin;
use std::rc::Rc;
use std::task::{Context, Poll, Waker, ready};
use std::time::Duration;

use actix_web::http::{ConnectionType, StatusCode};
use actix_web::{HttpRequest, HttpResponse};
use hearth_base::addresses::client_network;
use hearth_base::memory::{self, Reservation};
use tokio::time::{Sleep, sleep};

use super::body_budget::head_bytes;
use super::target::Heads;

/// How much a connection may read at once, behind a waiting request, or as the head of a request.
const FREE_BYTES: usize = 16 << 10;
/// How often a large head asks for memory again, until the header timeout ends its connection.
const RETRY_INTERVAL: Duration = Duration::from_millis(200);

/// Decides when a connection may read.
#[derive(Debug)]
pub(crate) struct ReadAhead {
    pub requests: Rc<Requests>,
    /// Bytes that were read since the parser last had to wait, and so ran.
    burst: usize,
    /// Bytes that were read while a complete request was waiting for its handler.
    behind_waiting: usize,
    reservation: Reservation,
    retry: Option<Pin<Box<Sleep>>>,
}

/// What the requests of a connection tell its [`ReadAhead`]. They find it in the connection's data.
#[derive(Debug, Default)]
pub(crate) struct Requests {
    started: Cell<u64>,
    is_upgraded: Cell<bool>,
    /// The connection, if it waits for the next request to start.
    reader: RefCell<Option<Waker>>,
}

impl ReadAhead {
    pub(crate) fn new(peer: Option<SocketAddr>) -> Self {
        let network = peer.map(|peer| client_network(peer.ip().to_canonical()));

        Self {
            requests: Rc::default(),
            burst: 0,
            behind_waiting: 0,
            reservation: memory::ANONYMOUS.reservation(network),
            retry: None,
        }
    }

    /// Ready when the connection may read more, after the request heads that it has had so far.
    pub(crate) fn poll_ready(&mut self, cx: &mut Context<'_>, heads: Heads) -> Poll<()> {
        // The parser emits a request only after a read has returned `Pending`.
        if self.burst >= FREE_BYTES {
            self.burst = 0;
            cx.waker().wake_by_ref();
            return Poll::Pending;
        }

        // The protocol after an upgrade has limits of its own.
        if self.requests.is_upgraded.get() {
            return Poll::Ready(());
        }

        if heads.complete <= self.requests.started.get() {
            self.behind_waiting = 0;
        } else if self.behind_waiting >= FREE_BYTES {
            self.requests.reader.replace(Some(cx.waker().clone()));
            return Poll::Pending;
        }

        self.poll_reserve(cx, heads.largest)
    }

    fn poll_reserve(&mut self, cx: &mut Context<'_>, largest_head: usize) -> Poll<()> {
        if largest_head < FREE_BYTES {
            return Poll::Ready(());
        }

        // The parser's buffer grows by doubling, so the next read can fill twice as much.
        while !self.reservation.resize(2 * largest_head) {
            let retry = self
                .retry
                .get_or_insert_with(|| Box::pin(sleep(RETRY_INTERVAL)));
            ready!(retry.as_mut().poll(cx));
            self.retry = None;
        }

        Poll::Ready(())
    }

    pub(crate) fn count(&mut self, bytes: usize) {
        self.burst += bytes;
        self.behind_waiting = self.behind_waiting.saturating_add(bytes);
    }

    /// The socket has nothing more, so the parser runs.
    pub(crate) fn end_burst(&mut self) {
        self.burst = 0;
    }
}

/// Call it for each request, before its handler runs.
pub(crate) fn start_request(request: &HttpRequest) {
    if let Some(requests) = request.conn_data::<Rc<Requests>>() {
        requests.started.set(requests.started.get() + 1);

        if let Some(reader) = requests.reader.take() {
            reader.wake();
        }
    }
}

/// Closes the connection after a large head, because it would keep its large buffer and its reservation.
pub(crate) fn finish_request(request: &HttpRequest, response: &mut HttpResponse) {
    let Some(requests) = request.conn_data::<Rc<Requests>>() else {
        return;
    };

    if response.status() == StatusCode::SWITCHING_PROTOCOLS {
        requests.is_upgraded.set(true);
    } else if head_bytes(request) >= FREE_BYTES {
        response
            .head_mut()
            .set_connection_type(ConnectionType::Close);
    }
}
