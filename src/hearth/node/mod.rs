//! Node lifecycle: starts the components in order, and stops them in reverse.

mod api_ports;
mod bootstrap;
mod external_key;
mod join;
mod restore_access;
mod waiting;

use std::net::{IpAddr, SocketAddr};
use std::os::unix::net::UnixListener;
use std::path::Path;
use std::sync::{Arc, Weak};

use api_ports::ApiPorts;
pub use bootstrap::StartOptions;
use bootstrap::domain;
use futures_util::future::LocalBoxFuture;
use hearth_actors::{Actors, FatalError, Transitions, Views};
use hearth_base::config::Config;
use hearth_base::secrets::Secret;
use hearth_base::worker::Workers;
use hearth_cluster::{Cluster, Gauges, LocalNode, OpenraftGroup, Proposer, Reads};
use hearth_console::{Console, ConsoleRouter};
use hearth_files::{FileListener, FileServer, FileServerError};
use hearth_http::HttpService;
use hearth_http::tls::{self, CertificateError, NodeCertificates, Purpose};
use hearth_raft::OpenError;
use hearth_rest::routes::Base;
use hearth_rest::server::Server;
use hearth_rest::server::startup::StartupServer;
use hearth_service::cluster::health::Readiness;
use hearth_service::{Backend, ExternalKeys, Hasher, Service, ServiceError, UnlistedProxies};
use hearth_xmpp::{ListenError, Listeners, Xmpp, XmppError};
pub(crate) use join::cluster_credentials;
use tokio::task::JoinHandle;

/// The name of the CLI's Unix socket in the data directory.
pub(crate) const SOCKET: &str = "hearth.sock";

/// Why a node cannot start. Each error is one line for the operator.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    #[error("{0}")]
    Port(std::io::Error),
    #[error(transparent)]
    XmppPort(#[from] ListenError),
    #[error(transparent)]
    Certificate(#[from] CertificateError),
    #[error(transparent)]
    Xmpp(#[from] XmppError),
    #[error(transparent)]
    Files(#[from] FileServerError),
    #[error("cannot start: {0}")]
    Thread(#[from] std::io::Error),
    #[error(transparent)]
    Actors(#[from] FatalError),
    #[error(transparent)]
    Open(#[from] OpenError),
    /// Not a failure: the node has to start again, as a new one.
    #[error(
        "the damaged data was set aside in {0}; start the node again, so that it joins as a new member"
    )]
    SetAside(std::path::PathBuf),
    #[error(
        "the data directory belongs to the domain {stored}, not to {configured}; a domain cannot be changed: configure {stored}, or move the data directory away to start again without its data"
    )]
    Domain { stored: String, configured: String },
    #[error(
        "a new store needs its XMPP domain, which cannot be changed later: set `domain` in the configuration file, or HEARTH_DOMAIN"
    )]
    NoDomain,
    #[error("{0}")]
    Secret(String),
    #[error("this node cannot join a cluster: {0}")]
    Join(String),
    #[error("cannot restore access to the API: {0}")]
    Access(ServiceError),
    #[error("cannot initialize the data directory: {0}")]
    Bootstrap(String),
}

impl From<ServiceError> for StartError {
    fn from(error: ServiceError) -> Self {
        Self::Bootstrap(error.to_string())
    }
}

/// A running node.
pub struct Node {
    raft: hearth_raft::Node,
    cluster: Cluster,
    service: Arc<Service>,
    server: Server,
    console: Option<Arc<Console>>,
    /// The console's server, if it has a dedicated port.
    console_server: Option<hearth_http::Server>,
    /// Serves RPCs from other nodes; `None` for a standalone node.
    rpc_server: Option<AbortOnDrop>,
    xmpp: Option<Xmpp>,
    /// Runs only together with XMPP, whose certificate it uses.
    files: Option<FileServer>,
    addresses: Vec<(&'static str, SocketAddr)>,
}

struct AbortOnDrop(JoinHandle<()>);

impl Drop for AbortOnDrop {
    fn drop(&mut self) {
        self.0.abort();
    }
}

/// A node whose store is open, but which does not serve requests yet.
struct OpenedNode {
    raft: hearth_raft::Node,
    cluster: Cluster,
    /// Owned by `raft`.
    actors: Weak<Actors>,
    views: Views,
    transitions: Transitions,
    rpc_server: Option<AbortOnDrop>,
    /// Derived from the cluster secrets. A standalone node has none.
    external_keys: Vec<[u8; 32]>,
}

/// The ports for clients, bound before anything else starts.
struct Ports {
    rest: ApiPorts,
    startup_server: StartupServer,
    xmpp: Listeners,
    files: Option<FileListener>,
}

impl Ports {
    /// Also starts to answer probes on the API's ports.
    fn bind(config: &Config) -> Result<Self, StartError> {
        let rest = ApiPorts::bind(config).map_err(StartError::Port)?;
        Ok(Self {
            startup_server: rest.serve_startup(config)?,
            rest,
            xmpp: Listeners::bind(config)?,
            files: FileListener::bind(config)?,
        })
    }
}

impl Node {
    /// `options` holds the secrets for the first start. Must be called on a multi-threaded Tokio
    /// runtime.
    ///
    /// # Errors
    /// See [`StartError`].
    pub fn start(
        config: Config,
        options: StartOptions,
    ) -> LocalBoxFuture<'static, Result<Self, StartError>> {
        Box::pin(Self::open(config, options))
    }

