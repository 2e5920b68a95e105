//! The server side of a TLS connection, which holds no buffers while it is idle.
//!
//! It drives the unbuffered API of rustls. The buffered API, which `tokio-rustls` wraps, keeps a
//! read buffer of 4 KiB for each connection: a quarter of the memory of an idle session.

use std::future::poll_fn;
use std::io;
use std::mem::MaybeUninit;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use rustls::server::UnbufferedServerConnection;
use rustls::unbuffered::{
    ConnectionState, EncodeError, EncodeTlsData, EncryptError, UnbufferedStatus, WriteTraffic,
};
use rustls::{ServerConfig, SupportedCipherSuite};
use tokio::io::{AsyncRead, AsyncWrite, AsyncWriteExt, ReadBuf};

/// How many bytes are read from the socket at a time.
const READ_SIZE: usize = 4096;
/// The limit of buffered bytes in each direction, as in the buffered API. Of the received bytes,
/// only a fragmented handshake message can reach it, because a record is much shorter.
const MAX_BUFFERED_BYTES: usize = 64 << 10;

/// Written data is only sent by a flush or by the next write.
pub struct TlsStream<S> {
    socket: S,
    tls: UnbufferedServerConnection,
    /// Received bytes that do not form a complete record or handshake message yet.
    incoming: Vec<u8>,
    /// Decrypted bytes that have not been read yet.
    plaintext: Vec<u8>,
    /// Records that have not been sent yet.
    outgoing: Vec<u8>,
    /// Whether the client has sent `close_notify`.
    is_peer_closed: bool,
    /// Whether TLS has failed. The unbuffered API does not remember every error.
    has_failed: bool,
}

/// What to encrypt once all received records are processed.
#[derive(Clone, Copy)]
enum Output<'d> {
    Nothing,
    Data(&'d [u8]),
    CloseNotify,
}

impl<S: AsyncRead + AsyncWrite + Unpin> TlsStream<S> {
    /// Performs the handshake.
    ///
    /// # Errors
    /// The handshake fails, or the client disconnects.
    pub async fn accept(socket: S, config: Arc<ServerConfig>) -> io::Result<Box<Self>> {
        let mut stream = Box::new(Self {
            socket,
            tls: UnbufferedServerConnection::new(config).map_err(io::Error::other)?,
            incoming: Vec::new(),
            plaintext: Vec::new(),
            outgoing: Vec::new(),
            is_peer_closed: false,
            has_failed: false,
        });

        while stream.tls.is_handshaking() {
            poll_fn(|cx| stream.poll_receive(cx)).await?;
            stream.flush().await?;
        }
        Ok(stream)
    }

    pub fn cipher_suite(&self) -> Option<SupportedCipherSuite> {
        self.tls.negotiated_cipher_suite()
    }

    /// The bytes allocated for incoming records, plaintext and outgoing records.
    pub fn buffer_capacities(&self) -> [usize; 3] {
        [&self.incoming, &self.plaintext, &self.outgoing].map(Vec::capacity)
    }

    /// Reads from the socket once, and processes the records that are then complete.
    fn poll_receive(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        if self.has_failed || self.incoming.len() >= MAX_BUFFERED_BYTES {
            return Poll::Ready(Err(io::ErrorKind::InvalidData.into()));
        }

        let mut buffer = [MaybeUninit::uninit(); READ_SIZE];
        let mut buffer = ReadBuf::uninit(&mut buffer);
        ready!(Pin::new(&mut self.socket).poll_read(cx, &mut buffer))?;
        if buffer.filled().is_empty() {
            return Poll::Ready(Err(io::ErrorKind::UnexpectedEof.into()));
        }
        self.incoming.extend_from_slice(buffer.filled());

        let queued = self.outgoing.len();
        let processed = self.process(Output::Nothing);
        if self.outgoing.len() > queued {
            // The client may be waiting for an alert, such as the refusal to renegotiate.
            // Whatever the socket does not take now is left for the next write or flush.
            let _ = self.poll_send(cx);
        }
        Poll::Ready(processed)
    }

    /// Sends all outgoing records.
    fn poll_send(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        while !self.outgoing.is_empty() {
            match ready!(Pin::new(&mut self.socket).poll_write(cx, &self.outgoing))? {
                0 => return Poll::Ready(Err(io::ErrorKind::WriteZero.into())),
                count => consume(&mut self.outgoing, count),
            }
        }
        Poll::Ready(Ok(()))
    }

