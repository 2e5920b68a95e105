//! The steps of a scripted TLS session, and what must hold after them.

use std::io::{self, Read, Write};
use std::pin::Pin;
use std::sync::Arc;

use hearth_xmpp::connection::channel_binding::ExporterSecret;
use hearth_xmpp::connection::tls_stream::TlsStream;
use rustls::{ClientConnection, ProtocolVersion, ServerConfig};
use tokio::io::{AsyncReadExt, AsyncWriteExt};

use super::socket::Socket;

/// The server's limit for each buffer, plus one read.
const MAX_BUFFERED_BYTES: usize = 68 << 10;
/// rustls ends a connection after more consecutive key updates than this.
const MAX_KEY_UPDATES: usize = 32;
/// More bytes than a script can send.
const UNLIMITED: usize = 1 << 30;

type Stream<'w> = Box<TlsStream<Socket<'w>>>;

enum Server<'w> {
    Accepting(Pin<Box<dyn Future<Output = io::Result<Stream<'w>>> + 'w>>),
    Open(Stream<'w>),
    Refused,
}

/// What one side has done and seen.
#[derive(Default)]
struct History {
    written: Vec<u8>,
    read: Vec<u8>,
    has_closed: bool,
    has_seen_close: bool,
    has_failed: bool,
}

impl History {
    /// The data of the next write. Its period is prime, so that a lost or repeated record shows.
    fn next_data(&self, size: usize) -> Vec<u8> {
        let period: Vec<u8> = (0..251).collect();
        period.repeat(size / 251 + 2)[self.written.len() % 251..][..size].to_vec()
    }
}

pub(super) struct Session<'w> {
    socket: Socket<'w>,
    client: ClientConnection,
    server: Server<'w>,
    secret: Arc<ExporterSecret>,
    at_client: History,
    at_server: History,
    key_updates: usize,
    /// After each write of the client, the total bytes on the wire and of plaintext.
    write_ends: Vec<(usize, usize)>,
    /// The offset on the wire of the first byte that was changed or cut off.
    damaged_at: Option<usize>,
}

impl<'w> Session<'w> {
    pub(super) fn new(
        client: ClientConnection,
        mut config: ServerConfig,
        socket: Socket<'w>,
    ) -> Self {
        let secret = ExporterSecret::capture(&mut config);
        Self {
            socket,
            client,
            server: Server::Accepting(Box::pin(TlsStream::accept(socket, Arc::new(config)))),
            secret,
            at_client: History::default(),
            at_server: History::default(),
            key_updates: 0,
            write_ends: Vec::new(),
            damaged_at: None,
        }
    }

    /// The client reads all that the server has sent, and sends its own records.
    pub(super) fn run_client(&mut self) {
        let (mut wire, history) = (self.socket.0.borrow_mut(), &mut self.at_client);
        let records = std::mem::take(&mut wire.to_client);
        let mut records = records.as_slice();
        while !records.is_empty() && !history.has_failed {
            assert!(!history.has_seen_close, "a record follows close_notify");
            self.client.read_tls(&mut records).unwrap();
            history.has_failed = self.client.process_new_packets().is_err();
            history.has_seen_close = self.client.reader().read_to_end(&mut history.read).is_ok();
        }
        while self.client.wants_write() {
            self.client.write_tls(&mut wire.to_server).unwrap();
        }
    }

    fn is_client_open(&self) -> bool {
        !(self.client.is_handshaking() || self.at_client.has_closed || self.at_client.has_failed)
    }

    fn is_tls13(&self) -> bool {
        self.client.protocol_version() == Some(ProtocolVersion::TLSv1_3)
    }

    pub(super) fn client_write(&mut self, size: usize) {
        if self.is_client_open() {
            let data = self.at_client.next_data(size);
            self.client.writer().write_all(&data).unwrap();
            self.at_client.written.extend(data);
            self.run_client();
            let end = self.socket.0.borrow().to_server.len();
            self.write_ends.push((end, self.at_client.written.len()));
        }
    }

    pub(super) fn client_update_keys(&mut self) {
        if self.is_client_open() && self.is_tls13() && self.key_updates < MAX_KEY_UPDATES {
            self.key_updates += 1;
            self.client.refresh_traffic_keys().unwrap();
        }
    }

    pub(super) fn client_close(&mut self) {
        if self.is_client_open() {
            self.at_client.has_closed = true;
            self.client.send_close_notify();
        }
    }

    /// An alert after the server's own `close_notify` would fail a debug assertion in rustls.
    fn may_server_read(&self) -> bool {
        !(self.at_server.has_closed && self.damaged_at.is_some())
    }

    pub(super) fn server_read(&mut self, size: usize) {
        let may_read = self.may_server_read();
        let history = &mut self.at_server;
        match &mut self.server {
            Server::Accepting(handshake) => {
                if let Some(result) = self.socket.poll(handshake) {
                    self.server = result.map_or(Server::Refused, Server::Open);
                }
            }
            Server::Open(stream) if may_read => {
                let mut buffer = vec![0; size];
                match self.socket.poll(stream.read(&mut buffer)) {
                    Some(Ok(count)) => {
                        assert!(!history.has_failed, "a read succeeds after an error");
                        assert!(count == 0 || !history.has_seen_close, "data after the end");
                        history.has_seen_close = count == 0;
                        history.read.extend_from_slice(&buffer[..count]);
                    }
                    Some(Err(_)) => history.has_failed = true,
                    None => assert!(!history.has_failed, "a read waits after an error"),
                }
            }
            _ => {}
        }
    }

