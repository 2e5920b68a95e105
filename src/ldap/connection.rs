//! A connection to an LDAP server, with one operation at a time.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use bytes::BytesMut;
use rustls::ClientConfig;
use rustls::pki_types::ServerName;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::timeout;
use tokio_rustls::TlsConnector;

use super::message::{self, Response, SearchRequest};
use super::{Entry, LdapError, ber, filter};

/// The largest response that is accepted. An entry with a photo is a few hundred kilobytes, and a
/// group with 100,000 members a few megabytes.
const MAX_RESPONSE_BYTES: usize = 64 << 20;

type Result<T> = std::result::Result<T, LdapError>;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Security {
    /// Direct TLS (LDAPS).
    Tls,
    /// Upgrade to TLS with StartTLS.
    StartTls,
    /// No encryption. Only for servers on this machine.
    Plain,
}

/// The address of an LDAP server, and how to connect to it.
#[derive(Clone, Debug)]
pub struct Server {
    pub host: String,
    pub port: u16,
    pub security: Security,
    /// How long connecting may take.
    pub connect_timeout: Duration,
    /// How long a response may take.
    pub response_timeout: Duration,
}

trait Stream: AsyncRead + AsyncWrite + Send + Unpin {}

impl<S: AsyncRead + AsyncWrite + Send + Unpin> Stream for S {}

pub struct Connection {
    stream: Box<dyn Stream>,
    read: BytesMut,
    /// The message id of the last request.
    last_id: u32,
    response_timeout: Duration,
    /// The address of the server.
    pub peer: IpAddr,
}

/// The parameters of a search.
#[derive(Clone, Debug)]
pub struct Search<'s> {
    pub base: &'s str,
    /// 0: the base entry, 1: its direct children, 2: the whole subtree.
    pub scope: u32,
    pub filter: &'s str,
    pub attributes: Vec<String>,
    /// The page size.
    pub page_size: u32,
}

impl Connection {
    /// # Errors
    /// The server cannot be reached, or its certificate is not trusted.
    pub async fn open(server: &Server, tls: &Arc<ClientConfig>) -> Result<Self> {
        let opened = Self::open_without_deadline(server, tls);
        let opened = timeout(server.connect_timeout + server.response_timeout, opened).await;
        opened.map_err(|_| LdapError::Timeout)?
    }

    async fn open_without_deadline(server: &Server, tls: &Arc<ClientConfig>) -> Result<Self> {
        let address = (server.host.as_str(), server.port);
        let connected = timeout(server.connect_timeout, TcpStream::connect(address)).await;
        let tcp = connected.map_err(|_| LdapError::Timeout)?;
        let tcp = tcp.map_err(LdapError::Connection)?;
        let peer = tcp.peer_addr().map_err(LdapError::Connection)?.ip();
        let _ = tcp.set_nodelay(true); // only an optimisation
        let mut plain = Connection::new(Box::new(tcp), peer, server);
        match server.security {
            Security::Plain => return Ok(plain),
            Security::StartTls => plain.start_tls().await?,
            Security::Tls => {}
        }
        plain.secure(server, tls).await
    }

    fn new(stream: Box<dyn Stream>, peer: IpAddr, server: &Server) -> Self {
        Self {
            stream,
            read: BytesMut::new(),
            last_id: 0,
            response_timeout: server.response_timeout,
            peer,
        }
    }

    async fn start_tls(&mut self) -> Result<()> {
        self.last_id += 1;
        let id = self.last_id;
        self.send(&message::start_tls(id)).await?;
        self.expect_success(id).await?;
        // Bytes that followed the StartTLS response arrived in plain text and must not be trusted.
        match self.read.is_empty() {
            true => Ok(()),
            false => Err(LdapError::Malformed),
        }
    }

    /// Performs the TLS handshake.
    async fn secure(self, server: &Server, tls: &Arc<ClientConfig>) -> Result<Self> {
        let name = ServerName::try_from(server.host.clone());
        let name = name.map_err(|error| LdapError::Tls(error.to_string()))?;
        let connector = TlsConnector::from(Arc::clone(tls));
        let stream = connector.connect(name, self.stream).await;
        let stream = Box::new(stream.map_err(LdapError::from_handshake)?);
        Ok(Self { stream, ..self })
    }

    async fn send(&mut self, request: &[u8]) -> Result<()> {
        let sent = async {
            self.stream.write_all(request).await?;
            self.stream.flush().await
        };
        let sent = timeout(self.response_timeout, sent).await;
        sent.map_err(|_| LdapError::Timeout)?
            .map_err(LdapError::Connection)
    }

    /// Reads the next response to the request with this id.
    async fn receive(&mut self, id: u32) -> Result<Response> {
        loop {
            let total_len = ber::length(&self.read)?;
            if total_len.is_some_and(|length| length > MAX_RESPONSE_BYTES) {
                return Err(LdapError::TooLarge);
            }
            if let Some(length) = total_len.filter(|length| self.read.len() >= *length) {
                let (response_id, receive) = message::read(&self.read.split_to(length))?;
                match (response_id, receive) {
                    (response_id, receive) if response_id == id => return Ok(receive),
                    // Notice of disconnection (RFC 4511 §4.4.1).
                    (0, Response::Done { outcome, .. }) => return Err(LdapError::Refused(outcome)),
                    _ => continue,
                }
            }
            let read = timeout(self.response_timeout, self.stream.read_buf(&mut self.read)).await;
            let read = read.map_err(|_| LdapError::Timeout)?;
            if read.map_err(LdapError::Connection)? == 0 {
                let ended = std::io::ErrorKind::UnexpectedEof;
                return Err(LdapError::Connection(ended.into()));
            }
        }
    }