    async fn open(config: Config, options: StartOptions) -> Result<Self, StartError> {
        hearth_base::memory::configure(&config.limits);

        // Check now rather than when the listeners start: before that, a new node may wait long for others.
        tls::check(&config)?;
        let ports = Ports::bind(&config)?;

        let actors = Arc::new(Actors::start()?);
        tracing::info!(data_dir = %config.data_dir.display(), "opening the data directory");
        let opened = match config.cluster.listen {
            Some(listen) => join::open(&config, &options, listen, actors).await?,
            None => open_standalone(&config, &options, actors).await?,
        };

        let raft = opened.raft.clone();
        match Self::serve(config, options, ports, opened).await {
            Ok(node) => Ok(node),
            Err(error) => {
                let _ = raft.close().await; // the first error is the one to report
                Err(error)
            }
        }
    }

    /// Starts the service layer on an opened node, and then the servers for clients.
    async fn serve(
        config: Config,
        options: StartOptions,
        ports: Ports,
        opened: OpenedNode,
    ) -> Result<Self, StartError> {
        let OpenedNode {
            raft,
            cluster,
            actors,
            views,
            transitions,
            rpc_server,
            external_keys,
        } = opened;
        let external_keys = external_key::load(&config.data_dir, &external_keys)?;

        // Copied first, because the bootstrap consumes the options.
        let restores_access = options.restore_access;
        let new_api_secret = options
            .api_secret
            .as_ref()
            .filter(|_| restores_access)
            .map(|secret| Secret::new(secret.expose()));

        let service = create_service(
            config,
            options,
            &raft,
            &cluster,
            (views, transitions),
            external_keys,
        )
        .await?;
        record_rewind(&raft, &cluster, &service).await?;
        hearth_service::properties::warn_about_invalid_values(&service.local());
        domain::start_repair(&service);
        if restores_access {
            restore_access::restore(&raft, &cluster, &service, new_api_secret.as_ref()).await?;
        }

        let (_, updates) = match actors.upgrade() {
            Some(actors) => actors.subscribe(hearth_xmpp::needs_dispatch).await,
            None => return Err(StartError::Bootstrap("the actors have stopped".into())),
        };

        register_watchdog_checks(&service, raft.clone(), actors);
        service.start_workers();

        // A restore or a recovery leaves a single voter, which completes it before serving anybody.
        if raft.is_only_voter() {
            service.cluster.settle_losses().await;
        }

        let mut addresses = ports.xmpp.addresses()?;
        let (xmpp, files) = if service.config().xmpp.enabled {
            if let Some(listener) = &ports.files {
                service.files.set_port(listener.address().port());
                addresses.push(("files.listen", listener.address()));
            }

            let xmpp = Xmpp::start(&service, ports.xmpp, updates)?;
            let start_files = |listener| FileServer::start(&service, listener);
            let files = ports.files.map(start_files).transpose()?;
            (Some(xmpp), files)
        } else {
            (None, None)
        };

        // The API takes over the ports on which the startup server has answered probes.
        ports.startup_server.stop().await;

        let has_console = service.config().console.enabled;
        let console = has_console.then(|| Console::start(&service));
        let console_server = console.as_ref().map(Console::listen).transpose()?.flatten();
        let console_on_api_port = console.as_ref().filter(|_| console_server.is_none());

        let server = start_api(&service, &ports.rest, xmpp.as_ref(), console_on_api_port)?;
        service.cluster.mark_started();

        let rest = ports.rest.address()?;
        let base = Base::Openfire.path();
        if let Some(address) = ports.rest.tls_address()? {
            tracing::info!("serving https://{address}{base}");
        }
        // A console with a port of its own is usually not meant for other machines.
        if console_on_api_port.is_some() {
            match ports.rest.tls_address()? {
                Some(address) => cluster.announce_console("https", address),
                None => cluster.announce_console("http", rest),
            }
        }
        tracing::info!(domain = %service.domain(), "serving http://{rest}{base}");
        addresses.push(("rest.listen", rest));

        Ok(Self {
            addresses,
            raft,
            cluster,
            service,
            server,
            console,
            console_server,
            xmpp,
            files,
            rpc_server,
        })
    }