    /// Processes all complete records, then encrypts `output`. An error is final, and leaves its
    /// alert among the outgoing records.
    fn process(&mut self, output: Output<'_>) -> io::Result<()> {
        if self.has_failed {
            return Err(io::ErrorKind::BrokenPipe.into());
        }
        loop {
            match self.step(output) {
                Ok(true) => {}
                Ok(false) => return Ok(()),
                Err(error) => {
                    self.has_failed = true;
                    while self.tls.wants_write() && self.step(Output::Nothing)? {}
                    return Err(error);
                }
            }
        }
    }

    /// Handles the next state of the connection. Returns whether another one follows.
    fn step(&mut self, output: Output<'_>) -> io::Result<bool> {
        let UnbufferedStatus { mut discard, state } =
            self.tls.process_tls_records(&mut self.incoming);
        let has_more = match state.map_err(io::Error::other)? {
            ConnectionState::ReadTraffic(mut traffic) => {
                while let Some(record) = traffic.next_record() {
                    let record = record.map_err(io::Error::other)?;
                    self.plaintext.extend_from_slice(record.payload);
                    discard += record.discard;
                }
                true
            }
            ConnectionState::EncodeTlsData(record) => {
                encode(record, &mut self.outgoing)?;
                true
            }
            ConnectionState::TransmitTlsData(records) => {
                records.done(); // `outgoing` keeps them in order until they are sent
                true
            }
            ConnectionState::PeerClosed => {
                self.is_peer_closed = true;
                true
            }
            ConnectionState::WriteTraffic(traffic) => {
                encrypt(traffic, output, &mut self.outgoing)?;
                false
            }
            ConnectionState::BlockedHandshake | ConnectionState::Closed
                if !matches!(output, Output::Data(_)) =>
            {
                false
            }
            _ => return Err(io::ErrorKind::BrokenPipe.into()),
        };
        consume(&mut self.incoming, discard);
        Ok(has_more)
    }
}

impl<S: AsyncRead + AsyncWrite + Unpin> AsyncRead for TlsStream<S> {
    fn poll_read(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let stream = self.get_mut();
        while stream.plaintext.is_empty() && !stream.is_peer_closed {
            let received = ready!(stream.poll_receive(cx));
            // Data that precedes an alert or a damaged record is read first. The next read fails.
            if stream.plaintext.is_empty() {
                received?;
            }
        }

        let count = stream.plaintext.len().min(buffer.remaining());
        buffer.put_slice(&stream.plaintext[..count]);
        consume(&mut stream.plaintext, count);
        Poll::Ready(Ok(()))
    }
}

impl<S: AsyncRead + AsyncWrite + Unpin> AsyncWrite for TlsStream<S> {
    fn poll_write(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        data: &[u8],
    ) -> Poll<io::Result<usize>> {
        let stream = self.get_mut();
        ready!(stream.poll_send(cx))?;
        let count = data.len().min(MAX_BUFFERED_BYTES);
        stream.process(Output::Data(&data[..count]))?;
        Poll::Ready(Ok(count))
    }

    fn poll_flush(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        let stream = self.get_mut();
        ready!(stream.poll_send(cx))?;
        Pin::new(&mut stream.socket).poll_flush(cx)
    }

    fn poll_shutdown(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        let stream = self.get_mut();
        if !stream.has_failed {
            stream.process(Output::CloseNotify)?; // rustls sends it only once
        }
        ready!(stream.poll_send(cx))?;
        Pin::new(&mut stream.socket).poll_shutdown(cx)
    }
}

/// Appends a handshake record or an alert. The first attempt asks for its size.
fn encode<D>(mut record: EncodeTlsData<'_, D>, outgoing: &mut Vec<u8>) -> io::Result<()> {
    match record.encode(&mut []) {
        Err(EncodeError::InsufficientSize(size)) => {
            append(outgoing, size.required_size, |room| record.encode(room))
        }
        other => other.map(drop),
    }
    .map_err(io::Error::other)
}

/// Appends the records of `output`. The first attempt asks for their size.
fn encrypt<D>(
    mut traffic: WriteTraffic<'_, D>,
    output: Output<'_>,
    outgoing: &mut Vec<u8>,
) -> io::Result<()> {
    let mut write = |room: &mut [u8]| match output {
        Output::Nothing => Ok(0),
        Output::Data(data) => traffic.encrypt(data, room),
        Output::CloseNotify => traffic.queue_close_notify(room),
    };
    match write(&mut []) {
        Err(EncryptError::InsufficientSize(size)) => append(outgoing, size.required_size, write),
        other => other.map(drop),
    }
    .map_err(io::Error::other)
}

