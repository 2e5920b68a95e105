//! The HTTP server of the REST API, and the checks that a request passes before its handler.

mod conditions;
mod dispatch;
mod docs;
pub(crate) mod dry_run;
pub(crate) mod idempotency;
pub(crate) mod job_line;
mod lockout;
mod metrics;
mod pagination;
pub(crate) mod permission;
mod pipeline;
mod position;
mod proxied;
pub(crate) mod request_metrics;
pub(crate) mod respond;
pub mod startup;
mod strict;

use std::io;
use std::os::unix::net::UnixListener;
use std::sync::Arc;

use docs::Docs;
use hearth_http::{Connections, HttpService, Listener, Settings};
use hearth_service::Service;
use metrics::Metrics;
use pipeline::Api;
use proxied::Proxied;

use crate::userservice::UserService;

/// The maximum number of connections on the Unix socket.
const MAX_LOCAL_CONNECTIONS: usize = 64;

/// The running API.
pub struct Server {
    api: hearth_http::Server,
    /// The API on the Unix socket, for local users who need no password.
    local: Option<hearth_http::Server>,
    /// The metrics server, if metrics have their own port.
    metrics: Option<hearth_http::Server>,
}

impl Server {
    /// Serves the API on `listener`, and on `socket` with a separate connection limit. The `others`
    /// share the TCP port, and receive the requests for their paths.
    ///
    /// # Errors
    /// A listener cannot be used, or no thread can be started.
    pub fn start(
        service: &Arc<Service>,
        listener: Listener,
        socket: Option<UnixListener>,
        others: Vec<Arc<dyn HttpService>>,
    ) -> io::Result<Self> {
        let config = service.config();
        let connections = Connections::with_reserve(config.limits.connections);
        let metrics = Metrics::new(Arc::clone(service), connections.clone());
        metrics.serve_diagnostics();

        let api = Arc::new(Api::new(Arc::clone(service)));
        let own_services: [Arc<dyn HttpService>; 4] = [
            Arc::new(UserService::new(Arc::clone(service))),
            Arc::new(metrics.clone()),
            Arc::new(Docs(config.rest.docs)),
            Arc::clone(&api) as _, // last, because it accepts every path
        ];
        let settings = Settings {
            workers: config.rest.worker_threads(),
            connections,
            idle: config.limits.idle(),
            request_timeout: config.limits.request_timeout(),
        };

        let metrics_server = metrics.listen()?;
        let local_server = socket
            .map(|socket| start_local(socket, api, &settings))
            .transpose()?;

        let keys = ["rest.listen", "rest.tls_listen"];
        let listeners = service.cluster.listeners();
        listeners.watch_http(&keys, &listener, &settings.connections)?;

        let services = others
            .into_iter()
            .chain(own_services)
            .map(|http_service| Proxied::wrap(service, http_service))
            .collect();
        let api_server = hearth_http::Server::start("rest", listener, services, settings)?;

        Ok(Self {
            api: api_server,
            local: local_server,
            metrics: metrics_server,
        })
    }

    /// Stops accepting connections, and waits for the requests in flight.
    pub async fn stop(self) {
        self.api.stop().await;
        for server in [self.local, self.metrics].into_iter().flatten() {
            server.stop().await;
        }
    }
}

/// Serves the API on the Unix socket, with the timeouts of the TCP port but its own connection limit.
fn start_local(
    socket: UnixListener,
    api: Arc<Api>,
    port_settings: &Settings,
) -> io::Result<hearth_http::Server> {
    let settings = Settings {
        workers: 1,
        connections: Connections::new(MAX_LOCAL_CONNECTIONS),
        ..port_settings.clone()
    };
    hearth_http::Server::start("local", socket, vec![api], settings)
}