    /// The bound address of the API, the file server or an XMPP port, by its configuration key.
    pub fn address(&self, key: &str) -> Option<SocketAddr> {
        let found = self.addresses.iter().find(|(own, _)| *own == key);
        found.map(|(_, address)| *address)
    }

    pub fn workers(&self) -> &Workers {
        self.service.workers()
    }

    /// Whether the node passes the readiness probe.
    pub(crate) async fn is_ready(&self) -> bool {
        for what in Readiness::ALL {
            if !self.service.cluster.is_ready(what).await {
                return false;
            }
        }
        true
    }

    /// Whether the watchdog has found a stalled component.
    pub(crate) fn is_stuck(&self) -> bool {
        self.service.cluster.deadlocked().is_some()
    }

    /// Waits until the node has to stop, and returns the reason. That shutdown counts as a crash.
    pub(crate) async fn stopped(&self) -> String {
        let reason = tokio::select! {
            reason = self.raft.stopped() => reason,
            reason = self.cluster.stopped() => reason,
        };
        self.cluster.record_fatal_error();
        reason
    }

    /// Transfers leadership, finishes the requests in progress, records the shutdown in the Raft
    /// log, and releases the data directory.
    ///
    /// # Errors
    /// An I/O error occurred.
    pub async fn stop(self) -> std::io::Result<()> {
        self.cluster.set_draining(true).await;
        self.service.cluster.listeners().mark_stopping();

        if let Some(xmpp) = self.xmpp {
            let files = self.files;
            let stop_files = async move {
                if let Some(files) = files {
                    files.stop().await;
                }
            };
            xmpp.stop(stop_files).await;
        }

        // A server waits for the requests in progress, so the feed's streams are ended first.
        self.service.feed.stop();
        if let Some(console) = &self.console {
            console.stop();
        }
        if let Some(server) = self.console_server {
            server.stop().await;
        }
        self.server.stop().await;
        let socket = self.service.config().data_dir.join(SOCKET);
        let _ = std::fs::remove_file(socket); // otherwise the next start removes it

        self.cluster.leave().await;
        let prepared = self.raft.prepare_stop().await;
        let closed = self.raft.close().await;
        drop(self.rpc_server);
        closed.and(prepared)
    }
}

/// Opens a standalone node.
async fn open_standalone(
    config: &Config,
    options: &StartOptions,
    actors: Arc<Actors>,
) -> Result<OpenedNode, StartError> {
    let is_new = matches!(hearth_raft::Identity::read(&config.data_dir), Ok(None));
    if is_new {
        options.check_domain(config)?;
    }

    let views = actors.views();
    let pinned_snapshots = actors.pinned_snapshots();
    let transitions = actors.transitions();
    let weak_actors = Arc::downgrade(&actors);

    let raft = hearth_raft::open(
        &config.data_dir,
        options.engine.clone(),
        &config.store,
        actors,
        hearth_raft::StartMode::Standalone,
    )
    .await?;
    if !raft.is_only_voter() {
        let _ = raft.close().await; // the error below is the one to report
        return Err(StartError::Join(
            "its data directory belongs to a cluster member; start it with its --cluster-… options"
                .to_owned(),
        ));
    }

    let own = local_node(config, &raft, None, &views).await?;
    let group = OpenraftGroup::standalone(raft.clone());
    let cluster = Cluster::new(group, views.clone(), pinned_snapshots, own);
    Ok(OpenedNode {
        raft,
        cluster,
        actors: weak_actors,
        transitions,
        views,
        rpc_server: None,
        external_keys: Vec::new(),
    })
}

/// How this node describes itself to its cluster.
///
/// If the store belongs to another domain, this closes it before its format is raised, which cannot be undone.
async fn local_node(
    config: &Config,
    raft: &hearth_raft::Node,
    address: Option<IpAddr>,
    views: &Views,
) -> Result<LocalNode, StartError> {
    let domain = domain::expected(config.domain.as_ref(), &views.load());
    if domain.is_err() {
        let _ = raft.close().await; // the first error is the one to report
    }

    Ok(LocalNode {
        domain: domain?,
        certificate_overrides: NodeCertificates::overrides(config),
        config: Some(hearth_cluster::shared_config(config)),
        ..LocalNode::new(
            raft,
            host_name(),
            address,
            &config.cluster,
            &config.data_dir,
        )
    })
}

