//! Binds the file port, and starts and stops the server.

use std::io;
use std::net::{SocketAddr, TcpListener};
use std::sync::Arc;
use std::time::Duration;

use actix_web::http::{Method, header};
use actix_web::web::Payload;
use actix_web::{HttpRequest, HttpResponse};
use futures_util::future::LocalBoxFuture;
use hearth_base::config::{self, Config};
use hearth_base::system;
use hearth_http::tls::Purpose;
use hearth_http::{Connections, HttpService, Listener, Settings};
use hearth_service::Service;

use super::{get, headers, put};

/// This port allows one connection per this many API connections. Each needs three file
/// descriptors.
const CONNECTION_LIMIT_DIVISOR: usize = 10;
/// How long shutdown waits for transfers in progress.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(10);
/// The allowed HTTP methods.
const METHODS: &str = "GET, HEAD, PUT, OPTIONS";

/// Why the file server cannot start.
#[derive(Debug, thiserror::Error)]
pub enum FileServerError {
    #[error("cannot listen for XMPP clients: {0}")]
    Listen(io::Error),
    #[error("cannot serve XMPP clients: {0}")]
    Start(io::Error),
}

/// The port for file transfers, bound before anything else starts.
#[derive(Debug)]
pub struct FileListener {
    socket: TcpListener,
    address: SocketAddr,
}

impl FileListener {
    /// Binds the port. `None` if XMPP is disabled, or if the default port is in use.
    ///
    /// # Errors
    /// An explicitly configured address cannot be bound.
    pub fn bind(config: &Config) -> Result<Option<Self>, FileServerError> {
        if !config.xmpp.enabled {
            return Ok(None);
        }
        let (configured, default) = (config.files.listen, config::Files::DEFAULT_LISTEN);
        let socket = system::listen_optional(configured, default, "let clients upload files");
        let Some(socket) = socket.map_err(FileServerError::Listen)? else {
            return Ok(None);
        };
        let address = socket.local_addr().map_err(FileServerError::Listen)?;
        Ok(Some(Self { socket, address }))
    }

    pub fn address(&self) -> SocketAddr {
        self.address
    }
}

/// The running file server.
pub struct FileServer(hearth_http::Server);

impl FileServer {
    /// Serves files on this port, with the certificate that XMPP clients get.
    ///
    /// # Errors
    /// No thread can be started.
    pub fn start(service: &Arc<Service>, listener: FileListener) -> Result<Self, FileServerError> {
        let config = service.config();
        let settings = Settings {
            workers: config.xmpp.worker_threads(),
            connections: Connections::new(
                config.limits.connections.div_ceil(CONNECTION_LIMIT_DIVISOR),
            ),
            idle: config.limits.idle(),
            request_timeout: SHUTDOWN_TIMEOUT,
        };
        let FileListener { socket, address } = listener;
        let listener = Listener::Encrypted(socket, service.certificates.source(Purpose::Xmpp));
        let listeners = service.cluster.listeners();
        let watched = listeners.watch_http(&["files.listen"], &listener, &settings.connections);
        watched.map_err(FileServerError::Start)?;

        let service = Arc::new(FileHttpService(Arc::clone(service)));
        let server = hearth_http::Server::start("files", listener, vec![service], settings);
        let server = server.map_err(FileServerError::Start)?;
        tracing::info!("serving files on {address}");
        Ok(Self(server))
    }

    /// Stops accepting connections, and waits a limited time for the transfers in progress.
    pub async fn stop(self) {
        self.0.stop().await;
    }
}

struct FileHttpService(Arc<Service>);

impl HttpService for FileHttpService {
    fn serves(&self, _: &str) -> bool {
        true
    }

    fn handle(&self, request: HttpRequest, payload: Payload) -> LocalBoxFuture<'_, HttpResponse> {
        Box::pin(async move {
            let service = &self.0;
            let mut response = match *request.method() {
                Method::GET | Method::HEAD => get::handle(service, &request).await,
                Method::PUT => put::handle(service, &request, payload).await,
                Method::OPTIONS => HttpResponse::NoContent().finish(),
                _ => HttpResponse::MethodNotAllowed()
                    .insert_header((header::ALLOW, METHODS))
                    .finish(),
            };
            headers::add_cors_headers(response.headers_mut(), METHODS);
            response
        })
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;

    #[test]
    fn a_configured_port_must_be_free_unless_xmpp_is_disabled() {
        let mut config = Config::default();
        config.files.listen = Some("127.0.0.1:0".parse().unwrap());
        let bound = FileListener::bind(&config).unwrap().unwrap();
        assert_ne!(bound.address().port(), 0);
        config.files.listen = Some(bound.address);
        let error = FileListener::bind(&config).unwrap_err().to_string();
        assert!(error.contains(&bound.address.to_string()), "{error}");
        config.xmpp.enabled = false;
        assert!(FileListener::bind(&config).unwrap().is_none());
    }
}
