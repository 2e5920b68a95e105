//! The REST API on its port, with all that a request passes before its handler.

pub mod auth;
mod conditions;
mod dispatch;
mod docs;
pub mod dry_run;
mod idempotency;
pub mod item;
pub mod job_line;
mod metrics;
mod pages;
pub mod permission;
mod pipeline;
mod position;
pub mod request_metrics;
pub mod respond;
pub mod startup;

use std::io;
use std::net::{SocketAddr, TcpListener};
use std::os::unix::net::UnixListener;
use std::sync::Arc;

use crate::actions::Service;
use crate::http::{self, Connections, HttpService, Settings};
use crate::rest::userservice::UserService;

use docs::Docs;
use metrics::Metrics;
use pipeline::Api;

/// The most connections through the socket.
const LOCAL_CONNECTIONS: usize = 64;

/// The running API.
pub struct Server {
    address: SocketAddr,
    api: http::Server,
    /// The same for the people of this machine, who need no password.
    local: Option<http::Server>,
    /// The metrics, where they have a port of their own.
    metrics: Option<http::Server>,
}

impl Server {
    /// Serves the API on `listener`, and alone on `socket`, apart from the limits of the port. The
    /// `others` share its port, and get the requests to their paths.
    ///
    /// # Errors
    /// A listener cannot be used, or no thread can be started.
    pub fn start(
        service: &Arc<Service>,
        listener: TcpListener,
        socket: Option<UnixListener>,
        others: Vec<Arc<dyn HttpService>>,
    ) -> io::Result<Self> {
        let config = service.config();
        let connections = Connections::new(config.limits.connections);
        let metrics = Metrics::new(Arc::clone(service), connections.clone());
        let api = Arc::new(Api::new(Arc::clone(service)));
        let own: [Arc<dyn HttpService>; 4] = [
            Arc::new(UserService::new(Arc::clone(service))),
            Arc::new(metrics.clone()),
            Arc::new(Docs(config.rest.docs)),
            Arc::clone(&api) as _, // it answers what nobody else does
        ];
        let settings = Settings {
            workers: config.rest.worker_threads(),
            connections,
            idle: config.limits.idle(),
            request_time: config.limits.request_timeout(),
        };
        let metrics = metrics.listen()?;
        let local = Settings {
            workers: 1,
            connections: Connections::new(LOCAL_CONNECTIONS),
            ..settings.clone()
        };
        let local = socket
            .map(|socket| http::Server::start("local", socket, vec![api], local))
            .transpose()?;
        let address = listener.local_addr()?;
        let services = others.into_iter().chain(own).collect();
        let api = http::Server::start("rest", listener, services, settings)?;
        Ok(Self {
            address,
            api,
            local,
            metrics,
        })
    }

    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// Accepts no more connections, waits for the last answers, and ends.
    pub async fn stop(self) {
        self.api.stop().await;
        for server in [self.local, self.metrics].into_iter().flatten() {
            server.stop().await;
        }
    }
}
