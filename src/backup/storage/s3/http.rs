//! Sends the library's requests with `ureq`, so that Hearth has one HTTP client, one TLS provider and one store of certificates.
//!
//! The futures here block. That is harmless, because each runs alone on the thread that waits for it.

use std::io::{self, Read};
use std::path::Path;
use std::time::{Duration, Instant};

use async_trait::async_trait;
use bytes::Bytes;
use futures_util::stream;
use hearth_base::sync::Mutex;
use hearth_http::trust;
use http_body::Frame;
use http_body_util::{BodyExt, StreamBody};
use object_store::client::{
    HttpClient, HttpConnector, HttpError, HttpErrorKind, HttpRequest, HttpResponse,
    HttpResponseBody, HttpService,
};
use object_store::{ClientConfigKey, ClientOptions};
use ureq::http::{Method, Request, Response, Uri};
use ureq::tls::{RootCerts, TlsConfig};
use ureq::{Agent, AsSendBody, Body, BodyReader, Proxy, Timeout};

use super::proxy::Proxies;
use super::settings::Settings;
use crate::storage::PARALLEL_REQUESTS;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
/// Outside a cloud, nothing answers at the address of the metadata service.
const METADATA_CONNECT_TIMEOUT: Duration = Duration::from_secs(2);
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(60);
const SEND_TIMEOUT: Duration = Duration::from_secs(600);
/// The library would otherwise wait for a dozen timeouts before anybody learns of an outage.
const OUTAGE_MAX: Duration = Duration::from_secs(45);

/// A response up to this size is read at once, so that the library repeats the request if it is cut. That includes a page
/// of a listing, whose body the library would not ask for again. Only the content of an object may be larger.
const DOCUMENT_BYTES_MAX: usize = 4 << 20;
const CHUNK_BYTES: usize = 256 << 10;
const ERROR_CHARS_MAX: usize = 200;

#[derive(Debug)]
pub(super) struct Connector {
    tls: TlsConfig,
    proxies: Proxies,
}

impl Connector {
    pub(super) fn new(settings: &Settings, proxies: Proxies) -> Result<Self, String> {
        let is_plain = settings
            .endpoint()
            .is_some_and(|url| url.starts_with("http://"));
        let tls = match trust::certificates(settings.ca_bundle().map(Path::new)) {
            // A machine without root certificates can still use plain HTTP.
            Err(_) if is_plain => trust::with_roots(RootCerts::new_with_certs(&[])),
            tls => tls?,
        };
        Ok(Self { tls, proxies })
    }
}

impl HttpConnector for Connector {
    fn connect(&self, options: &ClientOptions) -> object_store::Result<HttpClient> {
        let mut config = Agent::config_builder()
            .http_status_as_error(false)
            .proxy(None)
            .max_redirects(0)
            .max_idle_connections(PARALLEL_REQUESTS)
            .max_idle_connections_per_host(PARALLEL_REQUESTS)
            .timeout_connect(Some(CONNECT_TIMEOUT))
            .timeout_send_body(Some(SEND_TIMEOUT))
            .timeout_recv_response(Some(RESPONSE_TIMEOUT))
            .timeout_per_read(Some(RESPONSE_TIMEOUT))
            .tls_config(self.tls.clone())
            .user_agent(hearth_base::version::user_agent());

        // The library allows plain HTTP only for the services that give credentials to this machine. A proxy would get its own.
        let allows_http = options.get_config_value(&ClientConfigKey::AllowHttp);
        let mut proxies = self.proxies.clone();
        if allows_http.as_deref() == Some("true") {
            proxies = Proxies::default();
            config = config.timeout_connect(Some(METADATA_CONNECT_TIMEOUT));
        }

        Ok(HttpClient::new(Client {
            agent: config.build().into(),
            proxies,
            contact: Mutex::new(Contact::Never),
        }))
    }
}

#[derive(Debug)]
struct Client {
    agent: Agent,
    proxies: Proxies,
    contact: Mutex<Contact>,
}

#[derive(Clone, Copy, Debug)]
enum Contact {
    Never,
    Working,
    LostSince(Instant),
}

#[async_trait]
impl HttpService for Client {
    async fn call(&self, request: HttpRequest) -> Result<HttpResponse, HttpError> {
        let (head, body) = request.into_parts();
        let proxy = self.proxies.for_url(&head.uri).map_err(|reason| {
            HttpError::new(HttpErrorKind::InvalidRequest, io::Error::other(reason))
        })?;
        let server = server_of(&head.uri, proxy.as_ref());
        let is_download = head.method == Method::GET && head.uri.query().is_none();

        let sent = match head.method {
            Method::PUT | Method::POST => {
                let body = body.collect().await?.to_bytes();
                self.send(Request::from_parts(head, &body[..]), proxy)
            }
            _ => self.send(Request::from_parts(head, ()), proxy),
        };
        let (head, body) = sent
            .map_err(|error| self.classify(&server, &error))?
            .into_parts();
        *self.contact.lock() = Contact::Working;

        let mut reader = body.into_reader();
        let start = read_chunk(&mut reader, DOCUMENT_BYTES_MAX)?;
        let body = match start.len() < DOCUMENT_BYTES_MAX {
            _ if !head.status.is_success() => {
                format!("{} (from {server})", summarize_error(&start)).into()
            }
            true => start.into(),
            false if is_download => stream_rest(start, reader),
            false => {
                let error = io::Error::other("the response is too large");
                return Err(HttpError::new(HttpErrorKind::Decode, error));
            }
        };
        Ok(HttpResponse::from_parts(head, body))
    }
}

