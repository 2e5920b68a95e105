//! The HTTPS server for file upload and download (XEP-0363).
//!
//! Anyone who knows a file's URL can read it. Browsers may display images, audio and video, but
//! never execute content.

mod get;
mod headers;
mod put;

use std::io;
use std::net::TcpListener;
use std::sync::Arc;
use std::time::Duration;

use actix_web::http::{Method, StatusCode, header};
use actix_web::web::Payload;
use actix_web::{HttpRequest, HttpResponse};
use futures_util::future::LocalBoxFuture;
use hearth_base::jid::BareJid;
use hearth_http::{Connections, HttpService, Listener, Settings, TlsAcceptorFactory};
use hearth_service::files;
use hearth_state::State;
use hearth_state::files::FileId;

use super::server::Server;

/// This port allows one connection per this many API connections. Each needs three file
/// descriptors.
const CONNECTION_LIMIT_DIVISOR: usize = 10;
/// How long shutdown waits for transfers in progress.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(10);
/// The allowed HTTP methods.
const METHODS: &str = "GET, HEAD, PUT, OPTIONS";

/// The file id in the request path. The file name that follows it is only for display.
fn id(request: &HttpRequest) -> Option<FileId> {
    let id = request.path().split('/').nth(1)?;
    id.parse().ok()
}

/// The slot's token in `/<id>/<name>/<token>`, the PUT URL for clients that send no headers.
fn token_in_path(request: &HttpRequest) -> Option<&str> {
    request.path().split('/').nth(3)
}

impl Server {
    /// The base URL of all files. `None` if clients cannot reach a file upload port.
    pub fn files_url(&self, state: &State) -> Option<String> {
        let domain = self.service.domain();
        files::service(state, domain)?;
        files::url(state, domain, self.files_port)
    }

    /// The JID of the upload service, if it is offered to clients.
    pub fn file_service(&self) -> Option<BareJid> {
        let state = self.service.local();
        self.files_url(&state)?;
        files::service(&state, self.service.domain())
    }
}

/// Serves files on this port.
///
/// # Errors
/// No thread can be started.
pub fn listen(server: &Arc<Server>, listener: TcpListener) -> io::Result<hearth_http::Server> {
    let config = server.service.config();
    let settings = Settings {
        workers: config.xmpp.worker_threads(),
        connections: Connections::new(config.limits.connections.div_ceil(CONNECTION_LIMIT_DIVISOR)),
        idle: config.limits.idle(),
        request_timeout: SHUTDOWN_TIMEOUT,
    };
    let tls = Arc::clone(server);
    let encryption: TlsAcceptorFactory = Arc::new(move || tls.tls.for_https());
    let listener = Listener::Encrypted(listener, encryption);
    let service = Arc::new(FileHttpService(Arc::clone(server)));
    hearth_http::Server::start("files", listener, vec![service], settings)
}

struct FileHttpService(Arc<Server>);

impl HttpService for FileHttpService {
    fn serves(&self, _: &str) -> bool {
        true
    }

    fn handle(&self, request: HttpRequest, payload: Payload) -> LocalBoxFuture<'_, HttpResponse> {
        Box::pin(async move {
            let service = &self.0.service;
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

/// A plain text error response, for users who read their client's log.
fn error_response(status: StatusCode, reason: impl std::fmt::Display) -> HttpResponse {
    let mut response = HttpResponse::build(status);
    if status == StatusCode::SERVICE_UNAVAILABLE {
        response.insert_header((header::RETRY_AFTER, 5));
    }
    let text = (header::CONTENT_TYPE, "text/plain; charset=utf-8");
    response.insert_header(text).body(format!("{reason}\n"))
}
