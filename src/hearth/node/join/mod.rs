//! Starts a clustered node: listens for other nodes, joins or creates the cluster, and opens the
//! data directory.

mod repair;

use std::net::SocketAddr;
use std::path::Path;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use hearth_actors::Actors;
use hearth_base::config::Config;
use hearth_base::ids::random_uuid;
use hearth_base::secrets::Secret;
use hearth_base::system;
use hearth_cluster::membership::bootstrap::{BootstrapOutcome, JoiningNode};
use hearth_cluster::membership::copies;
use hearth_cluster::{
    Cluster, ClusterService, FileService, OpenraftGroup, PeerClient, RelayService, StartupWait,
};
use hearth_raft::{Identity, OpenError, StartMode};
use hearth_transport::{Credentials, Dialer, Incoming, NodeName, Router};
use tokio::net::TcpListener;
use tonic::transport::Server as Grpc;
use uuid::Uuid;

use self::repair::Repair;
use super::{AbortOnDrop, OpenedNode, StartError, StartOptions, local_node};

/// The RPC server for other nodes. It starts first, and its handlers are filled in later.
struct RpcServer {
    raft: Arc<OnceLock<hearth_raft::Node>>,
    cluster: Arc<OnceLock<Cluster>>,
    identity: Arc<OnceLock<Identity>>,
    task: AbortOnDrop,
}

impl RpcServer {
    /// Publishes this identity to other nodes, including in the TLS certificate.
    fn publish_identity(
        &self,
        credentials: &Credentials,
        identity: &Identity,
    ) -> Result<(), StartError> {
        let _ = self.identity.set(identity.clone()); // already set means set to the same value
        let name = NodeName {
            cluster: identity.cluster_id,
            node: identity.node_id,
        };
        credentials
            .become_node(name)
            .map_err(|error| StartError::Secret(error.to_string()))
    }

    /// Until this is called, the server refuses every call except probes.
    fn set_handlers(&self, node: &hearth_raft::Node, cluster: &Cluster) {
        // Both are set here only.
        let _ = self.raft.set(node.clone());
        let _ = self.cluster.set(cluster.clone());
    }
}

/// Opens a clustered node. A node with data keeps its identity; one without joins the cluster of
/// its seeds, or creates it.
pub(crate) async fn open(
    config: &Config,
    options: &StartOptions,
    listen: SocketAddr,
    actors: Arc<Actors>,
) -> Result<OpenedNode, StartError> {
    // An unreadable identity is handled further down: its repair needs the other nodes.
    let dir = &config.data_dir;
    let identity_file = Identity::read(dir).map_err(|error| OpenError::disk(dir, error));
    let saved = identity_file.as_ref().ok().cloned().flatten();
    let uuid = match &saved {
        Some(saved) => saved.uuid,
        None => random_uuid().map_err(|error| StartError::Join(error.to_string()))?,
    };

    let credentials = tokio::task::block_in_place(|| cluster_credentials(config, options))?;
    let advertise = config.cluster.advertised().unwrap_or_default();
    let local_ip = Some(listen.ip()).filter(|ip| !ip.is_unspecified());
    let dialer = Dialer::new(&credentials, local_ip)?;
    let joining_node = joining_node(config, uuid, &advertise);

    let report_exits_as = |identity: &Identity| {
        let seeds = config.cluster.sorted_seeds();
        options
            .exit_reporter
            .enable(dialer.clone(), identity.clone(), dir.clone(), seeds);
    };

    // A known copy must not even answer a probe, or the original could take itself for the second process.
    if let Some(saved) = &saved {
        report_exits_as(saved);
        copies::check_not_copy(dir, saved).map_err(StartError::Join)?;
    }

    // Set before the first probe arrives: a node whose identity is damaged must not look like one
    // without a cluster.
    let startup_wait = StartupWait::default();
    startup_wait.set(identity_file.is_err().then_some(repair::AWAITS_REJOIN));
    let rpc_server = start_rpc_server(
        config,
        listen,
        &credentials,
        uuid,
        saved.clone(),
        startup_wait.clone(),
    )
    .await?;

    let repair = Repair {
        dir,
        node: &joining_node,
        dialer: &dialer,
        wait: &startup_wait,
    };
    if let Err(error) = identity_file {
        return Err(repair.rejoin(error).await);
    }

    let Formation {
        joined,
        awaited_members,
    } = match &saved {
        Some(saved) => {
            verify_seeds(saved, &repair).await?;
            Formation::default()
        }
        None => form(&joining_node, &dialer).await?,
    };

    // Raft and a repair call other nodes while the directory is opened, and those identify a
    // member by its certificate.
    match joined.as_ref().or(saved.as_ref()) {
        Some(identity) => rpc_server.publish_identity(&credentials, identity)?,
        // This node creates the cluster, and gets its identity when it opens the directory.
        None => options.check_domain(config)?,
    }

    let views = actors.views();
    let pinned_snapshots = actors.pinned_snapshots();
    let transitions = actors.transitions();
    let weak_actors = Arc::downgrade(&actors);

    let node = open_or_repair(config, options, &actors, joined.as_ref(), &repair).await?;
    if saved.as_ref().is_some_and(|saved| saved != node.identity()) {
        let _ = node.close().await; // the error below is the one to report
        return Err(StartError::Join(
            "its data directory was assigned to another cluster during startup".to_owned(),
        ));
    }
    // Only the node that creates the cluster has not published it yet.
    rpc_server.publish_identity(&credentials, node.identity())?;
    report_exits_as(node.identity());
    options
        .exit_reporter
        .add_members(node.peer_addresses().clone());

    // A copy of a running member must be refused before it can win an election.
    let peer_client = PeerClient::new(node.identity().cluster_id, dialer.clone());
    let group = OpenraftGroup::clustered(node.clone(), peer_client);
    if let Err(twin) = joining_node.verify_recorded_address(&dialer, &group).await {
        let reason = twin.give_way(dir, node.identity());
        let _ = node.close().await; // the error below is the one to report
        return Err(StartError::Join(reason));
    }

    let address = dialer.address(&advertise).await;
    let mut own = local_node(config, &node, address, &views).await?;
    if saved.is_none() && node.identity().node_id == hearth_raft::BOOTSTRAP_NODE_ID {
        own.founding_members = config.cluster.bootstrap_expect;
    }
    let cluster = Cluster::new(group, views.clone(), pinned_snapshots, own);
    cluster.await_members(awaited_members);

    // Nobody can join before the handlers are set.
    if let Err(error) = cluster.raise_format_if_alone().await {
        let _ = node.close().await; // the error below is the one to report
        return Err(StartError::Bootstrap(format!("{error:?}")));
    }

    rpc_server.set_handlers(&node, &cluster);
    cluster.start(&config.cluster, advertise).await;
    Ok(OpenedNode {
        raft: node,
        cluster,
        actors: weak_actors,
        transitions,
        views,
        rpc_server: Some(rpc_server.task),
        external_keys: credentials.external_keys().to_vec(),
    })
}

