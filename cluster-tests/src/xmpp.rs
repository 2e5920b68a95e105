//! A small XMPP client for benchmarks: direct TLS, SCRAM-SHA-1, and stanzas as bytes.

use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::Path;
use std::sync::Arc;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use hmac::{Hmac, KeyInit, Mac};
use sha1::{Digest, Sha1};
use tokio::io::{AsyncReadExt, AsyncWriteExt, ReadHalf, WriteHalf, split};
use tokio::net::{TcpSocket, TcpStream};
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;
#[allow(deprecated, reason = "the server uses this provider too")]
use tokio_rustls::rustls::crypto::{CryptoProvider, ring};
use tokio_rustls::rustls::pki_types::pem::PemObject;
use tokio_rustls::rustls::pki_types::{CertificateDer, ServerName};
use tokio_rustls::rustls::{ClientConfig, RootCertStore};

use crate::node::DOMAIN;

/// A server's address and the TLS settings that trust its certificate.
#[derive(Clone)]
pub struct Server {
    address: SocketAddr,
    tls: TlsConnector,
}

impl Server {
    pub fn new(address: SocketAddr, certificate: &Path) -> Self {
        Self {
            address,
            tls: TlsConnector::from(trusting(certificate)),
        }
    }
}

/// TLS settings that trust the certificates in this file.
pub fn trusting(certificate: &Path) -> Arc<ClientConfig> {
    let mut roots = RootCertStore::empty();
    for one in CertificateDer::pem_file_iter(certificate).expect("a certificate") {
        let one = one.expect("a certificate in PEM");
        roots.add(one).expect("a certificate that can be trusted");
    }
    #[allow(deprecated, reason = "the server uses this provider too")]
    let provider = CryptoProvider {
        // The default, P-384, is by far the slowest.
        kx_groups: vec![ring::kx_group::X25519],
        ..ring::default_provider()
    };
    let config = ClientConfig::builder_with_provider(Arc::new(provider))
        .with_safe_default_protocol_versions()
        .expect("the provider supports them");
    let config = config.with_root_certificates(roots).with_no_client_auth();
    Arc::new(config)
}

pub struct Incoming {
    stream: ReadHalf<TlsStream<TcpStream>>,
    pub read: Vec<u8>,
}

/// A client that has logged in.
pub struct Client {
    pub incoming: Incoming,
    pub outgoing: WriteHalf<TlsStream<TcpStream>>,
    /// The number of round trips since it connected.
    pub round_trips: u32,
}

impl Incoming {
    /// Waits for more bytes and appends them to the buffer.
    pub async fn read_more(&mut self) -> io::Result<()> {
        match self.stream.read_buf(&mut self.read).await? {
            0 => Err(io::ErrorKind::UnexpectedEof.into()),
            _ => Ok(()),
        }
    }

    /// Takes everything up to the end of this text.
    pub async fn until(&mut self, end: &str) -> io::Result<String> {
        loop {
            if let Some(at) = find(&self.read, end) {
                let text: Vec<u8> = self.read.drain(..at + end.len()).collect();
                return String::from_utf8(text).map_err(io::Error::other);
            }
            self.read_more().await?;
        }
    }
}

/// The offset of `text` in `bytes`.
pub fn find(bytes: &[u8], text: &str) -> Option<usize> {
    bytes
        .windows(text.len())
        .position(|window| window == text.as_bytes())
}

impl Client {
    /// Logs in the user with this number and establishes a session.
    pub async fn log_in(server: &Server, number: usize) -> io::Result<Self> {
        Self::connect(server, number).await?.start_session().await
    }

    /// Like [`Client::log_in`], with SASL PLAIN (RFC 4616), as LDAP users do.
    pub async fn log_in_plain(server: &Server, number: usize) -> io::Result<Self> {
        let mut client = Self::open(server, number).await?;
        client.request(&header(), "</stream:features>").await?;
        let auth = format!(
            "<auth xmlns='urn:ietf:params:xml:ns:xmpp-sasl' mechanism='PLAIN'>{}</auth>",
            STANDARD.encode(format!("\0{}\0{PASSWORD}", user(number)))
        );
        client.request(&auth, "<success").await?;
        client.request(&header(), "</stream:features>").await?;
        client.start_session().await
    }

    async fn start_session(mut self) -> io::Result<Self> {
        let bind = "<iq type='set' id='b'><bind xmlns='urn:ietf:params:xml:ns:xmpp-bind'/></iq>";
        self.request(bind, "</iq>").await?;
        // The server echoes the client's presence. From then on, the client also receives stanzas
        // that are not archived.
        self.request("<presence/>", "/>").await?;
        Ok(self)
    }

