//! The transport of a client connection: TCP, TLS, WebSocket or BOSH.
//!
//! Buffers exist only during a read or write, so that an idle client uses little memory.

use std::io;
use std::mem::MaybeUninit;
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use bytes::Bytes;
use futures_util::FutureExt;
use hearth_xml::Transport;
use tokio::io::{AsyncRead, AsyncWrite, AsyncWriteExt, ReadBuf};
use tokio::net::TcpStream;
use tokio::sync::{mpsc, oneshot};

use super::bosh::BoshChannels;
use super::intake::Intake;
use super::tls_stream::TlsStream;

/// The size of the read buffer, in bytes.
const READ_BUFFER_SIZE: usize = 4096;
/// How much output is passed to a WebSocket before it has to ask for more.
pub(crate) const WEBSOCKET_BUFFER_BYTES: usize = 16 << 10;

/// The channels of a WebSocket, whose HTTP connection is owned by another thread.
#[derive(Debug)]
pub struct WebSocketChannels {
    pub incoming: mpsc::Receiver<Bytes>,
    pub outgoing: mpsc::Sender<String>,
    /// Tells that thread who has logged in.
    pub login: Option<oneshot::Sender<Intake>>,
}

pub enum ClientSocket {
    Tcp(TcpStream),
    Tls(Box<TlsStream<TcpStream>>),
    /// TLS with another server, on either side of the handshake.
    Server(Box<tokio_rustls::TlsStream<TcpStream>>),
    WebSocket(WebSocketChannels),
    Bosh(Box<BoshChannels>),
    /// TLS has failed, or is being negotiated.
    Closed,
}

impl ClientSocket {
    /// How elements are serialised. BOSH needs the same namespace declarations as WebSocket.
    pub fn transport(&self) -> Transport {
        match self {
            Self::Tcp(_) | Self::Tls(_) | Self::Server(_) | Self::Closed => Transport::Tcp,
            Self::WebSocket(_) | Self::Bosh(_) => Transport::WebSocket,
        }
    }

    /// Whether each element is a message of its own, in both directions.
    pub(super) fn is_framed(&self) -> bool {
        matches!(self, Self::WebSocket(_))
    }

    /// The next bytes or WebSocket message, or `None` at the end of input. Cancel safe.
    pub async fn read(&mut self) -> io::Result<Option<Bytes>> {
        match self {
            Self::Tcp(socket) => read(socket).await,
            Self::Tls(socket) => read(socket.as_mut()).await,
            // The library reports an alert ahead of the data that was received together with it.
            Self::Server(socket) => read(socket.as_mut()).await.or_else(|error| {
                match read(socket.as_mut()).now_or_never() {
                    Some(Ok(Some(earlier))) => Ok(Some(earlier)),
                    _ => Err(error),
                }
            }),
            Self::WebSocket(messages) => Ok(messages.incoming.recv().await),
            Self::Bosh(session) => Ok(session.incoming.recv().await),
            Self::Closed => Ok(None),
        }
    }

    /// Writes `text` from the offset `written` and advances that offset, so that the write can
    /// continue after it was cancelled.
    pub async fn write(&mut self, text: &mut String, written: &mut usize) -> io::Result<()> {
        match self {
            Self::Tcp(socket) => write(socket, text, written).await,
            Self::Tls(socket) => write(socket.as_mut(), text, written).await,
            Self::Server(socket) => write(socket.as_mut(), text, written).await,
            Self::WebSocket(messages) => {
                let gone = |_| io::Error::from(io::ErrorKind::BrokenPipe);
                if text.len() > WEBSOCKET_BUFFER_BYTES {
                    // A large message waits for an empty channel, which bounds that in bytes.
                    drop(
                        messages
                            .outgoing
                            .reserve_many(messages.outgoing.max_capacity())
                            .await
                            .map_err(gone)?,
                    );
                }
                let permit = messages.outgoing.reserve().await.map_err(gone)?;
                permit.send(std::mem::take(text));
                Ok(())
            }
            Self::Bosh(session) => session.write(text).await,
            Self::Closed => Err(io::ErrorKind::BrokenPipe.into()),
        }
    }

    /// Shuts down the write side, ignoring errors.
    pub(crate) async fn shutdown(&mut self) {
        let _ = match self {
            Self::Tcp(socket) => socket.shutdown().await,
            Self::Tls(socket) => socket.shutdown().await,
            Self::Server(socket) => socket.shutdown().await,
            Self::WebSocket(_) | Self::Bosh(_) | Self::Closed => Ok(()),
        };
    }
}

async fn read(socket: &mut (impl AsyncRead + Unpin)) -> io::Result<Option<Bytes>> {
    std::future::poll_fn(|cx| poll_read(Pin::new(socket), cx)).await
}

/// The buffer lives on the stack: a future that waits for bytes does not hold one.
fn poll_read(
    socket: Pin<&mut impl AsyncRead>,
    cx: &mut Context,
) -> Poll<io::Result<Option<Bytes>>> {
    let mut buffer = [MaybeUninit::uninit(); READ_BUFFER_SIZE];
    let mut buffer = ReadBuf::uninit(&mut buffer);
    ready!(socket.poll_read(cx, &mut buffer))?;
    let read = buffer.filled();
    Poll::Ready(Ok((!read.is_empty()).then(|| Bytes::copy_from_slice(read))))
}

async fn write(
    socket: &mut (impl AsyncWrite + Unpin),
    text: &str,
    written: &mut usize,
) -> io::Result<()> {
    while let Some(rest) = text
        .as_bytes()
        .get(*written..)
        .filter(|rest| !rest.is_empty())
    {
        match socket.write(rest).await? {
            0 => return Err(io::ErrorKind::WriteZero.into()),
            count => *written += count,
        }
    }
    socket.flush().await
}
