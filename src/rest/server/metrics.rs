//! The Prometheus metrics endpoint. On the API port it is subject to the API's address allowlist;
//! on a dedicated port it is open to anyone who can connect.

use std::io;
use std::net::TcpListener;
use std::sync::Arc;
use std::time::Duration;

use actix_web::http::{Method, header};
use actix_web::web::Payload;
use actix_web::{HttpRequest, HttpResponse};
use futures_util::future::LocalBoxFuture;
use hearth_base::telemetry::metrics::{CONTENT_TYPE, Page, catalog};
use hearth_base::telemetry::trace;
use hearth_http::{Connections, HttpService, Listener, Settings};
use hearth_service::Service;

use super::request_metrics;
use super::respond::{RequestInfo, error_response};
use crate::auth::allows_address;
use crate::error::ErrorKind;

const PATH: &str = "/metrics";
/// Connection limit of the dedicated port.
const MAX_CONNECTIONS: usize = 64;
/// Timeouts of the dedicated port.
const IDLE_TIMEOUT: Duration = Duration::from_secs(75);
const REQUEST_TIMEOUT: Duration = Duration::from_secs(1);

#[derive(Clone)]
pub(crate) struct Metrics {
    service: Arc<Service>,
    /// The connections of the API port.
    connections: Connections,
    /// Whether this instance serves the dedicated port.
    is_dedicated_port: bool,
}

impl Metrics {
    /// Creates the endpoint for the API port.
    pub(crate) fn new(service: Arc<Service>, connections: Connections) -> Self {
        Self {
            service,
            connections,
            is_dedicated_port: false,
        }
    }

    /// Starts serving on the dedicated port, if one is configured.
    ///
    /// # Errors
    /// The address cannot be bound.
    pub(crate) fn listen(mut self) -> io::Result<Option<hearth_http::Server>> {
        let config = &self.service.config().metrics;
        let Some(address) = config.listen.filter(|_| config.enabled) else {
            return Ok(None);
        };
        self.is_dedicated_port = true;
        let settings = Settings {
            workers: 1,
            connections: Connections::new(MAX_CONNECTIONS),
            idle: IDLE_TIMEOUT,
            request_timeout: REQUEST_TIMEOUT,
        };
        let (address, server) = TcpListener::bind(address)
            .and_then(|listener| {
                let address = listener.local_addr()?;
                let listener = Listener::Port(listener);
                let listeners = self.service.cluster.listeners();
                listeners.watch_http(&["metrics.listen"], &listener, &settings.connections)?;

                let services: Vec<Arc<dyn HttpService>> = vec![Arc::new(self)];
                let server = hearth_http::Server::start("metrics", listener, services, settings)?;
                Ok((address, server))
            })
            .map_err(|error| {
                let message = format!("cannot serve metrics at {address}: {error}");
                io::Error::new(error.kind(), message)
            })?;
        tracing::info!("serving metrics at http://{address}{PATH}");
        Ok(Some(server))
    }

    /// Makes the page part of this node's diagnostics, even if the endpoint is disabled.
    pub(super) fn serve_diagnostics(&self) {
        let service = Arc::downgrade(&self.service);
        let connections = self.connections.clone();
        let render = move || Some(Self::new(service.upgrade()?, connections.clone()).render());
        self.service.cluster.serve_diagnostics(render);
    }

    fn render(&self) -> String {
        let mut page = Page::default();
        self.service.cluster.write_metrics(&mut page);
        page.number(catalog::REST_CONNECTIONS, self.connections.open());
        request_metrics::write(&mut page);
        page.finish()
    }

    fn is_refused(&self, request: &HttpRequest) -> bool {
        let address = hearth_http::client_address(&self.service.forwarding, request);
        !self.is_dedicated_port && !allows_address(&self.service, &self.service.local(), address)
    }
}

impl HttpService for Metrics {
    fn serves(&self, path: &str) -> bool {
        let config = &self.service.config().metrics;
        path == PATH && config.enabled && config.listen.is_some() == self.is_dedicated_port
    }

    fn is_probe(&self, _: &str) -> bool {
        true
    }

    fn handle(&self, request: HttpRequest, _: Payload) -> LocalBoxFuture<'_, HttpResponse> {
        Box::pin(async move {
            if self.is_refused(&request) {
                let error = ErrorKind::Unauthorized.about(PATH);
                return error_response(&error, &RequestInfo::of(&request));
            }
            if !matches!(*request.method(), Method::GET | Method::HEAD) {
                return HttpResponse::MethodNotAllowed()
                    .insert_header((header::ALLOW, "GET,HEAD"))
                    .finish();
            }
            let metrics = self.clone();
            // Blocks, because the data size is read from disk.
            match trace::spawn_blocking(move || metrics.render()).await {
                Ok(text) => HttpResponse::Ok().content_type(CONTENT_TYPE).body(text),
                Err(_) => HttpResponse::InternalServerError().finish(), // it has panicked, or the server is shutting down
            }
        })
    }
}