/// Checks that no seed runs as the node that `saved` names. If one does, and this node's own log
/// contradicts that identity too, the identity is damaged and the node rejoins.
async fn verify_seeds(saved: &Identity, repair: &Repair<'_>) -> Result<(), StartError> {
    let verified = repair.node.verify_seeds(repair.dialer, saved.cluster_id);
    let Err(twin) = verified.await else {
        return Ok(());
    };

    match repair::check_store(repair.dir).await {
        Ok(()) => Err(StartError::Join(twin.give_way(repair.dir, saved))),
        Err(error @ OpenError::IdentityMissing(_)) => Err(repair.rejoin(error).await),
        // The twin may be using this very directory.
        Err(_) => Err(StartError::Join(twin.refusal())),
    }
}

/// Opens the data directory, and tries again after each successful repair.
async fn open_or_repair(
    config: &Config,
    options: &StartOptions,
    actors: &Arc<Actors>,
    joined: Option<&Identity>,
    repair: &Repair<'_>,
) -> Result<hearth_raft::Node, StartError> {
    loop {
        let mode = StartMode::Clustered {
            dialer: repair.dialer.clone(),
            advertise: repair.node.advertise.clone(),
            joined: joined.cloned(),
        };
        let engine = options.engine.clone();

        match hearth_raft::open(repair.dir, engine, &config.store, Arc::clone(actors), mode).await {
            Ok(node) => return Ok(node),
            Err(error) => repair.handle_open_error(error).await?,
        }
    }
}

/// The secret from the environment, or else from its file.
fn secret(given: Option<&Secret>, file: Option<&Path>) -> Result<Option<Secret>, StartError> {
    let text = match (given, file) {
        (Some(secret), _) => secret.expose().to_owned(),
        (None, Some(file)) => std::fs::read_to_string(file)
            .map_err(|error| StartError::Secret(format!("{}: {error}", file.display())))?,
        (None, None) => return Ok(None),
    };
    Ok(Some(Secret::new(text.trim().to_owned())))
}

