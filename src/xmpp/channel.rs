//! A stream of elements to and from one client, over any transport.
//!
//! Every wait can be given up and begun again, so a session can be ended while it reads or writes.

use std::collections::VecDeque;
use std::io;
use std::time::Duration;

use bytes::{Buf, Bytes};
use tokio::io::AsyncReadExt;
use tokio::time::timeout;

use super::login::ChannelBinding;
use super::pace::Pace;
use super::stream::{
    Element, Limits, Reader, Received, StanzaCondition, StanzaError, StanzaText, StreamCondition,
    StreamError, Transport, websocket,
};
use super::tls::Acceptor;
use super::wire::Wire;

/// How long a client may take to accept what is written at once. Slower ones are gone, or read
/// nothing.
const WRITE_TIME: Duration = Duration::from_secs(30);
/// How long the last words to a client may take.
const CLOSE_TIME: Duration = Duration::from_secs(2);
/// The most whitespace to skip before a TLS handshake, in bytes.
const WHITESPACE_MAX: usize = 64;

/// Why nothing more comes from a client.
#[derive(Debug)]
pub enum Stop {
    /// The client has ended the stream.
    Ended,
    /// The connection is broken.
    Lost,
    /// The session goes on at another node.
    Moved,
    /// The node stops. The client can go on with its session at another one.
    Leaving,
    /// The server ends the stream, and says why.
    Error(StreamError),
}

impl<E: Into<StreamError>> From<E> for Stop {
    fn from(error: E) -> Self {
        Self::Error(error.into())
    }
}

pub struct Channel {
    wire: Wire,
    pace: Pace,
    limits: &'static Limits,
    /// Of a stream that is one document.
    reader: Option<Box<Reader>>,
    unread: Bytes,
    /// What waits to be written: for a WebSocket each element apart, else all in one text.
    waiting: VecDeque<String>,
    /// Bytes of the first text that are written.
    written: usize,
    /// Whether the client has got our header: an error can only come behind it.
    pub is_open: bool,
    /// Whether this node has caught up with the cluster since the last bytes came.
    pub is_caught_up: bool,
    /// The element in which the next one belongs.
    around: Option<Box<Element>>,
}

impl Channel {
    pub fn new(wire: Wire, pace: Pace) -> Self {
        let mut channel = Self {
            wire,
            pace,
            limits: &Limits::BEFORE_LOGIN,
            reader: None,
            unread: Bytes::new(),
            waiting: VecDeque::new(),
            written: 0,
            is_open: false,
            is_caught_up: false,
            around: None,
        };
        channel.restart(&Limits::BEFORE_LOGIN);
        channel
    }

    pub fn transport(&self) -> Transport {
        self.wire.transport()
    }

    /// Expects a new stream on the same connection.
    pub fn restart(&mut self, limits: &'static Limits) {
        let is_tcp = self.transport() == Transport::Tcp;
        self.reader = is_tcp.then(|| Box::new(Reader::new(limits)));
        self.limits = limits;
        self.is_open = false;
    }

    /// Goes on with the same stream, and other limits.
    pub fn relax(&mut self, limits: &'static Limits) {
        if let Some(reader) = &mut self.reader {
            reader.relax(limits);
        }
        self.limits = limits;
    }

    /// Applies the size limit and the byte rate to a stanza as it will be stored and sent.
    pub fn check_size(&mut self, stanza: &Element) -> Result<(), StanzaError> {
        let max = self.limits.stanza_bytes;
        let len = stanza.written_len(max);
        self.pace.count_written(len.unwrap_or(max));
        len.map(drop).ok_or_else(|| {
            StanzaError::new(StanzaCondition::PolicyViolation).with_text(format!(
                "the stanza exceeds {max} bytes once its text is escaped and its namespace prefixes are expanded"
            ))
        })
    }

    /// The next thing that the client sends.
    pub async fn receive(&mut self) -> Result<Received, Stop> {
        loop {
            if let Some(received) = self.parse()? {
                self.pace.count_stanza();
                return Ok(received);
            }
            self.pace.wait().await;
            match self.wire.read().await {
                Ok(Some(bytes)) => {
                    self.pace.count_bytes(bytes.len());
                    self.unread = bytes;
                    self.is_caught_up = false;
                }
                Ok(None) | Err(_) => return Err(Stop::Lost),
            }
        }
    }