/// Appends the bytes that `write` puts into a slice of `size` bytes.
fn append<E>(
    buffer: &mut Vec<u8>,
    size: usize,
    write: impl FnOnce(&mut [u8]) -> Result<usize, E>,
) -> Result<(), E> {
    let start = buffer.len();
    buffer.resize(start + size, 0);
    let written = write(&mut buffer[start..]);
    buffer.truncate(start + *written.as_ref().unwrap_or(&0));
    written.map(drop)
}

/// Removes the first `count` bytes, and frees the buffer if no others remain.
fn consume(buffer: &mut Vec<u8>, count: usize) {
    if count < buffer.len() {
        buffer.drain(..count);
    } else {
        *buffer = Vec::new();
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
pub(super) mod tests {
    use futures_util::FutureExt;
    use rustls::pki_types::{PrivateKeyDer, ServerName};
    use rustls::{ClientConfig, RootCertStore, SupportedProtocolVersion, version};
    use tokio::io::{AsyncReadExt, DuplexStream};
    use tokio_rustls::{TlsConnector, client};

    use super::*;

    pub(crate) type Client = client::TlsStream<DuplexStream>;
    type Server = Box<TlsStream<DuplexStream>>;

    static VERSIONS: [&SupportedProtocolVersion; 2] = [&version::TLS13, &version::TLS12];

    /// The configurations of a server and of a client that trusts it.
    pub(crate) fn configs(
        version: &'static SupportedProtocolVersion,
    ) -> (ClientConfig, ServerConfig) {
        let key = rcgen::KeyPair::generate().unwrap();
        let params = rcgen::CertificateParams::new(vec!["example.org".to_owned()]).unwrap();
        let der = params.self_signed(&key).unwrap().der().clone();
        let mut roots = RootCertStore::empty();
        roots.add(der.clone()).unwrap();
        let provider = Arc::new(hearth_base::tls::provider());
        let client = ClientConfig::builder_with_provider(Arc::clone(&provider))
            .with_protocol_versions(&[version])
            .unwrap()
            .with_root_certificates(roots)
            .with_no_client_auth();
        let key = PrivateKeyDer::try_from(key.serialize_der()).unwrap();
        let mut server = ServerConfig::builder_with_provider(provider)
            .with_safe_default_protocol_versions()
            .unwrap()
            .with_no_client_auth()
            .with_single_cert(vec![der], key)
            .unwrap();
        server.send_tls13_tickets = 0;
        (client, server)
    }

    /// Both ends of an in-memory connection.
    pub(crate) async fn connect(client: ClientConfig, server: ServerConfig) -> (Client, Server) {
        let name = ServerName::try_from("example.org").unwrap();
        let (here, there) = tokio::io::duplex(3000);
        let client = TlsConnector::from(Arc::new(client)).connect(name, here);
        let (client, server) = tokio::join!(client, TlsStream::accept(there, Arc::new(server)));
        (client.unwrap(), server.unwrap())
    }

    async fn connected(version: &'static SupportedProtocolVersion) -> (Client, Server) {
        let (client, server) = configs(version);
        connect(client, server).await
    }

    async fn transfer(
        from: &mut (impl AsyncWrite + Unpin),
        to: &mut (impl AsyncRead + Unpin),
        size: usize,
    ) {
        let sent: Vec<u8> = (0..251).cycle().take(size).collect();
        let mut received = vec![0; size];
        let send = async {
            from.write_all(&sent).await.unwrap();
            from.flush().await.unwrap();
        };
        let ((), read) = tokio::join!(send, to.read_exact(&mut received));
        read.unwrap();
        assert_eq!(received, sent);
    }

    async fn send_damaged_record(client: &mut Client) {
        let record = [&[23_u8, 3, 3, 0, 40][..], &[0; 40]].concat();
        client.get_mut().0.write_all(&record).await.unwrap();
    }

    #[tokio::test]
    async fn data_of_any_size_arrives_and_leaves_no_buffer_behind() {
        for version in VERSIONS {
            let (mut client, mut server) = connected(version).await;
            for size in [1, READ_SIZE, 3 * MAX_BUFFERED_BYTES + 1] {
                transfer(&mut client, &mut server, size).await;
                transfer(&mut server, &mut client, size).await;
                assert!(server.read_u8().now_or_never().is_none());
                assert_eq!(server.buffer_capacities(), [0; 3]);
            }
        }
    }

    #[tokio::test]
    async fn a_handshake_may_be_fragmented() {
        for version in VERSIONS {
            let (mut client, server) = configs(version);
            client.max_fragment_size = Some(32);
            let (mut client, mut server) = connect(client, server).await;
            transfer(&mut client, &mut server, 1000).await;
        }
    }

    #[tokio::test]
    async fn the_client_may_update_its_keys() {
        let (mut client, mut server) = connected(&version::TLS13).await;
        for _ in 0..3 {
            client.get_mut().1.refresh_traffic_keys().unwrap();
            transfer(&mut client, &mut server, 100).await;
            transfer(&mut server, &mut client, 100).await;
        }
    }

    #[tokio::test]
    async fn a_client_that_does_not_read_blocks_the_writer() {
        let (_client, mut server) = connected(&version::TLS13).await;
        let data = vec![0; 4 * MAX_BUFFERED_BYTES];
        assert!(server.write_all(&data).now_or_never().is_none());
        assert!(server.outgoing.len() <= MAX_BUFFERED_BYTES);
    }

    #[tokio::test]
    async fn each_direction_is_closed_with_close_notify() {
        for version in VERSIONS {
            let (mut client, mut server) = connected(version).await;
            client.write_all(b"last").await.unwrap();
            client.shutdown().await.unwrap();
            assert_eq!(server.read_to_end(&mut Vec::new()).await.unwrap(), 4);
            server.write_all(b"reply").await.unwrap();
            server.shutdown().await.unwrap();
            assert_eq!(client.read_to_end(&mut Vec::new()).await.unwrap(), 5);
            assert!(server.write_all(b"late").await.is_err());
        }
    }

    #[tokio::test]
    async fn a_truncated_connection_is_an_error() {
        let (client, mut server) = connected(&version::TLS13).await;
        drop(client);
        assert!(server.read_to_end(&mut Vec::new()).await.is_err());
    }

    #[tokio::test]
    async fn a_damaged_record_is_answered_with_an_alert_and_ends_the_connection() {
        for version in VERSIONS {
            let (mut client, mut server) = connected(version).await;
            send_damaged_record(&mut client).await;
            assert!(server.read_u8().await.is_err());
            let alert = client.read_u8().await.unwrap_err().to_string();
            assert!(alert.contains("BadRecordMac"), "{alert}");
            assert!(server.read_u8().await.is_err());
            assert!(server.write_all(b"late").await.is_err());
        }
    }

    #[tokio::test]
    async fn data_that_precedes_a_damaged_record_is_read_before_the_error() {
        for version in VERSIONS {
            let (mut client, mut server) = connected(version).await;
            client.write_all(b"last").await.unwrap();
            send_damaged_record(&mut client).await;
            let mut received = Vec::new();
            assert!(server.read_to_end(&mut received).await.is_err());
            assert_eq!(received, b"last");
        }
    }

    #[tokio::test]
    async fn a_shutdown_sends_the_alert_that_a_full_socket_did_not_take() {
        let (mut client, mut server) = connected(&version::TLS13).await;
        server.write_all(&[0; 5000]).await.unwrap();
        send_damaged_record(&mut client).await;
        assert!(server.read_u8().await.is_err());
        let mut received = Vec::new();
        let shutdown = async { server.shutdown().await.unwrap() };
        let ((), read) = tokio::join!(shutdown, client.read_to_end(&mut received));
        let alert = read.unwrap_err().to_string();
        assert!(alert.contains("BadRecordMac"), "{alert}");
    }

    #[tokio::test]
    async fn a_handshake_message_is_not_buffered_without_limit() {
        let (mut client, socket) = tokio::io::duplex(4 * MAX_BUFFERED_BYTES);
        // A ClientHello of 60 KiB, of which a part arrives in fragments of 4 bytes.
        let mut records = vec![22, 3, 3, 0, 4, 1, 0, 0xf0, 0];
        records.extend([22_u8, 3, 3, 0, 4, 0, 0, 0, 0].repeat(8000));
        client.write_all(&records).await.unwrap();
        let config = Arc::new(configs(&version::TLS13).1);
        assert!(TlsStream::accept(socket, config).await.is_err());
    }
}