impl Client {
    fn send(
        &self,
        request: Request<impl AsSendBody>,
        proxy: Option<Proxy>,
    ) -> Result<Response<Body>, ureq::Error> {
        let request = self.agent.configure_request(request).proxy(proxy).build();
        self.agent.run(request)
    }

    /// The kind decides whether the library retries. A server that has never been reached is more likely misconfigured than
    /// busy, so that is reported at once.
    fn classify(&self, server: &str, error: &ureq::Error) -> HttpError {
        use io::ErrorKind::{ConnectionRefused, HostUnreachable, InvalidData, NetworkUnreachable};
        use ureq::Error::{
            BadUri, ConnectProxyFailed, ConnectionFailed, HostNotFound, Http, Io, Rustls, Tls,
        };

        let is_unreachable = match error {
            HostNotFound | ConnectionFailed | ConnectProxyFailed(_) | Rustls(_) | Tls(_) => true,
            ureq::Error::Timeout(phase) => matches!(phase, Timeout::Resolve | Timeout::Connect),
            Io(error) => matches!(
                error.kind(),
                ConnectionRefused | HostUnreachable | NetworkUnreachable | InvalidData
            ),
            _ => false,
        };

        let mut contact = self.contact.lock();
        let gives_up = match *contact {
            Contact::Never if is_unreachable => true,
            Contact::LostSince(start) => start.elapsed() > OUTAGE_MAX,
            Contact::Never | Contact::Working => {
                *contact = Contact::LostSince(Instant::now());
                false
            }
        };

        let named = io::Error::other(format!("{server}: {error}"));
        match error {
            // Their messages can have the URL, and so a token.
            BadUri(_) | Http(_) => {
                let error = io::Error::other("an `AWS_*` variable is not a valid URL");
                HttpError::new(HttpErrorKind::InvalidRequest, error)
            }
            _ if gives_up => HttpError::new(HttpErrorKind::Unknown, named),
            // Every request that Hearth makes can be repeated.
            _ => HttpError::new(HttpErrorKind::Request, named),
        }
    }
}

/// Tells the bucket's server from one that gives credentials, and names the proxy, whose refusal would pass for the server's.
fn server_of(url: &Uri, proxy: Option<&Proxy>) -> String {
    match proxy {
        Some(proxy) => format!(
            "{} through the proxy {}",
            origin_of(url),
            origin_of(proxy.uri())
        ),
        None => origin_of(url),
    }
}

/// The rest of a URL can have secrets.
fn origin_of(url: &Uri) -> String {
    let scheme = url.scheme_str().unwrap_or_default();
    let authority = url.authority().map_or("", |authority| authority.as_str());
    format!(
        "{scheme}://{}",
        authority.rsplit('@').next().unwrap_or_default()
    )
}

/// Shorter than `bytes` only at the end.
fn read_chunk(reader: &mut impl Read, bytes: usize) -> Result<Bytes, HttpError> {
    let mut chunk = Vec::new();
    match reader.take(bytes as u64).read_to_end(&mut chunk) {
        Ok(_) => Ok(chunk.into()),
        Err(error) => Err(HttpError::new(HttpErrorKind::Request, error)),
    }
}

fn stream_rest(start: Bytes, mut reader: BodyReader<'static>) -> HttpResponseBody {
    let rest = std::iter::from_fn(move || match read_chunk(&mut reader, CHUNK_BYTES) {
        Ok(chunk) if chunk.is_empty() => None,
        chunk => Some(chunk),
    });

    let frames = std::iter::once(Ok(start))
        .chain(rest)
        .map(|chunk| chunk.map(Frame::data));
    HttpResponseBody::new(StreamBody::new(stream::iter(frames)))
}

/// The code and the message of an error document. Its other fields can repeat the signed request, with the session token.
fn summarize_error(body: &[u8]) -> String {
    let text = String::from_utf8_lossy(body);
    let Ok(document) = roxmltree::Document::parse(text.trim_start()) else {
        return String::new();
    };

    let field = |name| {
        document
            .descendants()
            .find(|node| node.has_tag_name(name))?
            .text()
    };
    let fields = Vec::from_iter(["Code", "Message"].into_iter().filter_map(field));
    fields.join(": ").chars().take(ERROR_CHARS_MAX).collect()
}