    /// Opens a connection for the user with this number, from one of 100 loopback addresses.
    pub async fn open(server: &Server, number: usize) -> io::Result<Self> {
        let socket = TcpSocket::new_v4()?;
        let from = Ipv4Addr::new(127, 0, 0, u8::try_from(1 + number % 100).unwrap_or(1));
        socket.bind((from, 0).into())?;
        let tcp = socket.connect(server.address).await?;
        tcp.set_nodelay(true)?;
        let name = ServerName::try_from(DOMAIN).map_err(io::Error::other)?;
        let (stream, outgoing) = split(server.tls.connect(name, tcp).await?);
        let read = Vec::new();
        Ok(Self {
            incoming: Incoming { stream, read },
            outgoing,
            round_trips: 0,
        })
    }

    /// Authenticates the user with this number. The client can then bind a resource or resume a
    /// session.
    pub async fn connect(server: &Server, number: usize) -> io::Result<Self> {
        let mut client = Self::open(server, number).await?;
        client.authenticate(&user(number)).await?;
        Ok(client)
    }

    /// Enables stream resumption (XEP-0198). Returns the resumption id.
    pub async fn enable_resumption(&mut self) -> io::Result<String> {
        let enable = "<enable xmlns='urn:xmpp:sm:3' resume='true'/>";
        self.request(enable, "<enabled").await?;
        let enabled = self.incoming.until("/>").await?;
        let id = enabled.split(" id='").nth(1);
        let id = id.and_then(|rest| rest.split('\'').next());
        id.map(ToOwned::to_owned)
            .ok_or_else(|| io::Error::other(enabled))
    }

    /// Resumes the session with this id, acknowledging no stanzas.
    pub async fn resume(&mut self, id: &str) -> io::Result<()> {
        let resume = format!("<resume xmlns='urn:xmpp:sm:3' h='0' previd='{id}'/>");
        self.request(&resume, "<resumed").await.map(drop)
    }

    pub async fn send(&mut self, text: &str) -> io::Result<()> {
        self.outgoing.write_all(text.as_bytes()).await?;
        self.outgoing.flush().await
    }

    pub async fn request(&mut self, text: &str, end: &str) -> io::Result<String> {
        self.round_trips += 1;
        self.send(text).await?;
        self.incoming.until(end).await
    }

    /// SCRAM (RFC 5802), with the password that all benchmark users share.
    async fn authenticate(&mut self, user: &str) -> io::Result<()> {
        let header = header();
        self.request(&header, "</stream:features>").await?;
        let first = format!("n={user},r=a-client-nonce");
        let auth = format!(
            "<auth xmlns='urn:ietf:params:xml:ns:xmpp-sasl' mechanism='SCRAM-SHA-1'>{}</auth>",
            STANDARD.encode(format!("n,,{first}"))
        );
        let challenge = text_of(&self.request(&auth, "</challenge>").await?)?;
        let last = client_final_message(&first, &challenge).ok_or(io::ErrorKind::InvalidData)?;
        let response = format!(
            "<response xmlns='urn:ietf:params:xml:ns:xmpp-sasl'>{}</response>",
            STANDARD.encode(last)
        );
        self.request(&response, "</success>").await?;
        self.request(&header, "</stream:features>").await?;
        Ok(())
    }
}

/// The stream header.
pub fn header() -> String {
    format!(
        "<?xml version='1.0'?><stream:stream to='{DOMAIN}' version='1.0' xmlns='jabber:client' xmlns:stream='http://etherx.jabber.org/streams'>"
    )
}

pub const PASSWORD: &str = "secret";

pub fn user(number: usize) -> String {
    format!("u{number}")
}

/// Decodes the Base64 text of the last element.
fn text_of(xml: &str) -> io::Result<String> {
    let inner = xml.rsplit_once("</").map_or(xml, |(inner, _)| inner);
    let inner = inner.rsplit_once('>').map_or(inner, |(_, text)| text);
    let bytes = STANDARD.decode(inner).map_err(io::Error::other)?;
    String::from_utf8(bytes).map_err(io::Error::other)
}

fn mac(key: &[u8], text: &str) -> Option<[u8; 20]> {
    let mut mac = Hmac::<Sha1>::new_from_slice(key).ok()?;
    mac.update(text.as_bytes());
    Some(mac.finalize().into_bytes().into())
}

/// The SCRAM-SHA-1 response to a challenge, for [`PASSWORD`].
pub fn client_final_message(first: &str, challenge: &str) -> Option<String> {
    let field = |name: &str| challenge.split(',').find_map(|one| one.strip_prefix(name));
    let salt = STANDARD.decode(field("s=")?).ok()?;
    let (nonce, rounds) = (field("r=")?, field("i=")?.parse().ok()?);
    let salted: [u8; 20] =
        pbkdf2::pbkdf2_hmac_array::<Sha1, 20>(PASSWORD.as_bytes(), &salt, rounds);
    let key = mac(&salted, "Client Key")?;
    let bare = format!("c=biws,r={nonce}");
    let signature = mac(&Sha1::digest(key), &format!("{first},{challenge},{bare}"))?;
    let proof: Vec<u8> = key.iter().zip(signature).map(|(a, b)| a ^ b).collect();
    Some(format!("{bare},p={}", STANDARD.encode(proof)))
}
