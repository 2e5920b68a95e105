//! An in-memory socket that transfers only as many bytes as the script has allowed.

use std::cell::RefCell;
use std::io;
use std::pin::Pin;
use std::task::{Context, Poll, Waker};

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

#[derive(Default)]
pub(super) struct Wire {
    /// Everything sent to the server. `arrived` and `read` are offsets into it.
    pub to_server: Vec<u8>,
    pub arrived: usize,
    pub read: usize,
    /// Whether the input ends at `arrived`.
    pub is_cut: bool,
    pub to_client: Vec<u8>,
    /// How many more bytes the server can write.
    pub window: usize,
    /// The calls that transferred nothing, during the current poll.
    idle_calls: usize,
    has_blocked: bool,
}

impl Wire {
    fn count_call(&mut self, transferred: usize, may_block: bool) -> Poll<usize> {
        self.idle_calls += usize::from(transferred == 0);
        assert!(self.idle_calls < 8, "the server spins");
        if transferred == 0 && may_block {
            self.has_blocked = true;
            return Poll::Pending;
        }
        Poll::Ready(transferred)
    }
}

#[derive(Clone, Copy)]
pub(super) struct Socket<'w>(pub &'w RefCell<Wire>);

impl Socket<'_> {
    /// Polls an operation on this socket once. It may only be pending if the socket is.
    pub(super) fn poll<T>(self, operation: impl Future<Output = T>) -> Option<T> {
        self.0.borrow_mut().idle_calls = 0;
        self.0.borrow_mut().has_blocked = false;
        match std::pin::pin!(operation).poll(&mut Context::from_waker(Waker::noop())) {
            Poll::Ready(result) => Some(result),
            Poll::Pending => {
                assert!(self.0.borrow().has_blocked, "nothing will wake the server");
                None
            }
        }
    }
}

impl AsyncRead for Socket<'_> {
    fn poll_read(
        self: Pin<&mut Self>,
        _: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let wire = &mut *self.0.borrow_mut();
        let count = buffer.remaining().min(wire.arrived - wire.read);
        buffer.put_slice(&wire.to_server[wire.read..][..count]);
        wire.read += count;
        wire.count_call(count, !wire.is_cut).map(|_| Ok(()))
    }
}

impl AsyncWrite for Socket<'_> {
    fn poll_write(
        self: Pin<&mut Self>,
        _: &mut Context<'_>,
        data: &[u8],
    ) -> Poll<io::Result<usize>> {
        let wire = &mut *self.0.borrow_mut();
        let count = data.len().min(wire.window);
        wire.to_client.extend_from_slice(&data[..count]);
        wire.window -= count;
        wire.count_call(count, true).map(Ok)
    }

    fn poll_flush(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }
}
