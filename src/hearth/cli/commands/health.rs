//! `hearth health`: liveness and readiness checks for container probes.

use std::time::Duration;

use clap::{Args, ValueEnum};
use hearth_rest::handlers as api;
use hearth_rest::routes::Endpoint;
use serde_json::json;

use crate::cli::client::ApiResponse;
use crate::cli::connect_options::ConnectOptions;
use crate::cli::{Failure, print_stdout, request};

const PROBE_TIMEOUT: Duration = Duration::from_secs(5);

#[derive(Args, Debug)]
pub(crate) struct Health {
    /// Check whether the node is ready to serve, not only whether it is live.
    #[arg(long)]
    ready: bool,
    /// Check only this part.
    #[arg(long, value_enum, conflicts_with = "ready", value_name = "PART")]
    part: Option<Part>,
    /// Print the result as JSON.
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    connect: ConnectOptions,
}

/// An individual liveness or readiness check.
#[derive(Clone, Copy, Debug, ValueEnum)]
pub(crate) enum Part {
    /// Liveness: no part of the node is stalled.
    Deadlock,
    /// Liveness: no changed property is waiting for a restart.
    Properties,
    /// Readiness: the server has started and is not drained.
    Server,
    /// Readiness: the node can serve requests for its cluster.
    Cluster,
    /// Readiness: every optional component has started.
    Plugins,
    /// Readiness: every listener accepts connections.
    Connections,
}

impl Part {
    pub(crate) fn endpoint(self) -> &'static Endpoint {
        match self {
            Self::Deadlock => &api::health::DEADLOCK,
            Self::Properties => &api::health::RESTART,
            Self::Server => &api::health::SERVER,
            Self::Cluster => &api::health::CLUSTER,
            Self::Plugins => &api::health::PLUGINS,
            Self::Connections => &api::health::CONNECTIONS,
        }
    }
}

impl Health {
    pub(crate) fn run(self) -> Result<(), Failure> {
        let whole = if self.ready {
            &api::health::READINESS
        } else {
            &api::health::LIVENESS
        };
        let request = request::to(self.part.map_or(whole, Part::endpoint));
        let client = self.connect.probe_client(PROBE_TIMEOUT);
        let response = client.and_then(|client| client.send(&request));

        // Container probes expect only the exit statuses 0 and 1.
        let checked = response
            .and_then(ApiResponse::success)
            .map(drop)
            .map_err(|error| error.to_string());
        if self.json {
            print_stdout(&format!(
                "{}\n",
                json!({ "healthy": checked.is_ok(), "error": checked.as_ref().err() })
            ))?;
        }
        Ok(checked?)
    }
}
