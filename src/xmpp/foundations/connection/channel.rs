//! The XML stream to and from one client, over any transport.
//!
//! Reads and writes are cancel safe, so a session can be closed while it is waiting in either.

use std::collections::VecDeque;
use std::io;
use std::time::Duration;

use bytes::{Buf, Bytes};
use hearth_base::panics::{Panicked, failpoint};
use hearth_xml::{
    Element, Limits, Reader, Received, ServerHeader, StanzaText, StreamCondition, StreamError,
    Transport, websocket,
};
use tokio::io::AsyncReadExt;
use tokio::net::TcpStream;
use tokio::time::{sleep, timeout, timeout_at};

use super::channel_binding::ChannelBinding;
use super::intake::{Intake, RETRY_INTERVAL};
use super::output;
use super::rate_limit::ClientRateLimiter;
use super::tls::Acceptor;
use super::transport::ClientSocket;
use crate::foundations::stanza_error::{StanzaCondition, StanzaError};

/// Timeout of one flush. A client that takes longer is gone or has stopped reading.
pub(super) const WRITE_TIMEOUT: Duration = Duration::from_secs(30);
/// Timeout of each step in closing a stream.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(2);
/// The most whitespace to skip before a TLS handshake, in bytes.
const WHITESPACE_MAX: usize = 64;
/// The initial capacity of pending output, in bytes. Most stanzas fit without reallocation.
const OUTPUT_CAPACITY: usize = 512;

/// Why a stream ends.
#[derive(Debug)]
pub enum StreamEnd {
    /// The client closed the stream.
    ClosedByClient,
    /// The connection is broken.
    ConnectionLost,
    /// The session was resumed on another node.
    Moved,
    /// The node is shutting down. The client can resume its session on another node.
    ShuttingDown,
    /// The server closes the stream with a stream error.
    Error(StreamError),
}

impl StreamEnd {
    pub(crate) fn after_panic(_: Panicked) -> Self {
        StreamCondition::InternalServerError.into()
    }
}

impl<E: Into<StreamError>> From<E> for StreamEnd {
    fn from(error: E) -> Self {
        Self::Error(error.into())
    }
}

pub struct Channel {
    wire: ClientSocket,
    rate_limiter: ClientRateLimiter,
    limits: &'static Limits,
    /// The incremental parser. `None` for WebSocket, where each message is its own document.
    reader: Option<Box<Reader>>,
    unread: Bytes,
    intake: Intake,
    /// Pending output: one string per element for WebSocket, otherwise a single string.
    pending: VecDeque<String>,
    /// How many bytes of the first pending string have been written.
    written: usize,
    /// Whether our stream header has been sent. A stream error must follow it.
    pub is_header_sent: bool,
    /// Whether this node has passed a read barrier since the last bytes arrived.
    pub is_caught_up: bool,
    /// An element that wraps the next element sent.
    wrapper: Option<Box<Element>>,
}

impl Channel {
    pub fn new(wire: ClientSocket, rate_limiter: ClientRateLimiter) -> Self {
        let mut channel = Self {
            wire,
            rate_limiter,
            limits: &Limits::BEFORE_LOGIN,
            reader: None,
            unread: Bytes::new(),
            intake: Intake::default(),
            pending: VecDeque::new(),
            written: 0,
            is_header_sent: false,
            is_caught_up: false,
            wrapper: None,
        };
        channel.restart(&Limits::BEFORE_LOGIN);
        channel
    }

    /// The stream of an external component, which has no rate limit.
    pub(crate) fn for_component(wire: ClientSocket) -> Self {
        let mut channel = Self::new(wire, ClientRateLimiter::unlimited());
        channel.reader = Some(Box::new(Reader::for_component(channel.limits)));
        channel
    }

    /// A stream to or from another server.
    pub(crate) fn for_server(wire: ClientSocket, rate_limiter: ClientRateLimiter) -> Self {
        let mut channel = Self::new(wire, rate_limiter);
        channel.restart_for_server(&Limits::BEFORE_LOGIN);
        channel
    }

    pub(crate) fn restart_for_server(&mut self, limits: &'static Limits) {
        self.restart(limits);
        self.reader = Some(Box::new(Reader::for_server(limits)));
    }

    /// The connection, for a TLS handshake. `None` if plaintext has followed the negotiation.
    pub(crate) fn take_tcp(&mut self) -> Option<TcpStream> {
        match std::mem::replace(&mut self.wire, ClientSocket::Closed) {
            ClientSocket::Tcp(socket) if self.discard_whitespace() => Some(socket),
            _ => None,
        }
    }

    /// Receives the next part of the stream, other than whitespace and its end.
    pub(crate) async fn receive_part(&mut self) -> Result<Received, StreamEnd> {
        loop {
            match self.receive().await? {
                Received::KeepAlive => {}
                Received::End => return Err(StreamEnd::ClosedByClient),
                other => return Ok(other),
            }
        }
    }

    pub fn transport(&self) -> Transport {
        self.wire.transport()
    }