    /// The reader is also asked when nothing is left: then it gives back its memory.
    fn parse(&mut self) -> Result<Option<Received>, StreamError> {
        let Some(reader) = &mut self.reader else {
            let message = std::mem::take(&mut self.unread);
            let is_there = !message.is_empty();
            let received = is_there.then(|| websocket::read(&message, self.limits));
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

    /// Puts something behind all that waits to be written.
    pub fn put_with(&mut self, write: impl FnOnce(Transport, &mut String)) {
        let transport = self.transport();
        match self.waiting.back_mut() {
            Some(last) if transport == Transport::Tcp => write(transport, last),
            _ => {
                let mut text = String::new();
                write(transport, &mut text);
                self.waiting.push_back(text);
            }
        }
    }

    pub fn put(&mut self, element: &Element) {
        let whole = self.around.take();
        let whole = whole.map(|around| around.with_child(element.clone()));
        let element = whole.as_ref().unwrap_or(element);
        self.put_with(|transport, text| element.write(transport, text));
    }

    /// Puts the next element at the end of this one: only the session that goes on can say how far it
    /// was (XEP-0198 §10.2).
    pub fn answer_within(&mut self, around: Element) {
        self.around = Some(Box::new(around));
    }

    pub fn put_stanza(&mut self, stanza: &StanzaText, to: Option<&str>) {
        self.put_with(|transport, text| stanza.write(to, transport, text));
    }

    /// Writes all that waits.
    pub async fn flush(&mut self) -> Result<(), Stop> {
        if self.waiting.is_empty() {
            return Ok(());
        }
        let written = timeout(WRITE_TIME, self.write()).await;
        written.map_err(|_| Stop::Lost)?.map_err(|_| Stop::Lost)
    }

    async fn write(&mut self) -> io::Result<()> {
        while let Some(text) = self.waiting.front_mut() {
            self.wire.write(text, &mut self.written).await?;
            self.waiting.pop_front();
            self.written = 0;
        }
        self.waiting.shrink_to_fit();
        Ok(())
    }

    pub async fn send(&mut self, element: &Element) -> Result<(), Stop> {
        self.put(element);
        self.flush().await
    }

    /// Discards buffered whitespace. Returns false if anything else is buffered.
    pub fn discard_whitespace(&mut self) -> bool {
        let unread = std::mem::take(&mut self.unread);
        unread.iter().all(u8::is_ascii_whitespace)
    }

    /// Skips whitespace that follows `<starttls/>` in a later TCP segment. A TLS record never starts
    /// with such a byte.
    pub async fn skip_to_handshake(&mut self) -> Result<(), Stop> {
        let Wire::Tcp(socket) = &mut self.wire else {
            return Ok(());
        };
        let mut byte = [0];
        for _ in 0..WHITESPACE_MAX {
            let count = socket.peek(&mut byte).await.map_err(|_| Stop::Lost)?;
            if count == 0 || !byte.iter().all(u8::is_ascii_whitespace) {
                break;
            }
            socket.read_u8().await.map_err(|_| Stop::Lost)?;
        }
        Ok(())
    }

    /// Negotiates TLS on a connection that has none, and expects a new stream. Returns what the
    /// client can sign of the connection.
    pub async fn start_tls(&mut self, tls: &Acceptor) -> Result<Vec<ChannelBinding>, Stop> {
        let Wire::Tcp(socket) = std::mem::replace(&mut self.wire, Wire::Closed) else {
            return Err(Stop::Lost);
        };
        let (socket, bindings) = tls.accept(socket).await.map_err(|_| Stop::Lost)?;
        self.wire = Wire::Tls(Box::new(socket));
        self.restart(&Limits::BEFORE_LOGIN);
        Ok(bindings)
    }

    /// Ends the stream and the connection.
    pub async fn close(&mut self, why: &Stop) {
        if self.end(why).await {
            self.drain().await;
        }
    }

    /// Ends the stream, and says why. False if the client need not be waited for.
    pub async fn end(&mut self, why: &Stop) -> bool {
        if matches!(why, Stop::Lost) {
            return false;
        }
        self.around = None;
        match why {
            Stop::Error(error) => self.put(&error.to_element()),
            Stop::Moved => self.put(&StreamError::new(StreamCondition::Conflict).to_element()),
            _ => {}
        }
        // A stream that was ended cannot be resumed (XEP-0198 §7).
        if !matches!(why, Stop::Leaving) {
            self.put_with(|transport, text| text.push_str(transport.end()));
        }
        let end = async {
            self.write().await?;
            self.wire.shutdown().await;
            Ok::<_, io::Error>(())
        };
        let is_ended = matches!(timeout(CLOSE_TIME, end).await, Ok(Ok(())));
        is_ended && !matches!(why, Stop::Leaving)
    }

    /// Waits until the client closes the connection. If it were closed with unread bytes, TCP would
    /// reset it, and the client might not see why the stream has ended.
    pub async fn drain(&mut self) {
        let drained = async { while let Ok(Some(_)) = self.wire.read().await {} };
        let _ = timeout(CLOSE_TIME, drained).await;
    }
}
