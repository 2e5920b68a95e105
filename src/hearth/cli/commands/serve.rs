//! `hearth serve`: runs a node until SIGTERM or SIGINT.

use std::os::unix::process::CommandExt;
use std::path::PathBuf;
use std::process::Command;

use clap::Args;
use hearth_base::config::{Cluster, Config};
use hearth_base::panics;
use hearth_base::secrets::Secret;
use hearth_base::{scheduling_delay, telemetry, threads};
use tokio::signal::unix::{SignalKind, signal};

use crate::cli::failure::{Status, refusal};
use crate::cli::process::open_files;
use crate::cli::process::systemd::{self, ServiceManager};
#[cfg(target_os = "linux")]
use crate::cli::process::{huge_pages, scheduling};
use crate::cli::{Failure, Settings};
use crate::node::{Node, StartError, StartOptions};

#[derive(Args, Debug)]
pub(crate) struct Serve {
    #[command(flatten)]
    settings: NodeSettings,

    /// Restore API access after a misconfiguration has locked everyone out: enable the API, remove
    /// plugin.restapi.allowedIPs and plugin.restapi.httpAuth, and set the API secret to
    /// HEARTH_API_SECRET. Use it for one start of one node.
    #[arg(long)]
    restore_access: bool,
}

/// What `serve` starts with, and `config check` validates.
#[derive(Args, Debug)]
pub(crate) struct NodeSettings {
    #[command(flatten)]
    general: Settings,
    #[command(flatten)]
    cluster: ClusterSettings,
    /// Refuse to create a store without a domain, instead of using localhost.
    #[arg(long)]
    require_domain: bool,
}

impl NodeSettings {
    pub(super) fn file(&self) -> Option<PathBuf> {
        self.general.config.clone()
    }

    /// The configuration, and the secrets from the environment.
    pub(super) fn load(self) -> Result<(Config, StartOptions), Failure> {
        let Self {
            general,
            cluster,
            require_domain,
        } = self;
        let config = general.load_with(|config| cluster.apply_to(&mut config.cluster))?;

        let options = StartOptions {
            admin_password: secret_from_env("HEARTH_ADMIN_PASSWORD")?,
            api_secret: secret_from_env("HEARTH_API_SECRET")?,
            cluster_secret: secret_from_env("HEARTH_CLUSTER_SECRET")?,
            accepted_secret: secret_from_env("HEARTH_CLUSTER_ACCEPTED_SECRET")?,
            requires_domain: require_domain,
            ..StartOptions::default()
        };
        Ok((config, options))
    }
}

/// Cluster options, which are the same on every start.
#[derive(Args, Debug)]
struct ClusterSettings {
    /// Address and port for traffic between nodes. Without it the node runs standalone.
    #[arg(long, value_name = "ADDR:PORT")]
    cluster_listen: Option<std::net::SocketAddr>,
    /// Address at which other nodes reach this one [default: the listen address].
    #[arg(long, value_name = "HOST:PORT")]
    cluster_advertise: Option<String>,
    /// Site or availability zone of this node. Voters are spread over the zones.
    #[arg(long, value_name = "NAME")]
    cluster_zone: Option<String>,
    /// Nodes to contact when joining. Use the same list everywhere; the alphabetically first one
    /// creates the cluster.
    #[arg(long, value_name = "HOST:PORT,…", value_delimiter = ',')]
    cluster_seeds: Vec<String>,
    /// Number of seed nodes that must be running before the cluster is created.
    #[arg(long, value_name = "N")]
    cluster_bootstrap_expect: Option<usize>,
    /// File with the cluster secret. HEARTH_CLUSTER_SECRET overrides it. Under systemd, the unit's
    /// `cluster-secret` credential is used if no file is given.
    #[arg(long, value_name = "FILE")]
    cluster_secret_file: Option<PathBuf>,
}