    /// Restarts the stream on the same connection.
    pub fn restart(&mut self, limits: &'static Limits) {
        self.reader = (!self.wire.is_framed()).then(|| Box::new(Reader::new(limits)));
        self.limits = limits;
        self.is_header_sent = false;
    }

    /// Changes the limits without restarting the stream.
    pub(crate) fn set_limits(&mut self, limits: &'static Limits) {
        if let Some(reader) = &mut self.reader {
            reader.relax(limits);
        }
        self.limits = limits;
    }

    /// Counts the memory of unfinished stanzas against `intake` from here on.
    pub(crate) fn charge_to(&mut self, intake: Intake) {
        match &mut self.wire {
            ClientSocket::WebSocket(channels) => {
                drop(channels.login.take().map(|login| login.send(intake)))
            }
            _ => self.intake = intake,
        }
    }

    /// Applies the size limit and the byte rate to a stanza as it will be stored and sent.
    pub(crate) fn check_size(&mut self, stanza: &Element) -> Result<(), StanzaError> {
        let max = self
            .limits
            .stanza_bytes
            .min(Limits::AFTER_LOGIN.stanza_bytes);
        let len = stanza.written_len(max);
        self.rate_limiter.count_written(len.unwrap_or(max));
        len.map(drop).ok_or_else(|| {
            StanzaError::new(StanzaCondition::PolicyViolation).with_text(format!(
                "the stanza exceeds {max} bytes once its text is escaped and its namespace prefixes are expanded"
            ))
        })
    }

    /// Receives the next stream event from the client.
    pub async fn receive(&mut self) -> Result<Received, StreamEnd> {
        loop {
            if let Some(received) = self.parse()? {
                failpoint("xmpp-read");
                self.rate_limiter.count_stanza();
                self.intake.release();
                return Ok(received);
            }

            // Reserve memory for the unfinished stanza before more of it is read.
            let buffered = self.reader.as_ref().map_or(0, |reader| reader.buffered());
            while !self.intake.hold_stanza(buffered, self.limits) {
                Box::pin(sleep(RETRY_INTERVAL)).await; // boxed, because idle sessions must be small
            }

            self.rate_limiter.wait().await;
            let read = match self.intake.deadline {
                Some(deadline) => Box::pin(timeout_at(deadline, self.wire.read()))
                    .await
                    .map_err(|_| stanza_timeout_error())?,
                None => self.wire.read().await,
            };
            let Ok(Some(bytes)) = read else {
                return Err(StreamEnd::ConnectionLost);
            };

            self.rate_limiter.count_bytes(bytes.len());
            self.unread = bytes;
            self.is_caught_up = false;
        }
    }

    /// The reader is also called with empty input, which lets it free its buffers.
    fn parse(&mut self) -> Result<Option<Received>, StreamError> {
        let Some(reader) = &mut self.reader else {
            let message = std::mem::take(&mut self.unread);
            let has_message = !message.is_empty();
            let received = has_message.then(|| websocket::read(&message, self.limits));
            return received.transpose();
        };

        let mut input = &self.unread[..];
        let received = reader.read(&mut input);
        let read = self.unread.len() - input.len();
        self.unread.advance(read);
        if self.unread.is_empty() {
            self.unread = Bytes::new();
        }
        received
    }

    /// Appends to the pending output.
    pub(crate) fn put_with(&mut self, write: impl FnOnce(Transport, &mut String)) {
        let transport = self.transport();
        match self.pending.back_mut() {
            Some(last) if !self.wire.is_framed() => write(transport, last),
            _ => {
                let mut text = String::with_capacity(OUTPUT_CAPACITY);
                write(transport, &mut text);
                self.pending.push_back(text);
            }
        }
    }

    /// BOSH has no stream header.
    pub(crate) fn put_header(&mut self, header: &ServerHeader) {
        if !matches!(self.wire, ClientSocket::Bosh(_)) {
            self.put_with(|transport, text| header.write(transport, text));
        }
        self.is_header_sent = true;
    }

    /// Calls `receipt` once the client has everything that was flushed, as far as the transport can
    /// tell.
    pub(crate) fn when_received(&self, receipt: impl FnOnce() + Send + 'static) {
        match &self.wire {
            ClientSocket::Bosh(session) => session.when_received(Box::new(receipt)),
            _ => receipt(),
        }
    }

    pub(crate) fn put(&mut self, element: &Element) {
        let whole = self.wrapper.take();
        let whole = whole.map(|wrapper| wrapper.with_child(element.clone()));
        let element = whole.as_ref().unwrap_or(element);
        self.put_with(|transport, text| element.write(transport, text));
    }

    /// Sends the next element as the last child of `wrapper`. Only the resumed session knows its
    /// stanza count, which goes inside the SASL2 success (XEP-0198 §10.2).
    pub(crate) fn wrap_next_element(&mut self, wrapper: Element) {
        self.wrapper = Some(Box::new(wrapper));
    }

    pub(crate) fn put_stanza(&mut self, stanza: &StanzaText, to: Option<&str>) {
        self.put_with(|transport, text| stanza.write(to, transport, text));
    }