/// Derives the cluster's TLS credentials, which is CPU-intensive. Blocks.
pub(crate) fn cluster_credentials(
    config: &Config,
    options: &StartOptions,
) -> Result<Arc<Credentials>, StartError> {
    let missing =
        "the cluster secret is missing: set HEARTH_CLUSTER_SECRET or --cluster-secret-file";
    let own = secret(
        options.cluster_secret.as_ref(),
        config.cluster.secret_file.as_deref(),
    )?;
    let own = own.ok_or_else(|| StartError::Secret(missing.to_owned()))?;

    let accepted = secret(
        options.accepted_secret.as_ref(),
        config.cluster.accepted_secret_file.as_deref(),
    )?;

    Credentials::derive_accepting(&own, accepted.as_ref())
        .map_err(|error| StartError::Secret(error.to_string()))
}

async fn start_rpc_server(
    config: &Config,
    listen: SocketAddr,
    credentials: &Arc<Credentials>,
    uuid: Uuid,
    saved: Option<Identity>,
    wait: StartupWait,
) -> Result<RpcServer, StartError> {
    let listener = system::listen(listen).map_err(StartError::Port)?;
    listener.set_nonblocking(true)?;
    let listener = TcpListener::from_std(listener)?;
    let incoming = Incoming::accept(listener, credentials)?;

    let raft = Arc::default();
    let cluster = Arc::default();
    let identity = Arc::new(saved.map_or_else(OnceLock::new, OnceLock::from));
    let services = Router::default()
        .with(hearth_raft::RaftService::new(Arc::clone(&raft)))
        .with(RelayService::new(Arc::clone(&cluster)))
        .with(FileService::new(Arc::clone(&cluster)))
        .with(ClusterService::new(
            Arc::clone(&cluster),
            Arc::clone(&identity),
            uuid,
            config.cluster.sorted_seeds().join(","),
            config.cluster.newest_format(),
            wait,
        ));

    let task = AbortOnDrop(tokio::spawn(async move {
        if let Err(error) = grpc_server().serve_with_incoming(services, incoming).await {
            tracing::error!(%error, "the cluster listener has stopped");
        }
    }));
    tracing::info!(%listen, "listening for other nodes");

    Ok(RpcServer {
        raft,
        cluster,
        identity,
        task,
    })
}

/// HTTP/2 pings detect dead connections, such as those to a node that lost power.
const KEEP_ALIVE: Duration = Duration::from_secs(10);
/// The flow control window of a connection, in bytes.
const HTTP2_WINDOW_SIZE: u32 = 16 * 1024 * 1024;
/// How many calls a node may cancel before this one has begun to handle them. One more closes the
/// connection, which fails every other call on it. The default of 20 is meant for anonymous clients,
/// while a node that takes over sessions cancels hundreds of calls at once.
const MAX_CANCELLED_CALLS: usize = 16 * 1024;

fn grpc_server() -> Grpc {
    Grpc::builder()
        .initial_stream_window_size(HTTP2_WINDOW_SIZE)
        .initial_connection_window_size(HTTP2_WINDOW_SIZE)
        .http2_keepalive_interval(Some(KEEP_ALIVE))
        .http2_keepalive_timeout(Some(KEEP_ALIVE))
        .http2_max_pending_accept_reset_streams(Some(MAX_CANCELLED_CALLS))
}

fn joining_node(config: &Config, uuid: Uuid, advertise: &str) -> JoiningNode {
    let seeds = config.cluster.sorted_seeds();
    JoiningNode {
        uuid,
        advertise: advertise.to_owned(),
        seeds,
        expect: config.cluster.bootstrap_expect,
        format: config.cluster.newest_format(),
    }
}

/// The result of joining or creating a cluster. The default is for a node that has one already.
#[derive(Default)]
struct Formation {
    /// The identity that an existing cluster has assigned to this node.
    joined: Option<Identity>,
    /// How many members a new cluster must have before it writes the newest store format.
    awaited_members: usize,
}

/// Joins or creates a cluster.
async fn form(joining_node: &JoiningNode, dialer: &Dialer) -> Result<Formation, StartError> {
    match joining_node.form(dialer).await.map_err(StartError::Join)? {
        BootstrapOutcome::Founder { awaited } => {
            tracing::info!("creating a cluster");
            Ok(Formation {
                joined: None,
                awaited_members: awaited,
            })
        }
        BootstrapOutcome::Joined {
            cluster,
            node,
            predecessors,
        } => {
            tracing::info!(%cluster, node, "joined a cluster");
            let identity = Identity {
                predecessors,
                ..Identity::joined(cluster, node, joining_node.uuid)
            };
            Ok(Formation {
                joined: Some(identity),
                awaited_members: 0,
            })
        }
    }
}

#[cfg(test)]
mod tests;
