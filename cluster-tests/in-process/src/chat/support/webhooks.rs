//! An HTTPS server that accepts and records webhook deliveries.

use std::io::{self, BufReader, Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::sync::{Arc, Mutex};
use std::{fs, thread};

use rustls::{ServerConfig, ServerConnection, StreamOwned};
use serde_json::{Value, json};
use tempfile::NamedTempFile;

use super::streaming::read_head;
use super::{ChatApi, flattened, start_configured};
use crate::harness::{Checked, Json, TIMEOUT, TestNode, eventually};

/// The `webhook-id` and the events of each delivery, without repetitions.
type Deliveries = Mutex<Vec<(String, Value)>>;

/// Starts a receiver, and a node that may deliver to it.
pub(crate) fn start_with_receiver() -> (Receiver, TestNode, ChatApi) {
    let receiver = Receiver::start();
    let ca = receiver.certificate().display();
    let (node, api) = start_configured(&format!("[webhooks]\nallow = ['127.0.0.1']\nca = '{ca}'"));
    (receiver, node, api)
}

pub(crate) struct Receiver {
    address: SocketAddr,
    certificate: NamedTempFile,
    deliveries: Arc<Deliveries>,
}

impl Receiver {
    pub(crate) fn start() -> Self {
        let identity = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()]).unwrap();
        let certificate = NamedTempFile::new().unwrap();
        fs::write(&certificate, identity.cert.pem()).unwrap();
        let key = identity.signing_key.serialize_der().try_into().unwrap();
        let tls = ServerConfig::builder_with_provider(Arc::new(hearth_base::tls::provider()))
            .with_safe_default_protocol_versions()
            .unwrap()
            .with_no_client_auth()
            .with_single_cert(vec![identity.cert.der().clone()], key)
            .map(Arc::new)
            .unwrap();
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let receiver = Self {
            address: listener.local_addr().unwrap(),
            certificate,
            deliveries: Arc::default(),
        };
        let deliveries = Arc::downgrade(&receiver.deliveries);
        thread::spawn(move || {
            while let (Ok((socket, _)), Some(deliveries)) =
                (listener.accept(), deliveries.upgrade())
            {
                if let Err(error) = receive(socket, tls.clone(), &deliveries) {
                    println!("a webhook delivery failed: {error}");
                }
            }
        });
        receiver
    }

    pub(crate) fn certificate(&self) -> &std::path::Path {
        self.certificate.path()
    }

    pub(crate) fn url(&self) -> String {
        format!("https://{}/in", self.address)
    }

    /// The settings of a webhook for the messages that this filter selects.
    pub(crate) fn webhook(&self, filter: Value) -> Value {
        json!({"url": self.url(), "messages": filter})
    }

    /// Creates such a webhook, and returns its path.
    #[track_caller]
    pub(crate) fn subscribe(&self, api: &ChatApi, filter: Value) -> String {
        let created = api.post("/webhooks", self.webhook(filter)).with_status(201);
        format!("/webhooks/{}", created["id"])
    }

    pub(crate) fn events(&self) -> Value {
        let deliveries = self.deliveries.lock().unwrap();
        flattened(
            &deliveries
                .iter()
                .map(|(_, events)| events.clone())
                .collect(),
        )
    }

    /// All events, once there are at least `count`.
    #[track_caller]
    pub(crate) fn wait_for(&self, count: usize) -> Value {
        eventually("the deliveries", || self.events().items().len() >= count);
        self.events()
    }
}

impl Drop for Receiver {
    /// Wakes the thread, which ends when it finds the deliveries gone.
    fn drop(&mut self) {
        self.deliveries = Arc::default();
        _ = TcpStream::connect(self.address);
    }
}

fn receive(socket: TcpStream, tls: Arc<ServerConfig>, deliveries: &Deliveries) -> io::Result<()> {
    socket.set_read_timeout(Some(TIMEOUT))?;
    let mut stream = StreamOwned::new(ServerConnection::new(tls).unwrap(), socket);
    let mut reader = BufReader::new(&mut stream);
    let head = read_head(&mut reader)?;
    let header = |name| {
        head.iter()
            .find_map(|line| line.strip_prefix(name))
            .expect(name)
    };
    let mut body = vec![0; header("content-length: ").parse().unwrap()];
    reader.read_exact(&mut body)?;
    let mut payload: Value = serde_json::from_slice(&body)?;
    let id = header("webhook-id: ");
    let mut deliveries = deliveries.lock().unwrap();
    if deliveries.iter().all(|(seen, _)| seen != id) {
        deliveries.push((id.to_owned(), payload["events"].take()));
    }
    stream.write_all(b"HTTP/1.1 204 No Content\r\nConnection: close\r\n\r\n")?;
    stream.flush()
}