    /// Writes all pending output.
    pub async fn flush(&mut self) -> Result<(), StreamEnd> {
        if self.pending.is_empty() {
            return Ok(());
        }
        let _memory = output::hold(self.pending.iter().map(String::len).sum());
        let written = timeout(WRITE_TIMEOUT, self.write()).await;
        written
            .map_err(|_| StreamEnd::ConnectionLost)?
            .map_err(|_| StreamEnd::ConnectionLost)
    }

    async fn write(&mut self) -> io::Result<()> {
        while let Some(text) = self.pending.front_mut() {
            self.wire.write(text, &mut self.written).await?;
            self.pending.pop_front();
            self.written = 0;
        }
        self.pending.shrink_to_fit();
        Ok(())
    }

    pub async fn send(&mut self, element: &Element) -> Result<(), StreamEnd> {
        self.put(element);
        self.flush().await
    }

    /// Discards buffered whitespace. Returns false if anything else is buffered.
    pub(crate) fn discard_whitespace(&mut self) -> bool {
        let unread = std::mem::take(&mut self.unread);
        unread.iter().all(u8::is_ascii_whitespace)
    }

    /// Skips whitespace that follows `<starttls/>` in a later TCP segment. A TLS record never starts
    /// with such a byte.
    pub(crate) async fn skip_to_handshake(&mut self) -> Result<(), StreamEnd> {
        let ClientSocket::Tcp(socket) = &mut self.wire else {
            return Ok(());
        };
        let mut byte = [0];
        for _ in 0..WHITESPACE_MAX {
            let count = socket
                .peek(&mut byte)
                .await
                .map_err(|_| StreamEnd::ConnectionLost)?;
            if count == 0 || !byte.iter().all(u8::is_ascii_whitespace) {
                break;
            }
            socket
                .read_u8()
                .await
                .map_err(|_| StreamEnd::ConnectionLost)?;
        }
        Ok(())
    }

    /// Performs the TLS handshake on a plaintext connection and restarts the stream. Returns the
    /// connection's channel bindings.
    pub(crate) async fn start_tls(
        &mut self,
        tls: &Acceptor,
    ) -> Result<Vec<ChannelBinding>, StreamEnd> {
        let ClientSocket::Tcp(socket) = std::mem::replace(&mut self.wire, ClientSocket::Closed)
        else {
            return Err(StreamEnd::ConnectionLost);
        };
        let (socket, bindings) = tls
            .accept(socket)
            .await
            .map_err(|_| StreamEnd::ConnectionLost)?;

        self.wire = ClientSocket::Tls(socket);
        self.restart(&Limits::BEFORE_LOGIN);
        Ok(bindings)
    }

    /// Closes the stream and the connection.
    pub async fn close(&mut self, reason: &StreamEnd) {
        if self.end(reason).await {
            self.drain().await;
        }
    }

    /// Closes the stream with the appropriate error. Returns false if there is no need to wait for
    /// the client to close.
    pub async fn end(&mut self, reason: &StreamEnd) -> bool {
        if matches!(reason, StreamEnd::ConnectionLost) {
            return false;
        }

        self.wrapper = None;
        let error = match reason {
            StreamEnd::Error(error) => Some(error.clone()),
            StreamEnd::Moved => Some(StreamCondition::Conflict.into()),
            _ => None,
        };

        // BOSH has no closing tag, and no connection of its own to drain.
        if matches!(self.wire, ClientSocket::Bosh(_)) {
            let _ = timeout(CLOSE_TIMEOUT, self.write()).await; // the client may have stopped polling
            let is_stopping = matches!(reason, StreamEnd::ShuttingDown);
            let error = error.or(is_stopping.then(|| StreamCondition::SystemShutdown.into()));
            if let ClientSocket::Bosh(session) = &self.wire {
                let _ = timeout(CLOSE_TIMEOUT, session.end(error)).await;
            }
            return false;
        }

        if let Some(error) = error {
            self.put(&error.to_element());
        }
        // A cleanly closed stream cannot be resumed (XEP-0198 §7).
        if !matches!(reason, StreamEnd::ShuttingDown) {
            self.put_with(|transport, text| text.push_str(transport.end()));
        }

        let end = async {
            self.write().await?;
            self.wire.shutdown().await;
            Ok::<_, io::Error>(())
        };
        let is_ended = matches!(timeout(CLOSE_TIMEOUT, end).await, Ok(Ok(())));
        is_ended && !matches!(reason, StreamEnd::ShuttingDown)
    }

    /// Waits until the client closes the connection. Closing with unread bytes would send a TCP
    /// reset, and the client might miss the stream error.
    pub async fn drain(&mut self) {
        let drained = async { while let Ok(Some(_)) = self.wire.read().await {} };
        let _ = timeout(CLOSE_TIMEOUT, drained).await;
    }
}

fn stanza_timeout_error() -> StreamError {
    StreamError::new(StreamCondition::ConnectionTimeout)
        .with_text("a large stanza was not completed in time")
}
