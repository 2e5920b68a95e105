//! A connection wrapper that rewrites bytes between the socket and the HTTP parser.

use std::io;
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use actix_web::HttpRequest;
use bytes::{Buf, Bytes};
use hearth_base::panics::failpoint;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::sync::Notify;

use super::connections::AcceptedSocket;
use super::read_ahead::ReadAhead;
use super::refusal;
use super::target::TargetEscaper;

/// A connection that percent-encodes request targets, limits how far the parser reads ahead, and adds
/// explanations to its error responses.
#[derive(Debug)]
pub(crate) struct Stream<T> {
    pub io: T,
    targets: TargetEscaper,
    pub read_ahead: ReadAhead,
    /// Escaped bytes that did not fit into the read buffer yet.
    pending: Bytes,
    peer: Option<SocketAddr>,
    /// The unwritten rest of an error response.
    refusal: Bytes,
    pub end_of_input: EndOfInput,
    _accepted: Option<AcceptedSocket>,
}

/// Notified when the client has closed its side of a connection.
#[derive(Clone, Debug, Default)]
pub(crate) struct EndOfInput(Arc<Notify>);

/// Waits until the client closes the connection of a request. actix-http does not cancel the handler
/// then.
pub async fn disconnected(request: &HttpRequest) {
    match request.conn_data::<EndOfInput>() {
        Some(end) => end.0.notified().await,
        None => std::future::pending().await,
    }
}

impl<T> Stream<T> {
    pub(crate) fn new(io: T, peer: Option<SocketAddr>, accepted: Option<AcceptedSocket>) -> Self {
        Self {
            io,
            targets: TargetEscaper::default(),
            read_ahead: ReadAhead::new(peer),
            pending: Bytes::new(),
            peer,
            refusal: Bytes::new(),
            end_of_input: EndOfInput::default(),
            _accepted: accepted,
        }
    }
}

impl<T: AsyncRead + Unpin> AsyncRead for Stream<T> {
    fn poll_read(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let this = self.get_mut();
        if this.pending.is_empty() {
            ready!(this.read_ahead.poll_ready(cx, this.targets.heads));

            let before = buffer.filled().len();
            let Poll::Ready(result) = Pin::new(&mut this.io).poll_read(cx, buffer) else {
                this.read_ahead.end_burst();
                return Poll::Pending;
            };
            if buffer.filled().len() == before && buffer.remaining() > 0 {
                this.end_of_input.0.notify_one();
            }
            result?;
            failpoint("http-read");

            let read = buffer.filled().get(before..).unwrap_or_default();
            this.read_ahead.count(read.len());
            let Some(escaped) = this.targets.escape(read) else {
                return Poll::Ready(Ok(()));
            };
            buffer.set_filled(before);
            this.pending = escaped.into();
        }
        let length = this.pending.len().min(buffer.remaining());
        buffer.put_slice(this.pending.get(..length).unwrap_or_default());
        this.pending.advance(length);
        Poll::Ready(Ok(()))
    }
}

impl<T: AsyncWrite + Unpin> AsyncWrite for Stream<T> {
    fn poll_write(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        let this = self.get_mut();
        if this.refusal.is_empty() {
            let Some(refusal) = refusal::with_cause(bytes) else {
                return Pin::new(&mut this.io).poll_write(cx, bytes);
            };
            tracing::debug!(client = ?this.peer, "rejected an invalid HTTP request");
            this.refusal = refusal.into();
        }
        while !this.refusal.is_empty() {
            let written = ready!(Pin::new(&mut this.io).poll_write(cx, &this.refusal))?;
            if written == 0 {
                return Poll::Ready(Ok(0));
            }
            this.refusal.advance(written);
        }
        Poll::Ready(Ok(bytes.len()))
    }

    fn poll_flush(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.get_mut().io).poll_flush(cx)
    }

    fn poll_shutdown(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.get_mut().io).poll_shutdown(cx)
    }

    fn poll_write_vectored(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        slices: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.get_mut().io).poll_write_vectored(cx, slices)
    }

    fn is_write_vectored(&self) -> bool {
        self.io.is_write_vectored()
    }
}