    pub(super) fn server_write(&mut self, size: usize) {
        if let (Server::Open(stream), false) = (&mut self.server, self.at_server.has_closed) {
            let data = self.at_server.next_data(size);
            match self.socket.poll(stream.write(&data)) {
                Some(Ok(0)) => assert_eq!(size, 0),
                Some(Ok(count)) => self.at_server.written.extend_from_slice(&data[..count]),
                Some(Err(error)) => assert!(self.damaged_at.is_some(), "{error}"),
                None => {}
            }
        }
    }

    pub(super) fn server_flush(&mut self) {
        if let Server::Open(stream) = &mut self.server {
            self.socket.poll(stream.flush()).transpose().unwrap();
        }
    }

    pub(super) fn server_close(&mut self) {
        if let Server::Open(stream) = &mut self.server {
            self.at_server.has_closed = true;
            self.socket.poll(stream.shutdown()).transpose().unwrap();
        }
    }

    pub(super) fn deliver(&mut self, size: usize) {
        let mut wire = self.socket.0.borrow_mut();
        if !wire.is_cut {
            wire.arrived = wire.to_server.len().min(wire.arrived + size);
        }
    }

    /// Runs both sides until neither makes progress. The socket is full afterwards.
    pub(super) fn exchange(&mut self) {
        self.socket.0.borrow_mut().window = UNLIMITED;
        let mut before = None;
        loop {
            self.run_client();
            self.deliver(UNLIMITED);
            self.server_read(16 << 10);
            self.server_flush();
            self.check_buffers();
            let mut wire = self.socket.0.borrow_mut();
            let progress = (wire.read, wire.window, self.at_server.read.len());
            if before.replace(progress) == Some(progress) {
                wire.window = 0;
                return;
            }
        }
    }

    fn mark_damage(&mut self, at: usize) {
        self.damaged_at = Some(self.damaged_at.unwrap_or(at).min(at));
    }

    pub(super) fn flip_bit(&mut self, ahead: usize, bit: u8) {
        let mut wire = self.socket.0.borrow_mut();
        let at = wire.arrived + ahead;
        if let Some(byte) = wire.to_server.get_mut(at) {
            *byte ^= 1 << bit;
            self.mark_damage(at);
        }
    }

    pub(super) fn inject(&mut self, bytes: &[u8]) {
        let mut wire = self.socket.0.borrow_mut();
        if !wire.is_cut {
            self.mark_damage(wire.arrived);
            let (before, after) = wire.to_server.split_at(wire.arrived);
            wire.to_server = [before, bytes, after].concat();
            wire.arrived += bytes.len();
        }
    }

    pub(super) fn cut(&mut self) {
        let mut wire = self.socket.0.borrow_mut();
        wire.is_cut = true;
        self.mark_damage(wire.arrived);
    }

    pub(super) fn check_buffers(&self) {
        if let Server::Open(stream) = &self.server {
            // A `Vec` grows by doubling.
            let sizes = stream.buffer_capacities();
            assert!(
                sizes.iter().all(|size| *size <= 2 * MAX_BUFFERED_BYTES),
                "{sizes:?}"
            );
        } else {
            // The client sends at most three handshake messages.
            assert!(self.socket.0.borrow().read <= 3 * MAX_BUFFERED_BYTES);
        }
    }

    /// Delivers the rest and compares both sides. Returns how much the server and the client read.
    pub(super) fn finish(mut self) -> [usize; 2] {
        self.exchange();
        let (server, client) = (&self.at_server, &self.at_client);
        let is_cut = self.socket.0.borrow().is_cut;
        let Server::Open(stream) = &self.server else {
            assert!(self.damaged_at.is_some(), "an intact handshake fails");
            assert!(!is_cut || matches!(self.server, Server::Refused));
            return [0, 0];
        };
        let label = b"EXPORTER-Channel-Binding";
        let export = || self.client.export_keying_material(vec![0; 32], label, None);
        if !client.has_failed {
            let expected = self.is_tls13().then(|| export().unwrap());
            assert_eq!(self.secret.binding(stream.cipher_suite()), expected);
        }
        assert!(client.read == server.written, "the client read other data");
        assert!(client.written.starts_with(&server.read), "forged data");
        if server.has_seen_close {
            assert!(
                client.has_closed && server.read == client.written,
                "a forged end"
            );
        }
        if self.may_server_read() {
            let intact = self.damaged_at.unwrap_or(UNLIMITED);
            for &(end, plaintext) in &self.write_ends {
                assert!(end > intact || server.read.len() >= plaintext, "lost data");
            }
            assert!(!is_cut || server.has_failed || server.has_seen_close);
        }
        if self.damaged_at.is_none() {
            assert!(!server.has_failed && !client.has_failed);
            assert_eq!(server.has_seen_close, client.has_closed);
            assert_eq!(client.has_seen_close, server.has_closed);
            assert_eq!(stream.buffer_capacities(), [0; 3]);
        }
        [server.read.len(), client.read.len()]
    }
}
