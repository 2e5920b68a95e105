//! Serves health probes while the node is starting: live, but not ready.
//!
//! Startup can take a long time, because the node may have to join its cluster and load its data.
//! Without a response, an orchestrator would consider it dead.

use std::io;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use actix_web::http::StatusCode;
use actix_web::web::Payload;
use actix_web::{HttpRequest, HttpResponse};
use futures_util::future::{LocalBoxFuture, ready};
use hearth_http::HttpSpan;
use hearth_http::{Connections, HttpService, Listener, Server, Settings};

use super::respond::{RequestInfo, error_response, with_headers};
use crate::error::ErrorKind;
use crate::routes::Base;

const MAX_CONNECTIONS: usize = 256;
const REQUEST_TIMEOUT: Duration = Duration::from_secs(1);
/// The value of `Retry-After`, in seconds.
const RETRY_AFTER_SECONDS: u32 = 1;

/// Serves the API port until the API is ready.
pub struct StartupServer(Server);

impl StartupServer {
    /// # Errors
    /// The listener cannot be used, or no thread can be started.
    pub fn start(listener: Listener) -> io::Result<Self> {
        let settings = Settings {
            workers: 1,
            connections: Connections::new(MAX_CONNECTIONS),
            idle: Duration::ZERO,
            request_timeout: REQUEST_TIMEOUT,
        };
        Server::start("startup", listener, vec![Arc::new(Starting)], settings).map(Self)
    }

    /// Stops the server. New connections queue on the listener until the next server accepts them.
    pub async fn stop(self) {
        self.0.stop().await;
    }
}

struct Starting;

impl HttpService for Starting {
    fn serves(&self, _: &str) -> bool {
        true
    }

    fn handle(&self, request: HttpRequest, _: Payload) -> LocalBoxFuture<'_, HttpResponse> {
        Box::pin(async move {
            let handler = pin!(ready(starting_response(&RequestInfo::of(&request))));
            // Nearly all requests to a starting node are probes, and none has phases to trace.
            HttpSpan::of_probe(&request, None).run(handler).await
        })
    }
}

fn starting_response(info: &RequestInfo) -> HttpResponse {
    let path = info.path.strip_prefix(Base::Openfire.path());
    let path = path.unwrap_or_default();
    if path == "/system/liveness" || path.starts_with("/system/liveness/") {
        return with_headers(StatusCode::OK).finish();
    }

    let message = match path.starts_with("/system/readiness") {
        true => "Not ready: server",
        false => "This node is starting",
    };
    let error = ErrorKind::Unavailable.with(message, &info.path);
    error_response(&error.retry_after(RETRY_AFTER_SECONDS), info)
}