/// Creates the service layer on an initialized state, in a format that is served. The cluster's
/// first node writes that state, and every other node waits for it.
async fn create_service(
    config: Config,
    options: StartOptions,
    raft: &hearth_raft::Node,
    cluster: &Cluster,
    (views, transitions): (Views, Transitions),
    external_keys: ExternalKeys,
) -> Result<Arc<Service>, StartError> {
    // A clustered node announces itself in the background, from `Cluster::start`.
    if config.cluster.listen.is_none() {
        cluster
            .announce_standalone()
            .await
            .map_err(|error| StartError::Bootstrap(format!("{error:?}")))?;
    }

    waiting::until_servable(&config, raft, cluster, &views).await?;
    let domain = domain::resolve(config.domain.as_ref(), &views.load())?;
    let is_new = !domain::is_initialized(&views.load());

    let backend = Backend {
        proposer: Proposer::new(cluster.group().clone(), views.clone()),
        reads: Reads::new(cluster.group().clone(), views),
        transitions,
        cluster: cluster.clone(),
        gauges: Gauges::start(raft.clone()),
        tables: raft.tables(),
        archive_index: raft.archive_index().clone(),
        backups: raft.backups(),
        hasher: Hasher::new(tokio::runtime::Handle::current(), &config.hashing),
        external_keys,
        unlisted_proxies: UnlistedProxies::default(),
        domain,
        host: host_name(),
        node: raft.identity().uuid,
        config: Arc::new(config),
    };

    if is_new {
        // A proposal waits only a limited time for the first contact with a majority.
        cluster.group().lease().acquired().await;
        bootstrap::initialize(&backend, options).await?;
    }

    let certificates = NodeCertificates::load(&backend.config, &backend.domain)?;
    Ok(Arc::new(Service::new(backend, certificates)?))
}

/// Records a restore or a recovery in the log before anybody is served, so that no id of the lost
/// history is issued again.
async fn record_rewind(
    raft: &hearth_raft::Node,
    cluster: &Cluster,
    service: &Service,
) -> Result<(), StartError> {
    let Some(rewind) = raft.identity().rewind.filter(|_| raft.is_only_voter()) else {
        return Ok(());
    };

    tokio::select! {
        reason = raft.stopped() => Err(StartError::Bootstrap(reason)),
        reason = cluster.stopped() => Err(StartError::Join(reason)),
        recorded = service.backup.record_rewind(rewind) => Ok(recorded?),
    }
}

/// Starts the API's server, which also serves XMPP over HTTP and, if it is given, the console.
fn start_api(
    service: &Arc<Service>,
    ports: &ApiPorts,
    xmpp: Option<&Xmpp>,
    console: Option<&Arc<Console>>,
) -> Result<Server, StartError> {
    let console_router =
        console.map(|console| Arc::new(ConsoleRouter(Arc::clone(console))) as Arc<dyn HttpService>);
    let xmpp_over_http = xmpp.map(Xmpp::web_service);
    let other_services = xmpp_over_http.into_iter().chain(console_router).collect();

    let socket = bind_cli_socket(&service.config().data_dir);
    let certificate = service.certificates.source(Purpose::Https);
    let listener = ports.listener(certificate)?;
    Ok(Server::start(service, listener, socket, other_services)?)
}

/// Binds the CLI's Unix socket. The node also runs without it.
fn bind_cli_socket(data_dir: &Path) -> Option<UnixListener> {
    let path = data_dir.join(SOCKET);
    let listener = hearth_http::local::listen(&path);
    if let Err(error) = &listener {
        tracing::warn!(%error, "cannot listen on {}; `hearth` commands need --url to reach this node", path.display());
    }
    listener.ok()
}

/// Registers watchdog checks for Raft and the actors. Both run on this runtime, so they cover it
/// too.
fn register_watchdog_checks(service: &Service, node: hearth_raft::Node, actors: Weak<Actors>) {
    let runtime = tokio::runtime::Handle::current();
    let watchdog = service.cluster.watchdog();

    watchdog.watch("the log", &runtime, move || {
        let raft = node.raft().clone();
        async move { raft.with_raft_state(|_| ()).await.is_ok() }
    });

    watchdog.watch("the state", &runtime, move || {
        let actors = actors.upgrade();
        async move {
            match actors {
                Some(actors) => actors.check().await.is_ok(),
                None => false,
            }
        }
    });
}

pub(crate) fn host_name() -> String {
    let read = std::fs::read_to_string("/proc/sys/kernel/hostname").ok();
    let name = read
        .as_deref()
        .map(str::trim)
        .filter(|name| !name.is_empty());
    name.unwrap_or("localhost").to_owned()
}