impl ClusterSettings {
    fn apply_to(self, cluster: &mut Cluster) {
        cluster.listen = self.cluster_listen.or(cluster.listen);

        let options = [
            ("--cluster-zone", self.cluster_zone.is_some()),
            ("--cluster-secret-file", self.cluster_secret_file.is_some()),
        ];
        for (option, _) in options
            .iter()
            .filter(|(_, is_given)| *is_given && cluster.listen.is_none())
        {
            crate::cli::failure::warn(&format!("{option} has no effect without --cluster-listen"));
        }

        cluster.advertise = self.cluster_advertise.or(cluster.advertise.take());
        cluster.zone = self.cluster_zone.or(cluster.zone.take());
        cluster.bootstrap_expect = self
            .cluster_bootstrap_expect
            .unwrap_or(cluster.bootstrap_expect);
        cluster.secret_file = self
            .cluster_secret_file
            .or(cluster.secret_file.take())
            .or_else(|| systemd::credential("cluster-secret"));
        if !self.cluster_seeds.is_empty() {
            cluster.seeds = self.cluster_seeds;
        }
    }
}

impl Serve {
    pub(crate) fn run(self) -> Result<(), Failure> {
        #[cfg(target_os = "linux")]
        scheduling::use_batch_policy();

        // This early, so that even a configuration error cannot wait for the reader of the log.
        telemetry::output::start()?;

        let (mut config, mut options) = self.settings.load()?;
        options.restore_access = self.restore_access;

        telemetry::start(&config.log)?;
        #[cfg(target_os = "linux")]
        huge_pages::disable();
        telemetry::trace::set_enabled(config.telemetry.tracing);
        let _exporter = crate::otlp::Exporter::start(&config)?;

        open_files::raise_limit(&mut config);
        scheduling_delay::start()?;

        let runtime = tokio::runtime::Builder::new_multi_thread()
            .worker_threads(runtime_threads())
            .enable_all()
            .build()?;
        threads::reserve_blocking_thread(runtime.handle());
        runtime.block_on(run_node(config, options))
    }
}

/// Starts the node, and stops it on a signal or a fatal error.
async fn run_node(config: Config, options: StartOptions) -> Result<(), Failure> {
    let mut terminate = signal(SignalKind::terminate())?;
    let mut interrupt = signal(SignalKind::interrupt())?;

    let exit_reporter = options.exit_reporter.clone();
    let panic_reporter = exit_reporter.clone();
    panics::on_fatal(move |error| panic_reporter.report(error));

    // A start may wait indefinitely for other nodes, so a signal ends it too.
    let node = tokio::select! {
        node = Node::start(config, options) => node,
        _ = terminate.recv() => return Ok(()),
        _ = interrupt.recv() => return Ok(()),
    };

    let node = node.map_err(|error| {
        restart_if_set_aside(&error);
        exit_reporter.report(&error.to_string());
        start_failure(error)
    })?;

    let manager = ServiceManager::from_environment();
    let fatal_error = tokio::select! {
        _ = terminate.recv() => None,
        _ = interrupt.recv() => None,
        reason = node.stopped() => Some(reason),
        never = manager.report_status(&node) => match never {},
    };

    // Before the shutdown, which a failed disk can hold up.
    if let Some(reason) = &fatal_error {
        exit_reporter.report(reason);
    }

    tracing::info!("stopping");
    manager.stopping();
    let stopped = node.stop().await;

    match fatal_error {
        Some(reason) => Err(format!("the node stopped after a fatal error: {reason}").into()),
        None => Ok(stopped?),
    }
}

/// The systemd unit does not retry a start that has failed with a usage error.
fn start_failure(error: StartError) -> Failure {
    match error {
        StartError::NoDomain => refusal(Status::Usage, error.to_string()),
        error => error.into(),
    }
}

/// Replaces the process with a new run of the same command, which finds an empty data directory.
fn restart_if_set_aside(error: &StartError) {
    if let (StartError::SetAside(_), Ok(program)) = (error, std::env::current_exe()) {
        telemetry::output::flush();
        let error = Command::new(program)
            .args(std::env::args_os().skip(1))
            .exec();
        tracing::warn!(%error, "cannot restart this process");
    }
}

/// One runtime thread per two CPUs. The REST workers, the actors and the log writer have their own
/// threads. With more threads than work, each step of a write would wake two of them.
fn runtime_threads() -> usize {
    hearth_base::config::cpu_count().div_ceil(2)
}

fn secret_from_env(variable: &str) -> Result<Option<Secret>, Failure> {
    match std::env::var(variable) {
        Ok(text) if text.trim().is_empty() => Err(format!("{variable} is empty").into()),
        Ok(text) => Ok(Some(Secret::new(text))),
        Err(std::env::VarError::NotPresent) => Ok(None),
        Err(std::env::VarError::NotUnicode(_)) => Err(format!("{variable} is not UTF-8").into()),
    }
}