    async fn expect_success(&mut self, id: u32) -> Result<()> {
        match self.receive(id).await? {
            Response::Done { outcome, .. } if outcome.code == 0 => Ok(()),
            Response::Done { outcome, .. } => Err(LdapError::Refused(outcome)),
            _ => Err(LdapError::Malformed),
        }
    }

    /// Performs a simple bind. Servers treat a DN with an empty password as an anonymous bind and
    /// report success, so never pass a user's empty password.
    ///
    /// # Errors
    /// [`LdapError::Refused`] if the password is wrong.
    pub async fn bind(&mut self, dn: &str, password: &str) -> Result<()> {
        self.last_id += 1;
        let id = self.last_id;
        self.send(&message::bind(id, dn, password)).await?;
        self.expect_success(id).await
    }

    /// Starts a search.
    ///
    /// # Errors
    /// The filter is invalid, or the server cannot be reached.
    pub async fn search(&mut self, search: Search<'_>) -> Result<SearchResults<'_>> {
        let text = search.filter;
        let request = SearchRequest {
            base: search.base.to_owned(),
            scope: search.scope,
            filter: filter::encode(text).map_err(LdapError::filter(text))?,
            attributes: search.attributes,
            page_size: search.page_size,
        };
        self.last_id += 1;
        let encoded = message::search(self.last_id, &request, &[]);
        self.send(&encoded).await?;
        let is_done = false;
        Ok(SearchResults {
            connection: self,
            request,
            is_done,
            references: Vec::new(),
        })
    }
}

impl std::fmt::Debug for Connection {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Connection({})", self.peer)
    }
}

/// How many continuation references of a search are kept.
const MAX_REFERENCES: usize = 16;

/// The results of a search, entry by entry. The next page is requested on demand.
#[derive(Debug)]
pub struct SearchResults<'c> {
    connection: &'c mut Connection,
    request: SearchRequest,
    is_done: bool,
    /// The URLs of the first continuation references (RFC 4511 §4.5.3). They are not followed.
    pub references: Vec<String>,
}

impl SearchResults<'_> {
    /// The next entry; `None` after the last one.
    ///
    /// # Errors
    /// The server did not return all entries.
    pub async fn next(&mut self) -> Result<Option<Entry>> {
        while !self.is_done {
            match self.connection.receive(self.connection.last_id).await? {
                Response::Entry(entry) => return Ok(Some(entry)),
                Response::Reference(url) if self.references.len() < MAX_REFERENCES => {
                    self.references.push(url);
                }
                Response::Reference(_) => {}
                Response::Done { outcome, .. } if outcome.code != 0 => {
                    return Err(LdapError::Refused(outcome));
                }
                Response::Done { cookie, .. } if cookie.is_empty() => self.is_done = true,
                Response::Done { cookie, .. } => {
                    self.connection.last_id += 1;
                    let next = message::search(self.connection.last_id, &self.request, &cookie);
                    self.connection.send(&next).await?;
                }
            }
        }
        Ok(None)
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use rcgen::{CertificateParams, DnType, KeyPair, date_time_ymd};
    use rustls::ServerConfig;
    use rustls::pki_types::PrivatePkcs8KeyDer;
    use tokio::net::TcpListener;
    use tokio_rustls::TlsAcceptor;

    use super::*;
    use crate::tls_config;

    /// The result of connecting to a server at `localhost` whose certificate is for `name` and
    /// expires at the end of `year`.
    async fn connect_result(name: &str, year: i32, is_trusted: bool) -> String {
        let certify = |name: &str, year| {
            let key = KeyPair::generate().unwrap();
            let mut params = CertificateParams::new(vec![name.to_owned()]).unwrap();
            params.distinguished_name.push(DnType::CommonName, name);
            (params.not_before, params.not_after) =
                (date_time_ymd(2020, 1, 1), date_time_ymd(year, 12, 31));
            (params.self_signed(&key).unwrap(), key)
        };
        let ((shown, key), (other, _)) = (certify(name, year), certify("other", year));
        let file = tempfile::NamedTempFile::new().unwrap();
        let trusted = if is_trusted { &shown } else { &other };
        std::fs::write(file.path(), trusted.pem()).unwrap();
        let key = PrivatePkcs8KeyDer::from(key.serialize_der());
        let config = ServerConfig::builder_with_provider(Arc::new(hearth_base::tls::provider()))
            .with_safe_default_protocol_versions()
            .unwrap()
            .with_no_client_auth()
            .with_single_cert(vec![shown.der().clone()], key.into())
            .unwrap();
        let listener = TcpListener::bind(("127.0.0.1", 0)).await.unwrap();
        let port = listener.local_addr().unwrap().port();
        tokio::spawn(async move {
            let (tcp, _) = listener.accept().await.unwrap();
            let tls = TlsAcceptor::from(Arc::new(config)).accept(tcp).await;
            std::future::pending::<()>().await;
            drop(tls);
        });
        let server = Server {
            host: "localhost".into(),
            port,
            security: Security::Tls,
            connect_timeout: Duration::from_secs(10),
            response_timeout: Duration::from_secs(10),
        };
        let opened = Connection::open(&server, &tls_config(Some(file.path())).unwrap()).await;
        opened.map_or_else(|error| error.to_string(), |_| "good".into())
    }

    #[tokio::test]
    async fn only_a_valid_certificate_is_accepted() {
        for (name, year, is_trusted, expected) in [
            ("localhost", 2999, true, "good"),
            ("localhost", 2021, true, "its certificate has expired"),
            (
                "ldap.example.org",
                2999,
                true,
                "its certificate does not match the host name",
            ),
            (
                "localhost",
                2999,
                false,
                "its certificate is not signed by a trusted CA",
            ),
        ] {
            assert_eq!(connect_result(name, year, is_trusted).await, expected);
        }
    }
}
